/*
 * upload.h - stores a large collection that comes over HTTP in parts, as the Redis commands of one step each.
 *
 * How: the parts are added to a temporary key in the same slot, which expires if they stop coming. The last step
 *   renames it. So clients see the collection whole or not at all. The pieces of a large element
 *   (collection/piece.h) are first gathered in a second temporary key.
 * Threads: any. Memory: the caller's.
 */
#ifndef SLIPRINGD_API_UPLOAD_H
#define SLIPRINGD_API_UPLOAD_H

#include "slipringd/api/cache.h"

enum { UPLOAD_KEY_SIZE = 64, UPLOAD_ROOM = UPLOAD_KEY_SIZE + VALUE_LEN_MAX };

enum upload_step { UPLOAD_ADD, UPLOAD_END, UPLOAD_DROP };

/*
 * Turns an OP_SET into the OP_COMMAND of a step. Its key and value are in `room` then, which has UPLOAD_ROOM bytes.
 * Returns false if the value of UPLOAD_ADD is no flat collection, or has too many elements.
 */
bool upload_compose(struct cache_op *op, enum upload_step step, uint64_t id, uint8_t *room);
/* Whether a key, without its database, is the temporary one of an upload. */
bool upload_is_temporary(struct view name);

struct upload_result {
	enum op_status status;
	struct view error;      /* of a command; empty if there is none */
	uint64_t before, after; /* UPLOAD_ADD: the elements of the temporary key */
};

/* `replies` are those of a step that has run. */
struct upload_result upload_read(enum upload_step step, struct view replies);

#endif
