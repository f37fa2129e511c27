/* Collects the machine's facts for `slipring doctor`, mostly through lib/machine. */
#include <dirent.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "doctor.h"
#include "machine/sysfs.h"

enum { PATH_SIZE = 512 };

/* --- drop counters ------------------------------------------------------------------------- */

void
losses_put(struct doctor_losses *losses, const char *name, uint64_t count)
{
	struct doctor_loss *loss = losses->list;

	while (loss < losses->list + losses->count && strcmp(loss->name, name) != 0)
		loss++;
	if (loss == losses->list + sizeof losses->list / sizeof *losses->list)
		return;
	if (loss == losses->list + losses->count) {
		*loss = (struct doctor_loss){ .count = losses->again ? 0 : count };
		snprintf(loss->name, sizeof loss->name, "%s", name);
		losses->count++;
	}
	loss->lately = count > loss->count ? count - loss->count : 0;
	loss->count = count;
}

static void
read_losses(struct doctor_card *card)
{
	const struct link *link = &card->device.link;

	if (!card->found || !link->name[0])
		return;
	wire_read(link->index, link->name, &card->wire);
	for (uint32_t i = 0; i < card->wire.loss_count; i++)
		losses_put(&card->losses, card->wire.losses[i].name, card->wire.losses[i].count);
	card->losses.received = card->wire.received;
	card->losses.again = true;
}

/* --- cards ------------------------------------------------------------------------------------ */

static double
read_lane(const char *root, const char *id, const char *file)
{
	char text[64];

	sysfs_text(text, sizeof text, "%s/sys/bus/pci/devices/%s/%s", root, id, file); /* "8.0 GT/s PCIe" */
	return strtod(text, NULL);
}

static void
read_bus(const char *root, struct doctor_card *card)
{
	const char *id = card->device.id;

	if (card->device.bus != DEVICE_PCI)
		return;
	card->lane_gts = read_lane(root, id, "current_link_speed");
	card->lane_gts_max = read_lane(root, id, "max_link_speed");
	card->lanes = (int)read_lane(root, id, "current_link_width");
	card->lanes_max = (int)read_lane(root, id, "max_link_width");
	if (card->device.iommu_group >= 0)
		sysfs_text(card->iommu_domain, sizeof card->iommu_domain, "%s/sys/kernel/iommu_groups/%d/type", root,
		    card->device.iommu_group);
}

static void
add_card(const char *root, struct facts *facts, const char *name, const struct device *device)
{
	struct doctor_card *card = &facts->cards[facts->card_count];

	for (uint32_t i = 0; i < facts->card_count; i++)
		if (strcmp(facts->cards[i].name, name) == 0)
			return;
	/* a path names a virtual switch's socket */
	if (!name[0] || strchr(name, '/') || facts->card_count == WORKER_MAX)
		return;
	snprintf(card->name, sizeof card->name, "%s", name);
	facts->card_count++;
	if (!device || facts->node.elsewhere)
		return;
	card->found = true;
	card->device = *device;
	card->interrupts_early = sysfs_number(1, "%s/sys/class/net/%s/napi_defer_hard_irqs", root, name) == 0 ||
	    sysfs_number(1, "%s/sys/class/net/%s/gro_flush_timeout", root, name) == 0;
	read_bus(root, card);
	read_losses(card);
}

/* Reads the node's network cards or, without a configuration, all cards that have a link. */
static void
read_cards(const char *root, struct facts *facts)
{
	struct devices devices;
	struct error error;

	if (devices_read(root, &devices, &error) != STATUS_OK)
		return;
	facts->iommu = devices.iommu;
	for (uint32_t i = 0; !facts->node.assumed && i < facts->node.worker_count; i++)
		add_card(root, facts, facts->node.workers[i].interface,
		    device_find(&devices, facts->node.workers[i].interface));
	if (*facts->node.spare)
		add_card(root, facts, facts->node.spare, device_find(&devices, facts->node.spare));
	for (size_t i = 0; facts->node.assumed && i < devices.count; i++)
		if (devices.list[i].bus != DEVICE_VIRTUAL && devices.list[i].link.carrier)
			add_card(root, facts, device_name(&devices.list[i]), &devices.list[i]);
	devices_free(&devices);
}

/* --- irqbalance ---------------------------------------------------------------------------------- */

static bool
is_running(const char *root, const char *name)
{
	char path[PATH_SIZE], text[32];
	struct dirent *entry;
	bool found = false;

	snprintf(path, sizeof path, "%s/proc", root);
	DIR *folder = opendir(path);
	while (folder && !found && (entry = readdir(folder))) {
		if (entry->d_name[0] < '1' || entry->d_name[0] > '9')
			continue;
		sysfs_text(text, sizeof text, "%s/%s/comm", path, entry->d_name);
		found = strcmp(text, name) == 0;
	}
	if (folder)
		closedir(folder);
	return found;
}

/* Without settings of its own irqbalance(1) leaves isolated and tickless CPUs alone. */
static void
read_irqbalance(const char *root, struct facts *facts)
{
	static const char key[] = "IRQBALANCE_BANNED_CPULIST=";
	char path[PATH_SIZE], line[1024];

	facts->irqbalance = is_running(root, "irqbalance");
	CPU_OR(&facts->banned, &facts->cpus.isolated, &facts->cpus.tickless);
	snprintf(path, sizeof path, "%s/etc/default/irqbalance", root);
	FILE *file = facts->irqbalance ? fopen(path, "re") : NULL;
	while (file && fgets(line, sizeof line, file))
		if (strncmp(line, key, sizeof key - 1) == 0)
			cpulist_parse(line + sizeof key - 1 + strspn(line + sizeof key - 1, "\"'"), &facts->banned);
	if (file)
		fclose(file);
}

/* --- all together ---------------------------------------------------------------------------------- */

static bool
exists(const char *root, const char *name)
{
	char path[PATH_SIZE];

	snprintf(path, sizeof path, "%s%s", root, name);
	return access(path, F_OK) == 0;
}

/* Chooses the CPUs to check: the workers', or all online CPUs if workers are not pinned. */
static void
choose_watched(struct facts *facts)
{
	CPU_ZERO(&facts->watched);
	for (uint32_t i = 0; !facts->node.floats && i < facts->node.worker_count; i++)
		CPU_SET(facts->node.workers[i].cpu, &facts->watched);
	if (CPU_COUNT(&facts->watched) == 0)
		facts->watched = facts->cpus.online;
}

static void
drop_own_threads(struct activity *activity)
{
	size_t kept = 0;

	for (size_t i = 0; i < activity->thread_count; i++)
		if (activity->threads[i].process != getpid())
			activity->threads[kept++] = activity->threads[i];
	activity->thread_count = kept;
}

/* Ignores the interrupts of the node's own cards: the kernel's half of AF_XDP runs on the CPUs that serve them. */
static void
drop_own_irqs(const char *root, struct facts *facts)
{
	struct activity *activity = &facts->activity;
	size_t kept = 0;

	for (size_t i = 0; i < activity->irq_count; i++) {
		char path[PATH_SIZE];
		bool own = false;

		for (uint32_t c = 0; c < facts->card_count && !own; c++) {
			snprintf(path, sizeof path, "/sys/bus/pci/devices/%s/msi_irqs/%d", facts->cards[c].device.id,
			    activity->irqs[i].number);
			own = facts->cards[c].device.id[0] && exists(root, path);
		}
		if (!own)
			activity->irqs[kept++] = activity->irqs[i];
	}
	activity->irq_count = kept;
}

static void
read_boot_pages(const char *root, struct facts *facts)
{
	unsigned long long count;
	char line[256];

	sysfs_text(line, sizeof line, "%s" DOCTOR_SYSCTL_FILE, root);
	facts->sysctl_pages = sscanf(line, " vm.nr_hugepages = %llu", &count) == 1 ? count : 0;
	sysfs_text(line, sizeof line, "%s" DOCTOR_GRUB_FILE, root);
	facts->boots_giant = strstr(line, "default_hugepagesz=1G") != NULL;
}

void
facts_read(const char *root, struct facts *facts)
{
	cpus_read(root, &facts->cpus);
	choose_watched(facts);
	huge_pages_read(root, &facts->pages);
	read_boot_pages(root, facts);
	read_cards(root, facts);
	read_irqbalance(root, facts);
	facts->container =
	    exists(root, "/.dockerenv") || exists(root, "/run/.containerenv") || exists(root, "/run/systemd/container");
	activity_sample(root, &facts->watched, &facts->activity);
}

void
facts_read_again(const char *root, struct facts *facts)
{
	struct activity before = facts->activity;

	activity_sample(root, &facts->watched, &facts->activity);
	activity_since(root, &facts->activity, &before);
	activity_free(&before);
	drop_own_threads(&facts->activity);
	drop_own_irqs(root, facts);
	for (uint32_t i = 0; i < facts->card_count; i++)
		read_losses(&facts->cards[i]);
}

void
facts_free(struct facts *facts)
{
	activity_free(&facts->activity);
}
