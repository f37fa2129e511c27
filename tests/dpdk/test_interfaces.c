/*
 * Ports on kernel interfaces: the interface is configured as the node needs, a failed start names the remedy, and the
 * interface is restored on exit. AF_XDP carries frames in every buffer of both its pools. Each case runs in its own
 * process and network namespace. Needs root.
 */
#include <arpa/inet.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>
#include <rte_ethdev.h>

#include "base/check.h"
#include "io/netdev.h"
#include "io/pool.h"
#include "io/port.h"

static const struct io_profile af_xdp = { .name = "af_xdp", .driver = "net_af_xdp",
	.arguments = "iface={interface},start_queue={queue},busy_budget=0", .rx_descriptors = 2048,
	.tx_descriptors = 2048, .mbufs = 4096, .queues = 1 };
static const struct io_profile af_packet = { .name = "af_packet", .driver = "net_af_packet",
	.arguments = "iface={interface},blocksz=65536,framesz=2048,framecnt=512", .rx_descriptors = 1024,
	.tx_descriptors = 1024, .mbufs = 4096, .queues = 1 };

static const uint8_t foreign_mac[6] = { 2, 0, 0, 0, 9, 77 }; /* an address that no interface here has */

/* ---- in the child ---- */

static void
run(const char *command)
{
	CHECK(system(command) == 0);
}

static bool
output_contains(const char *command, const char *wanted)
{
	char line[1024] = "";
	FILE *file = popen(command, "r");
	bool found = false;

	CHECK(file);
	while (fgets(line, sizeof line, file))
		found |= strstr(line, wanted) != NULL;
	pclose(file);
	return found;
}

static int
flags_of(const char *interface)
{
	struct ifreq request = { 0 };
	int fd = socket(AF_INET, SOCK_DGRAM, 0);

	snprintf(request.ifr_name, sizeof request.ifr_name, "%s", interface);
	CHECK(ioctl(fd, SIOCGIFFLAGS, &request) == 0);
	close(fd);
	return request.ifr_flags;
}

static struct port *
open_port(const struct io_profile *profile, struct error *error)
{
	static struct io_config config;
	uint8_t mac[6];

	config = (struct io_config){ .worker_count = 1, .float_lcores = true, .no_huge = true, .profile = *profile };
	memcpy(config.mac, foreign_mac, 6);
	snprintf(config.interfaces[0], sizeof config.interfaces[0], "node");
	config.memory_mb = io_memory_mb(&config, 0);
	CHECK(io_start(&config, error) == STATUS_OK);
	return port_open(&config, 0, mac, error);
}

/* The kernel detects a change of the peer's link state asynchronously. */
static bool
link_becomes(struct port *port, bool up, struct port_info *info)
{
	for (int i = 0; i < 200; i++, usleep(10000)) {
		port_info(port, info);
		if (port_read_link(port) == up)
			return true;
	}
	return false;
}

/* The interface is promiscuous while the port is open, and gets its earlier setting back afterwards. */
static int
check_restored(const struct io_profile *profile, const char *promiscuous)
{
	struct port_info info;
	struct error error;
	struct port *port;
	char command[64];
	int before, wrong = 0;

	snprintf(command, sizeof command, "ip link set node promisc %s", promiscuous);
	run(command);
	before = flags_of("node");
	port = open_port(profile, &error);
	CHECK(port);
	wrong += !link_becomes(port, true, &info) || *info.notice;
	wrong += output_contains("ip -d link show node", " promiscuity 0 ");
	run("ip link set peer down");
	wrong += !link_becomes(port, false, &info);
	run("ip link set peer up");
	port_close(port);
	io_stop();
	wrong += flags_of("node") != before;
	wrong += output_contains("ip -d link show node", " promiscuity 0 ") != (strcmp(promiscuous, "off") == 0);
	return wrong;
}

static int
af_xdp_restores_the_interface(void)
{
	return check_restored(&af_xdp, "off");
}

static int
af_xdp_restores_a_promiscuous_interface(void)
{
	return check_restored(&af_xdp, "on");
}

static int
af_packet_restores_the_interface(void)
{
	return check_restored(&af_packet, "off");
}

/* The start must fail with `why` in its message, and shut down cleanly. */
static int
check_start_fails(const struct io_profile *profile, const char *why)
{
	struct error error = { 0 };
	struct port *port = open_port(profile, &error);

	io_stop();
	if (port || !strstr(error.text, why))
		printf("said '%s' instead of '%s'\n", error.text, why);
	return port || !strstr(error.text, why);
}

static int
jumbo_frames_are_named(void)
{
	run("ip link set node mtu 9000");
	return check_start_fails(&af_xdp, "MTU of 9000") + !output_contains("ip link show node", "mtu 9000");
}

static int
odd_descriptors_are_named(void)
{
	struct io_profile odd = af_xdp;

	odd.rx_descriptors = 3000;
	return check_start_fails(&odd, "rx_descriptors: 3000");
}

/* With this set, the veth passes for a card, and gets a card's pool. */
static bool is_card;

bool
__wrap_netdev_is_nic(const char *name)
{
	(void)name;
	return is_card;
}

enum { TEST_ETHERTYPE = 0x88b5 }; /* reserved for experiments */

static int
peer_socket(void)
{
	struct sockaddr_ll address = { .sll_family = AF_PACKET, .sll_protocol = htons(TEST_ETHERTYPE),
		.sll_ifindex = (int)if_nametoindex("peer") };
	struct timeval patience = { .tv_sec = 10 };
	int fd = socket(AF_PACKET, SOCK_RAW, 0);

	CHECK(fd >= 0 && bind(fd, (struct sockaddr *)&address, sizeof address) == 0);
	CHECK(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience) == 0);
	return fd;
}

/* Sends a full frame to the port and back. Returns whether its buffer carried a frame for the first time. */
static bool
echo_frame(const struct port *port, int peer, uint32_t number)
{
	uint8_t sent[ETH_FRAME_LEN], back[ETH_FRAME_LEN + 1];
	struct rte_mbuf *mbuf;
	bool first;

	memset(sent, (int)number, sizeof sent);
	memcpy(sent, foreign_mac, ETH_ALEN);
	((struct ethhdr *)sent)->h_proto = htons(TEST_ETHERTYPE);
	CHECK(send(peer, sent, sizeof sent, 0) == sizeof sent);
	while (rte_eth_rx_burst(port->id, port->queue, &mbuf, 1) == 0) /* the alarm ends the wait for a lost frame */
		sched_yield();
	CHECK(mbuf->data_len == sizeof sent);
	first = mbuf->dynfield1[0]++ == 0;
	CHECK(rte_eth_tx_burst(port->id, port->queue, &mbuf, 1) == 1);
	CHECK(recv(peer, back, sizeof back, 0) == sizeof sent && memcmp(back, sent, sizeof sent) == 0);
	return first;
}

static int
every_buffer_carries_frames(void)
{
	struct error error = { 0 };
	struct port_info info;
	struct port *port;
	uint32_t unused;
	int peer;

	run("echo 1 >/proc/sys/net/ipv6/conf/peer/disable_ipv6"); /* the kernel then sends no frames of its own */
	port = open_port(&af_xdp, &error);
	if (!port) {
		printf("%s\n", error.text);
		return 1;
	}
	CHECK(link_becomes(port, true, &info));
	CHECK((port->pool->nb_mem_chunks > 1) == is_card);
	/* Without its cache the pool hands out all buffers in turn. */
	rte_mempool_cache_flush(NULL, port->pool);
	port->pool->cache_size = 0;
	peer = peer_socket();
	unused = port->pool->size;
	for (uint32_t i = 0; unused > 0 && i < 4 * port->pool->size; i++)
		unused -= echo_frame(port, peer, i);
	port_close(port);
	io_stop();
	return unused > 0;
}

static int
every_buffer_of_a_card_carries_frames(void)
{
	is_card = true;
	return every_buffer_carries_frames();
}

/*
 * DPDK 22.11's AF_XDP driver leaks the 80 bytes of libxdp's UMEM handle: eth_dev_close decrements its reference count
 * once too often.
 */
const char *
__lsan_default_suppressions(void)
{
	return "leak:xsk_umem__create\n";
}

/* ---- in the parent ---- */

static void
in_a_namespace(int (*test)(void))
{
	int status;
	pid_t pid;

	if (geteuid() != 0) {
		print_message("needs root, for a network namespace\n");
		skip();
	}
	pid = fork();
	assert_true(pid >= 0);
	if (pid == 0) {
		alarm(60);
		CHECK(unshare(CLONE_NEWNET) == 0);
		run("ip link add node numtxqueues 1 numrxqueues 1 type veth "
		    "peer name peer numtxqueues 1 numrxqueues 1 && ip link set node up && ip link set peer up");
		exit(test());
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_true(WIFEXITED(status));
	assert_int_equal(WEXITSTATUS(status), 0);
}

static void
an_interface_is_restored_on_exit(void **state)
{
	(void)state;
	in_a_namespace(af_xdp_restores_the_interface);
	in_a_namespace(af_xdp_restores_a_promiscuous_interface);
	in_a_namespace(af_packet_restores_the_interface);
}

static void
a_refused_start_names_the_setting(void **state)
{
	(void)state;
	in_a_namespace(jumbo_frames_are_named);
	in_a_namespace(odd_descriptors_are_named);
}

static void
af_xdp_works_with_the_dense_pool(void **state)
{
	(void)state;
	in_a_namespace(every_buffer_carries_frames);
}

static void
af_xdp_works_with_the_paged_pool(void **state)
{
	(void)state;
	in_a_namespace(every_buffer_of_a_card_carries_frames);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_interface_is_restored_on_exit),
		cmocka_unit_test(a_refused_start_names_the_setting),
		cmocka_unit_test(af_xdp_works_with_the_dense_pool),
		cmocka_unit_test(af_xdp_works_with_the_paged_pool),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
