/*
 * resp.h - what the files of RESP share: a connection's state, the commands, a pass being parsed, a reply being
 *   composed.
 *
 * Purpose: Redis' protocol, versions 2 and 3, over a stream (proto/stream.h): strings, collections and keys, and what
 *   clients send besides. Wording and grammar are Redis 7.4's; doc/reference/DIFFERENCES.md lists what differs.
 * How: read.c finds a command's arguments; parse.c looks it up in command.def and has its parser make
 *   requests. Composers run when the requests have: in order, a run of requests (those of one command) at a time, and
 *   read the command's arguments again where they need them.
 *   The parser's part of the state runs ahead of the composer's, but for `settle`.
 * Text: commands that are not in the input: of a transaction that EXEC runs, or a command of more requests than a pass
 *   has room for. It stands in a piece, and passes take from it before anything else.
 * Threads: the connection's worker. Memory: struct resp_memory, a block, taken when something must be kept; views
 *   borrow from input, text and items.
 * Bounds: RESP_COMMAND_MAX bytes a command, but see length.h; RESP_ARGS_HELD arguments, but for commands that take any
 *   number of keys or names.
 * Source: Redis serialization protocol specification; Redis 7.4 as the oracle.
 */
#ifndef PROTO_RESP_RESP_H
#define PROTO_RESP_RESP_H

#include "acl/log.h"
#include "base/blocks.h"
#include "base/bytes.h"
#include "base/database.h"
#include "base/glob.h"
#include "base/outq.h"
#include "collection/type.h"
#include "base/long_text.h"
#include "proto/stream.h"
#include "proto/stream_facts.h"
#include "proto/stream_text.h"
#include "proto/walk.h"
#include "seal/sha1.h"

/* What HELLO and INFO say: some clients ask for no more than this version knows. */
#define RESP_REDIS_VERSION "7.4.0" /* redis-py caches only with this version or a later one */
#define RESP_REDIS_VERSION_NUMBER 0x070400

enum {
	RESP_ARGS_HELD = 65, /* a name, and a key for each request of a pass */
	/* a connection's unread bytes stand in one block, with room for what follows */
	RESP_COMMAND_MAX = BLOCK_MAX - 64 * 1024,
	RESP_LINE_MAX = 64 * 1024,           /* Redis: PROTO_INLINE_MAX_SIZE */
	RESP_BULK_MAX = 512 * 1024 * 1024,   /* Redis' default of proto-max-bulk-len; more ends the connection */
	RESP_NAME_MAX = 511,
	RESP_LIBRARY_NAME_MAX = 128,
	RESP_VERB_NAME_SIZE = 32,
	RESP_SHA1_LEN = SEAL_SHA1_LEN,
	/* Of a gathered command (gather.h), or a transaction. It leaves room for a script's source, or watched keys. */
	RESP_TEXT_MAX = LONG_TEXT_MAX - VALUE_LEN_MAX,
	/* The arguments of such a command, or the commands of such a step. A round reads them several times. */
	RESP_LONG_ARGS_MAX = 1 << 21,
};

enum resp_verb {
	RESP_NONE, /* no command */
#define RESP_COMMAND(verb, ...) RESP_##verb,
#include "proto/resp/command.def"
#undef RESP_COMMAND
	RESP_VERB_COUNT
};

/* Replies by their code: `local` of requests without an operation. 0: the command's composer knows. */
enum resp_reply_code {
	RESP_REPLY_COMPOSED,
#define RESP_REPLY(suffix, text) RESP_REPLY_##suffix,
#include "proto/resp/reply.def"
#undef RESP_REPLY
	RESP_REPLY_COUNT
};
_Static_assert(RESP_VERB_COUNT <= UINT16_MAX && RESP_REPLY_COUNT <= UINT16_MAX, "a request's `verb` and `local`");

/* `initial` of requests: they are a part of a command that goes on over several passes. */
enum { RESP_PART = 1 };

/* text_at of requests whose command stands in the connection's text. */
#define RESP_IN_TEXT 0x80000000u

enum resp_flag {
	RESP_FLAG_SLOW = 0,
	RESP_FLAG_WRITE = 1,
	RESP_FLAG_READ = 2,
	RESP_FLAG_FAST = 4,
	RESP_FLAG_NO_AUTH = 8,     /* runs before AUTH */
	RESP_FLAG_IN_MULTI = 16,   /* is not queued by MULTI */
	RESP_FLAG_CONTAINER = 32,
	RESP_FLAG_SCRIPT = 64,     /* runs one */
	RESP_FLAG_ALWAYS_OK = 128, /* needs no memory and no key */
	RESP_FLAG_NUMKEYS_1 = 256, /* argument 1 is the number of keys that follow it */
	RESP_FLAG_NUMKEYS_2 = 512, /* argument 2 is */
	RESP_FLAG_HANDLED = 1024,  /* only its handler runs it (delegate/single.h) */
	RESP_FLAG_PUBLISH = 2048,  /* publishes a message (pubsub.h) */
	RESP_FLAG_SHARDED = 4096,  /* what stands in the places of keys are channels */
	RESP_FLAG_BLOCKING = 8192, /* may wait for an element (delegate/blocking.h) */
	RESP_FLAG_BRIEF = 1 << 14, /* its handler replies with one number or line */
	RESP_FLAG_HASH_WRITE = 1 << 15, /* its length bounds its work, so resp.work_limit does not apply */
	RESP_FLAG_STREAMS = 1 << 16,    /* its keys follow the word STREAMS, and an id for each follows them */
	RESP_FLAG_ADMIN = 1 << 17,      /* MONITOR does not show it, and its categories are admin and dangerous */
	/* The rights for its keys. Without these a READ needs %R, and any other command %RW (access/needs.c). */
	RESP_FLAG_METADATA = 1 << 18,   /* either right */
	RESP_FLAG_BLIND = 1 << 19,      /* %W, because its reply has no data */
	RESP_FLAG_STORES = 1 << 20,     /* %W for the first key, and %R for the others */
	RESP_FLAG_MOVES = 1 << 21,      /* %RW for the first key, and %W for the second */
	RESP_FLAG_STORE_OPTION = 1 << 22, /* a second key may follow the word STORE; %R for the first, and %W for it */
	RESP_FLAG_ANY_COPY = 1 << 23,   /* a plain read, which a replica may answer (serve/replica_read.h) */
};

enum { RESP_FLAGS_MOVABLE = RESP_FLAG_NUMKEYS_1 | RESP_FLAG_NUMKEYS_2 | RESP_FLAG_STREAMS | RESP_FLAG_STORE_OPTION };

/* The parser's part of the state. */
enum resp_mode {
	RESP_MODE_KNOWN = 1,     /* has authenticated, or need not */
	RESP_MODE_MULTI = 2,     /* commands are queued */
	RESP_MODE_ABORTED = 4,   /* a command of the transaction was refused: EXEC will be */
	RESP_MODE_ASKING = 8,    /* the next command is served here, whoever owns its key */
	RESP_MODE_READONLY = 16, /* any replica in sync may answer reads (proto/level.h) */
	RESP_MODE_SUBSCRIBED = 32, /* over RESP2, little else can be asked then */
	RESP_MODE_ADMITTED = 64, /* stands for RESP_MODE_KNOWN at the Sentinel port (sentinel/port.h) */
};

/* The composer's. */
enum resp_shown {
	RESP_SHOWN_3 = 1,        /* RESP3 */
	RESP_SHOWN_MUTE = 2,     /* CLIENT REPLY OFF */
	RESP_SHOWN_SKIP = 4,     /* CLIENT REPLY SKIP: the next command's reply */
	RESP_SHOWN_TRACKS = 8,   /* CLIENT TRACKING ON */
	RESP_SHOWN_LISTENS = 16, /* subscribed to anything */
	RESP_SHOWN_MONITORS = 32,
};

struct resp_memory;

/* How far a command was read: its arguments before this one are whole. */
struct resp_mark {
	uint32_t arg, at;
};

struct resp_state {
	struct resp_memory *memory; /* NULL: nothing is kept */
	uint32_t skip_bytes;        /* of a command that was refused: of the argument at hand, CRLF included */
	uint32_t skip_args;         /* ... and arguments behind it */
	struct resp_mark mark;      /* of the command that the input begins with */
	uint32_t body_args;         /* arguments behind a large value that was asked for */
	uint16_t body_verb;
	uint16_t mode;              /* enum resp_mode */
	uint16_t shown;             /* enum resp_shown */
	bool opened;
	uint8_t composed;           /* requests of an unfinished pass whose replies are composed */
	uint16_t written;           /* with copies: a slot of the last write, and 1; 0: there was none */
	uint8_t database;           /* the parser's; below DATABASE_COUNT */
};
_Static_assert(sizeof(struct resp_state) <= STREAM_STATE_SIZE, "stream.h gives so much");

static inline struct resp_state *
resp_state(struct stream_state *state)
{
	return (struct resp_state *)state->bytes;
}

static inline const struct resp_state *
resp_state_of(const struct stream_state *state)
{
	return (const struct resp_state *)state->bytes;
}

/* A block or a long text that bytes are appended to. */
struct resp_piece {
	uint8_t *bytes;
	uint32_t size, len;
	struct long_text *text; /* NULL: it is a block */
};

/* A command on its way into a long text (gather.h). */
struct resp_gather {
	struct resp_piece piece; /* outside MULTI */
	uint32_t start;          /* of the command, in its piece */
	uint32_t bytes_left;     /* of the argument at hand, with its line end */
	uint32_t args_left;      /* behind that one */
	struct long_text_wait wait;
	uint16_t verb;           /* RESP_NONE: none is on its way */
	bool is_item;            /* only a key and its value are (long.c) */
};

/* What the requests of a command with several keys have come to so far (tally.c). */
struct resp_tally {
	uint32_t changed;  /* keys */
	uint32_t in_doubt; /* keys whose writes may have happened */
	uint16_t error;    /* enum resp_reply_code of the first failure; 0: none */
};

/* The state of a RENAME whose keys are in different slots (rename.c). */
struct resp_rename {
	uint64_t claimed_version; /* of the source item that it has claimed, or 0 */
	uint64_t stored_version;  /* of the item that it has stored at the destination, or 0 */
	uint32_t head_len;        /* of a large source */
	uint64_t wait_until_ns;   /* when it stops waiting for the claim of another RENAME */
	uint32_t polls;           /* times that it has found such a claim */
	/* of a large value (rename_large.h) */
	uint32_t command_at;      /* in `made`; 0: no payload has come yet */
	uint64_t handle;
	uint32_t parts_left;
	bool is_large;
};

/* What is known of commands that may be delegated (delegate/delegate.h). All zero: there are none yet. */
struct resp_survey {
	uint32_t commands, keys;
	uint16_t slot;
	uint8_t database;       /* with `selects` and a users file: that of the next command */
	bool writes : 1;
	bool crosses_slots : 1; /* the keys are beyond the node's scope */
	bool has_scripts : 1;
	bool selects : 1;
	/* of a transaction (delegate/step_text.h) */
	bool misplaces_flush : 1; /* no step can have one of its flushes */
	bool lists : 1;         /* its step has a listing */
	bool flushes : 1;
	bool splices : 1;       /* the connection runs some of its commands, among them: */
	bool subscribes : 1;    /* SUBSCRIBE or its kin */
	bool caches : 1;        /* CLIENT CACHING */
	bool has_listed : 1;    /* a listing that returns keys */
	bool has_counted : 1;   /* DBSIZE */
	bool corrects_counts : 1; /* DBSIZE before a write */
	bool corrects_keys : 1; /* another listing before a write */
	bool changes_user : 1;  /* a login gives the step other rights */
	uint32_t counted_logins; /* that will fail, and were counted before the step */
};

struct resp_memory {
	/* text, and where parsing is in it */
	struct resp_piece text;
	struct resp_piece spent;      /* what requests still refer to until they are answered */
	struct resp_piece expanded;   /* commands that were rewritten for their owner (delegate/single.h), likewise */
	struct resp_piece keys;       /* of the last pass, with their prefixes (database.h) */
	uint32_t text_at, text_count; /* commands */
	bool text_is_queue;           /* EXEC has made it */
	/* the command that goes on */
	uint16_t going;               /* its verb, or RESP_NONE */
	uint8_t phase;                /* how far it is, where that is more than a number */
	bool failed;                  /* composer: an earlier part has failed */
	uint16_t refused;             /* composer: the reply of a RENAME that is undone; enum resp_reply_code */
	struct resp_tally tally;      /* composer */
	bool finished;                /* composer: there is nothing more to be asked */
	bool unfinished;              /* composer: a part of a reply was composed, and the rest is still to come */
	uint8_t ends;                 /* composer: times that a walk came to its end */
	uint32_t next, next_at;       /* parser: items asked for, and where the next one stands in text */
	/* ... its arguments and its length, or all zero: each pass would read all of it to know them */
	struct resp_mark whole;
	uint32_t total, done;         /* items of it, and those answered */
	uint32_t owed;                /* composer: elements of EXEC's reply that are still to come */
	uint64_t sum;
	uint64_t spent_ns;            /* composer: on its passes so far (insight/account.h) */
	uint64_t cursor;
	uint32_t shard;               /* CLIENT LIST and KILL: the worker that is asked */
	uint32_t moved_below;         /* KEYS: response.offset of the last page */
	struct walk walk;             /* where a walk through all keys is */
	struct walk chosen;           /* RANDOMKEY: the shard to take a key from */
	uint32_t draws;               /* ... and how often the connection has taken one */
	uint64_t gathered_count;
	struct outq gathered;         /* elements of a reply whose number is not known yet */
	/* a transaction: its commands, which EXEC makes the text */
	struct resp_piece queue;
	uint32_t queue_count;
	struct resp_piece watched;    /* of each key: version, length in four bytes, key */
	uint64_t *watchers;           /* the figure that counts the connection while it has such keys, or NULL */
	struct resp_survey survey;    /* of the queue */
	/* a command that is taken as it comes (long.c): items still to come */
	uint32_t long_left;
	uint16_t long_verb;
	bool long_deletes; /* MSET had a value that is too large: the remaining keys are deleted instead */
	uint16_t oversized; /* the error of a SET whose key is in `made`, and whose options are still to come; or 0 */
	struct resp_gather gather;
	/* words of an inline command that was quoted */
	struct resp_piece words;
	/* what RENAME has read, or the key of oversized.c. Its command ends the pass, and its composer gives it back */
	struct resp_piece made;
	struct resp_piece replaced; /* what RENAME has overwritten */
	struct resp_rename rename;
	struct resp_parts *parts;   /* long replies that are still to be fetched (delegate/parts.h) */
	struct resp_splice *splice; /* the text's step has run (delegate/splice.h) */
	struct resp_piece sentinel_names; /* that it subscribes to at the Sentinel port (sentinel/events.h) */
	/* CLIENT SETNAME, SETINFO */
	struct resp_piece name;       /* with a 0 behind it */
	char lib_name[RESP_LIBRARY_NAME_MAX + 1], lib_version[RESP_LIBRARY_NAME_MAX + 1];
};
_Static_assert(sizeof(struct resp_memory) <= 1024, "one block of that size a connection");

/* --- arguments ---------------------------------------------------------------------- */

struct resp_args {
	struct view text;   /* the command's bytes */
	uint32_t count;     /* arguments, the command's name included; 0: an empty command */
	uint32_t held;      /* of them in `at` */
	uint32_t longest;   /* of the arguments that were read, unless it is below 100 */
	bool quoted;        /* words stand in the piece, not in text */
	bool is_inline;     /* text is no RESP array, so the arguments are only in `at` and `all` */
	struct view at[RESP_ARGS_HELD];
	const struct view *all; /* only of a script's command */
};

enum resp_found {
	RESP_WHOLE,
	RESP_CUT,           /* `wanted` */
	RESP_BROKEN,        /* `error`; the connection ends */
	RESP_NEEDS_WORDS,   /* an inline command with quotes, and no piece to unquote it to: one of `wanted` bytes */
	LIMIT_REFUSALS,       /* too large: `error`; skip_bytes and skip_args behind `consumed` */
};

struct resp_hole {
	uint32_t wanted;
	uint16_t error;     /* enum resp_reply_code */
	uint8_t byte;       /* RESP_BROKEN: the one that was not expected */
	uint32_t consumed, skip_bytes, skip_args;
	/* RESP_CUT: the argument that is not whole; len 0: not even its length is */
	uint32_t arg, arg_at, arg_len;
};

/* It decides on the limits. */
enum resp_source {
	RESP_FROM_STRANGER, /* the input of a client that has not logged in */
	RESP_FROM_SENTINEL, /* that of an admitted client of the Sentinel port */
	RESP_FROM_CLIENT,
	RESP_FROM_TEXT,     /* commands that are whole in memory, so there are none */
};

/*
 * The command that a text begins with. `words`: room to unquote to, or NULL. Of a cut command, args holds those before
 * the hole, and count is what it announced.
 */
enum resp_found resp_read(struct view bytes, struct resp_piece *words, struct resp_args *args, struct resp_hole *hole);

/*
 * ... when the same bytes, or fewer of them, were read before and left *mark; all zero at first. Only what args holds
 * is read again.
 */
enum resp_found resp_read_on(struct view bytes, enum resp_source source, struct resp_piece *words,
    struct resp_args *args, struct resp_hole *hole, struct resp_mark *mark);

/* One argument, number i of args->count, whose length stands at *at, which moves behind it. */
enum resp_found resp_read_bulk(struct view bytes, uint32_t *at, uint32_t i, enum resp_source source,
    struct resp_args *args, struct resp_hole *hole);
/* Only that length, into hole->arg_len. */
enum resp_found resp_read_length(struct view bytes, uint32_t *at, enum resp_source source, struct resp_hole *hole);

/* Goes through all arguments from `first` (below held, or 0) on. */
struct resp_walk {
	const struct resp_args *args;
	uint32_t index; /* of the next one */
	uint32_t at;    /* ... and where it stands in text */
};

struct resp_walk resp_walk_from(const struct resp_args *args, uint32_t first);
/* The next one; false: there is none. */
bool resp_walk_next(struct resp_walk *walk, struct view *arg);

/* Whether an argument may be a key. */
static inline bool
resp_is_key(struct view arg)
{
	return key_name_is_valid(arg);
}

/* Why it may not. */
static inline enum resp_reply_code
resp_key_error(struct view arg)
{
	return key_is_reserved(arg) ? RESP_REPLY_RESERVED_KEY : RESP_REPLY_BAD_KEY;
}

/* Digits with an optional '-', nothing else, as Redis' string2ll. */
bool resp_number(struct view text, int64_t *number);

static inline char
resp_lower(uint8_t c)
{
	return (char)(c >= 'A' && c <= 'Z' ? c | 32 : c);
}

/* Whether an argument is this word (lower case), in any case. */
static inline bool
resp_is(struct view arg, const char *word)
{
	uint32_t same = 0;

	if (arg.len != strlen(word))
		return false;
	while (same < arg.len && resp_lower(arg.data[same]) == resp_lower((uint8_t)word[same]))
		same++;
	return same == arg.len;
}

/* Returns -1 for any other character. */
static inline int
resp_hex_digit(uint8_t c)
{
	uint8_t letter = (uint8_t)((c | 32) - 'a');

	return c >= '0' && c <= '9' ? c - '0' : letter < 6 ? letter + 10 : -1;
}

/* --- commands ----------------------------------------------------------------------- */

struct resp_parse;
struct resp_compose;
struct resp_run;
struct resp_answer;

struct resp_command {
	char name[RESP_VERB_NAME_SIZE]; /* padded with zeros */
	uint32_t flags;
	int16_t arity;
	uint16_t verb;
	int8_t first, last, step;
	uint8_t type, event, level;     /* with RESP_FLAG_HANDLED */
	const char *group, *since, *syntax, *summary;
	void (*parse)(struct resp_parse *p);
	void (*compose)(struct resp_compose *c, const struct resp_run *run);
	/* of a command that is one operation (operation.h) */
	enum resp_reply_code (*ask)(const struct resp_args *args, const struct now *now, struct request *request);
	struct resp_answer (*answer)(const struct request *request, const struct response *response,
	    const struct now *now);
};

const struct resp_command *resp_command(enum resp_verb verb);
/*
 * By name, in any case; for a container, args[1] is looked at, too. NULL: unknown; *container tells which one knows no
 * such subcommand.
 */
const struct resp_command *resp_command_find(const struct view *args, uint32_t count,
    const struct resp_command **container);
bool resp_command_arity(const struct resp_command *command, uint32_t count);

/* The argument that has the number of keys, or 0. */
static inline uint32_t
resp_numkeys_at(const struct resp_command *command)
{
	return command->flags & RESP_FLAG_NUMKEYS_1 ? 1 : command->flags & RESP_FLAG_NUMKEYS_2 ? 2 : 0;
}

/* Whether its other arguments say which ones are keys. */
static inline bool
resp_has_movable_keys(const struct resp_command *command)
{
	return command->flags & RESP_FLAGS_MOVABLE;
}

static inline bool
resp_has_keys(const struct resp_command *command)
{
	return (command->first > 0 || resp_has_movable_keys(command)) && !(command->flags & RESP_FLAG_SHARDED);
}

/* Whether the first argument is the command's only key. */
static inline bool
resp_has_one_key(const struct resp_command *command)
{
	return command->first == 1 && command->last == 1 &&
	    !(command->flags & (RESP_FLAGS_MOVABLE | RESP_FLAG_SHARDED));
}

static inline bool
resp_is_listing(const struct resp_command *command)
{
	const enum resp_verb verb = command->verb;

	return verb == RESP_SCAN || verb == RESP_KEYS || verb == RESP_DBSIZE || verb == RESP_RANDOMKEY;
}

/* Whether its handler may run at any worker or replica that has its key as one flat value. */
static inline bool
resp_reads_one_collection(const struct resp_command *command)
{
	const uint32_t both = RESP_FLAG_HANDLED | RESP_FLAG_READ;

	return (command->flags & both) == both && resp_has_one_key(command) && command->type != TYPE_STRING &&
	    command->type != TYPE_ANY && command->type != TYPE_STREAM;
}

static inline bool
resp_is_flush(const struct resp_command *command)
{
	return command->verb == RESP_FLUSHDB || command->verb == RESP_FLUSHALL;
}

/* An array of what COMMAND DOCS says of a command's arguments. */
void resp_put_syntax(struct resp_compose *c, const struct resp_command *command);

/* --- parsing ------------------------------------------------------------------------ */

struct resp_parse {
	struct stream_pass *pass;
	struct resp_state *state;
	const struct resp_command *command; /* at hand */
	struct view text;     /* what it stands in: the input, or the connection's text */
	uint32_t at;          /* ... from here */
	uint32_t text_at;     /* what requests carry */
	bool replayed;        /* it stands in the connection's text */
	bool is_gathered;     /* it stands there, or behind the queue, but is parsed for the first time */
	bool stop;            /* the pass ends behind it */
	bool retry;           /* ... before it: the next pass has room */
	bool may_be_long;     /* the pass has a read whose reply may come in parts */
	uint8_t reply_shares; /* that the pass's delegated commands have taken (delegate/single.c) */
	bool stay;            /* it goes on: the next pass is its */
	uint32_t queued_len, queued_end; /* the last commands that were queued stand there in the input, as they are */
	struct view queued_key;          /* the first key that the pass has queued for their transaction */
	struct acl_denial denial; /* with RESP_REPLY_DENIED (access/permit.h) */
	struct resp_args args;
};

static inline void
resp_parse_begin(struct resp_parse *p, struct stream_pass *pass)
{
	memset(p, 0, offsetof(struct resp_parse, args.at)); /* that array is a kilobyte, and args.held bounds it */
	p->pass = pass;
	p->state = resp_state(pass->state);
}

/* The flag for a connection's plain reads. Its leaders must see them while it tracks or watches keys. */
static inline uint32_t
resp_plain_read_flags(const struct resp_state *state)
{
	return (state->shown & RESP_SHOWN_TRACKS) || (state->memory && state->memory->watched.len > 0) ? 0 :
	    REQUEST_ANY_COPY;
}

/* Writes an inline command that has more words than it holds as an array. `words` is that of its reading. */
void resp_write_words(struct writer *out, const struct resp_args *args, struct resp_piece *words);

/* The connection's memory, taken if there is none; NULL: no block. */
struct resp_memory *resp_memory(struct resp_state *state, struct blocks *blocks);
bool resp_piece_reserve(struct resp_piece *piece, struct blocks *blocks, uint64_t size);
/* Makes it a long text, or lets that grow. */
bool resp_piece_lengthen(struct resp_piece *piece, const struct stream_pass *pass, uint64_t size, bool must_grow);
/* For what the connection needs in order to finish a command: any size, and without waiting. */
bool resp_piece_demand(struct resp_piece *piece, const struct stream_pass *pass, uint64_t size);
bool resp_piece_add(struct resp_piece *piece, struct blocks *blocks, const void *bytes, uint32_t len);
void resp_piece_give(struct resp_piece *piece, struct blocks *blocks);

static inline struct reader
resp_piece_reader(const struct resp_piece *piece)
{
	return piece->bytes ? reader_of(piece->bytes, piece->len) : reader_of("", 0);
}

/* A request of the command at hand, all zero but for op, verb, text_at and database; there is room. */
struct request *resp_request(struct resp_parse *p, enum op op);
/* ... with a key; NULL: the key is not one, and that is the reply. */
struct request *resp_key_request(struct resp_parse *p, enum op op, struct view key);
/* Sets the operation with which a command of many keys treats each. */
void resp_each_operation(struct request *request);
/* Its request for one of them; of value-less commands `value` is empty. */
void resp_each_request(struct resp_parse *p, struct view key, struct view value, uint8_t part);
/* Refuses a command of many keys if one of them is not valid. Returns whether it has. */
bool resp_refuse_bad_key(struct resp_parse *p);
/* This is the command's reply. */
void resp_refuse(struct resp_parse *p, enum resp_reply_code code);
/* ... which names the argument with this number. */
void resp_refuse_at(struct resp_parse *p, enum resp_reply_code code, uint32_t arg);
/* Whether n requests have room; if not now then in the next pass (retry). n <= FRAME_OPS_MAX. */
bool resp_room(struct resp_parse *p, uint32_t n);
/* Appends the command at hand as a RESP array, however it came. False: no memory. */
bool resp_add_command(struct resp_parse *p, struct resp_piece *piece);
/* Makes the command at hand the connection's text. False: refused. */
bool resp_move_to_text(struct resp_parse *p);
/* The command will take more than one pass: it is moved to the text, and its parser is called again. False: refused. */
bool resp_go_on(struct resp_parse *p);
/* Whether the command at hand is the one that goes on. */
bool resp_goes_on(const struct resp_parse *p);
/* Whether its composer has answered it (`finished`); it does not go on any more then. */
bool resp_is_over(struct resp_parse *p);
/* The last part of a command that goes on has been asked for. */
void resp_went_on(struct resp_parse *p);
/* Runs, queues or refuses the command at hand, which is whole. */
void resp_run_command(struct resp_parse *p);
/* Why the command at hand is not even queued, or COMPOSED; finds it by its name. */
enum resp_reply_code resp_objection(struct resp_parse *p);
/* The same for a command of which only the arguments in args.at have come. */
enum resp_reply_code resp_objection_to_head(struct resp_parse *p);
/* The command at hand has a value that is too large. False: just refuse it. */
bool resp_oversized_begin(struct resp_parse *p, const struct resp_hole *hole);
/*
 * The command at hand is too long to be whole. False: refuse it; true: its items are parsed next, or (retry) in the
 * next pass.
 */
bool resp_long_begin(struct resp_parse *p, const struct resp_hole *hole);
/* Items of it, as many as have room and are whole. */
void resp_long_parse(struct resp_parse *p);
/* For gather.c: an item in p->args, which is whole or has this hole. */
void resp_long_take_item(struct resp_parse *p);
void resp_long_refuse_item(struct resp_parse *p, const struct resp_hole *hole);
/* Likewise, a command. Returns false unless it is an MSET. */
bool resp_long_refuse_gathered(struct resp_parse *p, const struct resp_hole *hole);
/* Refuses the command at p->at with the hole's error, and skips the rest of it. */
void resp_stop_refused(struct resp_parse *p, const struct resp_hole *hole);
/* The protocol is broken: the connection ends with the hole's error. */
void resp_stop_broken(struct resp_parse *p, const struct resp_hole *hole);
/* Takes the next command from a transaction's text. Returns NULL at the end. */
const struct resp_command *resp_next_queued(struct view *text, struct resp_args *args);

/* What an AUTH or a HELLO of a client who has logged in will do. */
struct resp_greeting {
	const struct acl_user *user; /* NULL: the user stays */
	int64_t version;             /* 0: the version stays */
	bool has_wrong_password;
};

struct resp_greeting resp_foresee_greeting(const struct stream_facts *facts, const struct resp_command *command,
    const struct resp_args *args);
/* Ends MULTI, WATCH: their blocks go back. */
void resp_forget_transaction(struct resp_state *state, struct blocks *blocks);
void resp_forget_watched(struct resp_state *state, struct blocks *blocks);
/* Whether there are commands in the text. */
bool resp_text_left(const struct resp_memory *memory);
/* Gives back text that has been run, and whatever the command that went on has gathered. */
void resp_forget_text(struct resp_memory *memory, struct blocks *blocks);
/* As stream_protocol.release. */
void resp_release(struct stream_state *state, struct blocks *blocks);

/* An expiry from an argument: seconds or milliseconds, absolute or from now on. False: refused. */
bool resp_expiry(struct resp_parse *p, struct view arg, bool seconds, bool absolute, uint64_t *expiry_ms);
/* What follows a value in SET, or the key in GETEX; refused: false. */
struct resp_set_options {
	bool nx, xx, get, keep_ttl, persist;
	bool has_expiry;
	uint64_t expiry_ms;
	struct view equal; /* IFEQ; data NULL: it was not given */
};
bool resp_set_options(struct resp_parse *p, const struct view *args, uint32_t count, struct resp_set_options *options);
/* The same for a handler. Returns the error, or COMPOSED. */
enum resp_reply_code resp_read_set_options(const struct now *now, const struct view *args, uint32_t count, bool getex,
    struct resp_set_options *options);
/* The options behind a value that is too large have been read. */
void resp_oversized_end(struct resp_parse *p, const struct resp_set_options *options);
/* Makes the SET of a verb; options are SET's. */
void resp_set_request(struct request *request, enum resp_verb verb, const struct resp_set_options *options);

/* IFEQ: puts a guard before the pass's last request, a SET. There is room for RESP_IFEQ_REQUESTS with that one. */
enum { RESP_IFEQ_REQUESTS = 3 };
void resp_set_if_equal(struct resp_parse *p, struct view equal);

/* Whether nothing but SYNC or ASYNC stands from argument `at` on. */
bool resp_has_flush_options(const struct resp_args *args, uint32_t at);

/* Arguments of SCAN and its kin, from the cursor on, which is argument `at`. */
struct resp_scan {
	uint64_t cursor;
	int64_t count;
	struct view pattern;
	uint32_t only;             /* for TYPE: enum request_option, */
	enum value_type type;      /* and the type itself */
	bool has_pattern, nothing; /* nothing: a type that no key has */
	bool no_values;            /* HSCAN returns only the names of fields */
};
enum resp_reply_code resp_scan_options(const struct resp_args *args, uint32_t at, struct resp_scan *scan);
/* What a pattern begins with, whatever matches it. */
struct view resp_pattern_prefix(struct view pattern);
enum { RESP_SCAN_PAGES = 16 }; /* that one SCAN looks at */

/* --- composing ---------------------------------------------------------------------- */

enum { RESP_OUT_SIZE = 4096 };

/* Bytes on their way to an output queue. */
struct resp_out {
	struct blocks *blocks;
	struct outq *queue;
	bool failed, muted;
	uint32_t used;
	uint8_t bytes[RESP_OUT_SIZE];
};

struct resp_compose {
	struct stream_reply *reply;
	struct resp_state *state;
	const struct resp_run *run; /* that is being composed */
	bool resp3;
	int64_t receivers;          /* of its message (pubsub.h); -1: it was not published */
	struct resp_out out;
};

/* A later pass has the command's reply, and CLIENT REPLY SKIP means that one. */
static inline void
resp_postpone_reply(struct resp_compose *c)
{
	c->state->shown |= c->out.muted && !(c->state->shown & RESP_SHOWN_MUTE) ? RESP_SHOWN_SKIP : 0;
}

/* The requests of one command, or a part of them. */
struct resp_run {
	const struct resp_command *command;
	const struct request *requests;
	const struct response *responses;
	uint32_t count;
	bool part;        /* of a command that goes on */
	bool first, last; /* part of it; a whole one is both */
};

void resp_put(struct resp_out *out, const void *bytes, uint32_t len);
void resp_text(struct resp_out *out, const char *text);
/*
 * For errors: text that a client has sent, up to a NUL and `most` bytes. Line ends would end the error, and become
 * blanks.
 */
void resp_sent(struct resp_out *out, struct view text, uint32_t most);
void resp_format(struct resp_out *out, const char *format, ...) __attribute__((format(printf, 2, 3)));
void resp_flush(struct resp_out *out);
void resp_integer(struct resp_out *out, int64_t number);
void resp_simple(struct resp_out *out, const char *text);  /* +text */
/* a command's name or, up to its '|', that of its container */
void resp_upper(struct resp_out *out, const char *name);
void resp_bulk(struct resp_out *out, struct view bytes);
void resp_bulk_text(struct resp_out *out, const char *text);
void resp_bulk_number(struct resp_out *out, uint64_t number);
void resp_array(struct resp_out *out, uint64_t count);
/* Begins a push message of `count` elements with its kind. RESP2 has no push type and uses an array. */
void resp_push(struct resp_out *out, bool resp3, uint32_t count, const char *kind);
void resp_map(struct resp_compose *c, uint64_t pairs);
void resp_set(struct resp_compose *c, uint64_t count);
void resp_null(struct resp_compose *c);
void resp_null_array(struct resp_compose *c);
/*
 * Appends bytes that stay where they are, and counts a pin. False: there are too many pins, or nothing is answered;
 * append them.
 */
bool resp_refer(struct resp_out *out, struct view bytes, uint16_t *pins);
/* A value of a response, referred to when it is large and can be. */
void resp_value(struct resp_compose *c, const struct response *response);
/* ... only its bytes. */
static inline void
resp_put_value(struct resp_out *out, const struct response *response)
{
	struct view value = response->value;

	if (value.len < OUTQ_PIN_MIN || !response->pins || !resp_refer(out, value, response->pins))
		resp_put(out, value.data, value.len);
}
/* All of `from` as one bulk string; a verbatim one over RESP3. */
void resp_verbatim(struct resp_compose *c, struct resp_out *from);
/* Replies with an array whose elements were written to `elements`. */
void resp_put_gathered(struct resp_compose *c, struct resp_out *elements, uint64_t count);
/* Output gathered apart, for resp_verbatim or an array whose length is not known. */
void resp_out_begin(struct resp_out *out, struct blocks *blocks, struct outq *queue);
void resp_reply(struct resp_compose *c, enum resp_reply_code code);
/* The same for a reply that may name the command or an argument. */
void resp_reply_naming(struct resp_compose *c, const struct resp_run *run, enum resp_reply_code code);
/* The error a status comes to; false: it is none. */
bool resp_failed(struct resp_compose *c, const struct response *response);
/* The type of the value that a GET or META has found, or a write has returned; TYPE_STRING if there is none. */
static inline enum value_type
resp_type_of(const struct response *response)
{
	if (response->status != OP_STATUS_OK || response->client_flags == 0)
		return TYPE_STRING;
	if (response->value.len < response->total_len && (response->state & RESPONSE_COLLECTION))
		return response->client_flags == DATED_HASH_FLAGS ? TYPE_HASH : type_of_flags(response->client_flags);
	return type_of(response->client_flags, response->value);
}
static inline bool
resp_is_collection(const struct response *response)
{
	return resp_type_of(response) != TYPE_STRING;
}
/* The error of a node that is not NODE_SERVING. */
enum resp_reply_code resp_condition_error(const struct stream_facts *facts);
/* The error that a status is; RESP_REPLY_COUNT: it is none. */
enum resp_reply_code resp_error_of(uint8_t status);
/* By verb. Not 0 for commands whose replies can take much more work than their requests; such a pass must settle. */
extern const uint8_t resp_work_factors[RESP_VERB_COUNT];
/* Charges the run of such a command to the reply. False: the run must wait for a later round. */
bool resp_work_admits(struct resp_compose *c, const struct resp_run *run);
/* See stream_protocol. */
bool resp_is_joined(const struct request *request);
/* The line of a reply that is the same every time, without its line end. */
const char *resp_reply_text(enum resp_reply_code code);
/* Writes "-PREFIX text", without a prefix that would make a client repeat other commands (retry.c). */
void resp_error(struct resp_compose *c, const char *error);
/* The cause for which such an error is counted; BUSY_CAUSE_COUNT for any other reply. */
enum busy_cause resp_busy_cause(enum resp_reply_code code);
/* Whether a timeout of this run leaves a write in doubt. */
bool resp_may_write(const struct resp_run *run);
/* As resp_failed, for a command with several keys. The error of a command in parts is composed with its last part. */
bool resp_any_failed(struct resp_compose *c, const struct resp_run *run);
/* The error of a command that has failed, with what it has changed. */
void resp_reply_tally(struct resp_compose *c, const struct resp_tally *tally);
/* The composer of the protocol. */
bool resp_compose_pass(struct stream_reply *reply);
/* A run is about to be composed: notes which of its keys the client may cache. */
void resp_note_cached(struct resp_compose *c, const struct resp_run *run);
/* The connection wants to be told nothing any more. */
void resp_stop_tracking(struct resp_compose *c);
/* As stream_protocol says. */
bool resp_notify(const struct stream_state *stream_state, const struct stream_notice *notice, struct blocks *blocks,
    struct outq *queue);
bool resp_is_between(const struct stream_state *state);
uint32_t resp_describe(const struct stream_facts *facts, const struct stream_client *client, const struct now *now,
    char line[STREAM_LINE_SIZE]);
struct view resp_client_name(const struct stream_state *state);
/* Whether CLIENT LIST and CLIENT KILL know a type of this name. */
bool resp_is_client_type(struct view type);
/* Such a type as a filter has it (insight/client_line.h). */
struct view resp_client_type(struct view type);
/* The arguments of a run's command again. */
void resp_args_of(struct resp_compose *c, const struct resp_run *run, struct resp_args *args);

/* The name or address at which clients are to connect to a member. The result may point into `buffer`. */
const char *resp_endpoint(const struct stream_node *node, char buffer[RESP_HOST_SIZE]);

/* The 40 hexadecimal digits by which Redis clients know a node or a process: the SHA-1 of its name. */
enum { RESP_ID_SIZE = 2 * RESP_SHA1_LEN + 1 };
void resp_id_of(const char *name, char id[RESP_ID_SIZE]);

/* LASTSAVE: the date of the last checkpoint, or else of the start, in seconds. */
uint64_t resp_last_save_s(const struct stream_facts *facts, const struct now *now);

/* Whether INFO, HELLO and CONFIG GET describe a cluster. */
bool resp_is_cluster(const struct stream_facts *facts);
/* With resp.cluster off, refuses a command of the group "cluster". True: it was refused. */
bool resp_refuse_without_cluster(struct resp_parse *p);
/* The node that MOVED names for a slot. NULL: this node answers, or does not know a better one. */
const struct stream_node *resp_elsewhere(const struct stream_facts *facts, uint16_t slot, bool replica_answers);

/* --- scripts ------------------------------------------------------------------------ */

static inline bool
resp_is_read_only_script(const struct resp_command *command)
{
	return command->verb == RESP_EVAL_RO || command->verb == RESP_EVALSHA_RO;
}

static inline bool
resp_command_writes(const struct resp_command *command)
{
	return (command->flags & (RESP_FLAG_WRITE | RESP_FLAG_SCRIPT)) && !resp_is_read_only_script(command);
}

/* --- parsers and composers of commands ---------------------------------------------- */

#define RESP_COMMAND(verb, name, arity, flags, first, last, step, group, since, parser, composer, ...) \
	void resp_parse_##parser(struct resp_parse *p); \
	void resp_compose_##composer(struct resp_compose *c, const struct resp_run *run);
#include "proto/resp/command.def"
#undef RESP_COMMAND

#endif
