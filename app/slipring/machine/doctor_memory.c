/* Checks of the configuration and of the way to memory: NUMA and the IOMMU. */
#include <string.h>

#include "doctor.h"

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
		if (worker_home(facts, i) != facts->cpus.list[node->workers[i].cpu].node)
			far = (int)i;
	if (far < 0 && facts->cpus.list[node->control_cpu].node != worker_home(facts, 0)) {
		finding_add(finding->text, "control_cpu %d is on NUMA node %d, and worker 0 on node %d: replication "
		    "and logging cross over", node->control_cpu, facts->cpus.list[node->control_cpu].node,
		    worker_home(facts, 0));
		finding_add_placement(finding, facts, worker_home(facts, 0));
		return VERDICT_HINT;
	}
	if (far < 0) {
		finding_add(finding->text, "every worker runs beside its card");
		return VERDICT_GOOD;
	}
	int home = worker_home(facts, (uint32_t)far), cpu = node->workers[far].cpu;
	finding_add(finding->text,
	    "worker %d runs on CPU %d of NUMA node %d, and its card %s is on node %d: every frame crosses over", far,
	    cpu, facts->cpus.list[cpu].node, node->workers[far].interface, home);
	finding_add_placement(finding, facts, home);
	return VERDICT_PROBLEM;
}
