/*
 * config.h - Redis' names for a node's settings, as CONFIG GET (config_get.c) and CONFIG SET (config_set.c) know them.
 *
 * Threads: any worker. Memory: a constant table.
 */
#ifndef PROTO_RESP_COMMANDS_CONFIG_H
#define PROTO_RESP_COMMANDS_CONFIG_H

#include "proto/resp/resp.h"

enum { RESP_SETTING_SIZE = 48 };

enum resp_setting_kind {
	SETTING_FIXED,  /* for clients, who may only set it to the value that it has */
	SETTING_NUMBER, /* this and the next two are live settings (insight/insight.h) */
	SETTING_MEMORY,
	SETTING_LOG_LEVEL,
	SETTING_EVENTS, /* notify-keyspace-events */
};

/* At most one of `text`, `number`, `word` and `print` gives its value. Without any, CONFIG GET omits a fixed one. */
struct resp_setting {
	const char *name;
	const char *ours; /* the node's own setting; NULL: it has none */
	const char *text;
	uint64_t (*number)(const struct stream_facts *facts);
	const char *(*word)(const struct stream_facts *facts);
	void (*print)(const struct stream_facts *facts, char *text);
	enum resp_setting_kind kind;
	enum live_setting live;
	int64_t least;
};

/* By name, in any case; NULL if there is none. */
const struct resp_setting *resp_setting_find(struct view name);
/* The result may point into `room`. NULL: clients are not told the value. */
const char *resp_setting_value(const struct resp_setting *setting, const struct stream_facts *facts,
    char room[RESP_SETTING_SIZE]);

uint64_t resp_maxmemory(const struct stream_facts *facts);
const char *resp_maxmemory_policy(const struct stream_facts *facts);

#endif
