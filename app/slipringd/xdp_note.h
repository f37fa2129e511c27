/*
 * xdp_note.h - records which XDP programs this node has attached.
 *
 * Purpose: a killed process leaves its program attached, and frames then bypass the next process.
 * How: a file in run_dir lists the node's programs, so that a start after kill -9 can tell them from those of other
 *   software.
 * Threads: main thread. Memory: by value.
 */
#ifndef SLIPRINGD_XDP_NOTE_H
#define SLIPRINGD_XDP_NOTE_H

#include "slipringd/config/config.h"
#include "nic.h"

/*
 * Whether the interface's program was attached by an earlier process of this node, or is libxdp's plain AF_XDP program.
 */
bool xdp_note_is_ours(const struct config *config, const char *interface, const struct nic *nic);
/* Records the programs that are attached now. */
void xdp_note_write(const struct config *config, const char *const *interfaces, uint32_t count);
void xdp_note_remove(const struct config *config);

#endif
