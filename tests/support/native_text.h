/*
 * native_text.h - native frames as text, for tests that compare with a script or a document.
 *
 * A request operation:  set "key" slot=12 add flags=1 ttl=0 value="x"
 * A result:             0 set ok version=7
 * Bytes: "text" with \xHH for what is not printable; more than 64: LEN bytes crc16=HHHH.
 */
#ifndef TESTS_SUPPORT_NATIVE_TEXT_H
#define TESTS_SUPPORT_NATIVE_TEXT_H

#include <inttypes.h>
#include <stdio.h>

#include "base/bytes.h"
#include "proto/native/native.h"
#include "proto/native/rule.h"
#include "ring/slot.h"

enum { TEXT_BYTES_MAX = 64 };

static inline void
text_bytes(FILE *out, struct view bytes)
{
	if (bytes.len > TEXT_BYTES_MAX) {
		fprintf(out, "%u bytes crc16=%04x", bytes.len, slot_crc16(bytes.data, bytes.len));
		return;
	}
	fputc('"', out);
	for (uint32_t i = 0; i < bytes.len; i++) {
		uint8_t byte = bytes.data[i];

		if (byte == '\n')
			fputs("\\n", out);
		else if (byte < ' ' || byte > '~' || byte == '"' || byte == '\\')
			fprintf(out, "\\x%02x", byte);
		else
			fputc(byte, out);
	}
	fputc('"', out);
}

static inline void
text_condition(FILE *out, const struct request *request)
{
	if (request->flags & REQUEST_ADD)
		fputs(" add", out);
	if (request->flags & REQUEST_REPLACE)
		fputs(" replace", out);
	if (request->flags & REQUEST_CAS)
		fprintf(out, " cas=%" PRIu64, request->version);
}

static inline void
text_extras(FILE *out, const struct request *request)
{
	uint8_t fields = native_rule(request->op)->fields;

	if (fields & NATIVE_CLIENT_FLAGS)
		fprintf(out, " flags=%u", request->client_flags);
	if (fields & NATIVE_TTL)
		fprintf(out, " %s=%" PRIu64, request->op == OP_FLUSH ? "delay" : "ttl", request->expiry_ms);
	if (fields & NATIVE_DELTA)
		fprintf(out, " delta=%" PRIu64, request->delta);
	if (fields & NATIVE_HANDLE)
		fprintf(out, " %s=%" PRIu64, op_is_shard_job(request->op) ? "cursor" : "handle", request->handle);
	if (fields & NATIVE_OFFSET)
		fprintf(out, " offset=%u", request->offset);
	if (fields & NATIVE_LENGTH)
		fprintf(out, " %s=%u", request->op == OP_KEYS ? "limit" : request->op == OP_EVICT ? "count" : "total", request->length);
	if (request->flags & REQUEST_CREATE)
		fprintf(out, " create=%" PRIu64 " ttl=%" PRIu64, request->initial, request->expiry_ms);
}

/* As parsed at wall time 0, so that expiries read as the ttl sent. */
static inline void
text_request(FILE *out, const struct request *request)
{
	const struct native_rule *rule = native_rule(request->op);

	fputs(op_name(request->op), out);
	if (rule->key == OP_KEY_NEEDED || rule->key == OP_KEY_GROUP || rule->key == OP_KEY_PREFIX) {
		fputc(' ', out);
		text_bytes(out, request->key);
	}
	if (native_names_slot(rule))
		fprintf(out, " slot=%u", request->slot);
	if (request->flags & REQUEST_RANGE)
		fprintf(out, " range=%" PRIu64 ",%u,%u", request->version, request->offset, request->length);
	/* A plain GET has no more, and the rest of its request is not filled. */
	if (request->op == OP_GET)
		return;
	text_condition(out, request);
	text_extras(out, request);
	if (rule->fields & NATIVE_VALUE) {
		fputs(" value=", out);
		text_bytes(out, request->value);
	}
}

static inline void
text_result(FILE *out, const struct native_result *result)
{
	enum native_answer answer = native_rule(result->op)->answer;

	fprintf(out, "%u %s %s", result->index, op_name(result->op), op_status_name(result->status));
	if (result->version)
		fprintf(out, " version=%" PRIu64, result->version);
	if (result->status != OP_STATUS_OK)
		return;
	switch (answer) {
	case NATIVE_ANSWER_NONE:
	case NATIVE_ANSWER_PROBE:
		break;
	case NATIVE_ANSWER_ITEM:
	case NATIVE_ANSWER_META:
		fprintf(out, " flags=%u total=%u", result->client_flags, result->total_len);
		break;
	case NATIVE_ANSWER_NUMBER:
		fprintf(out, " %s=%" PRIu64, op_is_upload(result->op) ? "handle" : "number", result->number);
		break;
	case NATIVE_ANSWER_TEXT:
		fprintf(out, " %s=%u", result->op == OP_STATS ? "lines" : "total", result->total_len);
		break;
	case NATIVE_ANSWER_KEYS:
	case NATIVE_ANSWER_COUNT:
		fprintf(out, " next=%" PRIu64 " items=%u shards=%u", result->number, result->total_len, result->client_flags);
		break;
	}
	if (answer == NATIVE_ANSWER_META && result->ttl_ms == UINT64_MAX)
		fputs(" ttl=never", out);
	else if (answer == NATIVE_ANSWER_META)
		fprintf(out, " ttl=%" PRIu64, result->ttl_ms);
	if (answer == NATIVE_ANSWER_ITEM || answer == NATIVE_ANSWER_TEXT || answer == NATIVE_ANSWER_KEYS) {
		fputs(" value=", out);
		text_bytes(out, result->value);
	}
}

/*
 * A request frame: one line for the header, one an operation, without the last newline.
 *   request [tagged] client=0x1 sequence=2 cookie=0x3 epoch=4 window=5
 */
static inline void
text_request_frame(FILE *out, struct view payload)
{
	struct datagram datagram = { .payload = (uint8_t *)payload.data, .payload_len = (uint16_t)payload.len };
	struct request requests[FRAME_OPS_MAX];
	struct frame frame;
	enum native_verdict verdict = native_parse(&datagram, &(struct now){ 0 }, &frame, requests, FRAME_OPS_MAX);

	fputs("request", out);
	if (verdict == NATIVE_NO_REQUEST) {
		fputs(" foreign", out);
		return;
	}
	if (verdict == NATIVE_WRONG_VERSION)
		fprintf(out, " version=%u", payload.data[2]);
	if (verdict == NATIVE_MALFORMED)
		fputs(" malformed", out);
	if (frame.authenticated)
		fputs(" tagged", out);
	fprintf(out, " client=0x%" PRIx64 " sequence=%" PRIu64, frame.client, frame.sequence);
	if (verdict != NATIVE_OK)
		return;
	fprintf(out, " cookie=0x%" PRIx64 " epoch=%u window=%u", frame.cookie, frame.epoch,
	    load_le32(payload.data + 36));
	for (uint32_t i = 0; i < frame.count; i++) {
		fputc('\n', out);
		if (requests[i].op == OP_NONE)
			fprintf(out, "malformed opcode=%u %s", requests[i].verb, op_status_name(requests[i].local));
		else
			text_request(out, &requests[i]);
	}
}

/* What a response frame holds between header and tag. */
static inline struct reader
text_results(struct view payload, const struct native_header *header)
{
	return reader_of(payload.data + NATIVE_HEADER_LEN, payload.len - NATIVE_HEADER_LEN -
	    (header->flags & NATIVE_FLAG_AUTH ? NATIVE_TAG_LEN : 0));
}

/*
 * A response frame, likewise:
 *   response [tagged] [challenge] [error=unproven] client=0x1 sequence=2 cookie=0x3 epoch=4
 */
static inline void
text_response_frame(FILE *out, struct view payload)
{
	struct native_result result;
	struct native_header header;
	struct reader in;

	if (!native_header_parse(payload, &header)) {
		fputs("response malformed", out);
		return;
	}
	fputs("response", out);
	if (header.flags & NATIVE_FLAG_AUTH)
		fputs(" tagged", out);
	if (header.flags & NATIVE_FLAG_CHALLENGE)
		fputs(" challenge", out);
	if (header.error)
		fprintf(out, " error=%s", op_status_name(header.error));
	fprintf(out, " client=0x%" PRIx64 " sequence=%" PRIu64 " cookie=0x%" PRIx64 " epoch=%u",
	    header.client, header.sequence, header.cookie, header.epoch);
	in = text_results(payload, &header);
	for (uint32_t i = 0; i < header.op_count && native_result_parse(&in, &result); i++) {
		fputc('\n', out);
		text_result(out, &result);
	}
	if (in.failed || reader_left(&in) > 0)
		fputs("\nresults malformed", out);
}

#endif
