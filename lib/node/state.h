/*
 * state.h - the functions that the files of lib/node share. Only they and their tests include it.
 *
 * Who calls whom:
 *   round  host                           the steps in their order; how worker 0 hosts them
 *   halt  departure                       handing over before the process ends; how long to wait for it
 *   votes                                 has them saved, with a log
 *   logic                                 setup, and events
 *   forwarding  replication  tracking     the steps that drive lib/forward and lib/replication
 *   disks  cluster_sync                   with a log: reports; syncs of all members
 *   publish                               passes table, commit points and lease to the workers
 *   broadcasting                          sends published messages to the members of the table
 *   tables                                builds tables, and reuses them after a grace period
 *   survey                                complete copies and readiness, counting only running processes
 *   texts  topology  outgoing             how a table is described to clients; mails that wait to be sent
 * Threads: the core's.
 */
#ifndef NODE_STATE_H
#define NODE_STATE_H

#include "node/logic.h"

/* halt.c */
/* Advances logic->halt. */
void halt_step(struct node_logic *logic, struct node_action *action) ON_CORE;

/* votes.c */
void votes_step(struct node_logic *logic, struct node_action *action) ON_CORE;

/* logic.c */
/* Whether no other node is left that could take this node's slots. */
bool node_logic_is_alone(const struct node_logic *logic);

/* forwarding.c */
void forwarding_on_action(struct node_logic *logic, const struct cluster_action *action) ON_CORE;
/* Runs the timeouts of forwarding, and starts and ends read repairs. */
void forwarding_tick(struct node_logic *logic) ON_CORE;
/* Posts messages and queues mails. True: the action has mails for worker 0, and this must be called again after it. */
bool forwarding_send(struct node_logic *logic, struct node_action *action) ON_CORE;

/* replication.c */
/* True: the action was a message for replication, and nobody else needs it. */
bool replication_on_action(struct node_logic *logic, const struct cluster_action *action) ON_CORE;
/* Makes an action of the jobs for worker 0, if it is the host. False: there is none in this round any more. */
bool replication_run_jobs(struct node_logic *logic, struct node_action *action) ON_CORE;
void replication_step(struct node_logic *logic, struct node_action *action) ON_CORE;

/* tracking.c */
/* True: the action was a message about keys that clients cache, and nobody else needs it. */
bool tracking_on_action(struct node_logic *logic, const struct cluster_action *action) ON_CORE;
void tracking_step(struct node_logic *logic) ON_CORE;

/* broadcasting.c */
/* True: the action was about published messages, and nobody else needs it. */
bool broadcasting_on_action(struct node_logic *logic, const struct cluster_action *action) ON_CORE;
void broadcasting_on_table(struct node_logic *logic, const struct ring_topology *topology) ON_CORE;
void broadcasting_step(struct node_logic *logic) ON_CORE;

/* disks.c. The last two are only for a node with a log. */
/* False: no memory. */
bool disks_init(struct node_logic *logic);
/* True: the action was a message about disks, and nobody else needs it. */
bool disks_on_action(struct node_logic *logic, const struct cluster_action *action) ON_CORE;
void disks_note_writes(struct node_logic *logic) ON_CORE;
void disks_send_reports(struct node_logic *logic) ON_CORE;
uint64_t disks_deadline(const struct node_logic *logic);

/* cluster_sync.c */
/* Handles REPL_SYNC and REPL_SYNCED. */
void cluster_sync_on_record(struct node_logic *logic, uint64_t id, uint64_t boot, const struct repl_record *record);
void cluster_sync_step(struct node_logic *logic, struct node_action *action);
uint64_t cluster_sync_deadline(const struct node_logic *logic);

/* publish.c */
void publish_step(struct node_logic *logic, struct node_action *action) ON_CORE;

/* tables.c */
/* False: no memory. tables_deinit() must be called in either case. */
bool tables_init(struct node_logic *logic);
void tables_deinit(struct node_logic *logic);
/* Whether a table must be published as soon as the workers have let go of former ones. */
bool tables_wait(const struct node_logic *logic);
/* Builds the next table. The caller must publish it at once. NULL: nothing has changed, or it has to wait. */
struct node_table *tables_prepare(struct node_logic *logic) ON_CORE;

/* texts.c */
/* Gives a table that is otherwise complete the text for CLUSTER SLOTS, SHARDS and NODES. */
void texts_give(struct node_logic *logic, const struct serve_ring *before, struct serve_ring *ring) ON_CORE;
/* Frees the texts that no table refers to and that no connection is sending. */
void texts_sweep(struct node_logic *logic);

/* topology.c */
/* Fills in the answer to TOPOLOGY and the members' names and addresses, for a table that has its snapshot. */
void topology_describe(const struct node_logic *logic, struct serve_ring *ring);
/* Whether Redis clients reach the members of both tables by the same names, addresses and ports. */
bool topology_has_same_nodes(const struct serve_ring *a, const struct serve_ring *b);

/* outgoing.c */
/* Queues a mail for mailbox mail->to. */
void outgoing_add(struct node_logic *logic, struct mail *mail);
/* Makes an action of the mails for one mailbox, so that its reader is woken once. False: no mail waits. */
bool outgoing_next(struct node_logic *logic, struct node_action *action);

#endif
