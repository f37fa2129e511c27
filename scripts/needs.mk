# The programs that each test file needs, and `make t`, which builds only those.

# By folder, and in addition by file.
NEEDS_tests/differential/ := all $(DIFFERENTIAL) $(LOOPBACK_NODE)
NEEDS_tests/python/ := $(BUILD)/slipring $(CLIENT_SO) $(LOOPBACK_NODE)
NEEDS_tests/system/ := all $(CLIENT_SO)
NEEDS_tests/system/test_bench.py := bench-programs
NEEDS_tests/system/tools/test_bench_guard.py := $(BUILD)/bench/bench_pingpong
NEEDS_tests/system/tools/test_bench_peers.py := $(BUILD)/bench/bench_relay $(BUILD)/bench/bench_tap
NEEDS_tests/system/card/test_failing_card.py := $(FAILING_CARD)
NEEDS_tests/system/test_install.py := client
NEEDS_tests/system/test_library.py := $(EXAMPLES)
NEEDS_tests/system/card/test_offload.py := $(BUILD)/bench/bench_tap
NEEDS_tests/system/test_oracles.py := $(NEEDS_tests/differential/)
NEEDS_tests/system/tools/test_packages.py := client $(NEEDS_tests/differential/)

# $(call needs,FILE...). A test in C needs its own program.
needs = $(patsubst %.c,$(BUILD)/%,$(filter %.c,$(1))) \
  $(foreach f,$(1),$(NEEDS_tests/$(word 2,$(subst /, ,$(f)))/) $(NEEDS_$(f)))

t: ## build and run only the tests that match T=PATTERN
	@FLAVOUR=$(if $(filter file,$(origin FLAVOUR)),dev,$(FLAVOUR)) scripts/run-matching "$$T"

# scripts/run-matching sets MATCHING_FILES, and MATCHING_TESTS with one test on each line.
matching-%: programs = $(call needs,$(filter tests/$*/%.c,$(MATCHING_FILES)))
matching-%: $(call needs,$(MATCHING_FILES)) FORCE
	@$(if $(strip $(programs)),scripts/run-tests $(programs),\
	  printenv MATCHING_TESTS | grep '^tests/$*/' | xargs -d '\n' $(PYTEST))
