#include "slipringd/api/cache_ask.h"

#include <stdlib.h>
#include <string.h>

#include "base/database.h"
#include "base/outq.h"
#include "proto/ask.h"
#include "proto/flat.h"
#include "proto/resp/delegate/delegation.h"

struct single_ask {
	struct ask ask; /* first, so that mail->ask points to the whole struct */
	struct request request;
	struct response response;
	uint8_t bytes[]; /* key and value */
};

static struct view
copy_view(uint8_t *to, struct view from)
{
	if (from.len > 0)
		memcpy(to, from.data, from.len);
	return view_of(to, from.len);
}

bool
cache_ask_compose(struct mail *mail, const struct request *request, const struct now *now)
{
	const uint32_t key_size = DATABASE_PREFIX_LEN + request->key.len;
	struct single_ask *single = malloc(sizeof *single + key_size + request->value.len);

	if (!single)
		return false;
	single->ask = (struct ask){ .count = 1, .requests = &single->request, .responses = &single->response };
	single->response = (struct response){ .status = OP_STATUS_BUSY_NOT_RUN }; /* until a worker answers */
	single->request = *request;
	single->request.key = request->database == 0 && (request->key.len > 0 || !op_has_key(request->op)) ?
	    copy_view(single->bytes, request->key) : key_in_database(single->bytes, request->database, request->key);
	single->request.value = copy_view(single->bytes + key_size, request->value);
	if (request->expiry_ms != 0)
		single->request.expiry_ms = expiry_at((int64_t)(now->wall_ms + request->expiry_ms));
	if (request->op == OP_GET)
		request_want_flat(&single->request, request->client_flags == FLAT_IN_PARTS ?
		    FLAT_IN_PARTS : FLAT_WHOLE);
	if (request->op == OP_COMMAND)
		delegation_store(&single->request, &(struct delegation){ single->request.value, .key_count = 1 });
	if (request->op == OP_KEYS)
		single->request.options = REQUEST_WIDE;
	if (request->op == OP_KEYS || op_is_for_member(request->op))
		single->request.delta = mail->target;
	mail->service = SERVICE_ASK;
	mail->ask = &single->ask;
	mail->ops = 1;
	return true;
}

struct native_result
cache_ask_result(const struct mail *mail, const struct now *now)
{
	const struct response *response = mail->ask->responses;
	struct native_result result = {
		.op = mail->ask->requests->op, .version = response->version, .value = response->value,
		.status = response->status == OP_STATUS_NOT_JOINED ? OP_STATUS_BUSY_NO_TABLE : response->status,
		.client_flags = response->client_flags, .total_len = response->total_len, .number = response->number,
		.ttl_ms = UINT64_MAX,
	};

	if (result.op == OP_COMMAND)
		result.total_len = result.value.len;
	if (response->status == OP_STATUS_OVER_LIMIT)
		result.status = OP_STATUS_TOO_LARGE;
	if (response->expiry_ms != 0)
		result.ttl_ms = response->expiry_ms > now->wall_ms ? response->expiry_ms - now->wall_ms : 0;
	return result;
}

void
cache_ask_release(struct mail *mail)
{
	if (mail->ask->responses->pins)
		outq_unpin(mail->ask->responses->pins);
	if (mail->lent)
		atomic_store_explicit(mail->lent, false, memory_order_release);
	free(mail->ask);
	mail->ask = NULL;
	mail->lent = NULL;
}
