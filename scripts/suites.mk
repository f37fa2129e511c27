# Which suites `make test` and the parts of `make test-long` run, and in which order.
#
# The syntax is that of scripts/run-all: the targets behind a + get only the processor time that the others leave.
# That suits compilers and simulators, but no test with a time limit.

NEED_ROOT := soak-slice chaos-slice test-cluster drill-slice drill-upgrade drills-pci-slice
RUN_ALL := NEED_ROOT='$(NEED_ROOT)' scripts/run-all
system_files = $(foreach name,$(1),$(or $(filter %/test_$(name).py,$(SYSTEM)),tests/system/test_$(name).py))

# --- make test ----------------------------------------------------------------------

# If this takes too long, move other tests to `make test-long`. The suites essentials and asan-unit must stay.
SUITES := programs \
  essentials,system-short,differential,python,dpdk,containers-slice+sim-short+check-static+asan-programs \
  asan-unit
ESSENTIALS := $(call system_files,essentials)
SYSTEM_SHORT := $(call system_files,api auth backup cli clients_table cluster collections config consistency \
  data_path durable footprint full_cache hashes library memcached cluster_persistence passwords persistence secrets \
  sockets sockets_start tcp thin tracking databases eviction lists stream_type long_replies pubsub releases scripts \
  tls transactions writers logins reference readme refusals any_node users users_commands users_peers redis_flags \
  sealed patches nic_server incident busy keyless_transactions command_order migrate_safety sentinel boot_ids \
  large_elements large_messages large_items large_jobs budgets empty_key setup manual doors import redis_files \
  safe_cluster memcached_datagrams)

test: ## what CI runs, with fixed seeds; up to 25 minutes
	@scripts/deps test
	@TEST_TIMED=no TEST_LONG=no $(RUN_ALL) $(SUITES)

programs: $(call needs,$(SYSTEM_SHORT) tests/differential/ tests/python/)

# No marker leaves one of these out.
essentials: $(call needs,$(ESSENTIALS))
	@TEST_TIMED= TEST_LONG= $(PYTEST) $(ESSENTIALS)

# pytest exits with 5 if no test is selected, and `make test` may leave out all that must run alone.
system-short: $(call needs,$(SYSTEM_SHORT))
	@status=0; $(PYTEST_PARALLEL) $(SYSTEM_SHORT) -m 'not timed and not alone' || status=1; \
	  $(PYTEST) $(SYSTEM_SHORT) -m 'not timed and alone' || [ $$? = 5 ] || status=1; exit $$status

# --- make test-long -----------------------------------------------------------------

SUITES_0 := system-0+analyze-0 soak-slice test-cluster chaos-slice drill-slice+drills-pci-slice drill-upgrade \
  check-checks
SUITES_1 := system-1+sim-long+tcp-sim-test+analyze-1 system-short
SUITES_2 := system-2+fuzz-programs+race-programs+analyze-2 fuzz-slice race tiny-pages long-steps
SUITES_3 := system-3+dev-programs+asan-programs+asan-dpdk-programs+analyze-3 system-timed new-seeds \
  late-commits release-unit asan-unit asan-dpdk-cli arm64

SYSTEM_0 := $(call system_files,install packages dist)
SYSTEM_1 := $(call system_files,bench bench_guard bench_peers chaos clients_cluster clients_memcached clients_tcp \
  clients_redis offload)
SYSTEM_3 := $(call system_files,debian_13 oracles tour upkeep witness)
# All others, so that no new file is left out.
SYSTEM_2 := $(filter-out $(SYSTEM_SHORT) $(SYSTEM_0) $(SYSTEM_1) $(SYSTEM_3),$(SYSTEM))

ALL_PARTS := 0 1 2 3
PARTS := $(or $(PART),$(ALL_PARTS))

test-long: ## the other tests, with new seeds; PART=0 to 3 runs a quarter
	$(if $(filter-out $(ALL_PARTS),$(PARTS)),$(error there is no PART '$(PART)'; use one of: $(ALL_PARTS)))
	@scripts/deps test
	@TEST_SEED=$${TEST_SEED:-$$(shuf -n 1 -i 1-999999999)} \
	  $(RUN_ALL) long-programs $(foreach part,$(PARTS),$(SUITES_$(part)))

# Built first, because targets that run side by side must not build the same files.
long-programs: $(call needs,$(foreach part,$(PARTS),$(SYSTEM_$(part))))

$(foreach part,$(ALL_PARTS),$(eval system-$(part): $(call needs,$(SYSTEM_$(part)))))
.PHONY: $(ALL_PARTS:%=system-%)
$(ALL_PARTS:%=system-%): system-%:
	@$(PYTEST) $(SYSTEM_$*)

.PHONY: $(ALL_PARTS:%=analyze-%)
$(ALL_PARTS:%=analyze-%): analyze-%:
	@SLIPRING_ANALYZER_PART=$* $(MAKE) --no-print-directory analyze

# The next two run what `make test` leaves out of its suites: timed tests, and other seeds.
system-timed: $(call needs,$(SYSTEM_SHORT))
	@$(PYTEST) $(SYSTEM_SHORT) -m timed

new-seeds:
	@status=0; for suite in unit python differential; do \
	  SUITE=$$suite $(MAKE) --no-print-directory FLAVOUR=dev $$suite || status=1; done; exit $$status

release-unit:
	@$(MAKE) --no-print-directory FLAVOUR=release unit

dev-programs:
	@$(MAKE) --no-print-directory FLAVOUR=dev all unit-programs
