/*
 * data_cluster.h - for `slipring data`: what only the directory of a cluster node has (format 2).
 *
 * Purpose: its log also has records about slots (log/slots.h), and its votes file has the last table that it knew.
 * Threads: one. Memory: results are the caller's.
 */
#ifndef SLIPRING_DATA_CLUSTER_H
#define SLIPRING_DATA_CLUSTER_H

#include "log/slots.h"
#include "log/votes.h"
#include "slipring/cli.h"

/* Adds how many slots have each grade, and the latest position. */
void data_add_grades(json_t *facts, const struct log_slots *slots);
/* Adds the table. Returns EXIT_OK, or else has complained: EXIT_NO means that the votes file is damaged. */
int data_add_votes(struct cli *cli, json_t *facts, struct log_disk *disk, uint64_t log_id);

/* These print a record for `dump`. `date_ms` is that of a change's expiry. */
void data_print_record(const struct cli *cli, uint64_t block, const struct log_record *record);
void data_print_flush(const struct cli *cli, uint64_t block, const struct change *change, uint64_t date_ms);

#endif
