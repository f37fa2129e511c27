#include "proto/peer/batch.h"

#include "proto/busy.h"
#include "proto/large_string.h"

/* The flags that one node sends to another with a request. The others are the sender's own. */
enum {
	FLAGS = REQUEST_ADD | REQUEST_REPLACE | REQUEST_CAS | REQUEST_CREATE | REQUEST_RANGE | REQUEST_NO_VALUE |
	    REQUEST_KEEP_WIDTH | REQUEST_NO_BUMP | REQUEST_STATE | REQUEST_LEVEL,
};

/*
 * The released format has no bits of their own for these. Each takes the place of a flag or an option that its
 * operations never have. A new flag takes one of the bits that FLAGS leaves free.
 */
enum { WIRE_FLAT = REQUEST_REPLACE, WIRE_DURABLE = REQUEST_RANGE, WIRE_MEMCACHED = REQUEST_KEEP_WIDTH };
enum { WIRE_MAY_PAGE = REQUEST_WIDE }; /* in the options */

/* Added to the op of a durable request. Releases that would ignore the flag then refuse the batch. */
enum { OP_DURABLE = 128 };
/* Likewise, outside database 0. Those releases never add it, so their clients cannot get there by a reserved key. */
enum { OP_IN_DATABASE = 64 };

/* Byte 6 of a response. */
enum { HAS_ITEM = 1, SHARES_VALUE = 2 };

void
batch_head_compose(struct writer *out, uint32_t records, struct now now)
{
	uint8_t *at = writer_take(out, BATCH_HEAD_LEN);

	if (!at)
		return;
	memset(at, 0, BATCH_HEAD_LEN);
	at[0] = BATCH_VERSION;
	store_le16(at + 2, (uint16_t)records);
	store_le64(at + 8, now_date_of(&now, now.wall_ms));
}

/* Turns a point in time into a date. 0 means no time and stays 0; no other time becomes 0. */
static uint64_t
date_of(struct now now, uint64_t wall_ms)
{
	return expiry_moved(wall_ms, now.stepped_ms);
}

/* Whether expiry_ms is a point in time. With REQUEST_TTL_ADD it is a duration. */
static bool
has_expiry(const struct request *request)
{
	return !(request->op == OP_TOUCH && (request->options & REQUEST_TTL_ADD));
}

static uint8_t
op_on_wire(const struct request *request)
{
	const bool is_in_database =
	    request->op == OP_FLUSH ? request->client_flags > scope_of_database(0) : key_is_reserved(request->key);

	return request->op | (request_is_durable(request) ? OP_DURABLE : 0) | (is_in_database ? OP_IN_DATABASE : 0);
}

static uint16_t
flags_on_wire(uint32_t flags)
{
	return (flags & FLAGS) | (flags & REQUEST_FLAT ? WIRE_FLAT : 0) | (flags & REQUEST_DURABLE ? WIRE_DURABLE : 0) |
	    (flags & REQUEST_MEMCACHED ? WIRE_MEMCACHED : 0);
}

/* Moves the shared bits of a request that has arrived to the flags that its operation means. */
static void
unfold_flags(struct request *request)
{
	const enum op op = request->op;

	if ((request->flags & WIRE_FLAT) && (op == OP_GET || op == OP_GAT || op == OP_META))
		request->flags ^= WIRE_FLAT | REQUEST_FLAT;
	if ((request->flags & WIRE_DURABLE) && op_may_be_durable(op))
		request->flags ^= WIRE_DURABLE | REQUEST_DURABLE;
	if ((request->flags & WIRE_MEMCACHED) && op != OP_INCR && op != OP_DECR)
		request->flags ^= WIRE_MEMCACHED | REQUEST_MEMCACHED;
	if ((request->options & WIRE_MAY_PAGE) &&
	    (op == OP_APPEND || op == OP_PREPEND || op == OP_GET || op == OP_GAT)) {
		request->options ^= WIRE_MAY_PAGE;
		request->flags |= REQUEST_MAY_PAGE;
	}
}

void
batch_request_compose(struct writer *out, uint32_t index, const struct request *request, struct now now)
{
	uint8_t *at = writer_take(out, BATCH_REQUEST_LEN);
	bool initial = request->options & REQUEST_VIVIFY, handle = request->options & (REQUEST_RECACHE | REQUEST_RENEW);

	if (!at)
		return;
	store_le32(at, batch_request_size(request));
	at[4] = (uint8_t)index;
	at[5] = op_on_wire(request);
	store_le16(at + 6, flags_on_wire(request->flags));
	store_le16(at + 8, request->slot);
	store_le16(at + 10, (uint16_t)request->key.len);
	store_le32(at + 12,
	    (request->options & ~(uint32_t)REQUEST_ITEM) | (request->flags & REQUEST_MAY_PAGE ? WIRE_MAY_PAGE : 0));
	store_le32(at + 16, request->value.len);
	store_le32(at + 20, request->client_flags);
	store_le64(at + 24, request->version);
	store_le64(at + 32, has_expiry(request) ? date_of(now, request->expiry_ms) : request->expiry_ms);
	store_le64(at + 40, request->delta);
	store_le64(at + 48, initial ? date_of(now, request->initial) : request->initial);
	store_le64(at + 56, handle ? date_of(now, request->handle) : request->handle);
	store_le32(at + 64, request->offset);
	store_le32(at + 68, request->length);
	writer_bytes(out, request->key.data, request->key.len);
	writer_bytes(out, request->value.data, request->value.len - batch_long_len(request));
}

void
batch_number_compose(struct writer *out, uint32_t index, const struct request *request)
{
	uint8_t *at = request->flags & REQUEST_ONCE ? writer_take(out, BATCH_NUMBER_LEN) : NULL;

	if (!at)
		return;
	store_le64(at, request->client);
	store_le64(at + 8, request->sequence);
	store_le64(at + 16, request->floor);
	store_le64(at + 24, index | (request->flags & REQUEST_AFTER ? (uint32_t)request->after << 16 : 0));
}

void
batch_response_compose(struct writer *out, uint32_t index, const struct response *response, struct now now)
{
	uint8_t *at = writer_take(out, BATCH_RESPONSE_LEN);

	if (!at)
		return;
	store_le32(at, batch_response_size(response));
	at[4] = (uint8_t)index;
	at[5] = response->status;
	at[6] = response->has_item;
	at[7] = response->state;
	store_le64(at + 8, response->version);
	store_le64(at + 16, date_of(now, response->expiry_ms));
	store_le64(at + 24, response->number);
	store_le32(at + 32, response->offset);
	store_le32(at + 36, response->total_len);
	store_le32(at + 40, response->client_flags);
	store_le32(at + 44, response->value.len);
	if (op_status_is_busy(response->status)) {
		at[5] = OP_STATUS_BUSY;
		store_le32(at + 40, busy_cause_of(response->status));
	}
	writer_bytes(out, response->value.data, response->value.len);
}

void
batch_shared_compose(struct writer *out, uint32_t index, const struct response *response, struct now now)
{
	struct response bare = *response;
	uint8_t *at = out->at;

	bare.value = view_of(NULL, 0);
	batch_response_compose(out, index, &bare, now);
	if (!out->failed)
		at[6] |= SHARES_VALUE;
}

bool
batch_open(struct batch_reader *batch, struct view bytes, struct now now)
{
	const uint8_t *head;

	*batch = (struct batch_reader){ .in = reader_of(bytes.data, bytes.len) };
	head = reader_take(&batch->in, BATCH_HEAD_LEN);
	if (!head || head[0] != BATCH_VERSION)
		return false;
	batch->left = load_le16(head + 2);
	batch->sent_ms = load_le64(head + 8);
	batch->ahead = (int64_t)(now_date(&now) - batch->sent_ms);
	if (batch->ahead >= -BATCH_CLOCKS_AGREE_MS && batch->ahead <= BATCH_CLOCKS_AGREE_MS)
		batch->ahead = 0;
	batch->stepped_ms = now.stepped_ms;
	return true;
}

/* Turns a date of the sender into a point in time of this node. */
static uint64_t
moved(const struct batch_reader *batch, uint64_t date_ms)
{
	return expiry_moved(date_ms, expiry_skew(date_ms, batch->sent_ms, batch->ahead) - batch->stepped_ms);
}

/* Returns the next record if its lengths add up, or NULL. */
static const uint8_t *
next_record(struct batch_reader *batch, uint32_t fixed, uint32_t key_at, uint32_t value_at)
{
	const uint8_t *at = batch->in.at;
	uint64_t len = fixed;

	if (batch->left == 0 || batch->in.failed)
		return NULL;
	batch->left--;
	if (reader_left(&batch->in) >= fixed) {
		const uint32_t value_len = load_le32(at + value_at);
		const bool is_long = value_len > VALUE_LEN_MAX;

		len += (key_at ? load_le16(at + key_at) : 0) + (is_long ? 0 : value_len);
		batch->in.failed = load_le32(at) != len || (is_long && value_len > batch->long_values.len) ||
		    at[4] >= FRAME_OPS_MAX;
	}
	return batch->in.failed ? NULL : reader_take(&batch->in, len);
}

static bool
makes_sense(const struct request *request)
{
	if (batch_long_len(request) > 0 && !request_may_be_long(request))
		return false;
	if (request->op == OP_FLUSH || op_is_for_member(request->op))
		return request->key.len == 0 && (request->op != OP_FLUSH || request->client_flags < SCOPE_COUNT);
	if (key_name(request->key).len > RESP_KEY_LEN_MAX || key_is_page(request->key) ||
	    (key_is_reserved(request->key) && key_database(request->key) == 0 && !key_has_empty_name(request->key)))
		return false;
	if (request->op == OP_KEYS) /* of this node: a prefix */
		return true;
	if (request->op >= OP_NUMBERS || !op_has_key(request->op) || op_is_upload(request->op))
		return false;
	if (op_is_delegated(request->op) && request->offset > request->value.len)
		return false;
	return request->key.len >= 1;
}

bool
batch_request_next(struct batch_reader *batch, struct request *request)
{
	const uint8_t *at = next_record(batch, BATCH_REQUEST_LEN, 10, 16);

	if (!at)
		return false;
	*request = (struct request){ .index = at[4], .op = at[5] % OP_IN_DATABASE, .flags = load_le16(at + 6) & FLAGS,
		.slot = load_le16(at + 8), .key = view_of(at + BATCH_REQUEST_LEN, load_le16(at + 10)),
		.options = load_le32(at + 12) & ~(uint32_t)REQUEST_ITEM, .client_flags = load_le32(at + 20),
		.version = load_le64(at + 24), .expiry_ms = load_le64(at + 32), .delta = load_le64(at + 40),
		.initial = load_le64(at + 48), .handle = load_le64(at + 56), .offset = load_le32(at + 64),
		.length = load_le32(at + 68) };
	unfold_flags(request);
	request->value = view_of(request->key.data + request->key.len, load_le32(at + 16));
	if (batch_long_len(request) > 0) {
		request->value.data = batch->long_values.data;
		batch->long_values = view_after(batch->long_values, request->value.len);
	}
	if (has_expiry(request))
		request->expiry_ms = moved(batch, request->expiry_ms);
	if (request->options & REQUEST_VIVIFY)
		request->initial = moved(batch, request->initial);
	if (request->options & (REQUEST_RECACHE | REQUEST_RENEW))
		request->handle = moved(batch, request->handle);
	batch->in.failed = !makes_sense(request) || at[5] != op_on_wire(request);
	return !batch->in.failed;
}

bool
batch_number_next(struct batch_reader *batch, uint32_t *index, struct request *number)
{
	const uint8_t *at = batch->left == 0 && !batch->in.failed && reader_left(&batch->in) >= BATCH_NUMBER_LEN ?
	    reader_take(&batch->in, BATCH_NUMBER_LEN) : NULL;

	if (!at || at[24] >= FRAME_OPS_MAX)
		return false;
	*index = at[24];
	*number = (struct request){ .flags = REQUEST_ONCE, .client = load_le64(at), .sequence = load_le64(at + 8),
		.floor = load_le64(at + 16), .after = load_le16(at + 26) };
	number->flags |= number->after != 0 ? REQUEST_AFTER : 0;
	return true;
}

bool
batch_response_next(struct batch_reader *batch, uint32_t *index, struct response *response)
{
	const uint8_t *at = next_record(batch, BATCH_RESPONSE_LEN, 0, 44);

	if (!at)
		return false;
	*index = at[4];
	if (!(at[6] & SHARES_VALUE))
		batch->value = view_of(at + BATCH_RESPONSE_LEN, load_le32(at + 44));
	*response = (struct response){ .status = at[5], .has_item = at[6] & HAS_ITEM, .state = at[7],
		.version = load_le64(at + 8), .value = batch->value,
		.expiry_ms = moved(batch, load_le64(at + 16)), .number = load_le64(at + 24),
		.offset = load_le32(at + 32), .total_len = load_le32(at + 36), .client_flags = load_le32(at + 40) };
	if (op_status_is_busy(response->status)) {
		response->status = busy_status_of(response->client_flags);
		response->client_flags = 0;
	}
	return true;
}
