/*
 * ask.h - requests of a pass that others are to run: another worker, or another node.
 *
 * Purpose: a pass whose requests are not all this worker's to run waits as a whole: those of others are asked for, all
 *   at once; when all have come home, the pass is run with their responses in place. So replies keep
 *   their order and nobody merges. The connection is paused meanwhile, its pass's bytes are kept here.
 * How: one mail for each worker asked, and one for the control core, all naming this ask; a mail's `ops` says which
 *   requests are meant. Who runs one writes responses[i], and pins the item its value stands in or copies it into the
 *   mail's reply. The home worker lets go of the mail as soon as it is home, of all else when it has composed the replies.
 *   For another node's requests the control core has asks of its own (forward/forward.h), which its workers run likewise.
 *   A memcached datagram is a pass without a connection (serve/datagram_pass.h).
 *   The requests of native frames travel in an ask too (serve/transfer.h).
 *   Answers that wait for a commit are kept in an ask as well, though nobody is asked (serve/commit_wait.h).
 * Threads: requests are written before the mails are sent and read-only until all are home; responses[i] belongs to who has the
 *   mail that names i. The mailboxes' release/acquire hands them over.
 * Memory: a block of the home's, and another one with the pass's bytes.
 * Invariants: 1. responses[i].pins is NULL or holds one pin. 2. who waits for a mail has none: else a few could wait for
 *   each other's for ever.
 * Bounds: blocks, and mails; an ask that finds no mail waits for one, and its connection with it.
 */
#ifndef PROTO_ASK_H
#define PROTO_ASK_H

#include "base/turn.h"
#include "proto/request.h"
#include "proto/stream.h"

struct stream_body;

/* Where a pass is in its connection's pipeline (serve/pipeline.h). */
enum ask_place {
	ASK_ALONE = 0, /* the connection has no other pass under way */
	ASK_AHEAD,     /* it was started without waiting for those before it, or may be followed by such passes */
	ASK_PARKED,    /* it waits for those before it */
};

/* What the reply to a memcached datagram needs of its frame. */
struct ask_sender {
	struct endpoint peer;
	uint16_t request_id;
	uint8_t verdict;
};

struct ask {
	struct ask *next;          /* among those that wait for mails */
	struct ask *behind;        /* the connection's next pass; NULL: none */
	uint16_t *slots;           /* ASK_AHEAD: of its requests, in a block of slots_size bytes; else NULL */
	uint32_t slots_size;
	uint8_t place;             /* enum ask_place */
	uint8_t mails;             /* that it may take at leaders, while it is behind another pass; else 0 */
	bool was_head;             /* it has been asked for again as the head of its pipeline */
	struct connection id;      /* who waits */
	_Atomic bool *lent;        /* values of responses stand in the control core's memory, until this is cleared; NULL: none do */
	struct blocks *blocks;     /* where its memory is from */
	uint64_t copied;           /* responses whose values have blocks of their own; equal ones may share a block */
	uint64_t answered;         /* requests whose response is there */
	uint64_t ops;              /* asked for now; they are answered when all mails are home. In commit_wait.h: run here, and not committed yet */
	uint32_t count;            /* requests of the pass */
	uint32_t out;              /* mails not home yet */
	uint32_t size, bytes_len;  /* of the blocks */
	bool ready;                /* nothing is left to be asked for */
	bool waits;                /* all its requests go to their owners by mail, this worker included */
	bool has_later;            /* its restored frame leaves requests to a later stage (serve/read_order.h) */
	bool has_offers;           /* some of its requests have REQUEST_OFFERS_ITEM */
	bool granted;              /* its unfinished reply has its turn (serve/budget.h) */
	bool was_held;             /* its reply has waited for blocked clients (serve/notify/blocked.h) */
	bool flushed;              /* a flush was run here, which is to be committed before the pass is answered */
	uint64_t flushed_epoch;    /* of the table under which it was run */
	uint64_t flush_epoch;      /* as in base/mail.h */
	uint64_t since;            /* the round in which the pass was parsed (serve/notify/track.h) */
	uint64_t parsed_ns;        /* and its time */
	uint64_t stamp;            /* as in its frame */
	uint64_t unsure;           /* writes that were asked for again: an earlier try may have been executed */
	uint64_t epoch;            /* of the table before its first try; 0: there was none */
	uint64_t forwarded_ns;     /* when the control core first had it, by that core's clock; 0: never */
	uint8_t repeats;           /* how often that was done */
	bool abandoned;            /* the connection is gone, and has left what follows */
	bool is_counted;           /* a datagram that has waited since its arrival, and counts in asks.datagrams */
	uint16_t boot;             /* as in struct frame */
	uint8_t service;           /* the pass's protocol */
	uint8_t *bytes;            /* the pass's input; NULL: empty */
	union {
		struct stream_state state; /* of an abandoned connection */
		struct ask_sender sender;  /* SERVICE_MEMCACHED */
	};
	struct stream_body *body;  /* ASK_AHEAD: always its own */
	struct request *requests;  /* views into bytes, blocks and items that stay */
	struct response *responses;
};

#endif
