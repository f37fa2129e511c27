#include "slipring/migrate/greetings.h"

#include <stdio.h>

#include "base/now.h"

#define FIRST_NS (3 * NS_PER_SEC) /* within which any Sentinel greets */
#define GAP_NS (7 * NS_PER_SEC)   /* ends a series */
/* By then the Sentinels have demoted a former primary. So they only know the source by another address. */
#define ALIAS_NS (30 * NS_PER_SEC)

/* The Sentinel's host, port, id and epoch; then the primary's name, host, port and epoch. */
enum { FIELD_HOST = 5, FIELD_PORT, FIELD_COUNT = 8 };

static bool
read_primary(struct view message, struct place *primary)
{
	struct view fields[FIELD_COUNT];

	for (uint32_t i = 0; i < message.len; i++) /* the host is shown to the user */
		if (message.data[i] <= ' ' || message.data[i] == 0x7f)
			return false;
	for (uint32_t i = 0; i < FIELD_COUNT; i++)
		fields[i] = info_split(&message, ',');
	return place_set(primary, fields[FIELD_HOST], fields[FIELD_PORT]);
}

void
greetings_note(struct greetings *greetings, struct view message, uint64_t now_ns)
{
	struct greeted *oldest = greetings->named;
	struct place primary;

	if (!read_primary(message, &primary))
		return;
	for (struct greeted *named = greetings->named; named < greetings->named + GREETED_MAX; named++) {
		if (place_equal(&named->primary, &primary) && now_ns <= named->last_ns + GAP_NS) {
			named->last_ns = now_ns;
			return;
		}
		oldest = named->last_ns < oldest->last_ns ? named : oldest;
	}
	*oldest = (struct greeted){ primary, now_ns, now_ns };
}

/* A failover can take minutes. So no address is an alias after the Sentinels have used another one for the source. */
static bool
names_the_source(struct greetings *greetings, const struct greeted *named, const struct standing *standing)
{
	if (place_equal(&named->primary, &standing->primary) || place_equal(&named->primary, &standing->peer))
		return true;
	if (greetings->confirmed_ns == 0 && named->last_ns >= named->first_ns + ALIAS_NS) {
		greetings->alias = named->primary;
		cli_warn("the Sentinels have not demoted the source, so %s is taken for another address of the source. "
		    "If it is another server, do not switch", place_shown(&named->primary));
	}
	return place_equal(&named->primary, &greetings->alias);
}

uint64_t
greetings_judge(struct greetings *greetings, const struct standing *standing, uint64_t now_ns, char doubt[DOUBT_SIZE])
{
	const struct place *other = NULL;

	for (const struct greeted *named = greetings->named; named < greetings->named + GREETED_MAX; named++) {
		if (named->last_ns == 0)
			continue;
		if (!names_the_source(greetings, named, standing))
			other = now_ns <= named->last_ns + GAP_NS ? &named->primary : other;
		else if (named->last_ns > greetings->confirmed_ns)
			greetings->confirmed_ns = named->last_ns;
	}
	if (other)
		snprintf(doubt, DOUBT_SIZE, "a Sentinel's greeting names %s as the primary. Wait half a minute, or "
		    "begin again with a Sentinel's address as the source", place_shown(other));
	else if (greetings->confirmed_ns != 0 && now_ns > greetings->confirmed_ns + GAP_NS && !doubt[0])
		snprintf(doubt, DOUBT_SIZE, "the Sentinels no longer greet the source, and may have chosen another "
		    "primary. If you have stopped them, start one again");
	return greetings->confirmed_ns == 0 && now_ns >= greetings->listening_ns + FIRST_NS ? UINT64_MAX :
	    greetings->confirmed_ns;
}
