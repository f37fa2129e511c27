#include "proto/operation.h"

/* Two operations with one number do not compile here. */
const char *
op_name(unsigned number)
{
	switch (number) {
#define OPERATION(suffix, code, name, ...) case code: return name;
#include "proto/operation.def"
#undef OPERATION
	default:
		return "unknown";
	}
}
