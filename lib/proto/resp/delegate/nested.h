/*
 * nested.h - a private RESP connection, on which an owner parses delegated commands and composes their replies.
 *
 * Purpose: delegated commands (delegate.h) use the parsers and composers of all others. The connection is that of a
 *   single node with one writer, on which commands may take any number of passes. A script has a second one.
 * Use: call resp_nested_parse() until it gives no requests. Execute and compose each pass before the next one.
 * Threads: the owner. Memory: the caller's blocks; the text is borrowed.
 */
#ifndef PROTO_RESP_DELEGATE_NESTED_H
#define PROTO_RESP_DELEGATE_NESTED_H

#include "proto/resp/delegate/delegate.h"
#include "proto/resp/insight/script_calls.h"

/* What a script may do. */
struct resp_call_rules {
	bool resp3, read_only;
	bool all_keys; /* it may use and list all keys, */
	uint16_t slot; /* or else use those of this slot; SLOT_COUNT: none */
};

/* Where the replies lack the bytes of large strings (proto/large_string.h). */
struct resp_gaps {
	uint32_t count;
	struct resp_gap {
		uint32_t at, number;
	} all[FRAME_OPS_MAX];
};

struct resp_nested {
	const struct stream_facts *node;
	struct stream_facts facts;
	struct stream_state state;
	struct blocks *blocks;
	const struct now *now;
	struct resp_call_rules rules; /* on a script's connection */
	bool judges;                  /* the text has changed the user, so the sender has not judged its commands */
	struct script_calls *calls;   /* of the step */
	struct outq out; /* the replies */
	struct request requests[FRAME_OPS_MAX];
	struct response responses[FRAME_OPS_MAX];
	uint32_t count;
	struct resp_gaps gaps;   /* of the last replies that were composed */
	struct resp_parse parse; /* of the last pass; `args` are those of a script or a handled command there */
};

void resp_nested_init(struct resp_nested *nested, const struct stream_facts *node, struct blocks *blocks);
void resp_nested_open(struct resp_nested *nested, const struct now *now, uint8_t database,
    const struct delegation *delegation);
/* Opens it in the caller's database, without commands. resp_nested_call() gives it one at a time. */
void resp_nested_open_script(struct resp_nested *nested, struct resp_nested *caller);
/* Whether the script's user may run a command that this node knows. */
bool resp_nested_permits(struct resp_nested *nested, struct view text);
/* Makes a script's command the text. If the rules forbid it, its reply is an error. */
void resp_nested_call(struct resp_nested *nested, struct view text, const struct resp_call_rules *rules);
/* For resp_parse_text(), which has read that command. */
void resp_nested_parse_call(struct resp_parse *p);
/* Likewise, for a delegated command (step_text.h). Returns false if no step may have the command. */
bool resp_nested_parse_command(struct resp_parse *p);
/* Sets `requests` and `count`. Returns false if the text is malformed, or has a command that may not be delegated. */
bool resp_nested_parse(struct resp_nested *nested);
/* Whether a pass can be composed up to this request, without it. */
bool resp_nested_is_boundary(const struct resp_nested *nested, uint32_t end);
/* Composes a part of the pass and subtracts its work from *work_left. Returns false if that or memory is used up. */
bool resp_nested_compose(struct resp_nested *nested, uint32_t from, uint32_t end, int64_t *work_left);
void resp_nested_close(struct resp_nested *nested);

#endif
