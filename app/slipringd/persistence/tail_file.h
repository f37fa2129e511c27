/*
 * tail_file.h - how a node of a cluster tells a killed process from a power loss.
 *
 * Purpose: after kill -9 the page cache still has the end of the log, so the node's disk is complete. After a power
 *   loss it may not, and nothing in the log shows that. So the recorder keeps the number of its next block in a mapped
 *   file in run_dir. The number counts only in the same boot of the machine, and only if the log is that long.
 * Threads: main opens and closes it, and the log's thread writes the number. Memory: one page.
 */
#ifndef SLIPRINGD_TAIL_FILE_H
#define SLIPRINGD_TAIL_FILE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct tail_file {
	char path[224];
	struct tail_page *page;   /* NULL: there is no file */
	_Atomic uint64_t unsaved; /* takes the number then */
};

/*
 * Returns the place of the number (recorder_config.written), which is UINT64_MAX unless an earlier process has left it
 * for this log. If the file cannot be made, it warns, and every crash will look like a power loss.
 */
_Atomic uint64_t *tail_file_open(struct tail_file *file, const char *run_dir, const char *node_id, uint64_t log_id);
/* `is_needed`: the log does not end with a clean stop. Also of a file that was never opened. */
void tail_file_close(struct tail_file *file, bool is_needed);

#endif
