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
	bool is_malformed; /* the number of keys is wrong, so there are none */
};

/* Of the `count` arguments, only the first three are read. */
struct resp_key_places resp_key_places(const struct resp_command *command, const struct view *args, uint32_t count);
/* The number of the first key's argument, or 0. */
uint32_t resp_first_key(const struct resp_command *command, const struct resp_args *args);

/* The keys of one command. Empty and overlong ones are left out, because no request is made for them. */
struct resp_keys {
	struct resp_walk walk;
	struct resp_key_places places;
};

struct resp_keys resp_keys_of(const struct resp_command *command, const struct resp_args *args);
bool resp_keys_next(struct resp_keys *keys, struct view *key);
/* The first of them; empty if there is none. */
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
