/* Names and sentences of statuses. */
#include "client/slipring.h"
#include "proto/request.h"

/* Every status of the wire has its constant here, with the same number. */
#define OP_STATUS(suffix, number, name, text) \
	_Static_assert((int)SLIPRING_##suffix == number, "statuses are numbered as on the wire");
#include "proto/op_status.def"
#undef OP_STATUS

static const struct {
	const char *name, *text;
} own[] = {
	{ "timeout", "no answer before the deadline" },
	{ "unreachable", "the node cannot be reached" },
	{ "bad_argument", "an argument is outside its range" },
	{ "window_full", "too many operations in flight on this handle; poll first" },
	{ "no_host", "the host name does not resolve" },
	{ "no_memory", "out of memory in this process" },
	{ "cancelled", "the operation was cancelled, or its handle closed, before the answer arrived" },
	{ "bad_reply", "the node's answer cannot be parsed" },
	{ "overflow", "the sum does not fit into 64 bits with a sign; nothing was changed" },
};

enum { OWN_FIRST = SLIPRING_TIMEOUT, OWN_COUNT = sizeof own / sizeof own[0] };
_Static_assert(OWN_FIRST + OWN_COUNT - 1 == SLIPRING_OVERFLOW, "each has its text");

const char *
slipring_status_name(enum slipring_status status)
{
	unsigned at = (unsigned)status - OWN_FIRST;

	return at < OWN_COUNT ? own[at].name : op_status_name((enum op_status)status);
}

const char *
slipring_status_text(enum slipring_status status)
{
	unsigned at = (unsigned)status - OWN_FIRST;

	/* A write that may have happened ends as OUTCOME_UNKNOWN, so no other text needs to warn of one. */
	return at < OWN_COUNT ? own[at].text : op_status_text_of_read((enum op_status)status);
}
