/*
 * Parses request frames, for the server.
 *
 * Most frames hold one plain GET or one plain SET. These two have short paths: one comparison checks the
 * header's first eight bytes. All other frames are checked against the table of operations (rule.h).
 */
#include "base/bytes.h"
#include "base/check.h"
#include "base/mail.h"
#include "base/database.h"
#include "proto/level.h"
#include "proto/native/rule.h"
#include "ring/mapping.h"

_Static_assert(KEY_LEN_MAX < 256, "a key_len with extras_len 0 is below 256 as one number");

enum { SET_EXTRAS_LEN = 12 };

/* Bytes 0..7 of a plain header: magic, version, no flags, one operation, no error, no boot. */
#define PLAIN_ONE_OP (NATIVE_MAGIC | (uint64_t)NATIVE_VERSION << 16 | 1ull << 32)
/* The same with the flag AUTH. */
#define TAGGED_ONE_OP (PLAIN_ONE_OP | (uint64_t)NATIVE_FLAG_AUTH << 24)

static void
read_identity(struct frame *frame, const uint8_t *header)
{
	frame->client = load_le64(header + 8);
	frame->sequence = load_le64(header + 16);
	frame->cookie = load_le64(header + 24);
	frame->epoch = load_le32(header + 32);
	frame->boot = load_le16(header + 6);
}

static void
start_frame(struct frame *frame, struct datagram *datagram)
{
	frame->datagram = datagram;
	frame->count = 0;
	frame->service = SERVICE_NATIVE;
	frame->proven = datagram->mail && datagram->mail->proven;
	frame->authenticated = false;
	frame->is_put_off = false;
}

/*
 * Whether the operation is a well-formed GET that names its slot and has no flags. Its key's first byte must be
 * readable. judge_op() looks at a key that may be reserved, here and in is_plain_set().
 */
static inline bool
is_plain_get(const uint8_t *op)
{
	/* One number holds key_len, extras_len and reserved. If it is at most KEY_LEN_MAX, the last two are 0. */
	uint32_t lengths = load_le32(op + 4);

	return load_le16(op) == OP_GET && load_le16(op + 2) < SLOT_COUNT &&
	    lengths - 1 < KEY_LEN_MAX && load_le32(op + 8) == 0 && op[NATIVE_REQUEST_OP_LEN] != DATABASE_MARK_FIRST;
}

static inline void
read_plain_get(const uint8_t *op, uint32_t index, struct request *request)
{
	request->key = view_of(op + NATIVE_REQUEST_OP_LEN, load_le16(op + 4));
	request->slot = mapping_slot(load_le16(op + 2));
	request->flags = REQUEST_TRUST_SLOT;
	request->op = request->verb = OP_GET;
	request->index = (uint8_t)index;
}

/* Whether the frame holds exactly one such GET, and begins with `start`. `len` is without a tag. */
static inline bool
is_plain_frame(const uint8_t *payload, uint16_t len, uint64_t start)
{
	const uint8_t *op = payload + NATIVE_HEADER_LEN;

	return len > NATIVE_HEADER_LEN + NATIVE_REQUEST_OP_LEN && load_le64(payload) == start &&
	    is_plain_get(op) && len == NATIVE_HEADER_LEN + NATIVE_REQUEST_OP_LEN + load_le16(op + 4);
}

/* Checks a frame's header. lengths_add_up checks the operations behind it. */
static enum native_verdict
judge_header(const uint8_t *header, uint16_t len)
{
	uint8_t flags;

	if (len < NATIVE_HEADER_LEN || load_le16(header) != NATIVE_MAGIC)
		return NATIVE_NO_REQUEST;
	/* A response never gets an answer, whatever its version. Otherwise two servers could answer each other for ever. */
	flags = header[3];
	if (flags & NATIVE_FLAG_RESPONSE)
		return NATIVE_NO_REQUEST;
	if (header[2] != NATIVE_VERSION)
		return NATIVE_WRONG_VERSION;
	if (flags & ~NATIVE_FLAG_AUTH || header[5] != 0)
		return NATIVE_MALFORMED;
	return header[4] >= 1 && header[4] <= FRAME_OPS_MAX ? NATIVE_OK : NATIVE_MALFORMED;
}

/* Whether `count` operations fill the rest of the frame exactly. */
static bool
lengths_add_up(struct reader in, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		const uint8_t *op = reader_take(&in, NATIVE_REQUEST_OP_LEN);

		if (!op || !reader_take(&in, (size_t)op[6] + load_le16(op + 4) + load_le32(op + 8)))
			return false;
	}
	return reader_left(&in) == 0;
}

/* Whether an operation may have this level byte. */
static bool
takes_level(uint8_t op, uint8_t level)
{
	if (__builtin_expect(level == LEVEL_DEFAULT, 1))
		return true;
	if (op_may_be_durable(op))
		level &= (uint8_t)~NATIVE_DURABLE;
	return level == LEVEL_DEFAULT || (level <= LEVEL_ALL && (op_is_read(op) || op_is_write(op)));
}

/* Checks an operation's header against the table. Returns OK, or the status with which the operation is refused. */
static enum op_status
judge_op(const uint8_t *op, uint8_t flags, uint64_t client)
{
	const struct native_rule *rule = native_rule(op[0]);
	uint8_t one_of = flags & (NATIVE_OP_ADD | NATIVE_OP_REPLACE | NATIVE_OP_CAS);
	uint16_t slot = load_le16(op + 2), key_len = load_le16(op + 4);

	if (!op_is_native(op[0]))
		return OP_STATUS_UNKNOWN_OP;
	if (flags & ~rule->flags || one_of & (one_of - 1) || !takes_level(op[0], op[7]) ||
	    op[6] != native_extras_len(rule, flags) || (!(rule->fields & NATIVE_VALUE) && load_le32(op + 8) != 0))
		return OP_STATUS_BAD_REQUEST;
	/* An upload belongs to its client, so it needs a client id. */
	if (client == 0 && op_is_upload(op[0]))
		return OP_STATUS_BAD_REQUEST;
	if (key_is_reserved(view_of(op + NATIVE_REQUEST_OP_LEN + op[6], key_len)))
		return OP_STATUS_BAD_KEY;
	switch ((enum op_key)rule->key) {
	case OP_KEY_NEEDED:
		if (key_len == 0 || key_len > KEY_LEN_MAX)
			return OP_STATUS_BAD_KEY;
		return slot < SLOT_COUNT || slot == NATIVE_SLOT_NONE ? OP_STATUS_OK : OP_STATUS_WRONG_SLOT;
	case OP_KEY_GROUP:
		if (key_len > KEY_LEN_MAX)
			return OP_STATUS_BAD_KEY;
		return slot == 0 ? OP_STATUS_OK : OP_STATUS_BAD_REQUEST;
	case OP_KEY_PREFIX:
	case OP_KEY_SLOT:
		if (key_len > (rule->key == OP_KEY_PREFIX ? KEY_LEN_MAX : 0))
			return rule->key == OP_KEY_PREFIX ? OP_STATUS_BAD_KEY : OP_STATUS_BAD_REQUEST;
		return slot < SLOT_COUNT ? OP_STATUS_OK : OP_STATUS_WRONG_SLOT;
	case OP_KEY_NONE:
		break;
	}
	return key_len == 0 && slot == 0 ? OP_STATUS_OK : OP_STATUS_BAD_REQUEST;
}

static uint64_t
expiry_of(uint64_t ttl_ms, const struct now *now)
{
	if (ttl_ms == 0)
		return 0;
	return ttl_ms < EXPIRY_MS_MAX - now->wall_ms ? now->wall_ms + ttl_ms : EXPIRY_MS_MAX;
}

/* Reads an operation's extras, whose length has been checked. put_extras in client.c writes them in the same order. */
static void
read_extras(struct reader in, uint8_t fields, const struct now *now, struct request *request)
{
	if (fields & NATIVE_CLIENT_FLAGS)
		request->client_flags = reader_le32(&in);
	if (fields & NATIVE_TTL)
		request->expiry_ms = expiry_of(reader_le64(&in), now);
	if (fields & NATIVE_DELTA)
		request->delta = reader_le64(&in);
	if (fields & NATIVE_HANDLE)
		request->handle = reader_le64(&in);
	if (fields & NATIVE_OFFSET)
		request->offset = reader_le32(&in);
	if (fields & NATIVE_LENGTH)
		request->length = reader_le32(&in);
	if (request->flags & REQUEST_CREATE) {
		request->initial = reader_le64(&in);
		request->expiry_ms = expiry_of(reader_le64(&in), now);
	}
	if (request->flags & (REQUEST_CAS | REQUEST_RANGE))
		request->version = reader_le64(&in);
	if (request->flags & REQUEST_RANGE) {
		request->offset = reader_le32(&in);
		request->length = reader_le32(&in);
	}
}

/* Flags that the node adds to those of the client. */
static uint32_t
execution_flags(const uint8_t *op, uint64_t client)
{
	bool names_slot = native_names_slot(native_rule(op[0]));

	return (uint32_t)((names_slot && load_le16(op + 2) != NATIVE_SLOT_NONE ? REQUEST_TRUST_SLOT : 0) |
	    (client != 0 && op_is_once(op[0]) ? REQUEST_ONCE : 0));
}

/* Turns an incr into what the Redis parser makes of INCRBY. */
static void
make_signed(struct request *request)
{
	request->options = REQUEST_SIGNED | REQUEST_TTL_NONE;
	request->flags ^= request->flags & REQUEST_CREATE ? REQUEST_CREATE : REQUEST_REPLACE;
	if (request->initial != 0) {
		request->op = OP_NONE;
		request->local = OP_STATUS_BAD_REQUEST;
	}
}

/* Reads the operation at `op`, whose lengths have been checked. */
static void
read_op(const uint8_t *op, uint32_t index, const struct frame *frame, uint64_t floor, const struct now *now,
    struct request *request)
{
	const uint8_t *key = op + NATIVE_REQUEST_OP_LEN + op[6];
	uint8_t flags = op[1];
	enum op_status wrong;

	if (is_plain_get(op)) {
		read_plain_get(op, index, request);
		return;
	}
	wrong = judge_op(op, flags, frame->client);
	memset(request, 0, sizeof *request);
	request->verb = op[0];
	request->index = (uint8_t)index;
	if (wrong != OP_STATUS_OK) {
		request->local = (uint8_t)wrong;
		return;
	}
	request->op = op[0];
	request->key = view_of(key, load_le16(op + 4));
	request->value = view_of(key + request->key.len, load_le32(op + 8));
	/* The slot of a shard's job only names a worker. */
	request->slot = op_is_shard_job(op[0]) ? load_le16(op + 2) : mapping_slot(load_le16(op + 2));
	request->flags = (flags & ~(uint32_t)NATIVE_OP_SIGNED) | execution_flags(op, frame->client);
	request->client = frame->client;
	request->sequence = frame->sequence + index;
	request->floor = floor;
	read_extras(reader_of(op + NATIVE_REQUEST_OP_LEN, op[6]), native_rule(op[0])->fields, now, request);
	if (flags & NATIVE_OP_SIGNED)
		make_signed(request);
	if (__builtin_expect(op[7] != 0, 0)) /* after the extras, because DURABLE has the bit of RANGE */
		request->flags |= level_flags(op[7] & LEVEL_ALL) | (op[7] & NATIVE_DURABLE ? REQUEST_DURABLE : 0);
	if (request->op == OP_UPLOAD_BEGIN && request->length > VALUE_LEN_MAX) {
		request->op = OP_NONE;
		request->local = OP_STATUS_TOO_LARGE;
	}
}

static enum native_verdict
parse_ops(struct frame *frame, const struct now *now, struct request *requests, uint32_t size)
{
	const struct datagram *datagram = frame->datagram;
	uint32_t count = datagram->payload[4];
	uint32_t window = load_le32(datagram->payload + 36);
	uint64_t floor = frame->sequence > window ? frame->sequence - window : 0;
	uint64_t wanted = datagram->mail ? datagram->mail->ops : ~0ull;
	uint32_t tag_len = frame->authenticated ? NATIVE_TAG_LEN : 0;
	const uint8_t *op = datagram->payload + NATIVE_HEADER_LEN;

	CHECK(size >= FRAME_OPS_MAX);
	if (datagram->payload_len < NATIVE_HEADER_LEN + tag_len ||
	    !lengths_add_up(reader_of(op, datagram->payload_len - NATIVE_HEADER_LEN - tag_len), count))
		return NATIVE_MALFORMED;
	for (uint32_t i = 0; i < count; i++) {
		if (wanted >> i & 1)
			read_op(op, i, frame, floor, now, &requests[frame->count++]);
		op += NATIVE_REQUEST_OP_LEN + op[6] + load_le16(op + 4) + load_le32(op + 8);
	}
	return NATIVE_OK;
}

/* As is_plain_frame(), for one SET that names its slot and has no flags. */
static inline bool
is_plain_set(const uint8_t *payload, uint16_t len, uint64_t start)
{
	const uint8_t *op = payload + NATIVE_HEADER_LEN;
	uint32_t fixed_len = NATIVE_HEADER_LEN + NATIVE_REQUEST_OP_LEN + SET_EXTRAS_LEN;

	/* Here, too, one number holds key_len, extras_len and reserved. The lengths are compared with the frame's, so they cannot overflow. */
	return len > fixed_len && load_le64(payload) == start && load_le16(op) == OP_SET && load_le16(op + 2) < SLOT_COUNT &&
	    load_le32(op + 4) - (SET_EXTRAS_LEN << 16) - 1 < KEY_LEN_MAX &&
	    load_le32(op + 8) == len - fixed_len - load_le16(op + 4) && payload[fixed_len] != DATABASE_MARK_FIRST;
}

static void
read_plain_set(const struct frame *frame, const uint8_t *payload, const struct now *now, struct request *request)
{
	const uint8_t *op = payload + NATIVE_HEADER_LEN, *extras = op + NATIVE_REQUEST_OP_LEN;
	uint32_t window = load_le32(payload + 36);

	*request = (struct request){
		.key = view_of(extras + SET_EXTRAS_LEN, load_le16(op + 4)),
		.value = view_of(extras + SET_EXTRAS_LEN + load_le16(op + 4), load_le32(op + 8)),
		.slot = mapping_slot(load_le16(op + 2)),
		.flags = frame->client != 0 ? REQUEST_TRUST_SLOT | REQUEST_ONCE : REQUEST_TRUST_SLOT,
		.op = OP_SET, .verb = OP_SET,
		.expiry_ms = expiry_of(load_le64(extras + 4), now),
		.client_flags = load_le32(extras),
		.client = frame->client, .sequence = frame->sequence,
		.floor = frame->sequence > window ? frame->sequence - window : 0,
	};
}

/* The short paths for a SET, and for a GET with a tag. Returns false if the frame is neither. */
static inline bool
parse_single(struct frame *frame, const struct now *now, struct request *request)
{
	const uint8_t *payload = frame->datagram->payload;
	uint16_t len = frame->datagram->payload_len;
	const bool is_tagged = len > NATIVE_HEADER_LEN && load_le64(payload) == TAGGED_ONE_OP;
	const uint64_t start = is_tagged ? TAGGED_ONE_OP : PLAIN_ONE_OP;
	bool is_set;

	len -= is_tagged ? NATIVE_TAG_LEN : 0;
	is_set = is_plain_set(payload, len, start);
	if (!is_set && !is_plain_frame(payload, len, start))
		return false;
	read_identity(frame, payload);
	if (is_set)
		read_plain_set(frame, payload, now, request);
	else
		read_plain_get(payload + NATIVE_HEADER_LEN, 0, request);
	frame->authenticated = is_tagged;
	frame->count = 1;
	frame->verdict = NATIVE_OK;
	return true;
}

/* Parses every frame but that of a plain GET. It is not inlined, so that a plain GET does not save registers for it. */
static __attribute__((noinline)) enum native_verdict
parse_general(struct frame *frame, const struct now *now, struct request *requests, uint32_t size)
{
	const struct datagram *datagram = frame->datagram;
	enum native_verdict verdict;

	if (!datagram->mail && parse_single(frame, now, requests))
		return NATIVE_OK;
	verdict = judge_header(datagram->payload, datagram->payload_len);
	if (verdict != NATIVE_NO_REQUEST)
		read_identity(frame, datagram->payload);
	if (verdict == NATIVE_OK) {
		frame->authenticated = datagram->payload[3] & NATIVE_FLAG_AUTH;
		verdict = parse_ops(frame, now, requests, size);
	}
	/* A frame that is too short for its tag gets an answer without one. With a tag, the answer would be longer than the frame. */
	if (verdict == NATIVE_MALFORMED && datagram->payload_len < NATIVE_HEADER_LEN + NATIVE_TAG_LEN)
		frame->authenticated = false;
	frame->verdict = (uint8_t)verdict;
	return verdict;
}

enum native_verdict
native_parse(struct datagram *datagram, const struct now *now, struct frame *frame,
    struct request *requests, uint32_t size)
{
	const uint8_t *payload = datagram->payload;

	start_frame(frame, datagram);
	if (__builtin_expect(!is_plain_frame(payload, datagram->payload_len, PLAIN_ONE_OP) ||
	    (datagram->mail && datagram->mail->ops != 1), 0))
		return parse_general(frame, now, requests, size);
	read_identity(frame, payload);
	read_plain_get(payload + NATIVE_HEADER_LEN, 0, requests);
	frame->count = 1;
	frame->verdict = NATIVE_OK;
	return NATIVE_OK;
}
