/*
 * handle.h - inside of struct slipring.
 *
 * Who calls whom: a file calls only files of its own line and of the lines below it (scripts/checks/layers looks).
 *
 *   open  members                               functions of slipring.h
 *   calls  many                                 synchronous calls; batches and the multi-get
 *   batch                                       submits operations; a round sends, waits and receives
 *   away                                        postpones deadlines when the application has polled late
 *   waitlist                                    operations of batches that wait for a window
 *   errand  inquiry  prefix                     operations of several steps
 *   port_search                                 finds source ports that lead to the right workers
 *   queue                                       hands an application's operation to a lane
 *   wait  large  checked                        waits for datagrams; values of many frames; checks of arguments
 *   refresh  seed  pause                        HANDLE: the topology, the first nodes, new identities
 *   adopt  hosts                                takes over a new topology; resolves names
 *   route                                       ROUTE: the lane that an operation takes
 *   lane  lane_send  lane_receive  hedge        LANE: operations in flight at one worker of a node
 *   restart                                     writes that a restarted node cannot have executed
 *   path  socket                                SOCKET: one way to a worker, and its datagrams
 *   session                                     encrypts the frames of a path
 *   node                                        NODE: where a node is, and whether it answers
 *   handle  text                                time, errors, results
 *
 * A lower file that needs something of a higher one sets a flag (chores, refresh.wanted, lost), and the next round looks at it.
 *
 * Threads: the handle's. Memory: taken at open, except for nodes and the table of owners (with
 *   each topology), lanes (when a worker is first talked to; idle ones over LANES_KEPT
 *   are closed again) and large values on their way (large.h).
 * Invariants: 1. nodes[0..member_count) are the topology's members by ascending id, which
 *   owners[] points into. 2. lanes are closed and nodes freed only at the start of a round (batch.c). Completions may
 *   therefore open lanes, and no lane or node that they know of is gone.
 */
#ifndef CLIENT_HANDLE_H
#define CLIENT_HANDLE_H

#include <netinet/in.h>
#include <poll.h>
#include <stdatomic.h>
#include <sys/socket.h>

#include "base/now.h"
#include "base/prng.h"
#include "client/errand.h"
#include "client/hedge.h"
#include "client/hosts.h"
#include "client/lane.h"
#include "client/large.h"
#include "client/node.h"
#include "client/pause.h"
#include "client/refresh.h"
#include "client/session.h"
#include "client/waitlist.h"
#include "seal/seal.h"

enum {
	CLIENT_BATCH = 32, /* datagrams of one sendmmsg */
	DATAGRAM_SIZE_MAX = 2048,
	/* Datagrams that a node has sent in one call may come as one message, a run (UDP_GRO). */
	RUNS_MAX = 16,                    /* of one recvmmsg */
	RUN_SIZE = UINT16_MAX + 1 + 128,  /* the odd size keeps their beginnings apart in the processor's cache */
	/* A blocking recv(2) returns after this long at the latest, so that overdue operations are
	 * repeated: a tick or two of the kernel's timer, set once a socket. */
	RECEIVE_TIMEOUT_US = 4000,
	LANES_KEPT = 128,  /* idle lanes beyond it are closed */
	LANES_MAX = 512,   /* beyond it operations share the lanes there are: any node takes any */
	LANES_OWN = 1,     /* beside these: the refresh's */
};

/* Room for the control message with the size of a run's datagrams. */
union run_control {
	uint8_t bytes[CMSG_SPACE(sizeof(int))];
	size_t aligned;
};

/* Inside the library only: a step has to wait for a later round. */
#define NOT_YET SLIPRING_WINDOW_FULL

struct slipring {
	struct slipring_options options;
	enum slipring_status ready;
	uint32_t process;        /* *handle_process when it was opened */
	struct prng prng;
	struct seal_key tag_key; /* with options.authenticate */
	uint8_t sealing_key[AEAD_KEY_LEN]; /* with options.sealed */
	struct slipring_counters counters;
	uint64_t failovers, hedges, hedge_wins;
	char error[ERROR_SIZE];
	struct guarantees guarantees; /* of the operations to come */
	struct pause pause;
	uint64_t heard_ns;       /* when a node last answered; 0: never */
	bool refused;            /* the network has refused for a whole timeout, so operations fail at once */

	/* the hosts given at open, for when nobody answers any more (seed.c) */
	struct hosts *hosts;
	uint32_t generation;     /* of the hosts when they last became nodes */
	bool lost;               /* no node is up or has answered since lost_ns, or there is none yet */
	uint64_t lost_ns;

	/* who is there, and who owns what */
	struct node **nodes;
	uint32_t node_count, member_count;
	struct node *home;       /* that was reached first: operations that name no key; NULL: no host has an address */
	uint16_t *owners;        /* rank_count rows of SLOT_COUNT positions in nodes; NULL: all home's */
	uint32_t rank_count;
	struct slipring_topology topology; /* home's */
	uint32_t epoch;          /* the topology's */
	struct refresh refresh;
	bool held;               /* the first topology is being asked for: operations wait for it */
	bool chores;             /* the next round has more to do than lanes */
	bool searches;           /* the next round calls search_step() */
	bool incomplete;         /* of some member the topology does not say where it is */
	bool crowded;            /* too many lanes are open, or some of nodes that are gone */

	struct lane **lanes;     /* all that are open but the handle's own */
	uint32_t lane_count, lane_size;
	struct lane **active;    /* those that a round looks at; lane_size + LANES_OWN */
	uint32_t active_count;
	uint32_t lanes_opened;
	uint64_t ticks;          /* operations queued */
	uint32_t hedge_credit;
	size_t pending;      /* the application's operations not completed */
	struct large large;
	uint64_t completed;  /* and those that were */
	uint64_t settled;    /* operations of all lanes that have ended */
	bool inside;         /* running completions: no nested waiting */
	struct waitlist waitlist;
	struct errand *errands;
	struct errand *last_errand; /* has ended, and keeps its result */
	uint64_t left_ns, expected_ns; /* when the application last had a round or began to wait; when it owes the next */
	struct batch_state *finished, *finished_last; /* batches for slipring_batch_next */

	/* what a round waits for; LANE_PATHS * (lane_size + LANES_OWN) */
	struct pollfd *polls;
	struct path **polled;
	int epoll_fd;        /* watches all sockets for an event loop; -1: nobody has asked for it */
	uint64_t due_ns;     /* when the event loop must poll again */

	/* datagrams on their way out */
	uint8_t out[CLIENT_BATCH][UDP_PAYLOAD_MAX];
	uint16_t out_len[CLIENT_BATCH];
	uint32_t out_count;
	struct path *out_path;
	/* and in; `answered`: there is what a synchronous call waits for, and nothing more may be received over it */
	bool answered;
	uint8_t (*in)[RUN_SIZE]; /* RUNS_MAX of them; most pages are never touched */
	struct mmsghdr in_messages[RUNS_MAX]; /* one for each, made once (socket_init) */
	struct iovec in_parts[RUNS_MAX];
	union run_control in_controls[RUNS_MAX];
};

/*
 * A number that no ancestor of this process had, or 0 until the process opens a handle. The kernel clears it in a
 * child. It costs no system call to ask, as getpid(2) would, and is the one thing that handles have in common.
 */
extern _Atomic uint32_t *handle_process;

/* False in a child of fork(): sockets, client ids and sequence numbers are its parent's. */
static inline bool
handle_is_ours(const struct slipring *handle)
{
	return handle->process == atomic_load_explicit(handle_process, memory_order_relaxed);
}

/* handle.c */
uint64_t handle_now_ns(void);
/* Call before the application's operations count as pending. They need a round at once. Returns the time. */
uint64_t handle_begin(struct slipring *handle);
/* Makes a new handle this process's. */
void handle_claim(struct slipring *handle);
/* Sets slipring_error's text, if there is a handle, and returns status. */
enum slipring_status handle_fail(struct slipring *handle, enum slipring_status status, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
/* The next round asks for the topology; `source`, if not NULL, is said to know more. */
void handle_want_topology(struct slipring *handle, struct node *source);
/* Hands an operation's result to the application. */
void handle_finish(struct slipring *handle, slipring_done done, void *context,
    const struct slipring_result *result);

/* route.c */
/* The lane of a slot's owner, opened; NULL when no socket can be had. */
struct lane *handle_lane(struct slipring *handle, uint32_t slot);
/* A lane to a worker of a node; NULL when no socket can be had. */
struct lane *handle_worker_lane(struct slipring *handle, struct node *node, uint32_t worker);
/* Room for `more` lanes in all lists. */
bool handle_lists_ready(struct slipring *handle, uint32_t more);
/* Who answers for operations that name no key: home, or another while that is down. */
struct node *handle_home(struct slipring *handle);
/* Moves the lane's operations whose slot has another owner by now, if they certainly were not executed. */
void route_again(struct lane *lane);
/* Closes lanes of nodes that are gone, and idle ones that are too many. */
void route_close_lanes(struct slipring *handle);

/* adopt.c */
/* A topology that came from `asked` takes effect; false: it cannot be read, or no memory. */
bool adopt_topology(struct slipring *handle, struct view value, const struct node *asked);
/* Nodes that neither a topology nor a lane needs are freed. */
void adopt_tidy(struct slipring *handle);

/* seed.c */
/* Makes nodes of the addresses that the hosts have at present. */
void seed_take(struct slipring *handle, uint64_t now_ns);
/* While the handle is lost: takes what is new, and asks where the names lead by now. */
void seed_step(struct slipring *handle, uint64_t now_ns);
/* When seed_step of a lost handle has something to do; UINT64_MAX: not by itself. */
uint64_t seed_deadline(const struct slipring *handle, uint64_t now_ns);
/* For an operation that has waited since then: OK if there is a node, and else NOT_YET or NO_HOST. */
enum slipring_status seed_await(struct slipring *handle, uint64_t since_ns);
/* Tells the handle's copies which nodes it knows. */
void seed_share(struct slipring *handle);

/* socket.c */
/* False: no memory. */
bool socket_init(struct slipring *handle);
int socket_open(struct slipring *handle, struct node *node, uint16_t port);
/* Adds the path's socket to the event loop's descriptor, if there is one. False with the handle's error set. */
bool socket_watch(struct path *path);
/* The same for a socket that was watched for another path. */
void socket_watch_again(struct path *path);
void socket_close(struct path *path);
/* Drops the report of an earlier datagram's fate, which would be taken for that of the next. */
void socket_forget_error(struct path *path);
/* A system call on this path's socket failed. The network reports errors of earlier datagrams this way. */
void socket_failed(struct path *path, int error);
/* Room for the next frame to go this way; sends a full batch, or another path's, first. */
uint8_t *socket_frame(struct path *path);
void socket_frame_done(struct slipring *handle, uint16_t len);
void socket_flush(struct slipring *handle);

/* wait.c */
/* Takes in all that has come to a lane by now. */
void wait_drain(struct lane *lane);
/* Takes in one datagram of a path, if one has come. */
void wait_take_one(struct path *path);
/*
 * Waits until a datagram came, until_ns (the caller's time) or, a few ms late at
 * worst, timer_ns (the lanes'); feeds what came to the lanes.
 */
void wait_for_answers(struct slipring *handle, uint64_t timer_ns, uint64_t until_ns);
/* Feeds the lanes what has come to any socket of epoll_fd, without waiting. */
void wait_take_ready(struct slipring *handle);

/* batch.c */
/* One round: send, wait until something comes or until_ns, take it in. */
void handle_round(struct slipring *handle, uint64_t until_ns);
/* Every public call that may wait starts here: the last call's result and error end. */
void handle_enter(struct slipring *handle);

/* queue.c */
/* Queues an application's operation: slipring_submit without the public checks. order->run is not used. */
enum slipring_status handle_queue(struct slipring *handle, struct lane *lane, const struct request *request,
    struct lane_order order);
/* order->tag of an operation whose NOT_FOUND needs no sentence. */
enum { QUEUE_QUIET_MISS = 1 };

/* away.c */
/* A round begins. If it is late, the time that was lost does not count towards any deadline. */
void away_check(struct slipring *handle, uint64_t now_ns);

/* checked.c */
/* A request in the protocol's terms, checked; sets the handle's error. */
enum slipring_status request_check(struct slipring *handle, const struct guarantees *guarantees,
    const struct slipring_request *from, struct request *to);

/* When an operation gives up that has seen no progress since this time. */
static inline uint64_t
handle_deadline_ns(const struct slipring *handle, uint64_t since_ns)
{
	return since_ns + handle->options.deadline_us * NS_PER_US;
}

/* Bytes at the end of every frame that are the tag's: 0, or NATIVE_TAG_LEN. */
static inline uint32_t
handle_tag_len(const struct slipring *handle)
{
	return handle->options.authenticate ? NATIVE_TAG_LEN : 0;
}

/* Bytes before the frame in every request. */
static inline uint32_t
handle_envelope_len(const struct slipring *handle)
{
	return handle->options.sealed ? SEALED_HEADER_LEN : 0;
}

#endif
