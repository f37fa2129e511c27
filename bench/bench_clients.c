/*
 * bench_clients - many concurrent Redis clients against one or more servers.
 *
 * One thread serves all connections with epoll. The connections are spread evenly over the servers. Each sends a GET or
 * a SET, and sends its next request when the reply has arrived. All keys are stored first, unless --loaded is given.
 * Returned values are verified. The result is one line of JSON on stdout.
 *
 * With --wait, WAIT 1 follows each SET in the same segment, and the SET is complete when both are answered. This is how
 *   a Redis client learns that a replica has the write.
 * With --rate, requests start at fixed intervals, on any idle connection.
 * With --spin, the client never sleeps. Requests at a --rate then arrive by a Poisson process, and a latency counts
 *   from when its request was due.
 * With --pipeline N, a connection sends N requests of one kind in one segment and waits for all their replies.
 * With --memcached, the clients use memcached's text protocol.
 * With --tls, which needs --loaded, they use TLS, and do not verify the server.
 * With --pid, the CPU time of that process is reported.
 */
#include <getopt.h>
#include <gnutls/gnutls.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/resource.h>

#include "bench/node_client.h"
#include "bench/report.h"

enum {
	PORT = 6379, SERVERS_MAX = 16, CONNECTIONS_MAX = 20000, EVENTS = 64,
	VALUE_LEN = 64,
	REQUEST_SIZE = 256, REPLY_SIZE = 512,
	PIPELINE_MAX = 16,
	STORE_BATCH = 64,
};

#define WARM_NS (200 * NS_PER_MS)
#define FIRST_REPLY_TIMEOUT_NS (5 * NS_PER_SEC) /* extra wait for the first reply, on a very busy machine */

struct connection {
	gnutls_session_t tls; /* NULL: clear text */
	int fd;
	enum op op;
	uint32_t keys[PIPELINE_MAX];
	uint32_t replies; /* replies received so far */
	uint64_t sent_ns;
	uint32_t missing; /* replies still expected */
	uint32_t len;     /* bytes in reply */
	char reply[REPLY_SIZE]; /* the start of an incomplete reply */
};

/*
 * A preformatted request with room for the key and the value. With snprintf() the client would be slower than the
 * servers.
 */
struct template {
	char text[REQUEST_SIZE];
	uint32_t len, key_at, value_at; /* value_at is 0 if the request has no value */
};

struct bench {
	uint32_t count, keys, reads, pipeline;
	bool loaded, waits, memcached, spins, uses_tls;
	uint16_t port;
	pid_t pid;
	struct template get, set;
	double seconds, rate;
	const char *servers[SERVERS_MAX];
	uint32_t server_count;
	int epoll;
	struct connection connections[CONNECTIONS_MAX];
	uint32_t idle[CONNECTIONS_MAX], idle_count; /* connections without a request, with --rate */
	uint64_t due_ns;
	struct prng prng;
	struct histogram gets, sets;
	uint64_t answered, wrong, missed, refused, unconfirmed;
};

/* --- requests --------------------------------------------------------------------------------------- */

/* `between` is NULL for a request without a value. */
static struct template
make_template(const char *before, const char *between, const char *after)
{
	struct template t = { .key_at = (uint32_t)strlen(before) };

	t.value_at = between ? t.key_at + WORKLOAD_KEY_LEN + (uint32_t)strlen(between) : 0;
	t.len = (uint32_t)snprintf(t.text, sizeof t.text, "%s%*s%s%*s%s", before, WORKLOAD_KEY_LEN, "",
	    between ? between : "", between ? VALUE_LEN : 0, "", after);
	return t;
}

static void
make_templates(struct bench *b, bool waits)
{
	_Static_assert(WORKLOAD_KEY_LEN == 16 && VALUE_LEN == 64, "the requests state these lengths");
	if (b->memcached) {
		b->get = make_template("get ", NULL, "\r\n");
		b->set = make_template("set ", " 0 0 64\r\n", "\r\n");
		return;
	}
	b->get = make_template("*2\r\n$3\r\nGET\r\n$16\r\n", NULL, "\r\n");
	b->set = make_template("*3\r\n$3\r\nSET\r\n$16\r\n", "\r\n$64\r\n",
	    waits ? "\r\n*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$4\r\n1000\r\n" : "\r\n");
}

static uint32_t
compose_request(const struct template *t, uint32_t index, uint8_t *out)
{
	memcpy(out, t->text, t->len);
	workload_key(out + t->key_at, index);
	if (t->value_at != 0)
		workload_value(out + t->value_at, VALUE_LEN, index);
	return t->len;
}

static void
send_requests(struct bench *b, struct connection *c, uint64_t now_ns)
{
	uint8_t requests[PIPELINE_MAX * REQUEST_SIZE];
	uint32_t len = 0;

	c->op = prng_below(&b->prng, 100) < b->reads ? OP_GET : OP_SET;
	c->missing = b->pipeline * (c->op == OP_SET && b->waits ? 2 : 1);
	c->len = c->replies = 0;
	c->sent_ns = now_ns;
	for (uint32_t i = 0; i < b->pipeline; i++) {
		c->keys[i] = (uint32_t)prng_below(&b->prng, b->keys);
		len += compose_request(c->op == OP_GET ? &b->get : &b->set, c->keys[i], requests + len);
	}
	if ((c->tls ? gnutls_record_send(c->tls, requests, len) : send(c->fd, requests, len, 0)) != (ssize_t)len)
		node_fail("send", strerror(errno));
}

/* --- replies ---------------------------------------------------------------------------------------- */

static bool
is_value(const char *line, uint32_t line_len, const char *ending, uint32_t key)
{
	size_t len = strlen(ending);

	return line_len >= len && memcmp(line + line_len - len, ending, len) == 0 &&
	    workload_value_is((const uint8_t *)line + line_len, VALUE_LEN, key);
}

/* These two check a reply whose first line is complete. They return its length, or 0 if it is incomplete. */
static uint32_t
check_resp_reply(struct bench *b, const struct connection *c, const char *reply, uint32_t line, uint32_t len)
{
	uint32_t whole = line;

	if (reply[0] == '-') {
		b->refused++;
	} else if (reply[0] == ':') {
		b->unconfirmed += reply[1] == '0';
	} else if (c->op == OP_SET || reply[0] != '$') {
		b->wrong += c->op == OP_GET || reply[0] != '+';
	} else if (reply[1] == '-') {
		b->missed++;
	} else {
		whole += (uint32_t)atoi(reply + 1) + 2;
		if (len < whole)
			return 0;
		b->wrong += !is_value(reply, line, "$64\r\n", c->keys[c->replies]);
	}
	return whole;
}

static uint32_t
check_memcached_reply(struct bench *b, const struct connection *c, const char *reply, uint32_t line, uint32_t len)
{
	uint32_t whole = line;

	if (c->op == OP_SET) {
		b->refused += strncmp(reply, "STORED\r\n", line) != 0;
	} else if (reply[0] != 'V') {
		*(strncmp(reply, "END\r\n", line) == 0 ? &b->missed : &b->refused) += 1;
	} else {
		whole += VALUE_LEN + sizeof "\r\nEND\r\n" - 1;
		if (len < whole)
			return 0;
		b->wrong += !is_value(reply, line, " 0 64\r\n", c->keys[c->replies]);
	}
	return whole;
}

static uint32_t
check_reply(struct bench *b, const struct connection *c, const char *reply, uint32_t len)
{
	const char *end = memchr(reply, '\n', len);

	if (!end)
		return 0;
	return (b->memcached ? check_memcached_reply : check_resp_reply)(b, c, reply, (uint32_t)(end - reply) + 1, len);
}

/* Reads the available replies. Returns true when all replies to the pending requests have arrived. */
static bool
receive_replies(struct bench *b, struct connection *c)
{
	char input[PIPELINE_MAX * REPLY_SIZE];
	size_t room = sizeof input - c->len;
	ssize_t got = c->tls ? gnutls_record_recv(c->tls, input + c->len, room) : recv(c->fd, input + c->len, room, 0);
	uint32_t at = 0, end, len;

	if (got == GNUTLS_E_AGAIN) /* that was a ticket */
		return false;
	if (got <= 0)
		node_fail("a server", got ? strerror(errno) : "closed a connection");
	memcpy(input, c->reply, c->len);
	end = c->len + (uint32_t)got;
	for (; c->missing > 0 && (len = check_reply(b, c, input + at, end - at)) > 0; at += len) {
		c->replies++;
		c->missing--;
	}
	c->len = end - at;
	if (c->len > REPLY_SIZE)
		node_fail("a server", "sent a reply that is too long");
	memcpy(c->reply, input + at, c->len);
	return c->missing == 0;
}

/* --- the loop --------------------------------------------------------------------------------------- */

static void
record_latency(struct bench *b, const struct connection *c, uint64_t now_ns)
{
	histogram_record(c->op == OP_GET ? &b->gets : &b->sets, now_ns - c->sent_ns);
	b->answered += b->pipeline;
}

/* Sends the requests that are due, on idle connections. */
static void
send_due_requests(struct bench *b, uint64_t now_ns)
{
	while (b->idle_count > 0 && now_ns >= b->due_ns) {
		send_requests(b, &b->connections[b->idle[--b->idle_count]], b->spins ? b->due_ns : now_ns);
		b->due_ns += (uint64_t)(b->spins ? poisson_gap_ns(b->rate, &b->prng) : 1e9 / b->rate);
	}
}

static int
wait_ms(const struct bench *b, uint64_t now_ns)
{
	if (b->spins)
		return 0;
	if (b->rate <= 0 || b->idle_count == 0)
		return 100;
	return b->due_ns > now_ns ? (int)((b->due_ns - now_ns + NS_PER_MS - 1) / NS_PER_MS) : 0;
}

static void
run_event_loop(struct bench *b, uint64_t end_ns)
{
	struct epoll_event events[EVENTS];
	uint64_t now_ns = node_now_ns();

	while (now_ns < end_ns + (b->answered ? 0 : FIRST_REPLY_TIMEOUT_NS)) {
		int n = epoll_wait(b->epoll, events, EVENTS, wait_ms(b, now_ns));

		now_ns = node_now_ns();
		for (int i = 0; i < n; i++) {
			struct connection *c = &b->connections[events[i].data.u32];

			if (!receive_replies(b, c))
				continue;
			record_latency(b, c, b->spins && b->rate > 0 ? node_now_ns() : now_ns);
			if (b->rate > 0)
				b->idle[b->idle_count++] = events[i].data.u32;
			else
				send_requests(b, c, now_ns);
		}
		if (b->rate > 0)
			send_due_requests(b, now_ns);
	}
}

static void
reset_results(struct bench *b)
{
	histogram_init(&b->gets);
	histogram_init(&b->sets);
	b->answered = b->wrong = b->missed = b->refused = b->unconfirmed = 0;
}

/* --- setup and report ------------------------------------------------------------------------------- */

static int
connect_to(const char *server, uint16_t port)
{
	struct sockaddr_in to = { .sin_family = AF_INET, .sin_port = htons(port) };
	int fd = socket(AF_INET, SOCK_STREAM, 0), on = 1;

	if (inet_pton(AF_INET, server, &to.sin_addr) != 1)
		node_fail(server, "not an IPv4 address");
	if (fd < 0 || connect(fd, (struct sockaddr *)&to, sizeof to) ||
	    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on))
		node_fail(server, strerror(errno));
	return fd;
}

static gnutls_session_t
start_tls(int fd)
{
	static gnutls_certificate_credentials_t none;
	gnutls_session_t session;
	int result;

	CHECK(none || gnutls_certificate_allocate_credentials(&none) == 0);
	CHECK(gnutls_init(&session, GNUTLS_CLIENT) == 0 && gnutls_set_default_priority(session) == 0 &&
	    gnutls_credentials_set(session, GNUTLS_CRD_CERTIFICATE, none) == 0);
	gnutls_transport_set_int(session, fd);
	result = gnutls_handshake(session);
	if (result < 0)
		node_fail("a handshake", gnutls_strerror(result));
	return session;
}

static void
open_connections(struct bench *b)
{
	struct rlimit files;

	getrlimit(RLIMIT_NOFILE, &files);
	files.rlim_cur = files.rlim_max;
	setrlimit(RLIMIT_NOFILE, &files);
	b->epoll = epoll_create1(0);
	CHECK(b->epoll >= 0 && b->server_count > 0);
	for (uint32_t i = 0; i < b->count; i++) {
		struct epoll_event event = { .events = EPOLLIN, .data.u32 = i };

		b->connections[i].fd = connect_to(b->servers[i % b->server_count], b->port);
		b->connections[i].tls = b->uses_tls ? start_tls(b->connections[i].fd) : NULL;
		CHECK(epoll_ctl(b->epoll, EPOLL_CTL_ADD, b->connections[i].fd, &event) == 0);
	}
}

/* Stores all keys in pipelined batches, over a separate connection. */
static void
store_keys(struct bench *b)
{
	static uint8_t out[STORE_BATCH * REQUEST_SIZE], in[STORE_BATCH * REPLY_SIZE];
	const char *stored = b->memcached ? "STORED\r\n" : "+OK\r\n";
	int fd = connect_to(b->servers[0], b->port);

	make_templates(b, false);
	for (uint32_t first = 0; first < b->keys; first += STORE_BATCH) {
		uint32_t count = b->keys - first < STORE_BATCH ? b->keys - first : STORE_BATCH, len = 0;
		size_t in_len = count * strlen(stored);

		for (uint32_t i = 0; i < count; i++)
			len += compose_request(&b->set, first + i, out + len);
		if (write(fd, out, len) != (ssize_t)len || recv(fd, in, in_len, MSG_WAITALL) != (ssize_t)in_len ||
		    memcmp(in, stored, strlen(stored)) != 0)
			node_fail(b->servers[0], "a key was not stored");
	}
	close(fd);
}

static void
start_requests(struct bench *b)
{
	uint64_t now_ns = node_now_ns();

	b->due_ns = now_ns;
	for (uint32_t i = 0; i < b->count; i++)
		if (b->rate > 0)
			b->idle[b->idle_count++] = i;
		else
			send_requests(b, &b->connections[i], now_ns);
}

static void
parse_options(struct bench *b, int argc, char **argv)
{
	static const struct option longs[] = { { "connections", 1, 0, 'c' }, { "reads", 1, 0, 'r' },
		{ "keys", 1, 0, 'k' }, { "seconds", 1, 0, 't' }, { "rate", 1, 0, 'a' }, { "wait", 0, 0, 'w' },
		{ "loaded", 0, 0, 'l' }, { "pipeline", 1, 0, 'P' }, { "memcached", 0, 0, 'm' }, { "port", 1, 0, 'p' },
		{ "pid", 1, 0, 'i' }, { "spin", 0, 0, 's' }, { "tls", 0, 0, 'T' }, { 0 } };
	bool wrong = false;

	for (int letter; (letter = getopt_long(argc, argv, "", longs, NULL)) != -1;) {
		switch (letter) {
		case 'c': b->count = (uint32_t)atoi(optarg); break;
		case 'r': b->reads = (uint32_t)atoi(optarg); break;
		case 'k': b->keys = (uint32_t)atoi(optarg); break;
		case 't': b->seconds = atof(optarg); break;
		case 'a': b->rate = atof(optarg); break;
		case 'w': b->waits = true; break;
		case 's': b->spins = true; break;
		case 'T': b->uses_tls = true; break;
		case 'l': b->loaded = true; break;
		case 'P': b->pipeline = (uint32_t)atoi(optarg); break;
		case 'm': b->memcached = true; break;
		case 'p': b->port = (uint16_t)atoi(optarg); break;
		case 'i': b->pid = atoi(optarg); break;
		default: wrong = true; break;
		}
	}
	for (; optind < argc && b->server_count < SERVERS_MAX; optind++)
		b->servers[b->server_count++] = argv[optind];
	wrong |= b->pipeline == 0 || b->pipeline > PIPELINE_MAX || (b->memcached && b->waits) ||
	    (b->uses_tls && !b->loaded);
	if (wrong || b->server_count == 0 || b->count == 0 || b->count > CONNECTIONS_MAX || b->reads > 100 ||
	    b->keys == 0 || b->seconds <= 0) {
		fputs("usage: bench_clients [--connections N] [--reads PERCENT] [--keys N] [--seconds S] [--rate N]\n"
		    "  [--wait | --memcached] [--pipeline 1..16] [--port N] [--pid N] [--loaded [--tls]] [--spin] "
		    "IP...\n", stderr);
		exit(2);
	}
}

static void
print_times(const char *name, const struct histogram *times)
{
	printf(",\"%s\":{", name);
	report_latencies(times);
	printf("}");
}

/* Returns the user and kernel CPU time of all threads of a process. Pid 0 means this process. */
static uint64_t
cpu_ns(pid_t pid)
{
	struct timespec time;
	clockid_t clock;

	if (clock_getcpuclockid(pid, &clock) != 0 || clock_gettime(clock, &time) != 0)
		node_fail("--pid", "there is no such process");
	return (uint64_t)time.tv_sec * NS_PER_SEC + (uint64_t)time.tv_nsec;
}

int
main(int argc, char **argv)
{
	static struct bench bench = { .count = 1, .reads = 50, .keys = 100000, .seconds = 1, .pipeline = 1,
		.port = PORT };
	struct bench *b = &bench;
	uint64_t begun_ns, client_ns, server_ns;

	b->prng.state = node_now_ns();
	parse_options(b, argc, argv);
	if (!b->loaded)
		store_keys(b);
	make_templates(b, b->waits);
	open_connections(b);
	start_requests(b);
	run_event_loop(b, node_now_ns() + WARM_NS);
	reset_results(b);
	begun_ns = node_now_ns();
	client_ns = cpu_ns(0);
	server_ns = cpu_ns(b->pid);
	run_event_loop(b, begun_ns + (uint64_t)(b->seconds * 1e9));
	server_ns = cpu_ns(b->pid) - server_ns;
	client_ns = cpu_ns(0) - client_ns;
	printf("{\"bench\":\"clients\",\"connections\":%u,\"reads\":%u,\"answered\":%lu,\"ops_per_s\":%.0f,"
	    "\"wrong\":%lu,\"missed\":%lu,\"refused\":%lu,\"unconfirmed\":%lu",
	    b->count, b->reads, b->answered, (double)b->answered * 1e9 / (double)(node_now_ns() - begun_ns), b->wrong,
	    b->missed, b->refused, b->unconfirmed);
	if (b->pid != 0)
		printf(",\"server_cpu_ns\":%lu,\"client_cpu_ns\":%lu", server_ns, client_ns);
	print_times("get", &b->gets);
	print_times("set", &b->sets);
	printf("}\n");
	return b->wrong > 0;
}
