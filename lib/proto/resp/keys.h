/*
 * keys.h - the keys that RESP commands name, by the positions in command.def.
 *
 * Threads: any. Memory: views into the commands' text.
 */
#ifndef PROTO_RESP_KEYS_H
#define PROTO_RESP_KEYS_H

#include "proto/resp/resp.h"

/* The numbers of the arguments that are keys: from `first` up to, but without, `end`, except `numkeys`. */
struct resp_key_places {
	uint32_t first, end, step, numkeys;
};

/* The options of XREAD and XREADGROUP, which begin with argument 1. Each has all its values. */
struct resp_read_options {
	uint32_t end;     /* the argument behind them */
	uint32_t keys;    /* 0 unless each has its id */
	uint32_t group;   /* the argument that names it, or 0 */
	bool has_streams; /* argument `end` is the word STREAMS, and more follows */
	bool blocks;
};

enum { RESP_READ_OPTIONS_MAX = 48 }; /* arguments; only repeated options need more than 9 */

/* The arguments of the option that begins with this word; 0 if none does. */
uint32_t resp_read_option_len(struct view word);

/* Reads none of the `count` arguments behind the first RESP_READ_OPTIONS_MAX. */
struct resp_read_options resp_read_options(const struct view *args, uint32_t count);
/* The command begins at argument `skipped`, and the places count from there. */
struct resp_key_places resp_key_places(const struct resp_command *command, const struct resp_args *all,
    uint32_t skipped);
/* The number of the first key's argument, or 0. */
uint32_t resp_first_key(const struct resp_command *command, const struct resp_args *args);

/* The keys of one command. Empty and overlong ones are left out, because no request is made for them. */
struct resp_keys {
	struct resp_walk walk;
	struct resp_key_places places;
};

struct resp_keys resp_keys_of(const struct resp_command *command, const struct resp_args *args);
bool resp_keys_next(struct resp_keys *keys, struct view *key);
/* The first of them. Without any, the result has no data, unlike the empty key. */
struct view resp_any_key(const struct resp_command *command, const struct resp_args *args);

/* The keys of consecutive commands, up to the first malformed one. */
struct resp_text_keys {
	const struct resp_command *command; /* that names the last key */
	struct view rest;
	struct resp_keys keys;
	struct resp_args args;
};

void resp_text_keys_begin(struct resp_text_keys *keys, struct view text);
bool resp_text_keys_next(struct resp_text_keys *keys, struct view *key);

#endif
