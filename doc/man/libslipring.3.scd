libslipring(3)

# NAME

libslipring - client library of the Slipring cache

# SYNOPSIS

```
#include <slipring.h>

cc program.c $(pkg-config --cflags --libs slipring)
```

```
struct slipring *cache = slipring_open("localhost", NULL);
struct slipring_result r;

slipring_set(cache, "greeting", 8, "hello", 5, 0, 60000, NULL);
if (slipring_get(cache, "greeting", 8, &r) == SLIPRING_OK)
	fwrite(r.value, 1, r.value_len, stdout);
else
	fprintf(stderr, "%s\\n", slipring_error(cache));
slipring_close(cache);
```

# DESCRIPTION

libslipring gets and stores values on a Slipring node over its native UDP protocol.
Each function is described in *<slipring.h>*, which works from C11 and C++; this
page explains how they work together.

## Handles and threads

*slipring_open* makes a handle for a node or a cluster: a host, or several separated by
commas, each with a port or without ("n1,n2:7411"). A name stands for up to 16 addresses. It resolves the
names, opens a socket and sends nothing; the first operation makes contact with the first host that
answers, learns the nodes and their workers, and from then on each operation goes
straight to the worker that owns its key.
*slipring_open* returns NULL only if memory runs out; *slipring_ready* reports other errors.

*slipring_start* does the same without waiting for a name server. The first synchronous call or batch
resolves the names within its deadline, and ends as SLIPRING_NO_HOST if none has an address by then.

Only one thread may use a handle at a time, so give each thread its own with *slipring_copy*. A handle
and its copies share the addresses of their names and the nodes that they have met. A new copy therefore
works while the name server is down, or the host that was named.

The library keeps no global state except a mark of its process and a lock, and installs no signal handlers.
It starts threads only to resolve names: after *slipring_start*, and while no node answers. They are
short-lived, and have all signals blocked. An unresponsive name server does not delay operations.

A child of *fork*(2) or *clone*(2) must open or copy its own handles: two processes with the same client id and sequence
numbers would lose writes and read each other's answers. In the child, every operation on an
inherited handle fails with SLIPRING_BAD_ARGUMENT. The child may close the handle, which frees
memory and sockets and runs no completions; operations in flight complete in the parent. If another
thread was in a call on the handle at the time of the fork, the child must not touch the handle at
all.

A program that is restored from a snapshot should open new handles too. The library takes new
client ids and keys after 30 seconds without a call, and when the wall clock jumps by a second. It
cannot notice a restore that changes neither clock.

## Synchronous calls

*slipring_get*, *slipring_gat*, *slipring_set*, *slipring_add*, *slipring_replace*,
*slipring_cas*, *slipring_delete*, *slipring_touch*, *slipring_incr*,
*slipring_decr*, *slipring_incr_create*, *slipring_incrby*, *slipring_append*, *slipring_prepend*,
*slipring_meta*, *slipring_ping*, *slipring_stats*, *slipring_topology* and, before
the first topology, *slipring_owner* wait for
their answer. On a link without loss a call for a value of one frame is one *send*(2)
and one *recvmsg*(2). A value in a result is valid until the next call on the handle.

## Many operations in flight

*slipring_submit* queues an operation and returns at once; *slipring_poll* and
*slipring_flush* send, receive and call the completion of each operation exactly
once. Operations for the same worker share frames, up to 64 in one, and frames
are handed to the kernel many at a time. At most _window_ operations are in flight to
each worker; then *slipring_submit* returns SLIPRING_WINDOW_FULL, and a poll makes room.

Operations in flight together may be executed in any order.

## Batches

*slipring_batch_run* takes any number of operations, and returns when all have ended.
*slipring_batch_submit* only queues them; *slipring_batch_next* returns the batch when polls have
finished it, and *slipring_batch_cancel* stops sending it. The results stay valid until
*slipring_batch_free*, and *slipring_batch_join* gives all their values as one string. No callback
is involved, which suits the bindings of other languages. *slipring_mget* gets many keys into a
buffer of the caller.

A batch gives up when none of its operations has been answered for _deadline_us_. A silent node
fails only its own keys.

*slipring_delete_prefix* deletes all keys that begin with a prefix, on all nodes.

## Event loops

*slipring_fd* returns one descriptor for all sockets of the handle, and *slipring_timeout_ms* the
time until its next retry or deadline. Call *slipring_poll* with a timeout of 0 when the descriptor
is readable or that time has passed, and then ask for the time again. Make the handle with
*slipring_start*. Each synchronous call has an operation for *slipring_submit* and batches, such as
SLIPRING_OP_DELETE_PREFIX.

If a poll is late by more than a sixteenth of _deadline_us_, and more than 10 ms, the rest of that time does not
count towards the deadlines. Only a write that may have been executed is not prolonged beyond 30 seconds.

## Large values

A value larger than one frame (about 1400 bytes) is read in ranges of the same version. If it
changes meanwhile, it is read again, and the node then keeps that version until the read has ended.
SLIPRING_CHANGED means that four tries have failed, because the node had no room for the version, or
is older than 0.4.0. A large value is
written in chunks and committed in a last step, so readers never see a partial value. At most
SLIPRING_LARGE_MAX such transfers are in progress at once; others are queued. *slipring_submit*
borrows a large value until its completion.

## Timeouts, retries, and writes

An operation is sent again when no answer arrives within _try_timeout_us_, or sooner once round
trips were measured (smoothed round trip plus four deviations, at least 5 ms), then after twice as
long and so on up to a second, each time with jitter of a quarter. It fails after _deadline_us_.

When the network has refused datagrams for a whole deadline, and no node has answered, each further
operation sends one probe, and ends as SLIPRING_UNREACHABLE when that is refused too. The first
answer of a node ends that state.

Reads are always safe to retry. A write is identified by a random client id and a sequence number;
the node deduplicates retries and returns the original result. The client also sends its oldest
outstanding number, so that the node can discard older results. A write that may have been executed,
but whose answer never arrived, ends as SLIPRING_OUTCOME_UNKNOWN; so does one that was sent before
the node restarted. A write that certainly was not executed ends as SLIPRING_TIMEOUT,
SLIPRING_UNREACHABLE or SLIPRING_BUSY. Deduplication has one known exception: a datagram that the
network duplicates and delays while its slot moves to another owner and back.

After SLIPRING_OUTCOME_UNKNOWN the application decides: a *set* may simply be done
again; for *incr*, read first.

## Clusters

The library routes each key to its owner with a table that it computes from the topology. It fetches
the topology again when an answer shows a newer epoch, when a node is silent, and after
SLIPRING_STALE_EPOCH. Only one such request is in flight at a time.

If a node does not answer, its operations are sent through another node with the same sequence
numbers. The library probes the node with PING, first after 100 ms and then at intervals of up to
3.2 s. If no node answers, it asks each of them for the topology in turn.

With replication, a replica takes over from a dead leader within a fraction of a second, and
operations wait for that. The new leader knows the results of its predecessor's writes, so a retried
write gets its original result, or is executed once. It ends as SLIPRING_OUTCOME_UNKNOWN only if the
deadline passes, or if no running node has that knowledge.

With one copy of each key, SLIPRING_OWNER_DEAD means that the key's owner is dead and its keys have
not been reassigned yet. A restarted or new owner never executes a write that the first owner may
have executed; the write ends as SLIPRING_OUTCOME_UNKNOWN instead.

If no owner answers until the deadline, a read, or a write that certainly was not executed, ends as
SLIPRING_OWNER_TIMEOUT. *slipring_error* names the node and the route.
*slipring_nodes* lists the nodes with their round-trip times and health, *slipring_cluster*
returns the epoch and the failover counters, and *slipring_owner* returns the node that a key is
sent to.

With _hedge_percent_, a read is also sent to a second node if it takes longer than
_hedge_after_percent_ of the 95th percentile of its owner's read latency. At most _hedge_percent_ of
the reads are hedged.

## Consistency levels

In a cluster with replication, *slipring_levels* sets the levels of the handle's reads and writes
from then on: SLIPRING_LEVEL_ONE, _QUORUM or _ALL replicas. Every write waits for all replicas in
sync; with fewer than its level requires, it ends as SLIPRING_NO_QUORUM or SLIPRING_NOT_ALL_IN_SYNC,
nothing was executed, and *slipring_error* names the nodes that are missing.

## Durable writes

After *slipring_durable*(_handle_, true), the handle's writes complete only when they are synced to
the node's disk. A node whose *persistence.mode* is neither *batch* nor *always* refuses them as
SLIPRING_NO_DURABILITY. Nothing was
executed then.

## Users

On a node with a users file, a handle without a key has the rights of the default user. If
one operation of a frame is not allowed, all of them end as SLIPRING_DENIED, and nothing was executed.

## Errors

Every call returns an *enum slipring_status*. *slipring_error* describes the last failure on the
handle; *slipring_status_text* and *slipring_status_name* describe any status. Invalid arguments are
detected before anything is sent.

## Keys

*slipring_options_seal*(_options_, _key_) makes a handle encrypt every frame, with the shared key or the key
of a user. No frame can then be changed or replayed. A write that may have been executed is repeated for at
most 30 seconds. A node without keys gives *SLIPRING_UNSUPPORTED_VERSION*. The handle never falls back to
clear text. *slipring_protection* tells how its frames are protected, and _may_sign_ has no effect.

With only _authenticate_ and _shared_key_ every frame carries a tag of 16 bytes, and
answers without a valid tag are ignored. A node drops frames with a wrong tag, so a wrong key
looks like silence. By default, a node with a key also drops frames without a tag.
Values are not encrypted.

## Memory

A handle takes about 120 KiB. It reserves 1 MiB for receiving, which only large answers touch. It takes about 30 KiB
for each worker that it talks to,
growing with the operations in flight up to 1.6 KiB x _window_, rounded up to a power
of two. For a cluster it keeps 32 KiB for each owner of a slot, and at most 128 idle workers; it
talks to no more than 512 at once, and sends other workers' keys through these. Large values in
transit take up to SLIPRING_LARGE_MAX x 1 MiB.

## Source ports

A network card chooses the worker for a frame by a hash of its ports. So the handle tries up to eight source ports for
each worker of the node, until one leads to the worker that it wants. That takes up to four further sockets at a time.
The search runs within the calls, and no operation waits for it. It is repeated when the node has restarted. Releases up
to 0.3 do not say which worker received a frame, so the handle keeps its first ports with them.

# EXAMPLES

_hello.c_, _batch.c_, _counter.c_ and _event_loop.c_ in the directory _doc/examples_ of the source
tree are complete programs; the tests run them.

# SEE ALSO

*slipring*(1), and _doc/use/LIBRARY.md_ in the manual
