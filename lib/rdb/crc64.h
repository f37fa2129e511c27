/*
 * crc64.h - the checksum of RDB files and DUMP payloads: CRC-64 with Jones' polynomial, reflected, starting at 0.
 *
 * Threads: any. Memory: none. Pure.
 */
#ifndef RDB_CRC64_H
#define RDB_CRC64_H

#include <stddef.h>
#include <stdint.h>

/* Continues the checksum `crc` of earlier bytes. */
uint64_t rdb_crc64(uint64_t crc, const uint8_t *bytes, size_t len);

#endif
