# Slipring. `make help` lists the everyday targets, and `make help-all` the others too.

# What is installed or measured is tuned, which takes three passes of the compiler. Everything else takes one.
TUNED_GOALS := install bench bench-cluster bench-programs test-long drills
export FLAVOUR ?= $(if $(filter $(TUNED_GOALS),$(MAKECMDGOALS)),tuned,release)
# Builds for different CPUs need folders of their own.
OUT := build
BUILD := $(OUT)/$(FLAVOUR)
FLAVOURS := release tuned dev asan tsan fuzz cover profile train
$(if $(filter $(FLAVOUR),$(FLAVOURS)),,$(error there is no FLAVOUR '$(FLAVOUR)'; use one of: $(FLAVOURS)))
# Tests, the lab and the other scripts take their programs from here.
export SLIPRING_BUILD := $(abspath $(BUILD))
Q := $(if $(V),,@)
# What is made, and a folder for it. Make does both itself: a process each for every file were a tenth of a build.
say = $(if $(V),,$(info $()  $(1)	$(2)))
folder = $(if $(MADE_$(@D)),,$(eval MADE_$(@D) := yes)$(shell mkdir -p $(@D)))

VERSION := $(shell sed -n 's/^.define SLIPRING_VERSION "\(.*\)"/\1/p' lib/base/release.h)
# A copy of the sources has no .git, but may lie below another checkout. Whoever builds one passes COMMIT.
ifeq ($(origin COMMIT),undefined)
  COMMIT := $(if $(wildcard .git),$(shell git describe --always --abbrev=8 --dirty=-modified --exclude='*' 2>/dev/null))
endif
ROOT := $(filter 0,$(shell id -u))
ifeq ($(MAKELEVEL)$(findstring -j,$(MAKEFLAGS)),0)
  MAKEFLAGS += -j$(shell nproc)
endif
# A cross build names the prefix of its tools, such as aarch64-linux-gnu-, and the folder with the other's libraries.
CROSS ?=
SYSROOT ?=
CC := $(CROSS)gcc
CLANG := clang-22
# scripts/toolchain puts GCC and Node.js there if the system's are too old.
TOOLCHAIN := $(CURDIR)/build/toolchain/bin
export PATH := $(if $(findstring $(TOOLCHAIN):,$(PATH)),,$(TOOLCHAIN):)$(PATH)
STANDARD := gnu23
PKG_CONFIG := $(if $(SYSROOT),PKG_CONFIG_SYSROOT_DIR=$(SYSROOT) \
  PKG_CONFIG_LIBDIR=$(SYSROOT)/usr/lib/$(CROSS:-=)/pkgconfig:$(SYSROOT)/usr/share/pkgconfig) pkg-config
ARM := $(filter aarch64%,$(or $(CROSS),$(shell uname -m)))
MARCH ?= $(if $(ARM),armv8-a+crc,x86-64-v3)
# The code takes char to be signed, as it is on x86. ARM's atomic instructions are used where the CPU has them.
TARGET_FLAGS := $(if $(ARM),-fsigned-char -moutline-atomics) $(if $(SYSROOT),--sysroot=$(SYSROOT))
PREFIX ?= /usr/local
LIBDIR ?= $(PREFIX)/lib
# Warnings are errors with CI's compiler only, and never for the goals of users. WERROR=1 or WERROR= overrides that.
WERROR ?= $(if $(filter run cluster install install-client,$(MAKECMDGOALS)),,$(filter 16 16.%,$(shell \
  PATH='$(PATH)' $(CC) -dumpversion 2>/dev/null)))
export WERROR := $(WERROR)
WARN := -Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wpointer-arith -Wvla $(if $(WERROR),-Werror)
# Copies and clears are libc's or written out: what GCC puts in their place for a generic x86-64, rep movs and rep stos, takes longer
# to begin than a hundred bytes take.
STRINGS := $(if $(ARM),,-mstringop-strategy=libcall)
OPT := -O3 $(STRINGS)
SAN :=
LTO :=
LINKER :=
ifeq ($(FLAVOUR),release)
  OPT := -O2 -g1 $(STRINGS) -fno-semantic-interposition
endif
# lld links the unit tests' many programs faster than ld.
ifeq ($(FLAVOUR),asan)
  CC := $(CLANG)
  OPT := -O1 -g1 -fno-omit-frame-pointer
  SAN := -fsanitize=address,undefined -fno-sanitize-recover=undefined
  LINKER := -fuse-ld=lld
  # Clearing the shadow of a large buffer by mmap() costs a page fault for each page again.
  export ASAN_OPTIONS ?= clear_shadow_mmap_threshold=1000000000
endif
ifeq ($(FLAVOUR),tsan)
  CC := $(CLANG)
  OPT := -O1 -g1 -fno-omit-frame-pointer
  SAN := -fsanitize=thread
endif
ifeq ($(FLAVOUR),fuzz)
  CC := $(CLANG)
  OPT := -O1 -g1 -fno-omit-frame-pointer
  SAN := -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=undefined
endif
ifeq ($(FLAVOUR),train)
  SAN := -fprofile-generate
endif
ifeq ($(FLAVOUR),profile)
  OPT := -O3 $(STRINGS) -fno-omit-frame-pointer
endif
# slipringd and the benchmarks are optimized as a whole; tests are linked of the same objects, which are machine code as well.
ifneq ($(filter tuned profile,$(FLAVOUR)),)
  LTO := -flto=auto -ffat-lto-objects
endif
# The development build: little optimization, so that a change is rebuilt in seconds.
ifeq ($(FLAVOUR),dev)
  OPT := -O1 -g1
  CFLAGS_tests_unit := -O0
endif
ifeq ($(FLAVOUR),cover)
  OPT := -O0
  SAN := --coverage
endif
# Objects for the shared library are compiled apart where that costs speed, else all are as it needs them.
PIC := $(if $(filter tuned profile train,$(FLAVOUR)),,-fPIC)
# Asked for once, and only by what needs it: `make run` may have to install pkg-config first.
DPDK_CFLAGS = $(eval DPDK_CFLAGS := $$(shell $(PKG_CONFIG) --cflags libdpdk | sed 's/-march=[^ ]*//; s/-I/-isystem /g'))$(DPDK_CFLAGS)
# Debian's libraries are where the compiler and the loader look. Elsewhere, pkg-config may know other folders.
ifneq ($(if $(SYSROOT),,$(PKG_CONFIG_PATH)$(if $(wildcard /etc/debian_version),,other)),)
  FOUND_HEADERS := $(patsubst -I%,-idirafter %,$(shell scripts/deps --flags I))
  FOUND_LIBRARIES := $(foreach flag,$(shell scripts/deps --flags L),$(flag) -Xlinker -rpath=$(flag:-L%=%))
endif
# Fused multiplications would round otherwise than Redis does, in scores and distances.
# A packager's own flags go into EXTRA_CFLAGS and EXTRA_LDFLAGS. They come last, and so they win.
CFLAGS := -std=$(STANDARD) -g $(OPT) $(LTO) $(PIC) -march=$(MARCH) $(TARGET_FLAGS) $(WARN) $(SAN) \
  -ffile-prefix-map=$(CURDIR)/= -pipe -fno-strict-aliasing -ffp-contract=off -D_GNU_SOURCE -Ilib \
  $(FOUND_HEADERS) $(EXTRA_CFLAGS)
# Not every GCC has these defaults. Without them, the daemon needs libraries that it does not use, and a package's
# debug symbols cannot be found.
LINK_DEFAULTS := -Wl,--build-id $(if $(SAN),,-Wl,--as-needed)
LDFLAGS := $(TARGET_FLAGS) $(LINK_DEFAULTS) $(SAN) $(LINKER) $(if $(LTO),-fno-lto) $(FOUND_LIBRARIES) $(EXTRA_LDFLAGS)
# -w: each file was warned of by itself.
LDFLAGS_WHOLE := $(TARGET_FLAGS) $(LINK_DEFAULTS) $(SAN) $(LTO) $(FOUND_LIBRARIES) $(EXTRA_LDFLAGS) $(if $(LTO),-w)

include scripts/build.mk
include scripts/train.mk
include scripts/client.mk
include scripts/install.mk

.DEFAULT_GOAL := help

# What is not installed is named before a compiler stumbles over it. `make run` and `make test` install it.
ifeq ($(MAKELEVEL),0)
  GROUP := $(if $(filter check t,$(MAKECMDGOALS)),test,$(if $(filter all install,$(MAKECMDGOALS)),build))
  LACKS := $(if $(GROUP),$(shell scripts/deps --lacks $(GROUP) $(if $(filter install,$(MAKECMDGOALS)),scdoc)))
  $(if $(LACKS),$(error $(LACKS). This installs all that is missing (as root): scripts/deps $(GROUP)))
endif

EVERYDAY := run cluster stop all client install install-client deb dist image t check test test-long sim chaos bench fmt clean help-all
describe = awk -F':.*$(HASHES) ' '/^($(1)):.*$(HASHES) /{printf "  %-14s %s\n", $$1, $$2}' Makefile scripts/*.mk
HASHES := \#\#

help:
	@$(foreach target,$(EVERYDAY),$(call describe,$(target));)
	@echo
	@echo "  V=1 shows commands; FLAVOUR=tuned|dev|asan|tsan builds into build/FLAVOUR"

help-all: ## list all targets, also those of single suites and drills
	@$(call describe,[a-z0-9-]+)

# Only programs that have sources.
PROGRAMS := $(foreach p,slipringd slipring,$(if $(wildcard app/$(p)/*.c),$(BUILD)/$(p)))

all: $(PROGRAMS) ## build the daemon and the CLI

# --- see it run ---------------------------------------------------------------------

# Only root can make the lab. Other users get nodes on the kernel's sockets.
NAME_BUILD := $(if $(filter-out build/release,$(BUILD)),echo "First: export SLIPRING_BUILD=$(SLIPRING_BUILD)")

run: ## install what is missing, build, and start one node
	@scripts/deps build
	@$(MAKE) --no-print-directory -s all
ifeq ($(ROOT),)
	@scripts/local-nodes up
else
	@scripts/deps redis-cli || true
	@scripts/lab up
	@echo
	@$(NAME_BUILD)
	@echo "Try:   scripts/lab exec slipring set greeting hello"
	@echo "       scripts/lab exec slipring get greeting"
	@echo "       scripts/lab exec slipring stats"
	@echo "       curl -H 'Authorization: Bearer dev-token' http://127.0.0.1:8081/v1/cache/greeting"
	@command -v redis-cli >/dev/null || echo "       After you have installed redis-cli:"
	@echo "       redis-cli -p 16379 get greeting            (from the host through a slow relay; memcached: port 21211)"
	@echo "       scripts/lab exec redis-cli -h n1 get greeting"
	@echo "Then:  scripts/lab logs -f n1, scripts/lab status, make stop"
endif

NODES ?= 5
cluster: ## the same with NODES (5), RF (3) copies, WRITERS (one or all)
	$(if $(filter-out one all,$(WRITERS)),$(error WRITERS is '$(WRITERS)'; use one or all))
	@scripts/deps build
	@$(MAKE) --no-print-directory -s all
ifeq ($(ROOT),)
	@scripts/local-nodes up $(NODES) $(or $(RF),3) $(WRITERS)
else
	@scripts/lab up --cluster --nodes $(NODES) --rf $(or $(RF),3) --persistence batch $(WRITERS:%=--writers %)
	@echo
	@$(NAME_BUILD)
	@echo "Try:   TOKEN=dev-token"
	@echo "       curl -H \"Authorization: Bearer \$$TOKEN\" -X PUT --data 'world' http://localhost:8081/v1/cache/greeting"
	@echo "       curl -H \"Authorization: Bearer \$$TOKEN\" http://localhost:808$(NODES)/v1/cache/greeting"
	@echo "       curl -H \"Authorization: Bearer \$$TOKEN\" http://localhost:9081/cluster/status"
	@echo "       scripts/lab exec slipring status"
	@echo "       scripts/lab kill n3 -9; scripts/lab start n3; scripts/lab add n$$(($(NODES) + 1))"
	@echo "Then:  scripts/lab logs -f n1, scripts/lab status, make stop; doc/start/TOUR.md shows more"
	@echo "       make stop keeps the data, and scripts/lab down --wipe deletes it"
endif

stop: ## stop these nodes; a cluster keeps its data
	@$(if $(ROOT),scripts/lab,scripts/local-nodes) down

# --- tests --------------------------------------------------------------------------

SYSTEM := $(sort $(wildcard tests/system/test_*.py tests/system/*/test_*.py))
include scripts/sim.mk
include scripts/tcp.mk
include scripts/container.mk
include scripts/needs.mk
include scripts/suites.mk
CHECKS := layers purity length headers docs words requirements lint
PYTEST := env PYTHONHASHSEED=0 /usr/bin/python3 -B -m pytest -q -p no:cacheprovider
# For tests that mostly wait. Each file stays in one process, so that its tests share fixtures and keep their order.
PYTEST_JOBS ?= 3
PYTEST_PARALLEL := $(PYTEST) -n $(PYTEST_JOBS) --dist loadfile

# Its parts run side by side and print when they end. The purity check reads the objects of the chosen build.
check: ## the fast checks: source rules, unit tests and thread roles
	@$(MAKE) --no-print-directory -s -k -Orecurse FLAVOUR=dev check-unit check-roles check-rules check-checks

reference: all ## write the generated pages of doc/reference again
	@SLIPRING_BUILD=$(BUILD) scripts/reference

check-static:
	@$(MAKE) --no-print-directory -s -k -Orecurse FLAVOUR=release check-roles check-rules

check-rules: pure $(BUILD)/gen/pmds.def
	@SLIPRING_PURE=$(BUILD)/obj/lib scripts/run-checks $(CHECKS)

# The tests of the checks, and of the suites themselves.
check-checks:
	@$(PYTEST) tests/checks

check-roles: roles

analyze: $(BUILD)/gen/pmds.def ## clang's path-sensitive analyzer on the new C files that have not passed it yet
	@scripts/run-checks analyzer

check-unit: $(UNIT)
	@SUITE=unit TEST_JOBS=4 scripts/run-tests $(UNIT)

unit: $(UNIT) ## unit tests, three programs at a time (TEST_JOBS)
	@TEST_JOBS=$${TEST_JOBS:-3} scripts/run-tests $(UNIT)
	@$(if $(SAN),,scripts/threaded --verify $(UNIT))

dpdk: $(DPDK_TESTS) ## tests of the code that uses DPDK: lib/io and the leaf files of lib/LAYERS
	@scripts/run-tests $(DPDK_TESTS)

differential: $(call needs,tests/differential/) ## replies compared with memcached's and Redis', byte for byte
	@$(PYTEST_PARALLEL) tests/differential

tiny-pages: $(call needs,tests/differential/) ## the comparisons with Redis again, with every collection in 64-byte pages
	@SLIPRING_TEST_PAGE_SIZE=64 $(PYTEST) tests/differential -k 'not memcached'

long-steps: $(call needs,tests/differential/) ## the comparisons with Redis again, with nearly every step as a long one
	@SLIPRING_TEST_ATTEMPT_WORK=600 $(PYTEST_PARALLEL) tests/differential -k 'not memcached and not whole'

LATE := $(patsubst %,$(BUILD)/tests/unit/test_%,conversation memcached_conversation serve stream stream_cluster)
late-commits: export SLIPRING_TEST_COMMIT_DELAY := 3
late-commits: $(LATE) $(DIFFERENTIAL) $(LOOPBACK_NODE) $(SIM) ## protocol and differential tests again, with commits delayed as by replication
	@scripts/run-tests $(LATE)
	@$(SIM) streams 200000 10
	@$(PYTEST) tests/differential --conversations 20 -k 'three_workers and not long and not connections_end'

python: $(call needs,tests/python/) ## tests of the Python package and of the command line client
	@$(PYTEST_PARALLEL) tests/python

python-cli: $(BUILD)/slipring $(LOOPBACK_NODE)
	@$(PYTEST) tests/python -k 'test_cli or test_connections'

asan: ## unit, DPDK and command line tests, and many connections, under address and undefined-behaviour sanitizers
	@$(MAKE) --no-print-directory asan-unit
	@$(MAKE) --no-print-directory asan-dpdk-cli

asan-programs:
	@$(MAKE) --no-print-directory FLAVOUR=asan unit-programs

asan-unit:
	@$(MAKE) --no-print-directory FLAVOUR=asan unit

asan-dpdk-programs:
	@$(MAKE) --no-print-directory FLAVOUR=asan dpdk-programs $(OUT)/asan/slipring

asan-dpdk-cli:
	@$(MAKE) --no-print-directory FLAVOUR=asan dpdk
	@$(MAKE) --no-print-directory FLAVOUR=dev $(OUT)/dev/libslipring.so.0
	@SLIPRING_LIBRARY=$(OUT)/dev/libslipring.so.0 $(MAKE) --no-print-directory FLAVOUR=asan python-cli

# Of the unit tests those that start threads: in one thread there is no race to find.
race: ## multi-threaded worker and unit tests, under the thread sanitizer
	@$(MAKE) --no-print-directory race-workers
	@$(MAKE) --no-print-directory race-unit

race-workers:
	@$(MAKE) --no-print-directory FLAVOUR=tsan race-run

race-unit:
	@$(MAKE) --no-print-directory FLAVOUR=tsan unit UNIT="$$(scripts/threaded build/tsan)"

race-programs:
	@$(MAKE) --no-print-directory FLAVOUR=tsan $(RACE_WORKERS:$(BUILD)/%=$(OUT)/tsan/%) \
	  $$(scripts/threaded $(OUT)/tsan)

unit-programs: $(UNIT) $(LOOPBACK_NODE)
dpdk-programs: $(DPDK_TESTS)

RACE_WORKERS := $(RACE) $(BUILD)/tests/dpdk/test_store_race
race-run: $(RACE_WORKERS)
	@scripts/run-tests $^

FUZZ_SECONDS ?= 60
fuzz: ## each fuzz target for FUZZ_SECONDS (60)
	@$(MAKE) --no-print-directory FLAVOUR=fuzz fuzz-run

fuzz-run: $(FUZZERS)
	@scripts/run-fuzz $(FUZZ_SECONDS) $(FUZZERS)

fuzz-programs:
	@$(MAKE) --no-print-directory FLAVOUR=fuzz $(FUZZERS:$(BUILD)/%=$(OUT)/fuzz/%)

fuzz-slice:
	@$(MAKE) --no-print-directory FUZZ_SECONDS=2 fuzz

system: $(call needs,$(SYSTEM)) ## all tests with real nodes; those in the lab need root
	@$(PYTEST) tests/system

test-cluster: all ## two scripts against a fresh cluster: its HTTP API, and recovery from a killed node
	@scripts/tests/run

# Debian's GCC for arm64 does not know C23, so it only lends clang its linker and its runtime library.
ARM64 := OUT=$(OUT)/arm64 CROSS=aarch64-linux-gnu- SYSROOT=$(abspath $(OUT))/arm64/root FLAVOUR=dev \
  CC='$(CLANG) --target=aarch64-linux-gnu --gcc-toolchain=/usr'
$(OUT)/arm64/root/complete: scripts/deps scripts/arm64-root
	@scripts/arm64-root $(@D)

arm64-programs: $(OUT)/arm64/root/complete
	@$(MAKE) --no-print-directory $(ARM64) all client unit-programs

arm64: all $(CLIENT_SO) arm64-programs ## cross-build for arm64, and run its unit tests and a node under qemu-user
	@scripts/emulate-arm64 $(OUT)/arm64
	@status=0; SUITE=arm64 TEST_TIMED=no TEST_LONG=no TEST_JOBS=2 TEST_TIMEOUT=1200 \
	  scripts/run-tests $(UNIT:$(BUILD)/%=$(OUT)/arm64/emulated/%) || status=1; \
	  SLIPRING_ARM64=$(abspath $(OUT))/arm64/emulated $(PYTEST) tests/system/tools/test_arm64.py && exit $$status

drill: all $(CLIENT_SO) ## fault drills on a cluster: kill, stop, partition, loss, attacks; NAME=kill runs one
	@scripts/drill $(or $(NAME),all)

drill-slice: all $(CLIENT_SO)
	@scripts/drill slice

drill-upgrade: all $(CLIENT_SO) ## rolling upgrades and downgrades under load, with the latest release or RELEASE=commit
	@set -e; SLIPRING_BEFORE=$$(scripts/build-release $(RELEASE)); SLIPRING_TOO_OLD=$$(scripts/build-release b9634ef2); \
	  export SLIPRING_BEFORE SLIPRING_TOO_OLD; scripts/drill upgrade downgrade; $(PYTEST) tests/system/cluster/test_level_11.py

pure: $(call obj,$(pure_src))

roles: ## check which thread calls which function, with clang's thread-safety analysis
	@scripts/run-checks roles

cover: ## line coverage of the unit and DPDK tests
	@$(MAKE) --no-print-directory FLAVOUR=cover unit
	@$(MAKE) --no-print-directory FLAVOUR=cover dpdk
	@lcov -q --capture --directory build/cover/obj --no-external --base-directory . --output-file build/cover/all.info
	@lcov -q --remove build/cover/all.info '*/tests/*' --output-file build/cover/lib.info
	@lcov --list build/cover/lib.info

# --- measuring ----------------------------------------------------------------------

profile: ## flame graph of a node under load: build/profile.svg
	@$(MAKE) --no-print-directory -s FLAVOUR=profile all
	@SLIPRING_BUILD=$(abspath $(OUT)/profile) scripts/profile

drills: all ## real PCI drivers in an emulated machine, and every drill of a cluster
	@scripts/deps drills
	@scripts/run-all drills-pci drills-service drills-archive drill

drills-pci: all $(CLIENT_SO)
	@scripts/drills/pci

drills-pci-slice: all $(CLIENT_SO)
	@scripts/drills/pci slice

drills-service: all
	@scripts/drills/service

drills-archive: all dist
	@scripts/drills/service build/dist/*.tar.gz

SOAK_SECONDS ?= 600
soak: all ## a node under load and random faults for SOAK_SECONDS (600); prints its seed
	@scripts/soak $(SOAK_SECONDS)

soak-slice: all
	@scripts/soak 10

CHAOS_SECONDS ?= 600
CHAOS_JOBS ?= 1
chaos: all client ## a real cluster under random faults for CHAOS_SECONDS (600)
	@scripts/chaos --seconds $(CHAOS_SECONDS) --jobs $(CHAOS_JOBS)

CHAOS_OUTAGES_SECONDS ?= 160
chaos-outages: all client ## the same in each persistence.mode, with outages of all nodes; CHAOS_OUTAGES_SECONDS (160)
	@scripts/chaos --seconds $(CHAOS_OUTAGES_SECONDS) --pieces 4 \
	  --jobs $(CHAOS_JOBS) --persistence off snapshot batch always

chaos-large: all client ## large writes in full nodes of unequal size, under each policy; CHAOS_SECONDS (600)
	@scripts/chaos --large-writes --seconds $(CHAOS_SECONDS) --pieces 6 --jobs $(CHAOS_JOBS)

ENDURANCE_SECONDS ?= 3600
endurance: all ## a full cluster under changing load for ENDURANCE_SECONDS (3600); its memory must stop growing
	@scripts/endurance --seconds $(ENDURANCE_SECONDS)

chaos-slice: all client
	@scripts/chaos --large-writes --seconds 45 --pieces 3
	@scripts/chaos --seconds 60 --pieces 2 --jobs 2 --transport card sockets --persistence none batch \
	  --eviction auto none --writers all
	@scripts/chaos --seconds 30 --writers one

# --- the rest -----------------------------------------------------------------------

fmt: ## format the lines that have changed since the last commit
	$(Q)git clang-format-22 --force --quiet --extensions c,h
	$(Q)git diff --stat

bench: ## all benchmarks, with their results in bench/history (root)
	@scripts/deps test
	@$(MAKE) --no-print-directory -s bench-programs
	@bench/run

bench-cluster: ## three nodes with many clients, compared with Redis and a replica (WAIT 1), about 4 min; keeps the results in bench/history (root)
	@scripts/deps test
	@$(MAKE) --no-print-directory -s bench-programs
	@bench/run clients

bench-programs: all $(CLIENT_SO) $(BENCHES) $(SIM)

clean: ## remove what was built
	$(Q)rm -rf build

# Whatever has a plain name is no file, though a folder may be called so.
.PHONY: $(shell sed -n 's/^\([a-z][a-z0-9-]*\):.*/\1/p' Makefile scripts/*.mk)
