/* Fuzzes the body of the votes file. A node that accepts it must be able to run, and to read what it then saves. */
#include <string.h>

#include "base/check.h"
#include "cluster/cluster.h"
#include "seal/seal.h"
#include "tests/fuzz/rewind.h"

enum { STEPS = 3 };

static struct cluster cluster;
static struct cluster_actions actions;
static uint8_t saved[CLUSTER_VOTES_LEN_MAX];

static void
set_up(void)
{
	struct cluster_config config;

	cluster_config_default(&config);
	memcpy(config.id, "n1", 3);
	config.boot = 2;
	config.disk = 3;
	config.address.port = 7946;
	config.members_max = 8;
	config.insecure = config.copies = true;
	CHECK(seal_start());
	rewind_begin();
	rewind_include(&cluster, sizeof cluster);
	CHECK(cluster_init(&cluster, &config, (struct now){ .mono_ns = NS_PER_SEC }, 1));
	rewind_mark();
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct writer out = writer_of(saved, sizeof saved);
	bool is_accepted;

	if (!cluster.self)
		set_up();
	rewind_begin();
	is_accepted = cluster_votes_restore(&cluster, view_of(data, (uint32_t)size));
	for (uint64_t step = 1; is_accepted && step <= STEPS; step++) {
		cluster_step(&cluster, (struct now){ .mono_ns = (1 + step) * NS_PER_SEC },
		    &(struct cluster_event){ .kind = CLUSTER_TICK }, &actions);
		cluster_check(&cluster);
	}
	if (is_accepted) {
		cluster_votes_compose(&cluster, &out);
		rewind_restore();
		rewind_begin();
		CHECK(!out.failed && cluster_votes_restore(&cluster, view_of(saved, (uint32_t)(out.at - saved))));
	}
	rewind_restore();
	return 0;
}
