# The simulator: tests/sim, and the parts of lib that have deliberate bugs, compiled so that these can be switched on.

SIM := $(BUILD)/sim
SIM_OBJ := $(patsubst %.c,$(BUILD)/obj-sim/%.o,$(wildcard $(patsubst %,lib/%/*.c,cluster replication link forward serve node) \
  lib/serve/*/*.c lib/serve/*/*/*.c lib/store/hold.c \
  $(filter-out $(patsubst %,lib/log/%.c,aside directory files reserve),$(wildcard lib/log/*.c)) tests/sim/*.c))

$(BUILD)/obj-sim/%.o: %.c
	$(call say,CC,$<)
	$(folder)
	$(Q)$(CC) $(CFLAGS) -I. -DMUTATIONS -MMD -MP -c $< -o $@

# These parts are taken from SIM_OBJ, not from the archive: everything in them is defined there.
$(SIM): $(SIM_OBJ) $(LIBCORE) $(LIBMODEL)
	$(call say,LD,$@)
	$(Q)$(CC) $(LDFLAGS) -Wl,--wrap=ring_build,--wrap=store_fence,--wrap=evicted_put,--wrap=shard_apply \
	  -o $@ $(SIM_OBJ) $(LIBCORE) $(LIBMODEL) $(LIBCORE) $(CORE_LIBS)

# The unit test of what judges histories.
$(BUILD)/tests/unit/test_linear: $(BUILD)/obj-sim/tests/sim/linear.o

SEED ?= $(shell date +%s)
N ?= 1000

sim: $(SIM) ## one simulated cluster run, traced step by step: SEED=
	@$(SIM) seed $(SEED) -v

sim-many: $(SIM) ## N (1000) simulated runs, each with different faults, starting at SEED
	@scripts/keep sim-many $(N) $(SIM) many $(SEED) $(N)

sim-copies: $(SIM) ## one run with replication: SEED=
	@$(SIM) copies $(SEED) -v

sim-witness: $(SIM) ## one run with two replicating nodes and a witness: SEED=
	@$(SIM) witness $(SEED) -v

sim-replicas: $(SIM) ## one run with replication, stores and clients: SEED=; for N seeds use `build/release/sim replicas SEED N`
	@$(SIM) replicas $(SEED) -v

sim-transactions: $(SIM) ## transfers between accounts under the faults of sim-stalls: SEED=
	@$(SIM) transactions $(SEED) -v

sim-pubsub: $(SIM) ## publishers, subscribers and expiring keys under the faults of sim-stalls: SEED=
	@$(SIM) pubsub $(SEED) -v

sim-queues: $(SIM) ## producers, blocking pops and full nodes under the faults of sim-stalls: SEED=
	@$(SIM) queues $(SEED) -v

sim-feeds: $(SIM) ## Redis streams, readers and groups under the faults of sim-databases, with unequal clocks: SEED=
	@$(SIM) feeds $(SEED) -v

sim-databases: $(SIM) ## FLUSHDB under the faults of sim-stalls (even seeds) or sim-power (odd ones): SEED=
	@$(SIM) databases $(SEED) -v

sim-collections: $(SIM) ## collections in tiny pages under the faults of sim-databases, also in full caches: SEED=
	@$(SIM) collections $(SEED) -v

sim-patches: $(SIM) ## patches that meet repeats, evictions, checkpoints, damage or an earlier release: SEED=
	@$(SIM) patches $(SEED) -v

sim-steps: $(SIM) ## long steps under the faults of sim-stalls, also with eviction or flushes: SEED=
	@$(SIM) steps $(SEED) -v

sim-groups: $(SIM) ## steps of thousands of keys under stalls, two deaths in a row, or power loss: SEED=
	@$(SIM) groups $(SEED) -v

sim-dates: $(SIM) ## fields that expire under the faults of sim-databases, with unequal clocks: SEED=
	@$(SIM) dates $(SEED) -v

sim-strings: $(SIM) ## strings of about 1 MiB under the faults of sim-databases, also in full caches: SEED=
	@$(SIM) strings $(SEED) -v

sim-stalls: $(SIM) ## whole nodes that stall, restart and lose links, without data loss; odd seeds fill the caches: SEED=
	@$(SIM) stalls $(SEED) -v

sim-stalls-many: $(SIM) ## N (1000) sim-stalls runs, starting at SEED
	@scripts/keep sim-stalls-many $(N) $(SIM) stalls $(SEED) $(N)

sim-power: $(SIM) ## whole nodes with disks that lose power, are killed and are stopped; odd seeds fill the caches: SEED=
	@$(SIM) power $(SEED) -v

sim-volumes: $(SIM) ## whole nodes that come back late, or with empty or earlier volumes: SEED=
	@$(SIM) volumes $(SEED) -v

sim-power-many: $(SIM) ## N (1000) sim-power runs, starting at SEED
	@scripts/keep sim-power-many $(N) $(SIM) power $(SEED) $(N)

sim-versions: $(SIM) ## a cluster moves to version 2 of its topology table and back, without data loss: SEED=
	@$(SIM) versions $(SEED) -v

sim-traffic: $(SIM) ## one run with stores and client operations, traced step by step: SEED=
	@$(SIM) traffic $(SEED) -v

sim-streams: $(SIM) ## like sim-traffic, with Redis and memcached clients over TCP as well: SEED=
	@$(SIM) streams $(SEED) -v

sim-mutants: $(SIM) ## every deliberate protocol bug must be found by the simulator
	@scripts/keep sim-mutants - scripts/run-mutants $(SIM)

sim-promises: $(SIM) ## detection times, restarts, 24 simulated hours at 20 % loss
	@scripts/keep sim-promises - $(SIM) promises $(SEED) long

sim-short: $(SIM) ## fixed seeds with replicas, stalls and power loss, as in `make test`
	@scripts/run-sim $(SIM) short

sim-long: $(SIM)
	@scripts/run-sim $(SIM) long

sim-test: sim-short sim-long ## the simulator's regression runs: fixed seeds, then new ones for SIM_SECONDS (15)
