#include "proto/busy.h"

enum busy_cause
busy_cause_of(uint32_t status)
{
	switch (status) {
	case OP_STATUS_BUSY: return BUSY_OTHER_RELEASE;
	case OP_STATUS_NOT_JOINED: return BUSY_NOT_JOINED;
	case OP_STATUS_HAS_LEFT: return BUSY_HAS_LEFT;
	case OP_STATUS_NO_MAJORITY: return BUSY_NO_MAJORITY;
	case OP_STATUS_DISPUTED: return BUSY_DISPUTED;
	case OP_STATUS_DORMANT: return BUSY_DORMANT;
	case OP_STATUS_OWNER_DEAD: return BUSY_OWNER_DEAD;
	case OP_STATUS_NO_QUORUM: return BUSY_NO_QUORUM;
	case OP_STATUS_NOT_ALL_IN_SYNC: return BUSY_NOT_ALL_IN_SYNC;
	case OP_STATUS_STALE_EPOCH: return BUSY_STALE_EPOCH;
	default: return op_status_is_busy(status) ? status - OP_STATUS_FIRST_CAUSE : BUSY_CAUSE_COUNT;
	}
}

enum op_status
busy_status_of(uint64_t cause)
{
	static const uint8_t statuses[] = {
#define BUSY(suffix, ...) OP_STATUS_BUSY_##suffix,
#define UNAVAILABLE(...) OP_STATUS_BUSY,
#include "base/busy.def"
	};

	return cause < BUSY_CAUSE_COUNT ? statuses[cause] : OP_STATUS_BUSY;
}
