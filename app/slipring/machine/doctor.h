/*
 * doctor.h - `slipring doctor`: facts about this machine and its node, and the checks on them.
 *
 * Purpose: a check depends only on struct facts, so tests can describe any machine. To add a check, write it in
 *   doctor_pages.c, doctor_memory.c, doctor_cpu.c or doctor_card.c, and list it in the table in doctor_checks.c.
 * Threads: one. Memory: the facts are large; doctor.c allocates them once.
 */
#ifndef SLIPRING_DOCTOR_H
#define SLIPRING_DOCTOR_H

#include "base/limits.h"
#include "slipring/cli.h"
#include "machine/activity.h"
#include "machine/cpus.h"
#include "machine/device.h"
#include "machine/pages.h"
#include "machine/wire.h"

/* --- facts ------------------------------------------------------------------------------ */

struct doctor_loss {
	char name[40];
	uint64_t count, lately; /* in total, and during the sampling interval */
};

struct doctor_losses {
	uint64_t received; /* frames received, for comparison with the losses */
	bool again;        /* the first sample has been taken */
	uint32_t count;
	struct doctor_loss list[96];
};

struct doctor_worker {
	int cpu;
	char interface[64]; /* a device, PCI address or socket's path */
};

struct doctor_node {
	bool assumed;           /* no usable configuration: the fields describe a node with default settings */
	char config_error[400];      /* why the configuration is unusable, or "" */
	char id[64], file[256], driver[32], control_socket[128];
	char open_ports[2048];  /* sentences about ports without a secret, beside others that have one; or "" */
	bool floats, busy, huge_pages;
	uint64_t dpdk_bytes;    /* for packets and tables; on huge pages if possible */
	int control_cpu;
	uint32_t worker_count;
	struct doctor_worker workers[WORKER_MAX];
	char spare[64];         /* its spare_interface, or "" */
	/* about the running node */
	bool running, hidden;   /* hidden: this user may not open its control socket */
	bool elsewhere;         /* in a network namespace that this user may not enter */
	int process;            /* 0 if unknown */
	uint64_t huge_bytes;    /* huge pages that the process holds */
	struct doctor_losses ports, drops;
};

struct doctor_card {
	char name[64];          /* as written in the configuration */
	bool found;             /* in this network namespace, or on the bus */
	struct device device;
	struct wire wire;       /* only for a card with a kernel driver */
	struct doctor_losses losses;
	double lane_gts, lane_gts_max; /* PCIe GT/s per lane, or 0 if unknown */
	int lanes, lanes_max;
	bool interrupts_early;  /* napi_defer_hard_irqs or gro_flush_timeout is 0 */
	char iommu_domain[16];  /* "DMA" and "DMA-FQ" translate, "identity" does not; "" none */
};

/* Releases up to 0.3.0 advised both files: a number of pages of the default size, and a default size of 1 GiB. */
#define DOCTOR_SYSCTL_FILE "/etc/sysctl.d/80-slipring.conf"
#define DOCTOR_GRUB_FILE "/etc/default/grub.d/slipring-pages.cfg"

struct facts {
	struct cpus cpus;
	cpu_set_t watched;      /* the workers' CPUs, or all CPUs if workers are not pinned */
	struct pages pages;
	uint64_t sysctl_pages;  /* vm.nr_hugepages in DOCTOR_SYSCTL_FILE, or 0 */
	bool boots_giant;       /* DOCTOR_GRUB_FILE makes pages of 1 GiB the default */
	struct activity activity; /* without the interrupts of the node's own cards */
	struct doctor_node node;
	uint32_t card_count;
	struct doctor_card cards[WORKER_MAX];
	bool iommu;
	bool container;
	bool irqbalance;        /* irqbalance is running */
	cpu_set_t banned;       /* CPUs that its settings exclude */
};

/*
 * Finds out which resources the node uses or would use. Runs `slipringd --print-plan` with --config, the running node's
 * settings, or the machine's configuration. Returns EXIT_OK, or prints an error and returns the exit code if a file or
 * node that the user named is unavailable.
 */
int node_read(struct cli *cli, struct doctor_node *node);
/* Reads the running node's drop counters. The second call also computes their increase. */
void node_read_losses(struct cli *cli, struct doctor_node *node);

/*
 * Reads the machine's facts; call node_read() first. `root` is a prefix for /sys, /proc, /etc and /run: "" or a fake
 * tree.
 */
void facts_read(const char *root, struct facts *facts);
/* Takes the second sample and computes the changes since facts_read(). */
void facts_read_again(const char *root, struct facts *facts);
void facts_free(struct facts *facts);
/* Records a counter. If it was recorded before, `lately` becomes its increase. */
void losses_put(struct doctor_losses *losses, const char *name, uint64_t count);

/* --- findings --------------------------------------------------------------------------- */

enum verdict {
	VERDICT_NONE,    /* the check does not apply to this machine */
	VERDICT_GOOD,
	VERDICT_HINT,    /* could be faster, or was a problem earlier */
	VERDICT_PROBLEM,
	VERDICT_UNKNOWN, /* the check needs root */
};

enum { FINDING_SIZE = 8192 };

struct finding {
	char text[FINDING_SIZE];    /* the explanation for the user */
	char now[FINDING_SIZE];     /* commands, one per line, that fix it until the next reboot */
	char permanent[FINDING_SIZE]; /* commands that fix it permanently */
};

/* Appends to one of a finding's texts, and truncates what does not fit. */
void finding_add(char text[FINDING_SIZE], const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Adds the commands that set kernel parameters from the next boot on. `name` is part of the grub file's name. */
void finding_add_boot(struct finding *finding, const char *name, const char *parameters);
/* Adds the commands that write a value to a file of each of these CPUs, below /sys/devices/system/cpu/cpuN. */
void finding_add_cpus(struct finding *finding, const struct facts *facts, const cpu_set_t *cpus, const char *file,
    const char *value, const char *name);

/* Adds the commands that give each thread a core of this NUMA node, with fewer workers if the cores are too few. */
void finding_add_placement(struct finding *finding, const struct facts *facts, int numa_node);

struct check {
	const char *name;
	/* Exactly one is set. `machine` runs once, `card` once for each network card. */
	enum verdict (*machine)(const struct facts *facts, struct finding *finding);
	enum verdict (*card)(const struct facts *facts, const struct doctor_card *card, struct finding *finding);
};

extern const struct check doctor_checks[]; /* ends with a NULL name */

/* Returns the network card of a worker, or NULL if it was not found. */
const struct doctor_card *worker_card(const struct facts *facts, uint32_t worker);
/* The NUMA node where a worker belongs: that of its network card if known, otherwise that of its CPU. */
int worker_home(const struct facts *facts, uint32_t worker);

enum verdict check_configuration(const struct facts *facts, struct finding *finding);
enum verdict check_huge_boot(const struct facts *facts, struct finding *finding);
enum verdict check_huge_pages(const struct facts *facts, struct finding *finding);
enum verdict check_huge_spread(const struct facts *facts, struct finding *finding);
enum verdict check_huge_size(const struct facts *facts, struct finding *finding);
enum verdict check_iommu(const struct facts *facts, const struct doctor_card *card, struct finding *finding);
enum verdict check_distance(const struct facts *facts, struct finding *finding);

enum verdict check_cores(const struct facts *facts, struct finding *finding);
enum verdict check_isolation(const struct facts *facts, struct finding *finding);
enum verdict check_threads(const struct facts *facts, struct finding *finding);
enum verdict check_interrupts(const struct facts *facts, struct finding *finding);
enum verdict check_irqbalance(const struct facts *facts, struct finding *finding);
enum verdict check_governor(const struct facts *facts, struct finding *finding);
enum verdict check_energy(const struct facts *facts, struct finding *finding);
enum verdict check_turbo(const struct facts *facts, struct finding *finding);
enum verdict check_sleep(const struct facts *facts, struct finding *finding);
enum verdict check_steal(const struct facts *facts, struct finding *finding);

enum verdict check_link(const struct facts *facts, const struct doctor_card *card, struct finding *finding);
enum verdict check_speed(const struct facts *facts, const struct doctor_card *card, struct finding *finding);
enum verdict check_pcie(const struct facts *facts, const struct doctor_card *card, struct finding *finding);
enum verdict check_busy_polling(const struct facts *facts, const struct doctor_card *card, struct finding *finding);
enum verdict check_card_drops(const struct facts *facts, const struct doctor_card *card, struct finding *finding);
enum verdict check_port_drops(const struct facts *facts, struct finding *finding);
enum verdict check_node_drops(const struct facts *facts, struct finding *finding);

#endif
