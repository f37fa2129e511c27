/*
 * doctor.h - `slipring doctor`: facts of this machine and of its node, and what each check says of them.
 *
 * Purpose: a check is a function of struct facts alone, so that tests can make up any machine. To add one, write
 *   it beside those of its kind (doctor_memory.c, doctor_cpu.c, doctor_card.c) and name it in the table of doctor_checks.c.
 * Threads: one. Memory: the facts are large and live once, in doctor.c.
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
	uint64_t count, lately; /* in all, and while the doctor looked */
};

struct doctor_losses {
	uint64_t received; /* frames, to compare with */
	bool again;        /* the first look is over */
	uint32_t count;
	struct doctor_loss list[96];
};

struct doctor_worker {
	int cpu;
	char interface[64]; /* a device, PCI address or socket's path */
};

struct doctor_node {
	bool assumed;           /* there is no configuration: what a node of default settings would take */
	char config_error[400];      /* why the configuration gives no node; "" it does */
	char id[64], file[256], driver[32], control_socket[128];
	bool floats, busy, huge_pages;
	uint64_t dpdk_bytes;    /* packets and tables, in huge pages if it can be */
	uint32_t worker_count;
	struct doctor_worker workers[WORKER_MAX];
	/* of the running one */
	bool running, hidden;   /* hidden: its control socket is not for this user */
	bool elsewhere;         /* in a network namespace that this user may not enter */
	int process;            /* 0 unknown */
	uint64_t huge_bytes;    /* that it holds */
	struct doctor_losses ports, drops;
};

struct doctor_card {
	char name[64];          /* as the configuration has it */
	bool found;             /* in this network namespace, or on the bus */
	struct device device;
	struct wire wire;       /* of a card that the kernel drives */
	struct doctor_losses losses;
	double lane_gts, lane_gts_max; /* PCIe, each lane; 0 unknown */
	int lanes, lanes_max;
	char iommu_domain[16];  /* "DMA" and "DMA-FQ" translate, "identity" does not; "" none */
};

struct facts {
	struct cpus cpus;
	cpu_set_t watched;      /* CPUs of the workers; all, when these float */
	struct pages pages;
	struct activity activity; /* without the interrupts of the node's own cards */
	struct doctor_node node;
	uint32_t card_count;
	struct doctor_card cards[WORKER_MAX];
	bool iommu;
	bool container;
	bool irqbalance;        /* it runs */
	cpu_set_t banned;       /* to it, by its settings */
};

/*
 * What the node took or would take: `slipringd --print-plan`, asked about --config, the running node's settings, or
 * those of the machine. EXIT_OK, or what to exit with after complaining: what was named is not there.
 */
int node_read(struct cli *cli, struct doctor_node *node);
/* Reads what the running node lost; the second time, how much that grew. */
void node_read_losses(struct cli *cli, struct doctor_node *node);

/* The machine, once the node is known. `root` goes before /sys, /proc, /etc and /run: "" or a tree that looks like them. */
void facts_read(const char *root, struct facts *facts);
/* What happened since. */
void facts_read_again(const char *root, struct facts *facts);
void facts_free(struct facts *facts);
/* Notes a counter; one that was noted before shows how much it grew. */
void losses_put(struct doctor_losses *losses, const char *name, uint64_t count);

/* --- findings --------------------------------------------------------------------------- */

enum verdict {
	VERDICT_NONE,    /* nothing to say on this machine */
	VERDICT_GOOD,
	VERDICT_HINT,    /* it would be faster, or was bad once; no problem now */
	VERDICT_PROBLEM,
	VERDICT_UNKNOWN, /* root would know */
};

enum { FINDING_SIZE = 8192 };

struct finding {
	char text[FINDING_SIZE];    /* what was found, for a person */
	char now[FINDING_SIZE];     /* commands, a line each, that mend it until the machine restarts */
	char permanent[FINDING_SIZE]; /* and for good */
};

/* Adds to one of a finding's texts; what does not fit is cut. */
void finding_add(char text[FINDING_SIZE], const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Adds the commands that put a parameter on the kernel's command line from the next start on; name is of the file. */
void finding_add_boot(struct finding *finding, const char *name, const char *parameters);
/* Adds the commands that write a value to a file of each of these CPUs, below /sys/devices/system/cpu/cpuN. */
void finding_add_cpus(struct finding *finding, const struct facts *facts, const cpu_set_t *cpus, const char *file,
    const char *value, const char *name);

/* Adds the commands that give a configuration file's key another value and start the node anew. */
void finding_add_key(struct finding *finding, const struct facts *facts, const char *key, const char *value);
/* The same for worker_cpus: a core of its own on this NUMA node for each worker, if there are so many. */
void finding_add_worker_cpus(struct finding *finding, const struct facts *facts, int numa_node);

struct check {
	const char *name;
	/* One of both: of the machine, or of each card. */
	enum verdict (*machine)(const struct facts *facts, struct finding *finding);
	enum verdict (*card)(const struct facts *facts, const struct doctor_card *card, struct finding *finding);
};

extern const struct check doctor_checks[]; /* ends with a NULL name */

/* The card that a worker's frames come from; NULL: none that was found. */
const struct doctor_card *worker_card(const struct facts *facts, uint32_t worker);

enum verdict check_configuration(const struct facts *facts, struct finding *finding);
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
enum verdict check_card_drops(const struct facts *facts, const struct doctor_card *card, struct finding *finding);
enum verdict check_port_drops(const struct facts *facts, struct finding *finding);
enum verdict check_node_drops(const struct facts *facts, struct finding *finding);

#endif
