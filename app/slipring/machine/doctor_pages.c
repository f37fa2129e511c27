/*
 * Checks of huge pages. Permanent advice always names the size of the pages, and never changes the default size: a
 * count without a size, ours or another program's, would then mean 512 times as much memory.
 */
#include <inttypes.h>

#include "doctor.h"

enum { GIANT_GIB_MIN = 4 }; /* below this, pages of 2 MiB cause few enough TLB misses */

enum verdict
check_huge_boot(const struct facts *facts, struct finding *finding)
{
	const uint64_t size_kb = facts->boots_giant ? PAGES_GIANT_KB : facts->pages.default_kb;
	const uint64_t bytes = facts->sysctl_pages * size_kb << 10;
	const bool is_of_other_size = size_kb >= PAGES_GIANT_KB && bytes / 8 > facts->node.dpdk_bytes + (1u << 30);

	if (pages_are_affordable(&facts->pages, bytes) && !is_of_other_size)
		return VERDICT_NONE;
	finding_add(finding->text, DOCTOR_SYSCTL_FILE " asks for %" PRIu64 " pages, which are %" PRIu64 " GiB at the "
	    "next boot, and the machine has %" PRIu64 " GiB", facts->sysctl_pages, bytes >> 30,
	    facts->pages.machine_bytes >> 30);
	finding_add(finding->permanent, "rm " DOCTOR_SYSCTL_FILE "\n");
	return VERDICT_PROBLEM;
}

/* The part of the node's huge pages that belongs on a NUMA node. A machine with one socket has all at -1. */
static uint64_t
bytes_at(const struct facts *facts, int numa_node)
{
	uint32_t workers = 0;

	for (uint32_t i = 0; i < facts->node.worker_count; i++)
		workers += numa_node == (facts->cpus.node_count < 2 ? -1 : worker_home(facts, i));
	return workers > 0 ? facts->node.dpdk_bytes * workers / facts->node.worker_count : 0;
}

static void
add_commands(const struct facts *facts, struct finding *finding)
{
	if (!pages_are_affordable(&facts->pages, facts->node.dpdk_bytes)) {
		finding_add(finding->text, "; that is more than half of this machine's memory, so lower `memory`");
		return;
	}
	for (int i = -1; i < PAGES_NODES_MAX; i++) {
		const struct pages_demand demand = pages_demand(&facts->pages, i, bytes_at(facts, i));
		char text[2 * PAGES_TEXT_SIZE];

		if (demand.missing == 0)
			continue;
		pages_command(&facts->pages, &demand, text, sizeof text);
		finding_add(finding->now, "%s\n", text);
		pages_file(&demand, text);
		finding_add(finding->permanent, "echo 'w %s - - - - %" PRIu64 "' "
		    ">/etc/tmpfiles.d/slipring-node%d.conf\n", text, demand.now.total + demand.missing, i < 0 ? 0 : i);
	}
	if (finding->permanent[0] && facts->sysctl_pages > 0)
		finding_add(finding->permanent, "rm -f " DOCTOR_SYSCTL_FILE "\n");
}

static enum verdict
check_running(const struct facts *facts, const struct pages_demand *demand, struct finding *finding)
{
	if (facts->node.process == 0) {
		finding_add(finding->text, "whether the running node has huge pages");
		return VERDICT_UNKNOWN;
	}
	if (facts->node.huge_bytes) {
		finding_add(finding->text, "the node uses %" PRIu64 " MiB of huge pages", facts->node.huge_bytes >> 20);
		return VERDICT_GOOD;
	}
	finding_add(finding->text, "the node runs without huge pages: %" PRIu64 " pages of %" PRIu64 " MiB were not "
	    "free when it started", demand->needed, demand->size_kb >> 10);
	add_commands(facts, finding);
	finding_add(finding->now, "systemctl restart slipring\n");
	return VERDICT_PROBLEM;
}

enum verdict
check_huge_pages(const struct facts *facts, struct finding *finding)
{
	const struct doctor_node *node = &facts->node;
	const struct pages_demand demand = pages_demand(&facts->pages, -1, node->dpdk_bytes);

	if (node->worker_count == 0)
		return VERDICT_NONE; /* the need is unknown without slipringd */
	if (!node->huge_pages) {
		finding_add(finding->text, "not wanted (huge_pages: no)");
		return VERDICT_GOOD;
	}
	if (demand.size_kb == 0) {
		finding_add(
		    finding->text, "this kernel has none; packets and tables take small pages, which is slower");
		return VERDICT_HINT;
	}
	if (node->running)
		return check_running(facts, &demand, finding);
	finding_add(finding->text, "%" PRIu64 " pages of %" PRIu64 " MiB are free, and the node takes %" PRIu64,
	    demand.now.free, demand.size_kb >> 10, demand.needed);
	if (demand.missing == 0)
		return VERDICT_GOOD;
	add_commands(facts, finding);
	return VERDICT_PROBLEM;
}

enum verdict
check_huge_spread(const struct facts *facts, struct finding *finding)
{
	const struct doctor_node *node = &facts->node;

	if (facts->cpus.node_count < 2 || !node->huge_pages || node->running || node->worker_count == 0 ||
	    pages_bytes(&facts->pages, -1).total == 0)
		return VERDICT_NONE;
	for (int i = 0; i < PAGES_NODES_MAX; i++) {
		const struct pages_demand demand = pages_demand(&facts->pages, i, bytes_at(facts, i));

		if (demand.missing > 0)
			finding_add(finding->text, "%sNUMA node %d has %" PRIu64 " free, and the workers there take %"
			    PRIu64, finding->text[0] ? "; " : "", i, demand.now.free, demand.needed);
	}
	if (!finding->text[0]) {
		finding_add(finding->text, "enough are free on the workers' NUMA nodes");
		return VERDICT_GOOD;
	}
	add_commands(facts, finding);
	return VERDICT_PROBLEM;
}

static uint64_t
whole_gib(uint64_t bytes)
{
	return (bytes + (1u << 30) - 1) >> 30;
}

/* The kernel takes a count for the machine, or a list of NODE:COUNT (admin-guide/mm/hugetlbpage.rst). */
static void
add_giant_pages(const struct facts *facts, struct finding *finding)
{
	char parameters[FINDING_SIZE] = "hugepagesz=1G hugepages";
	char separator = '=';

	if (facts->cpus.node_count < 2)
		finding_add(parameters, "=%" PRIu64, whole_gib(facts->node.dpdk_bytes));
	for (int i = 0; i < PAGES_NODES_MAX; i++) {
		if (bytes_at(facts, i) == 0)
			continue;
		finding_add(parameters, "%c%d:%" PRIu64, separator, i, whole_gib(bytes_at(facts, i)));
		separator = ',';
	}
	finding_add(finding->permanent, "rm -f " DOCTOR_SYSCTL_FILE " /etc/tmpfiles.d/slipring-node*.conf\n");
	finding_add_boot(finding, "pages", parameters);
}

enum verdict
check_huge_size(const struct facts *facts, struct finding *finding)
{
	const struct doctor_node *node = &facts->node;
	const struct pages_demand giant = pages_demand_of_size(&facts->pages, PAGES_GIANT_KB, -1, node->dpdk_bytes);

	if (!node->huge_pages || !facts->cpus.giant_pages || whole_gib(node->dpdk_bytes) < GIANT_GIB_MIN ||
	    facts->pages.default_kb == 0 || !pages_are_affordable(&facts->pages, node->dpdk_bytes))
		return VERDICT_NONE;
	if (facts->pages.default_kb >= PAGES_GIANT_KB || (giant.size_kb > 0 && giant.now.total >= giant.needed)) {
		finding_add(finding->text, "the machine has pages of 1 GiB");
		return VERDICT_GOOD;
	}
	finding_add(finding->text, "tables of %" PRIu64 " GiB in pages of %" PRIu64 " MiB; pages of 1 GiB miss the TLB "
	    "less often", whole_gib(node->dpdk_bytes), facts->pages.default_kb >> 10);
	add_giant_pages(facts, finding);
	return VERDICT_HINT;
}
