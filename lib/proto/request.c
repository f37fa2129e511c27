#include "proto/request.h"

const char *
op_status_name(enum op_status status)
{
	switch (status) {
#define OP_STATUS(suffix, number, name, text) case OP_STATUS_##suffix: return name;
#include "proto/op_status.def"
#undef OP_STATUS
	case OP_STATUS_WRONG_TYPE: return "wrong_type";
	case OP_STATUS_OVER_LIMIT: return "over_limit";
#define BUSY(suffix, ...) case OP_STATUS_BUSY_##suffix:
#define UNAVAILABLE(...)
#include "base/busy.def"
	case OP_STATUS_DISPUTED:
	case OP_STATUS_DORMANT:
	case OP_STATUS_HAS_LEFT:
	case OP_STATUS_NO_MAJORITY:
	case OP_STATUS_NOT_JOINED: return "busy";
	}
	return "unknown";
}

const char *
op_status_text(enum op_status status)
{
	switch (status) {
#define OP_STATUS(suffix, number, name, text) case OP_STATUS_##suffix: return text;
#include "proto/op_status.def"
#undef OP_STATUS
#define BUSY(suffix, name, text, remedy) case OP_STATUS_BUSY_##suffix: return text " (" name ")";
#define UNAVAILABLE(...)
#include "base/busy.def"
	case OP_STATUS_WRONG_TYPE: return "wrong type: the operation needs a string and found a hash, or the reverse";
	case OP_STATUS_OVER_LIMIT: return "too much for one step; nothing was executed";
	case OP_STATUS_NOT_JOINED: return "this node has not joined its cluster yet";
	case OP_STATUS_HAS_LEFT: return "this node has left its cluster";
	case OP_STATUS_NO_MAJORITY: return "this node cannot reach a majority of its cluster";
	case OP_STATUS_DISPUTED: return "the nodes have two histories of the cluster; see slipring recover";
	case OP_STATUS_DORMANT: return "the slot is dormant and waits for a node's disk; see slipring recover";
	}
	return "a status this version does not know";
}

const char *
op_status_text_of_read(enum op_status status)
{
	return status == OP_STATUS_OWNER_TIMEOUT ? "the key's owner did not answer in time" : op_status_text(status);
}
