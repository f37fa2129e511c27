/*
 * absence_note.h - the file in which a stopping node leaves its note for the next one (replication/warm_restart.h).
 *
 * Format, little-endian: 0 u64 checksum (XXH3) of what follows   8 "SABS"   12 u16 version   14 u16 0
 *   16 u64 the checksum of the manifest that the node has stopped with   24 the note
 * Identity: every start replaces the manifest before it changes an item. So a note counts only until then, also if an
 *   earlier release has run in between. A file that is missing, damaged or of another version causes a full resync.
 * Threads: the disk's user, while neither the core nor a worker runs. Memory: 1 MiB during a call. Pure.
 */
#ifndef LOG_ABSENCE_NOTE_H
#define LOG_ABSENCE_NOTE_H

#include "log/startup.h"
#include "replication/replication.h"

#define LOG_ABSENCE_NAME "absence"

/* Call when the log is closed with `manifest`. Writes nothing unless a warm restart is possible. */
enum status absence_note_save(struct log_disk *disk, const struct log_manifest *manifest, struct replication *repl,
    struct error *error) MUST_USE;
/* Call after log_startup_grade(), and before the recorder is created. Removes the file. */
void absence_note_load(struct log_disk *disk, const struct log_startup *startup, struct replication *repl);

#endif
