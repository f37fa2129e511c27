/*
 * type.h - what kind of value an item has for Redis clients.
 *
 * Purpose: a collection is an ordinary item, marked by its client flags. The item is *flat* and has all elements, or is
 *   the head of pages (paged.h). Clients of other protocols choose their flags freely, and did so before sets existed.
 *   So a set's value must also have the right header, or it is a string.
 * Threads: any. Memory: none. Pure.
 */
#ifndef COLLECTION_TYPE_H
#define COLLECTION_TYPE_H

#include "base/tree_format.h"
#include "collection/hash.h"
#include "collection/packed.h"

/* These numbers travel between nodes. */
enum value_type { TYPE_STRING = 0, TYPE_HASH = 1, TYPE_SET = 2, TYPE_SORTED_SET = 3, TYPE_LIST = 4, TYPE_COUNT, TYPE_ANY = TYPE_COUNT };

/* The type that these flags stand for, if the value agrees. */
static inline enum value_type
type_of_flags(uint32_t client_flags)
{
	if (tree_has_flags(client_flags))
		client_flags--;
	if (client_flags == HASH_FLAGS)
		return TYPE_HASH;
	if (client_flags == SET_FLAGS)
		return TYPE_SET;
	if (client_flags == LIST_FLAGS)
		return TYPE_LIST;
	return client_flags == SORTED_SET_FLAGS ? TYPE_SORTED_SET : TYPE_STRING;
}

/* Of the flat form. */
static inline uint32_t
type_flags(enum value_type type)
{
	static const uint32_t flags[TYPE_COUNT] = { 0, HASH_FLAGS, SET_FLAGS, SORTED_SET_FLAGS, LIST_FLAGS };

	return flags[type];
}

static inline uint32_t
type_head_flags(enum value_type type)
{
	return type_flags(type) + 1;
}

static inline enum value_type
type_of(uint32_t client_flags, struct view value)
{
	enum value_type type = client_flags == 0 ? TYPE_STRING : type_of_flags(client_flags);

	if (tree_has_flags(client_flags))
		return tree_is_head(client_flags, value) ? type : TYPE_STRING;
	return type <= TYPE_HASH || packed_is_valid(value, type == TYPE_SORTED_SET) ? type : TYPE_STRING;
}

/* As TYPE and SCAN name it. */
static inline const char *
type_name(enum value_type type)
{
	static const char *const names[TYPE_COUNT] = { "string", "hash", "set", "zset", "list" };

	return names[type];
}

#endif
