# The simulator: tests/sim, and the parts of lib that have deliberate bugs, compiled so that these can be switched on.

SIM := $(BUILD)/sim
SIM_OBJ := $(patsubst %.c,$(BUILD)/obj-sim/%.o,$(wildcard $(patsubst %,lib/%/*.c,cluster replication link forward serve node) tests/sim/*.c))

$(BUILD)/obj-sim/%.o: %.c
	$(call say,CC,$<)
	$(folder)
	$(Q)$(CC) $(CFLAGS) -I. -DMUTATIONS -MMD -MP -c $< -o $@

# These parts are taken from SIM_OBJ, not from the archive: everything in them is defined there.
$(SIM): $(SIM_OBJ) $(LIBCORE) $(LIBMODEL)
	$(call say,LD,$@)
	$(Q)$(CC) $(LDFLAGS) -Wl,--wrap=ring_build,--wrap=store_fence -o $@ $(SIM_OBJ) $(LIBCORE) $(LIBMODEL) $(LIBCORE) $(CORE_LIBS)

# The unit test of what judges histories.
$(BUILD)/tests/unit/test_linear: $(BUILD)/obj-sim/tests/sim/linear.o

SEED ?= $(shell date +%s)
N ?= 1000

sim: $(SIM) ## one simulated cluster run, told step by step: SEED=
	@$(SIM) seed $(SEED) -v

sim-many: $(SIM) ## N (1000) simulated runs, each with faults of its own, from SEED on
	@scripts/keep sim-many $(N) $(SIM) many $(SEED) $(N)

sim-copies: $(SIM) ## one in which slots have copies: SEED=
	@$(SIM) copies $(SEED) -v

sim-witness: $(SIM) ## one in which a node only votes, so that two others can keep copies: SEED=
	@$(SIM) witness $(SEED) -v

sim-replicas: $(SIM) ## with copies, stores and clients: SEED=; N seeds from SEED on with `build/release/sim replicas SEED N`
	@$(SIM) replicas $(SEED) -v

sim-stalls: $(SIM) ## whole nodes that stall, restart and lose links, and may lose nothing; odd seeds fill the caches: SEED=
	@$(SIM) stalls $(SEED) -v

sim-stalls-many: $(SIM) ## N (1000) of these, from SEED on
	@scripts/keep sim-stalls-many $(N) $(SIM) stalls $(SEED) $(N)

sim-versions: $(SIM) ## a cluster moves to version 2 of its table and back, and may lose nothing: SEED=
	@$(SIM) versions $(SEED) -v

sim-traffic: $(SIM) ## the same with stores and operations on top, told step by step: SEED=
	@$(SIM) traffic $(SEED) -v

sim-streams: $(SIM) ## that with Redis and memcached clients on connections as well: SEED=
	@$(SIM) streams $(SEED) -v

sim-mutants: $(SIM) ## every deliberate protocol bug must be found by the simulator
	@scripts/keep sim-mutants - scripts/run-mutants $(SIM)

sim-promises: $(SIM) ## detection times, restarts, 24 simulated hours at 20 % loss
	@scripts/keep sim-promises - $(SIM) promises $(SEED) long

sim-test: $(SIM) ## what `make test` runs of the simulator: fixed seeds, then new ones for SIM_SECONDS (120)
	@scripts/run-sim $(SIM)
