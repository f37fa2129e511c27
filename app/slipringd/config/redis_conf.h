/*
 * redis_conf.h - slipringd --convert-redis-conf: a redis.conf as our YAML.
 *
 * What the file leaves to Redis' defaults is written out where ours differ: addresses, memory, eviction and snapshots.
 * Threads: any. Memory: malloc, for the file. Bounds: YAML_SIZE_MAX bytes.
 */
#ifndef SLIPRINGD_CONFIG_REDIS_CONF_H
#define SLIPRINGD_CONFIG_REDIS_CONF_H

#include <stdbool.h>
#include <stdio.h>

enum redis_conf_result {
	REDIS_CONF_CONVERTED,
	REDIS_CONF_REFUSED, /* it has a line that is wrong, or that a node must not do without */
	REDIS_CONF_NONE,    /* it cannot be read, or is no redis.conf */
};

/* Prints the YAML only if it is converted. Lists in `notes` what it has not carried over. `text` is changed. */
enum redis_conf_result redis_conf_convert(const char *name, char *text, FILE *yaml, FILE *notes);
/* The same for a file, however an editor has saved it. */
enum redis_conf_result redis_conf_convert_file(const char *path, FILE *yaml, FILE *notes);
/* Whether this file has Redis' directives. */
bool redis_conf_is_one(const char *path);

#endif
