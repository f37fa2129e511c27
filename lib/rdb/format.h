/*
 * format.h - the numbers of Redis' RDB files and DUMP payloads.
 *
 * A file is "REDIS" and four digits, or "VALKEY" and three; records; the opcode RDB_OPCODE_END; and a CRC (crc64.h). A
 *   record is an opcode with its data, or else a key: the number of its form, its name and its value.
 * A payload is the number of a form, a value, the version in 16 bits, and a CRC.
 * Redis and Valkey share the versions up to 11 and the forms up to 21. Valkey's next version is 80.
 * A new version adds forms and opcodes, and keeps the meaning of the others. So a reader stops only at an unknown one.
 * Threads: any. Memory: none.
 */
#ifndef RDB_FORMAT_H
#define RDB_FORMAT_H

#include <stdbool.h>
#include <stdint.h>

enum {
	RDB_VERSION_FIRST = 5, /* with a CRC */
	RDB_VERSION_REDIS_5 = 9,
	RDB_VERSION_REDIS_7_0 = 10,
	RDB_VERSION_REDIS_7_2 = 11,
	RDB_VERSION_REDIS_7_4 = 12,
	RDB_VERSION_REDIS_8_8 = 14,
	RDB_VERSION_VALKEY_9 = 80,
	RDB_VERSION_VALKEY_LAST = 999,
};

enum { RDB_HEADER_LEN = 9, RDB_CRC_LEN = 8, RDB_FOOTER_LEN = 2 + RDB_CRC_LEN /* of a payload */ };

/* How a value is encoded. Redis calls this its type. */
enum rdb_form {
	RDB_FORM_STRING = 0,
	RDB_FORM_LIST = 1,
	RDB_FORM_SET = 2,
	RDB_FORM_ZSET_TEXT = 3,
	RDB_FORM_HASH = 4,
	RDB_FORM_ZSET = 5,
	RDB_FORM_MODULE = 7,
	RDB_FORM_LIST_ZIPLIST = 10,
	RDB_FORM_SET_INTSET = 11,
	RDB_FORM_ZSET_ZIPLIST = 12,
	RDB_FORM_HASH_ZIPLIST = 13,
	RDB_FORM_LIST_ZIPLISTS = 14,
	RDB_FORM_STREAM_1 = 15,
	RDB_FORM_HASH_LISTPACK = 16,
	RDB_FORM_ZSET_LISTPACK = 17,
	RDB_FORM_LIST_LISTPACKS = 18,
	RDB_FORM_STREAM_2 = 19, /* adds the counts of added and of read entries */
	RDB_FORM_SET_LISTPACK = 20,
	RDB_FORM_STREAM_3 = 21, /* adds the time at which a consumer was active */
	RDB_FORM_VALKEY_DATED_HASH = 22,
	/* only Redis has these */
	RDB_FORM_DATED_HASH = 24,
	RDB_FORM_DATED_HASH_LISTPACK = 25,
	RDB_FORM_STREAM_4 = 26, /* adds the ids by which XADD recognizes repeated entries */
	RDB_FORM_STREAM_5 = 27, /* adds the pending entries that XNACK has released */
	RDB_FORM_ARRAY = 28,
};

enum rdb_opcode {
	RDB_OPCODE_ENTERPRISE_IDLE = 107,
	RDB_OPCODE_ENTERPRISE_SLOT = 121,
	RDB_OPCODE_FIRST = 240, /* of the others; no form has such a number */
	RDB_OPCODE_SLOT_INFO = 244,
	RDB_OPCODE_FUNCTIONS = 245,
	RDB_OPCODE_MODULE_DATA = 247,
	RDB_OPCODE_IDLE = 248,
	RDB_OPCODE_FREQUENCY = 249,
	RDB_OPCODE_PROPERTY = 250,
	RDB_OPCODE_TABLE_SIZES = 251,
	RDB_OPCODE_EXPIRY_MS = 252,
	RDB_OPCODE_EXPIRY_S = 253,
	RDB_OPCODE_DATABASE = 254,
	RDB_OPCODE_END = 255,
};

/* The first byte of a length. Below RDB_LENGTH_14 it is the length, and from RDB_TEXT_INT8 on it begins a string. */
enum {
	RDB_LENGTH_14 = 0x40,
	RDB_LENGTH_32 = 0x80,
	RDB_LENGTH_64 = 0x81,
	RDB_TEXT_INT8 = 0xc0,
	RDB_TEXT_INT32 = 0xc2,
	RDB_TEXT_LZF = 0xc3,
};

/* Flags of a stream's entry. */
enum { RDB_ENTRY_DELETED = 1, RDB_ENTRY_SAME_NAMES = 2 };

static inline bool
rdb_version_is_valkeys(uint32_t version)
{
	return version >= RDB_VERSION_VALKEY_9 && version <= RDB_VERSION_VALKEY_LAST;
}

/* The versions that may be written. */
static inline bool
rdb_version_is_known(uint32_t version)
{
	return (version >= RDB_VERSION_FIRST && version <= RDB_VERSION_REDIS_8_8) || version == RDB_VERSION_VALKEY_9;
}

#endif
