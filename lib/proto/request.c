#include "proto/request.h"

const char *
op_status_name(enum op_status status)
{
	switch (status) {
#define OP_STATUS(suffix, number, name, text) case OP_STATUS_##suffix: return name;
#include "proto/op_status.def"
#undef OP_STATUS
	case OP_STATUS_WRONG_TYPE: return "wrong_type";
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
	case OP_STATUS_WRONG_TYPE: return "a hash where a string is wanted, or the other way round";
	case OP_STATUS_NOT_JOINED: return "this node has not joined its cluster yet";
	}
	return "a status this version does not know";
}
