/*
 * warm_restart.h - lets a node's absence outlast its process, so that a partial resync (resync.h) follows a clean stop.
 *
 * Purpose: the next process loads the log, and gets only the keys that were written meanwhile.
 * How: the stopping process composes a *note* with its absence and its keys in doubt. log/absence_note.h stores the
 *   note beside the log, and gives it back only together with that very log. The peers keep their record of the absence
 *   when they see the new process.
 * Clock: the new process derives its clock from the machine's date, which may have jumped. So the leader sends the
 *   length of the absence by its own clock. A large difference causes a full resync. After a small one the leader also
 *   sends all keys that expire so soon that the difference is beyond their leeway (expiry_skew).
 * Format, little-endian: 0 u64 epoch   8 u64 wall_ms at which the absence began   16 u64 `memory` in MiB
 *   24 u8 `eviction`   25 u8 the policy under which the node was complete (reconcile.h)   26 a bitmap of the slots
 *   2074 the keys in doubt, as DELETE records (proto/peer/change.h)
 * Threads: any one, while neither the core nor a worker runs. Memory: the caller's. Pure.
 * Invariant: the loaded items differ from the leader's only in the keys of its backlog, the keys of the note, keys that
 *   expire, and evictions. A full resync is always right, so any doubt leads to one.
 */
#ifndef REPLICATION_WARM_RESTART_H
#define REPLICATION_WARM_RESTART_H

#include "replication/replication.h"

enum { WARM_NOTE_LEN_MAX = 26 + sizeof(struct slot_set) + LINK_MESSAGE_MAX - REPL_HEAD_LEN };

/* `out` has room for WARM_NOTE_LEN_MAX bytes. Returns false if the next process needs a full resync. */
bool warm_compose_note(struct replication *repl, struct writer *out);
/* Call after the load, and before the first table. `whole`: the slots of which the log has every write. */
void warm_restore(struct replication *repl, struct view note, const struct slot_set *whole);
/* Call in its place if the node has a log, but no usable note. */
void warm_refuse(struct replication *repl, enum full_cause cause);

#endif
