/* Checks of the configuration and of memory: huge pages, NUMA and the IOMMU. */
#include <string.h>

#include "doctor.h"

enum { MIB = 1 << 20, GIB_KB = 1 << 20 };

enum verdict
check_configuration(const struct facts *facts, struct finding *finding)
{
	const struct doctor_node *node = &facts->node;

	if (node->config_error[0]) {
		finding_add(finding->text, "%s; the remaining checks assume default settings", node->config_error);
		finding_add(
		    finding->now, "slipringd --check-config%s%s\n", node->file[0] ? " --config " : "", node->file);
		return VERDICT_PROBLEM;
	}
	if (node->assumed && node->running) {
		finding_add(finding->text, "the configuration of the running node");
		return VERDICT_UNKNOWN;
	}
	if (!node->assumed && node->driver[0] && !node->workers[0].interface[0] &&
	    strcmp(node->driver, "net_ring") != 0) {
		finding_add(finding->text, "%s names no interfaces; this lists them, and prepares one", node->file);
		finding_add(finding->now, "slipring nic\n");
		return VERDICT_PROBLEM;
	}
	if (node->assumed)
		finding_add(finding->text, "none; the checks assume default settings");
	else
		finding_add(finding->text, "node %s, %s", node->id, node->running ? "running" : node->file);
	if (!node->assumed && !node->driver[0])
		finding_add(finding->text, ", on the kernel's sockets; `slipring nic` lists cards that it could take");
	return VERDICT_GOOD;
}

/* --- huge pages -------------------------------------------------------------------------- */

static uint64_t
pages_for(uint64_t bytes, const struct pages_pool *pool)
{
	return (bytes + pool->size_kb * 1024 - 1) / (pool->size_kb * 1024);
}

static void
add_total(struct finding *finding, uint64_t total)
{
	finding_add(finding->now, "sysctl -w vm.nr_hugepages=%llu\n", (unsigned long long)total);
	finding_add(finding->permanent, "echo vm.nr_hugepages=%llu >/etc/sysctl.d/80-slipring.conf\n",
	    (unsigned long long)total);
}

static enum verdict
check_running(const struct doctor_node *node, const struct pages_pool *pool, struct finding *finding)
{
	uint64_t wanted = pages_for(node->dpdk_bytes, pool);

	if (node->process == 0) {
		finding_add(finding->text, "whether the running node has huge pages");
		return VERDICT_UNKNOWN;
	}
	if (node->huge_bytes) {
		finding_add(finding->text, "the node uses %llu MiB of huge pages",
		    (unsigned long long)(node->huge_bytes / MIB));
		return VERDICT_GOOD;
	}
	finding_add(finding->text,
	    "the node runs without huge pages: %llu pages of %llu MiB were not free when it started",
	    (unsigned long long)wanted, (unsigned long long)pool->size_kb / 1024);
	if (pool->all.free < wanted)
		add_total(finding, pool->all.total + wanted - pool->all.free);
	finding_add(finding->now, "systemctl restart slipring\n");
	return VERDICT_PROBLEM;
}

enum verdict
check_huge_pages(const struct facts *facts, struct finding *finding)
{
	const struct pages_pool *pool = pages_find(&facts->pages, facts->pages.default_kb);
	const struct doctor_node *node = &facts->node;

	if (node->worker_count == 0)
		return VERDICT_NONE; /* the need is unknown without slipringd */
	if (!node->huge_pages) {
		finding_add(finding->text, "not wanted (huge_pages: no)");
		return VERDICT_GOOD;
	}
	if (!pool) {
		finding_add(
		    finding->text, "this kernel has none; packets and tables take small pages, which is slower");
		return VERDICT_HINT;
	}
	if (node->running)
		return check_running(node, pool, finding);
	uint64_t wanted = pages_for(node->dpdk_bytes, pool);
	finding_add(finding->text, "%llu pages of %llu MiB are free, and the node takes %llu",
	    (unsigned long long)pool->all.free, (unsigned long long)pool->size_kb / 1024, (unsigned long long)wanted);
	if (pool->all.free >= wanted)
		return VERDICT_GOOD;
	add_total(finding, pool->all.total + wanted - pool->all.free);
	return VERDICT_PROBLEM;
}

/* The NUMA node for a worker's packets: that of its network card if known, otherwise that of its CPU. */
static int
home_of(const struct facts *facts, uint32_t worker)
{
	const struct doctor_card *card = worker_card(facts, worker);

	return card && card->device.numa_node >= 0 ? card->device.numa_node :
	    facts->cpus.list[facts->node.workers[worker].cpu].node;
}

enum verdict
check_huge_spread(const struct facts *facts, struct finding *finding)
{
	const struct pages_pool *pool = pages_find(&facts->pages, facts->pages.default_kb);
	const struct doctor_node *node = &facts->node;
	unsigned homes[PAGES_NODES_MAX] = { 0 };
	enum verdict verdict = VERDICT_GOOD;

	if (facts->cpus.node_count < 2 || !node->huge_pages || !pool || node->running || node->worker_count == 0 ||
	    pool->all.total == 0)
		return VERDICT_NONE;
	for (uint32_t i = 0; i < node->worker_count; i++)
		homes[home_of(facts, i) % PAGES_NODES_MAX]++;
	for (int i = 0; i < PAGES_NODES_MAX; i++) {
		uint64_t wanted = pages_for(node->dpdk_bytes * homes[i] / node->worker_count, pool);
		unsigned long long total = pool->nodes[i].total + wanted - pool->nodes[i].free, kb = pool->size_kb;

		if (homes[i] == 0 || pool->nodes[i].free >= wanted)
			continue;
		verdict = VERDICT_PROBLEM;
		finding_add(finding->text, "%sNUMA node %d has %llu free, and the workers there take %llu",
		    finding->text[0] ? "; " : "", i, (unsigned long long)pool->nodes[i].free,
		    (unsigned long long)wanted);
		finding_add(finding->now,
		    "echo %llu >/sys/devices/system/node/node%d/hugepages/hugepages-%llukB/nr_hugepages\n", total, i,
		    kb);
		finding_add(finding->permanent,
		    "echo 'w /sys/devices/system/node/node%d/hugepages/hugepages-%llukB/nr_hugepages - - - - %llu' "
		    ">/etc/tmpfiles.d/slipring-node%d.conf\n",
		    i, kb, total, i);
	}
	if (verdict == VERDICT_GOOD)
		finding_add(finding->text, "enough are free on the workers' NUMA nodes");
	return verdict;
}

/* Below 4 GiB, pages of 2 MiB cause few enough TLB misses. */
enum verdict
check_huge_size(const struct facts *facts, struct finding *finding)
{
	const struct doctor_node *node = &facts->node;
	uint64_t gib = (node->dpdk_bytes + ((uint64_t)GIB_KB << 10) - 1) / ((uint64_t)GIB_KB << 10);
	char parameters[128];

	if (!node->huge_pages || !facts->cpus.giant_pages || gib < 4 || facts->pages.default_kb == 0)
		return VERDICT_NONE;
	if (facts->pages.default_kb >= GIB_KB) {
		finding_add(finding->text, "pages of 1 GiB are the default");
		return VERDICT_GOOD;
	}
	finding_add(finding->text, "tables of %llu GiB in pages of %llu MiB; pages of 1 GiB miss the TLB less often",
	    (unsigned long long)gib, (unsigned long long)facts->pages.default_kb / 1024);
	snprintf(parameters, sizeof parameters, "default_hugepagesz=1G hugepagesz=1G hugepages=%llu",
	    (unsigned long long)gib * (unsigned long long)facts->cpus.node_count);
	finding_add_boot(finding, "pages", parameters);
	return VERDICT_HINT;
}

/* --- IOMMU -------------------------------------------------------------------------------- */

static const char *
parameters_of(const struct facts *facts)
{
	/* The IOMMUs of AMD and ARM are on unless the firmware disables them */
	return facts->cpus.intel ? "intel_iommu=on iommu=pt" : facts->cpus.arm ? "iommu.passthrough=1" : "iommu=pt";
}

/* Checks a card that DPDK drives directly, through vfio or uio. */
static enum verdict
check_given_away(const struct facts *facts, const struct doctor_card *card, struct finding *finding)
{
	if (facts->iommu) {
		finding_add(finding->text, "on, as vfio-pci needs it");
		return VERDICT_GOOD;
	}
	if (strncmp(card->device.driver, "uio", 3) == 0 || strcmp(card->device.driver, "igb_uio") == 0) {
		finding_add(finding->text, "off; %s works without it, but the card may then write to all of the memory",
		    card->device.driver);
		if (facts->cpus.virtual_machine) /* only its host could provide an IOMMU */
			return VERDICT_GOOD;
		finding_add_boot(finding, "iommu", parameters_of(facts));
		return VERDICT_HINT;
	}
	finding_add(finding->text, "off, and vfio-pci needs it%s",
	    facts->cpus.virtual_machine ? "; a virtual machine has one only if its host gives it one, and can "
					  "otherwise use uio_pci_generic or igb_uio"
					: "; it must be on in the firmware's settings (VT-d, AMD-Vi), too");
	finding_add(finding->now, "slipring nic use %s --yes\n", card->device.id);
	finding_add_boot(finding, "iommu", parameters_of(facts));
	return VERDICT_PROBLEM;
}

enum verdict
check_iommu(const struct facts *facts, const struct doctor_card *card, struct finding *finding)
{
	bool kept = card->device.pmd && card->device.pmd->keeps_kernel;

	if (card->device.bus != DEVICE_PCI)
		return VERDICT_NONE;
	if (strcmp(facts->node.driver, "pci") == 0 && !kept && !facts->node.assumed)
		return check_given_away(facts, card, finding);
	if (!facts->iommu || strncmp(card->iommu_domain, "DMA", 3) != 0) {
		finding_add(finding->text, facts->iommu ? "on, and passes the card through" : "off, and not needed");
		return VERDICT_GOOD;
	}
	finding_add(finding->text, "on, and translates every address of the card, which costs time for each frame");
	finding_add_boot(finding, "iommu", "iommu=pt");
	return VERDICT_HINT;
}

/* --- NUMA ---------------------------------------------------------------------------------- */

enum verdict
check_distance(const struct facts *facts, struct finding *finding)
{
	const struct doctor_node *node = &facts->node;
	int far = -1;

	if (facts->cpus.node_count < 2 || node->floats || node->assumed)
		return VERDICT_NONE;
	for (uint32_t i = 0; i < node->worker_count && far < 0; i++)
		if (home_of(facts, i) != facts->cpus.list[node->workers[i].cpu].node)
			far = (int)i;
	if (far < 0) {
		finding_add(finding->text, "every worker runs beside its card");
		return VERDICT_GOOD;
	}
	int home = home_of(facts, (uint32_t)far), cpu = node->workers[far].cpu;
	finding_add(finding->text,
	    "worker %d runs on CPU %d of NUMA node %d, and its card %s is on node %d: every frame crosses over", far,
	    cpu, facts->cpus.list[cpu].node, node->workers[far].interface, home);
	finding_add_worker_cpus(finding, facts, home);
	return VERDICT_PROBLEM;
}
