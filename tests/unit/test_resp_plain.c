/* The short way for GET and SET gives the same requests and replies as the general code and the handlers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/prng.h"
#include "proto/resp/plain.h"
#include "tests/support/resp_end.h"

enum { CASES = 4000, TEXT_SIZE = 1 << 16, VALUE_SIZE = 10001 };

static const struct now now = { .mono_ns = 1, .wall_ms = 1700000000000 };
static struct command_stats stats;
static const struct stream_facts facts = { .worker_count = 1, .meter = { .stats = &stats, .notable_ns = UINT64_MAX } };
static struct blocks blocks;

struct parsed {
	struct stream_state state;
	struct stream_pass pass;
	struct request requests[FRAME_OPS_MAX];
};

static uint32_t
draw_len(struct prng *prng)
{
	static const uint32_t edges[] = { 0, 1, 9, 10, 99, 100, 999, 1000, OUTQ_PIN_MIN - 1, OUTQ_PIN_MIN,
		RESP_KEY_LEN_MAX, RESP_KEY_LEN_MAX + 1, 9999, 10000 };

	return prng_below(prng, 8) ? (uint32_t)prng_below(prng, 20) + 1 :
	    edges[prng_below(prng, sizeof edges / sizeof *edges)];
}

static uint32_t
put_argument(char *out, struct prng *prng)
{
	const uint32_t len = draw_len(prng), head = (uint32_t)sprintf(out, "$%u\r\n", len);

	memset(out + head, 'a' + (int)prng_below(prng, 26), len);
	out[head + len] = '\r';
	out[head + len + 1] = '\n';
	return head + len + 2;
}

/* Some commands, of which the last may be cut, and a byte may be wrong. The memory ends where they do. */
static struct view
draw_input(struct prng *prng)
{
	static const char *const names[] = { "GET", "get", "GeT", "SET", "set", "TTL", "SADD", "SISMEMBER", "MULTI" };
	static const char noise[] = "\r\n$*0129-gG\0";
	static char text[TEXT_SIZE];
	uint32_t len = 0;
	char *exact;

	for (uint64_t left = 1 + prng_below(prng, prng_below(prng, 4) ? 3 : 80); left-- > 0 && len < TEXT_SIZE / 2;) {
		const uint64_t name = prng_below(prng, prng_below(prng, 4) ? 5 : 9);
		const uint32_t count = (name < 3 ? 2 : name == 8 ? 1 : 3) + (prng_below(prng, 50) == 0);

		len += (uint32_t)sprintf(text + len, "*%u\r\n$%zu\r\n%s\r\n", count, strlen(names[name]), names[name]);
		for (uint32_t i = 1; i < count; i++)
			len += put_argument(text + len, prng);
	}
	if (prng_below(prng, 3) == 0)
		len -= (uint32_t)prng_below(prng, len < 40 ? len : 40);
	if (prng_below(prng, 3) == 0)
		text[prng_below(prng, len < 60 ? len : 60)] = noise[prng_below(prng, sizeof noise)];
	exact = malloc(len);
	assert_non_null(exact);
	return view_of(memcpy(exact, text, len), len);
}

/* A mark below RESP_ARGS_HELD has no effect, but the short way declines it. */
static void
parse(struct parsed *parsed, struct view input, bool is_general)
{
	memset(parsed, 0, sizeof *parsed);
	*resp_state(&parsed->state) = (struct resp_state){ .mode = RESP_MODE_KNOWN, .opened = true,
		.mark.arg = is_general };
	parsed->pass = (struct stream_pass){ .now = &now, .input = input, .state = &parsed->state, .blocks = &blocks,
		.facts = &facts, .requests = parsed->requests };
	resp_stream_protocol.parse(&parsed->pass);
}

static void
assert_same_passes(const struct stream_pass *a, const struct stream_pass *b)
{
	assert_int_equal(a->count, b->count);
	assert_int_equal(a->consumed, b->consumed);
	assert_int_equal(a->wanted, b->wanted);
	assert_true(a->close == b->close && a->more == b->more && a->settle == b->settle && a->body == b->body);
	for (uint32_t i = 0; i < a->count; i++) {
		const struct request *x = &a->requests[i], *y = &b->requests[i];

		assert_true(x->op == y->op && x->verb == y->verb && x->local == y->local && x->text_at == y->text_at);
		assert_true(x->flags == y->flags && x->options == y->options && x->expiry_ms == y->expiry_ms);
		assert_true(view_equal(x->key, y->key) && view_equal(x->value, y->value));
	}
}

/* That a connection listens changes none of these replies, but the short way declines it. */
static uint32_t
compose(struct parsed *parsed, const struct response *responses, bool is_general, uint8_t *text, uint32_t *commands)
{
	struct outq out = { 0 };
	struct stream_reply reply = { .input = parsed->pass.input, .requests = parsed->requests, .responses = responses,
		.count = parsed->pass.count, .now = &now, .state = &parsed->state, .blocks = &blocks, .out = &out,
		.facts = &facts };
	uint32_t len;

	resp_state(&parsed->state)->shown = is_general ? RESP_SHOWN_LISTENS : 0;
	assert_true(resp_stream_protocol.compose(&reply));
	*commands = reply.commands;
	len = out.len;
	outq_read(&out, 0, text, len);
	outq_clear(&blocks, &out);
	resp_stream_protocol.release(&parsed->state, &blocks);
	return len;
}

static void
draw_responses(struct prng *prng, struct response *responses)
{
	static uint8_t value[VALUE_SIZE];

	for (uint32_t i = 0; i < FRAME_OPS_MAX; i++) {
		const uint64_t kind = prng_below(prng, 12);

		value[prng_below(prng, 32)] = (uint8_t)prng_next(prng);
		responses[i] = (struct response){ .value = view_of(value, draw_len(prng)), .has_item = kind > 1,
			.status = kind == 0 ? OP_STATUS_NOT_FOUND : kind == 1 ? OP_STATUS_BUSY : OP_STATUS_OK,
			.client_flags = kind == 2 ? type_flags(TYPE_HASH) : 0 };
	}
}

static void
both_ways_agree(void **state)
{
	static uint8_t texts[2][FRAME_OPS_MAX * (VALUE_SIZE + 16)];
	static struct parsed plain, general;
	struct response responses[FRAME_OPS_MAX];
	struct prng prng = { 1 };
	uint32_t all_plain = 0;

	(void)state;
	assert_true(blocks_init(&blocks, 8 << 20));
	for (uint32_t i = 0; i < CASES; i++) {
		const struct view input = draw_input(&prng);
		uint32_t len, commands[2];

		parse(&plain, view_of(input.data, 0), false);
		plain.pass.input = input;
		all_plain += resp_plain_parse(&plain.pass);
		parse(&plain, input, false);
		parse(&general, input, true);
		assert_same_passes(&plain.pass, &general.pass);
		draw_responses(&prng, responses);
		len = compose(&plain, responses, false, texts[0], &commands[0]);
		assert_int_equal(compose(&general, responses, true, texts[1], &commands[1]), len);
		assert_int_equal(commands[0], commands[1]);
		assert_memory_equal(texts[0], texts[1], len);
		free((void *)(uintptr_t)input.data);
	}
	assert_in_range(all_plain, CASES / 5, CASES * 4 / 5);
	assert_int_equal(blocks.used, 0);
	blocks_deinit(&blocks);
}

/* The caller frees the replies. */
static char *
talk(struct resp_node *node, const char *before, struct view command, const char *behind)
{
	uint32_t len;

	resp_conn_feed(node, &node->conns[0], before, (uint32_t)strlen(before));
	resp_conn_feed(node, &node->conns[0], command.data, command.len);
	resp_conn_feed(node, &node->conns[0], behind, (uint32_t)strlen(behind));
	return (char *)resp_conn_take(node, &node->conns[0], &len);
}

/* One node gets each command alone, and the other in a transaction. */
static void
the_handlers_agree(void **state)
{
	static const char queued[] = "+OK\r\n+QUEUED\r\n*1\r\n";
	static char text[TEXT_SIZE];
	struct resp_node *plain, *handled;
	struct prng prng = { 2 };

	(void)state;
	resp_end_start();
	plain = resp_node_create(NULL);
	handled = resp_node_create(NULL);
	for (uint32_t i = 0; i < CASES; i++) {
		const uint64_t kind = prng_below(&prng, 10);
		uint32_t len = (uint32_t)sprintf(text, kind < 6 ? "*2\r\n$3\r\nGET\r\n" :
		    kind < 9 ? "*3\r\n$3\r\nSET\r\n" : "*3\r\n$4\r\nSADD\r\n");
		char *alone, *in_step;

		for (uint32_t count = kind < 6 ? 1 : 2; count > 0; count--)
			len += put_argument(text + len, &prng);
		alone = talk(plain, "", view_of(text, len), "");
		in_step = talk(handled, "MULTI\r\n", view_of(text, len), "EXEC\r\n");
		assert_memory_equal(in_step, queued, sizeof queued - 1);
		assert_string_equal(in_step + sizeof queued - 1, alone);
		free(alone);
		free(in_step);
	}
	assert_int_equal(counter_read(&plain->counters, COUNTER_GET_HITS),
	    counter_read(&handled->counters, COUNTER_GET_HITS));
	resp_node_destroy(plain);
	resp_node_destroy(handled);
	resp_end_stop();
}

int
main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(both_ways_agree), cmocka_unit_test(the_handlers_agree) };

	return cmocka_run_group_tests_name("resp_plain", tests, NULL, NULL);
}
