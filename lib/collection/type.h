/*
 * type.h - what kind of value an item has for Redis clients, from base/value_type.def.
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

enum value_type {
#define VALUE_TYPE(suffix, number, ...) TYPE_##suffix = number,
#include "base/value_type.def"
#undef VALUE_TYPE
	TYPE_COUNT,
	TYPE_ANY = TYPE_COUNT, /* of a command */
};

/* Code that serves several types asks for these, and names no type. */
enum type_trait {
	TRAIT_MEMBERS = 1,  /* its elements are distinct, and are found by their bytes */
	TRAIT_RANKS = 2,    /* they have an order that commands can ask for, also in pages */
	TRAIT_SCORES = 4,
	TRAIT_VALUES = 8,   /* each member has a value, and the flat form is that of hash.h */
	TRAIT_PACKED = 16,  /* the flat form is that of packed.h */
	TRAIT_AWAITED = 32, /* blocking commands wait for such a key */
	TRAIT_IDS = 64,     /* its elements are entries with ids, and it has the operations of xstream.h instead */
};

struct type_facts {
	uint32_t flags, traits, ordered, overhead;
	const char *name, *add, *count, *small_encoding, *large_encoding;
};

static inline const struct type_facts *
type_facts(enum value_type type)
{
	static const struct type_facts facts[TYPE_COUNT] = {
#define VALUE_TYPE(suffix, number, name, flags, traits, ordered, overhead, ...) \
		[number] = { flags, traits, ordered, overhead, name, __VA_ARGS__ },
#include "base/value_type.def"
#undef VALUE_TYPE
	};

	return &facts[type];
}

static inline bool
type_has(enum value_type type, enum type_trait trait)
{
	return type_facts(type)->traits & trait;
}

/* Of the flat form. */
static inline uint32_t
type_flags(enum value_type type)
{
	return type_facts(type)->flags;
}

static inline uint32_t
type_head_flags(enum value_type type)
{
	return type_flags(type) + 1;
}

/* The type that these flags stand for, if the value agrees. */
static inline enum value_type
type_of_flags(uint32_t client_flags)
{
	enum value_type type = TYPE_COUNT - 1;

	client_flags -= tree_has_flags(client_flags);
	while (type > TYPE_STRING && type_flags(type) != client_flags)
		type--;
	return type;
}

static inline enum value_type
type_of(uint32_t client_flags, struct view value)
{
	enum value_type type = client_flags == 0 ? TYPE_STRING : type_of_flags(client_flags);

	if (tree_has_flags(client_flags))
		return tree_is_head(client_flags, value) ? type : TYPE_STRING;
	if (type_has(type, TRAIT_PACKED) && !packed_is_valid(value, type_has(type, TRAIT_SCORES)))
		return TYPE_STRING;
	if (type == TYPE_HASH && !hash_has_field(value))
		return TYPE_STRING;
	return type_has(type, TRAIT_IDS) && !value_is_stream(client_flags, value) ? TYPE_STRING : type;
}

/* An empty one for a type whose flat form is not packed. */
static inline struct packed
type_open_packed(struct workspace *space, enum value_type type, struct view value)
{
	value.len = type_has(type, TRAIT_PACKED) ? value.len : 0;
	return packed_open(space, value, type_has(type, TRAIT_SCORES));
}

#endif
