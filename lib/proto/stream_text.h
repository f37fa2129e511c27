/*
 * stream_text.h - addresses and connections as text, the same for every protocol.
 *
 * Threads: any. Memory: the caller's.
 */
#ifndef PROTO_STREAM_TEXT_H
#define PROTO_STREAM_TEXT_H

#include "proto/stream.h"
#include "proto/stream_facts.h"

enum { RESP_HOST_SIZE = 48, RESP_ADDRESS_SIZE = RESP_HOST_SIZE + 8 };

/* An address without a port, as Redis writes it. */
void resp_host(const uint8_t ip[16], char host[RESP_HOST_SIZE]);
/* The same with a port. Returns `text`. */
const char *resp_address(const uint8_t ip[16], uint16_t port, char text[RESP_ADDRESS_SIZE]);

/* Writes the first fields of a connection's line (insight/client_line.h), and returns their length. */
uint32_t stream_describe_client(const struct stream_client *client, const struct now *now, const char *name,
    char line[STREAM_LINE_SIZE]);

#endif
