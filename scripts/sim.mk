# The simulator: tests/sim, and the parts of lib that have deliberate bugs, compiled so that these can be switched on.

SIM := $(BUILD)/sim
SIM_OBJ := $(patsubst %.c,$(BUILD)/obj-sim/%.o,$(wildcard $(patsubst %,lib/%/*.c,cluster replication link forward serve node) \
  lib/serve/*/*.c lib/serve/*/*/*.c lib/store/hold.c \
  $(filter-out $(patsubst %,lib/log/%.c,aside directory files reserve),$(wildcard lib/log/*.c)) \
  tests/sim/*.c tests/sim/*/*.c))

$(BUILD)/obj-sim/%.o: %.c
	$(call say,CC,$<)
	$(folder)
	$(Q)$(CC) $(CFLAGS) -I. -DMUTATIONS -MMD -MP -c $< -o $@

# These parts are taken from SIM_OBJ, not from the archive: everything in them is defined there.
$(SIM): $(SIM_OBJ) $(LIBCORE) $(LIBMODEL)
	$(call say,LD,$@)
	$(Q)$(CC) $(LDFLAGS) -Wl,--wrap=ring_build,--wrap=store_fence,--wrap=evicted_put,--wrap=shard_apply \
	  -Wl,--wrap=repl_record_compose -o $@ $(SIM_OBJ) $(LIBCORE) $(LIBMODEL) $(LIBCORE) $(CORE_LIBS)

# The unit test of what judges histories.
$(BUILD)/tests/unit/test_linear: $(BUILD)/obj-sim/tests/sim/checkers/linear.o

SEED ?= $(shell date +%s)
N ?= 1000
KIND ?= membership

sim: $(SIM) ## a simulated cluster: KIND=stalls SEED=7, or N=20 seeds
	@$(SIM) $(KIND) $(SEED) $(if $(filter file,$(origin N)),-v,$(N))

sim-mutants: $(SIM) ## every deliberate protocol bug must be found by the simulator
	@scripts/run-mutants $(SIM)

sim-promises: $(SIM) ## detection times, restarts, 24 simulated hours at 20 % loss
	@$(SIM) promises $(SEED) long

sim-short: $(SIM) ## fixed seeds with replicas, stalls and power loss, as in `make test`
	@scripts/run-sim $(SIM) short

sim-long: $(SIM)
	@scripts/run-sim $(SIM) long

sim-test: sim-short sim-long ## the simulator's regression runs: fixed seeds, then new ones for SIM_SECONDS (15)
