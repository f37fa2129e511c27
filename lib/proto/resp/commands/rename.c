/*
 * rename.c - RENAME, by which Spring gives a session a new id when its user logs in.
 *
 * Within the scope (delegate/delegate.h) its handler runs it. Otherwise each of these steps is a pass of its own:
 *   1. Read both keys.
 *   2. Claim the source item. If another RENAME has claimed it, wait until the item is gone or has changed.
 *   3. Store the value at the destination, if that is still as it was read.
 *   4. Delete the source, if it is still as it was read. If it has changed, read it again and continue with step 3.
 * Other clients may find both keys meanwhile, but never none, and a crash between two steps loses no value.
 * The deletion decides: of several clients that rename one key, only one deletes it. A RENAME that fails after step 3
 * puts back what the destination had. If somebody has written the destination since, that write may build on the value
 * stored there. It stays, and the reply is "partly executed".
 * The claim only keeps losers away from the destination; the versions keep the replies true. So a claim is neither
 * replicated nor released: it ends with its item, a waiter ignores it after CLAIM_WAIT_NS, and owners of earlier
 * releases take it for a plain guard.
 * Rejected: deleting first. The value would be lost if the node ended between the two steps. A loser would also be
 * answered before the destination is stored, and its next write to that key would be overwritten.
 * A large collection travels as a flat value (proto/flat.h). One that is too large for that travels as a payload of
 * DUMP, between steps 2 and 3 (rename_large.h).
 * A read is not replicated. So if it finds no item, a guard confirms the miss, which removes the key on replicas too.
 */
#include "proto/flat.h"
#include "proto/resp/delegate/single.h"
#include "proto/resp/commands/rename_large.h"

enum { READING, CLAIMING, FETCHING, STORING, DELETING, CONFIRMING_MISS, UNDOING };
enum { TRIES_MAX = 8 };
/* A destination that keeps changing is overwritten unconditionally after this many tries. */
enum { CONDITIONAL_TRIES_MAX = 4 };
/* A waiter asks for the claim again in each pass, until one of these limits is reached. */
enum { CLAIM_POLLS_MAX = 50000 };
#define CLAIM_WAIT_NS (250 * NS_PER_MS)

/*
 * The header of an item that was read. `made` (the source) and `replaced` (the destination) hold it, followed by the
 * value. Version 0 means that there was no item. `replaced` is empty if the destination's former item is not known.
 */
struct found {
	uint64_t version, expiry_ms;
	uint32_t client_flags;
};

static const struct found *
found_in(const struct resp_piece *piece)
{
	return (const void *)piece->bytes;
}

static void
require_version(struct request *request, uint64_t version)
{
	request->flags = REQUEST_CAS;
	request->version = version;
}

static void
ask_delete(struct resp_parse *p, struct view key, uint64_t version)
{
	require_version(resp_key_request(p, OP_DELETE, key), version);
}

static struct request *
ask_set(struct resp_parse *p, const struct resp_piece *piece)
{
	const struct found *found = found_in(piece);
	struct request *request = resp_key_request(p, OP_SET, p->args.at[2]);

	request->value = view_of(found + 1, piece->len - (uint32_t)sizeof *found);
	request->client_flags = found->client_flags;
	request->expiry_ms = found->expiry_ms;
	return request;
}

static void
ask_item(struct resp_parse *p, struct view key)
{
	struct request *request = resp_key_request(p, OP_GET, key);

	request->flags = REQUEST_NO_BUMP;
	request_want_flat(request, FLAT_OR_HEAD);
}

static void
ask_read(struct resp_parse *p, const struct resp_memory *memory)
{
	ask_item(p, p->args.at[1]);
	if (memory->rename.stored_version == 0)
		ask_item(p, p->args.at[2]);
}

static void
ask_claim(struct resp_parse *p, const struct resp_piece *made)
{
	struct request *guard = resp_key_request(p, OP_GUARD, p->args.at[1]);

	guard->flags = REQUEST_ADD;
	guard->version = found_in(made)->version;
}

/* The version that the destination must have, which is 0 for a missing key; or NULL. */
static const uint64_t *
expected_version(const struct resp_memory *memory)
{
	if (memory->rename.stored_version != 0)
		return &memory->rename.stored_version;
	return memory->replaced.len > 0 ? &found_in(&memory->replaced)->version : NULL;
}

static void
ask_store(struct resp_parse *p, const struct resp_memory *memory)
{
	const uint64_t *version = expected_version(memory);

	if (memory->rename.is_large)
		rename_ask_restore(p, version);
	else if (version && *version != 0)
		require_version(ask_set(p, &memory->made), *version);
	else
		ask_set(p, &memory->made)->flags = version ? REQUEST_ADD : 0;
}

static void
ask_undo(struct resp_parse *p, const struct resp_memory *memory)
{
	if (found_in(&memory->replaced)->version == 0)
		ask_delete(p, p->args.at[2], memory->rename.stored_version);
	else
		require_version(ask_set(p, &memory->replaced), memory->rename.stored_version);
}

static void
begin_rename(struct resp_parse *p)
{
	if (resp_refuse_bad_key(p))
		return;
	if (resp_is_in_scope(p))
		resp_delegate_handled(p);
	else if (p->pass->facts->non_atomic == NON_ATOMIC_NONE)
		resp_refuse(p, RESP_REPLY_CROSS_SLOT);
	else if (resp_go_on(p))
		p->state->memory->rename = (struct resp_rename){ 0 };
}

void
resp_parse_rename(struct resp_parse *p)
{
	const struct resp_memory *memory = p->state->memory;

	if (!resp_goes_on(p)) {
		begin_rename(p);
		return;
	}
	if (resp_is_over(p))
		return;
	p->stop = true;
	if (memory->phase == READING)
		ask_read(p, memory);
	else if (memory->phase == CONFIRMING_MISS)
		resp_key_request(p, OP_GUARD, p->args.at[1]);
	else if (memory->phase == CLAIMING)
		ask_claim(p, &memory->made);
	else if (memory->phase == FETCHING)
		rename_ask_payload(p);
	else if (memory->phase == STORING)
		ask_store(p, memory);
	else if (memory->phase == DELETING)
		ask_delete(p, p->args.at[1], found_in(&memory->made)->version);
	else
		ask_undo(p, memory);
}

/* Copies an item into a piece, with room behind it. If memory is short, returns false and leaves the piece empty. */
static bool
keep_item(struct resp_compose *c, struct resp_piece *piece, const struct response *response, uint32_t spare_len)
{
	struct found found = { 0 };
	struct view value = { 0 };

	if (response->status == OP_STATUS_OK) {
		found = (struct found){ response->version, response->expiry_ms, response->client_flags };
		value = response->value;
	}
	resp_piece_give(piece, c->reply->blocks);
	return resp_piece_reserve(piece, c->reply->blocks, sizeof found + value.len + spare_len) &&
	    resp_piece_add(piece, c->reply->blocks, &found, sizeof found) &&
	    resp_piece_add(piece, c->reply->blocks, value.data, value.len);
}

static void
end_rename(struct resp_compose *c)
{
	resp_piece_give(&c->state->memory->made, c->reply->blocks);
	resp_piece_give(&c->state->memory->replaced, c->reply->blocks);
	c->state->memory->finished = true;
}

static void
end_with_reply(struct resp_compose *c, enum resp_reply_code code)
{
	resp_reply(c, code);
	end_rename(c);
}

/* Replies "partly executed": the new key stays, or may stay. */
static void
end_partly(struct resp_compose *c, enum resp_reply_code code, uint32_t in_doubt)
{
	resp_reply_tally(c, &(struct resp_tally){ .changed = 1, .in_doubt = in_doubt, .error = (uint16_t)code });
	end_rename(c);
}

/* Fails the command, and undoes its store if it can. This command has certainly not deleted the old key. */
static void
fail_rename(struct resp_compose *c, enum resp_reply_code code)
{
	struct resp_memory *memory = c->state->memory;

	if (memory->rename.stored_version == 0) {
		end_with_reply(c, code);
	} else if (memory->replaced.len == 0) {
		end_partly(c, code, 0);
	} else {
		memory->refused = (uint16_t)(code == RESP_REPLY_OWNER_TIMEOUT ? RESP_REPLY_READ_TIMEOUT : code);
		memory->phase = UNDOING;
	}
}

static void
read_again(struct resp_compose *c)
{
	c->state->memory->phase = READING;
	if (++c->state->memory->ends == TRIES_MAX)
		fail_rename(c, RESP_REPLY_KEEPS_CHANGING);
}

static bool
has_head(const struct response *response)
{
	return response->status == OP_STATUS_OK && tree_is_head(response->client_flags, response->value);
}

/* A head cannot be put back, because its pages are swept away meanwhile. */
static void
on_destination_read(struct resp_compose *c, const struct response *response)
{
	struct resp_memory *memory = c->state->memory;
	enum resp_reply_code error = resp_error_of(response->status);

	memory->phase = CLAIMING;
	memory->replaced.len = 0;
	if (error != RESP_REPLY_COUNT)
		fail_rename(c, error);
	else if (memory->ends < CONDITIONAL_TRIES_MAX && !has_head(response) &&
	    !keep_item(c, &memory->replaced, response, 0))
		fail_rename(c, RESP_REPLY_NO_BLOCK);
}

static void
on_read(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = c->state->memory;
	struct resp_rename *rename = &memory->rename;

	rename->is_large = has_head(run->responses);
	rename->head_len = rename->is_large ? run->responses->value.len : 0;
	rename->command_at = rename->parts_left = 0;
	if (run->responses->status != OP_STATUS_OK)
		memory->phase = CONFIRMING_MISS;
	else if (!keep_item(c, &memory->made, run->responses, rename->is_large ? RENAME_ASKING_LEN : 0))
		fail_rename(c, RESP_REPLY_NO_BLOCK);
	else if (run->count > 1)
		on_destination_read(c, &run->responses[1]);
	else
		memory->phase = rename->is_large ? FETCHING : STORING;
}

static bool
waits_for_claim(struct resp_rename *rename, uint64_t now_ns)
{
	if (rename->polls++ == 0)
		rename->wait_until_ns = now_ns + CLAIM_WAIT_NS;
	return now_ns < rename->wait_until_ns && rename->polls < CLAIM_POLLS_MAX;
}

static void
on_claimed(struct resp_compose *c, uint8_t status)
{
	struct resp_memory *memory = c->state->memory;
	uint64_t version = found_in(&memory->made)->version;
	bool held_by_other = status == OP_STATUS_NOT_STORED && version != memory->rename.claimed_version;

	if (status == OP_STATUS_CHANGED) {
		read_again(c);
	} else if (!held_by_other || !waits_for_claim(&memory->rename, c->reply->now->mono_ns)) {
		memory->rename.claimed_version = version;
		memory->phase = memory->rename.is_large ? FETCHING : STORING;
	}
}

static void
on_fetched(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = c->state->memory;
	const struct found *found = found_in(&memory->made);
	const struct tree_head head = tree_head_read(view_of(found + 1, memory->rename.head_len), 0);
	const enum resp_reply_code error = rename_take_payload(c, run, found->expiry_ms, head.string_flags);

	if (error == RESP_REPLY_NO_SUCH_KEY)
		read_again(c);
	else if (error != RESP_REPLY_COUNT)
		fail_rename(c, error);
	else if (rename_has_payload(&memory->rename))
		memory->phase = STORING;
}

static void
on_stored(struct resp_compose *c, const struct response *response)
{
	struct resp_memory *memory = c->state->memory;

	if (response->status == OP_STATUS_OK) {
		memory->rename.stored_version = response->version;
		memory->phase = DELETING;
	} else if (memory->rename.stored_version == 0) {
		read_again(c);
	} else { /* both keys were written since an earlier try stored the value, and both writes must stay */
		end_partly(c, RESP_REPLY_KEEPS_CHANGING, 0);
	}
}

static void
on_restored(struct resp_compose *c, const struct resp_run *run)
{
	const struct response stored = rename_take_restore(run->responses);

	if (stored.status == OP_STATUS_OUTCOME_UNKNOWN) {
		end_with_reply(c, RESP_REPLY_OWNER_TIMEOUT);
	} else if (stored.status != OP_STATUS_BAD_REQUEST) {
		on_stored(c, &stored);
	} else if (c->state->memory->rename.stored_version != 0) {
		fail_rename(c, RESP_REPLY_FAILED);
	} else {
		resp_put_value(&c->out, &stored);
		end_rename(c);
	}
}

void
resp_compose_rename(struct resp_compose *c, const struct resp_run *run)
{
	uint8_t status = run->responses->status;
	const struct resp_memory *memory = c->state->memory;
	const bool is_step = memory->rename.is_large && (memory->phase == FETCHING || memory->phase == STORING);
	enum resp_reply_code error =
	    is_step && status == OP_STATUS_OVER_LIMIT ? resp_describe_limit(run) : resp_error_of(status);

	if (memory->phase == UNDOING && status == OP_STATUS_OK)
		end_with_reply(c, memory->refused);
	else if (memory->phase == UNDOING)
		end_partly(c, memory->refused, 0);
	else if (memory->phase == DELETING && error == RESP_REPLY_OWNER_TIMEOUT)
		end_partly(c, error, 1);
	else if (memory->phase == STORING && error == RESP_REPLY_OWNER_TIMEOUT)
		end_with_reply(c, error);
	else if (error != RESP_REPLY_COUNT)
		fail_rename(c, error);
	else if (memory->phase == READING)
		on_read(c, run);
	else if (memory->phase == CLAIMING)
		on_claimed(c, status);
	else if (memory->phase == FETCHING)
		on_fetched(c, run);
	else if (is_step)
		on_restored(c, run);
	else if (memory->phase == STORING)
		on_stored(c, run->responses);
	else if (status == OP_STATUS_CHANGED || status == OP_STATUS_EXISTS)
		read_again(c);
	else if (memory->phase == DELETING && status == OP_STATUS_OK)
		end_with_reply(c, RESP_REPLY_OK);
	else
		fail_rename(c, RESP_REPLY_NO_SUCH_KEY);
}
