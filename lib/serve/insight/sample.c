#include "serve/insight/sample.h"

#include "proto/resp/delegate/delegation.h"
#include "proto/resp/keys.h"
#include "serve/route.h"

enum { STEP_KEYS_SAMPLED = 32 };

static struct hot *
own_hot(const struct serve *serve)
{
	return &serve->insight->hot[serve->config.worker];
}

/* --- one request ------------------------------------------------------------------------------ */

/* Whether the request has got its response in this burst. */
static bool
is_answered_here(const struct burst *burst, const struct frame *frame, uint32_t place)
{
	const struct mail *mail = frame->datagram->mail;
	const uint32_t index = place - frame->first;

	return !(burst->requests[place].flags & REQUEST_FOREIGN) && index >= (mail ? mail->first_op : 0) &&
	    !frame->is_put_off && (!mail || mail->budget != MAIL_PAUSED || index < frame->paused_at);
}

/* The field `value` of a GET is not set, even once the GET has become OP_ANSWERED. */
static uint32_t
request_size(const struct request *request)
{
	return request->key.len + (op_is_write(request->op) || request->op == OP_QUERY ? request->value.len : 0);
}

static uint32_t
exchange_size(const struct burst *burst, uint32_t place)
{
	return request_size(&burst->requests[place]) + burst->responses[place].value.len;
}

/* Further parts of a value, and the later tries of a blocking pop, are no requests of their own. */
static bool
is_continuation(const struct request *request)
{
	return request->op == OP_PART || delegation_of(request).try > TRY_FIRST ||
	    (request->op == OP_GET && (request->flags & REQUEST_RANGE) && request->offset > 0);
}

/* A transaction or script counts for each of its first keys, which share its bytes. */
static void
add_keys_of_step(struct serve *serve, uint64_t now_ns, const struct request *request, struct hot_sample sample)
{
	const struct delegation delegation = delegation_of(request);
	const uint8_t database = key_database(request->key);
	uint32_t left = delegation.key_count < STEP_KEYS_SAMPLED ? delegation.key_count : STEP_KEYS_SAMPLED;
	uint8_t room[STORED_KEY_LEN_MAX];
	struct resp_text_keys keys;
	struct view name;

	sample.traffic.bytes /= left;
	sample.size /= left;
	for (resp_text_keys_begin(&keys, delegation.commands); left > 0 && resp_text_keys_next(&keys, &name); left--)
		hot_add_key(own_hot(serve), now_ns, key_in_database(room, database, name), sample);
}

/* The control plane reads an item's expiry after its value, and OBJECT FREQ must not change what it reports. */
static bool
uses_key(const struct frame *frame, const struct request *request)
{
	const struct mail *mail = frame->datagram->mail;

	if (request->op == OP_META)
		return !request_wants_frequency(request) && !(mail && mail->home == MAIL_HOME_LOCAL);
	if (op_is_delegated(request->op))
		return delegation_of(request).key_count > 0; /* otherwise its key is made up */
	return op_has_key(request->op) && request->op != OP_GUARD;
}

static void
add_key(struct serve *serve, const struct burst *burst, const struct frame *frame, uint32_t place, uint32_t weight)
{
	const struct request *request = &burst->requests[place];
	const uint32_t size = exchange_size(burst, place);
	struct hot_sample sample = { { weight, (uint64_t)size * weight }, size };

	if (!uses_key(frame, request))
		return;
	if (is_continuation(request))
		sample.traffic.requests = 0;
	if (delegation_of(request).key_count > 1)
		add_keys_of_step(serve, burst->now.mono_ns, request, sample);
	else
		hot_add_key(own_hot(serve), burst->now.mono_ns, request->key, sample);
}

/* A datagram's request counts at the worker that answers it, or before it leaves in a transfer or for another node. */
static void
add_source(struct serve *serve, const struct burst *burst, const struct frame *frame, uint32_t place, uint32_t weight)
{
	const struct request *request = &burst->requests[place];
	const struct mail *mail = frame->datagram->mail;
	uint32_t size = request_size(request);

	if (frame->turn || (mail && (mail->ask || mail_keeps_reply(mail))))
		return;
	if (frame->service == SERVICE_MEMCACHED && frame->ask && !frame->ask->is_counted)
		return; /* it has been a frame before */
	if (is_answered_here(burst, frame, place))
		size = exchange_size(burst, place);
	else if (mail || !op_has_key(request->op))
		return;
	hot_add_source(own_hot(serve), burst->now.mono_ns, frame->datagram->peer.ip, NULL,
	    (struct hot_sample){ { weight, (uint64_t)size * weight }, size });
}

/* --- bursts ----------------------------------------------------------------------------------- */

static void
draw_next(struct sampler *sampler)
{
	const uint64_t gap = (sampler->seen > sampler->seen_before ? sampler->seen : sampler->seen_before) /
	    SAMPLES_PER_SEC;

	sampler->gap = gap < SAMPLE_GAP_MAX ? (uint32_t)gap + 1 : SAMPLE_GAP_MAX;
	sampler->left = (uint32_t)prng_below(&sampler->prng, 2 * sampler->gap - 1);
}

void
sample_burst(struct serve *serve, const struct burst *burst)
{
	struct sampler *sampler = &serve->sampler;
	const struct frame *frame = burst->frames;
	const uint64_t now_ns = burst->now.mono_ns;
	uint32_t place = 0;

	if (now_ns >= sampler->until_ns) {
		sampler->seen_before = sampler->seen / (1 + (now_ns - sampler->until_ns) / NS_PER_SEC);
		sampler->seen = 0;
		sampler->until_ns = now_ns + NS_PER_SEC;
		draw_next(sampler); /* the last gap may be that of a load which has ended */
	}
	for (; place + sampler->left < burst->request_count; place++) {
		place += sampler->left;
		while (place >= frame->first + frame->count)
			frame++;
		if (is_answered_here(burst, frame, place) && exchange_size(burst, place) < SAMPLE_LARGE)
			add_key(serve, burst, frame, place, sampler->gap);
		add_source(serve, burst, frame, place, sampler->gap);
		sampler->seen += sampler->gap;
		draw_next(sampler);
	}
	sampler->left -= burst->request_count - place;
}

void
sample_large(struct serve *serve, const struct burst *burst)
{
	for (const struct frame *frame = burst->frames; frame < burst->frames + burst->frame_count; frame++)
		for (uint32_t place = frame->first; place < frame->first + frame->count; place++)
			if (is_answered_here(burst, frame, place) && exchange_size(burst, place) >= SAMPLE_LARGE)
				add_key(serve, burst, frame, place, 1);
}

void
sample_upload(struct serve *serve, const struct now *now, const struct request *request)
{
	hot_add_key(own_hot(serve), now->mono_ns, request->key,
	    (struct hot_sample){ { 0, request->length }, request->length });
}

/* --- connections ------------------------------------------------------------------------------ */

void
sample_connection(struct serve *serve, uint64_t now_ns, uint32_t connection)
{
	struct facts_client *entry = &serve->facts.table[connection];
	const struct stream_client *client = &entry->client;
	const struct stream_protocol *protocol = serve->config.protocols[client->service];
	const struct traffic total = { client->commands, client->bytes_in + client->bytes_out };
	const struct traffic growth = { total.requests - entry->sampled.requests, total.bytes - entry->sampled.bytes };
	struct hot_client name = { .id = client->id, .port = client->peer.port, .service = client->service };

	if (growth.requests + growth.bytes == 0)
		return;
	memcpy(name.ip, client->peer.ip, sizeof name.ip);
	if (protocol->client_name)
		name.name = protocol->client_name(client->state);
	hot_add_source(own_hot(serve), now_ns, client->peer.ip, &name, (struct hot_sample){ growth, 0 });
	entry->sampled = total;
	entry->unsampled = 0;
}
