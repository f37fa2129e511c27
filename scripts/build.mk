# How things are compiled and linked; the Makefile says what.
# A lib folder becomes one archive; leaves (LAYERS) go into libleaf.a, their C11
# models (tests/model) into libmodel.a, and a program links one of the two.

LIBS := node log forward replication cluster link serve script net tcp proto pubsub insight acl rdb collection \
  store ring wire seal base
LEAVES := lib/store/hugemem.c lib/store/keymap_rte.c lib/store/arena.c lib/store/reclaim.c
MODELS := $(wildcard tests/model/*.c)

# A folder may have folders of its own.
in = $(wildcard $(1)/*.c $(1)/*/*.c $(1)/*/*/*.c)
pure_src := $(filter-out $(LEAVES),$(foreach l,$(LIBS),$(call in,lib/$(l))))
obj = $(patsubst %.c,$(BUILD)/obj/%.o,$(1))

LIBCORE := $(BUILD)/libcore.a
LIBLEAF := $(BUILD)/libleaf.a
LIBMODEL := $(BUILD)/libmodel.a
LIBIO := $(BUILD)/libio.a
LIBMACHINE := $(BUILD)/libmachine.a
LIBSOCK := $(BUILD)/libsock.a
LIBTLS := $(BUILD)/libtls.a
LIBCONTROL := $(BUILD)/libcontrol.a

# Parts of the daemon that need neither DPDK nor a network: unit tests link them, a fuzzer those that read settings.
SETTINGS := $(addprefix config/,value changes schema schema_yaml schema_print keys config defaults limits verify \
  print profile compared ports foreign_flags redis_conf redis_directives) $(addprefix core/,peer_text floor)
API := $(filter-out %/telemetry.c,$(wildcard app/slipringd/api/*.c))
PLAIN := $(API:app/slipringd/%.c=%) log notify watchdog busy usocket facts nic preflight supervise graceful_close reload config/secrets check_nic clock_file interface_lock memory rights segments \
  xdp_note config/keyfile config/compose_sockets config/doors config/user_keys config/users_file \
  logins refusals live users full_table \
  core/resolver core/replication_status worker/receive_health \
  worker/local persistence/status client_tls
LIBSETTINGS := $(BUILD)/libsettings.a
LIBPLAIN := $(BUILD)/libplain.a
$(LIBSETTINGS): $(call obj,$(SETTINGS:%=app/slipringd/%.c) lib/control/listen.c lib/sock/address.c \
  lib/machine/cgroup.c lib/machine/replace.c lib/machine/self.c lib/machine/sysfs.c lib/machine/user_dirs.c)
$(LIBPLAIN): $(call obj,$(PLAIN:%=app/slipringd/%.c))

$(LIBCORE): $(call obj,$(pure_src))
# Under the address sanitizer items come from malloc, which it watches.
$(LIBLEAF): $(call obj,$(if $(filter asan,$(FLAVOUR)),$(LEAVES:lib/store/arena.c=tests/model/arena.c),$(LEAVES)))
$(LIBMODEL): $(call obj,$(MODELS))
$(LIBIO): $(call obj,$(wildcard lib/io/*.c))
$(LIBSOCK): $(call obj,$(wildcard lib/sock/*.c))
$(LIBTLS): $(call obj,$(wildcard lib/tls/*.c))
$(LIBMACHINE): $(call obj,$(wildcard lib/machine/*.c))
$(LIBCONTROL): $(call obj,$(wildcard lib/control/*.c))

$(BUILD)/%.a:
	$(call say,AR,$@)
	$(folder)
	$(Q)rm -f $@ && $(CROSS)ar rcs $@ $^

$(BUILD)/obj/%.o: %.c
	$(call say,CC,$<)
	$(folder)
	$(Q)$(CC) $(CFLAGS) $(CFLAGS_$(subst /,_,$(<D))) $(COUNTS) -MMD -MP -c $< -o $@

# Which devices these drivers know, as they say themselves.
$(BUILD)/gen/pmds.def: scripts/pmds scripts/build.mk
	$(call say,GEN,$@)
	$(folder)
	$(Q)scripts/pmds $(DPDK_CARDS:%=$(DPDK_ARCHIVES)/librte_%.a) >$@.new && mv $@.new $@
$(BUILD)/obj/lib/machine/pmd.o: $(BUILD)/gen/pmds.def
CFLAGS_lib_machine = -I$(BUILD)/gen

# The live page is part of slipringd. Its folder is a prerequisite so that a deleted file is noticed.
PAGE := $(sort $(wildcard $(addprefix app/slipringd/page/*.,html css js svg)))
$(BUILD)/gen/page_files.o: scripts/embed-page app/slipringd/api/page.h app/slipringd/page $(PAGE)
	$(call say,GEN,$@)
	$(folder)
	$(Q)scripts/embed-page $(PAGE) >$(@:.o=.c) && $(CC) $(CFLAGS) -Iapp -c $(@:.o=.c) -o $@
$(LIBPLAIN) $(BUILD)/slipringd: $(BUILD)/gen/page_files.o

# The file changes only with the commit.
COMMIT_SOURCE := const char build_commit[] = "$(or $(COMMIT),unknown)";
$(BUILD)/gen/commit.c: FORCE
	$(folder)
	$(Q)echo '$(COMMIT_SOURCE)' | cmp -s - $@ || echo '$(COMMIT_SOURCE)' >$@
$(BUILD)/gen/commit.o: $(BUILD)/gen/commit.c
	$(Q)$(CC) $(CFLAGS) -fno-lto -c $< -o $@

# What compares and wipes secrets is compiled by itself: nothing is to be known of its callers.
CFLAGS_lib_seal = $(if $(LTO),-fno-lto)

# Test programs are linked without link-time optimization, so their objects need no intermediate code.
$(BUILD)/obj/tests/%.o: CFLAGS += $(if $(LTO),-fno-lto)
$(BUILD)/obj-sim/%.o: CFLAGS += $(if $(LTO),-fno-lto)

# Optimizing the unit tests takes longer than it saves them.
ifeq ($(FLAVOUR),release)
$(BUILD)/obj/tests/unit/%.o: CFLAGS += -O0
endif

# Under the sanitizers, optimizing these folders takes longer than it saves the tests.
ifeq ($(FLAVOUR),asan)
UNOPTIMIZED := app tests/unit $(addprefix lib/,client control forward machine net node proto script serve sock tls)
$(foreach folder,$(UNOPTIMIZED),$(BUILD)/obj/$(folder)/%.o): CFLAGS += -O0
# See tests/model/shadow.c.
KEEP_SHADOW := -Wl,--wrap=_ZN11__sanitizer16internal_madviseEmmi
endif

# Packages are built with _FORTIFY_SOURCE, which ends a program for some calls that work without it. What is off the data path has it
# in the release and tuned builds too, so that the tests meet the same.
FORTIFIED := lib/machine lib/control app/slipring $(addprefix app/slipring/,backup machine migrate rehearse setup) \
  app/slipringd $(addprefix app/slipringd/,api config persistence witness)
ifneq ($(filter release tuned,$(FLAVOUR)$(findstring _FORTIFY_SOURCE,$(EXTRA_CFLAGS))),)
$(call obj,$(wildcard $(FORTIFIED:%=%/*.c))): CFLAGS += -D_FORTIFY_SOURCE=2
endif

# Folders that see DPDK's headers.
CFLAGS_lib_io = $(DPDK_CFLAGS)
CFLAGS_lib_store = $(DPDK_CFLAGS)
CFLAGS_tests_tools = -I.
CFLAGS_tests_unit += -I. -Iapp -Wno-missing-prototypes
CFLAGS_tests_race = -I. -Iapp -Wno-missing-prototypes
CFLAGS_tests_dpdk = $(DPDK_CFLAGS) -I. -Iapp -Wno-missing-prototypes
CFLAGS_tests_model = -I.
CFLAGS_tests_differential = -I.
CFLAGS_tests_fuzz = -Wno-missing-prototypes -I. -Iapp
# These loop over all slots or buckets, where tracing each comparison would take most of a fuzzer's time.
ifeq ($(FLAVOUR),fuzz)
EDGES_ONLY := -fno-sanitize=fuzzer-no-link -fsanitize-coverage=inline-8bit-counters,pc-table
$(foreach f,pubsub replication ring store,$(eval CFLAGS_lib_$(f) += $(EDGES_ONLY)))
endif
CFLAGS_bench = $(DPDK_CFLAGS) -I.
CFLAGS_bench_generator = $(DPDK_CFLAGS) -I.
CFLAGS_app_slipring = -Iapp
CFLAGS_app_slipring_backup = -Iapp
CFLAGS_app_slipring_migrate = -Iapp
CFLAGS_app_slipring_machine = -Iapp
CFLAGS_app_slipring_rehearse = -Iapp
CFLAGS_app_slipring_setup = -Iapp
CFLAGS_app_slipringd = $(DPDK_CFLAGS) -Iapp
$(foreach f,api config core persistence witness worker,$(eval CFLAGS_app_slipringd_$(f) = $$(CFLAGS_app_slipringd)))

# DPDK, static: `pkg-config --static` does not link on Debian 12. Drivers register in constructors, so they are linked whole.
DPDK_ARCHIVES = $(eval DPDK_ARCHIVES := $$(shell $(PKG_CONFIG) --variable=libdir libdpdk))$(DPDK_ARCHIVES)
# Each release of DPDK has only some of the archives below.
installed = $(patsubst $(DPDK_ARCHIVES)/librte_%.a,%,$(wildcard $(1:%=$(DPDK_ARCHIVES)/librte_%.a)))
# All network drivers for PCI cards are here: `-d driver.so` cannot add one to a static program.
DPDK_CARDS = $(call installed,$(addprefix net_,ark atlantic avp axgbe bnx2x bnxt cpfl cxgbe e1000 ena enic fm10k gve \
  hinic i40e iavf ice idpf igc ionic ixgbe liquidio mana mlx4 mlx5 netvsc nfp ngbe octeon_ep qede r8169 sfc txgbe \
  virtio vmxnet3 $(if $(ARM),hns3 thunderx)))
DPDK_WHOLE = $(call installed,bus_vdev bus_pci bus_auxiliary bus_vmbus mempool_ring common_iavf common_idpf \
  common_ionic common_mlx5 common_nfp common_sfc_efx net_af_xdp net_af_packet net_ring net_vhost) $(DPDK_CARDS)
DPDK_GROUP = $(call installed,vhost cryptodev dmadev hash rcu ethdev mbuf mempool ring eal argparse log telemetry \
  kvargs net meter pci gso security ip_frag timer bpf cmdline metrics cfgfile sched bitratestats)
IPSEC_MB := $(if $(ARM),,-lIPSec_MB )
DPDK_LIBS = $(FAST_LINKER) \
  -Wl,--whole-archive $(DPDK_WHOLE:%=-l:librte_%.a) -Wl,--no-whole-archive \
  -Wl,--start-group $(DPDK_GROUP:%=-l:librte_%.a) -Wl,--end-group $(if $(call installed,net_mana),-lmana) \
  -lmlx5 -lmlx4 -libverbs -lxdp -lbpf -lelf -lz -lnuma -lfdt -lbsd -lcrypto -ljansson -lm -ldl -lpthread -latomic \
  $(IPSEC_MB) -lpcap
LEAF_LIBS := -lurcu-qsbr -lurcu-common -ljemalloc
# lib/script/intern.c replaces a function of Lua, which is therefore static.
LUA_LIBS := -l:liblua5.1-cjson.a -l:liblua5.1-bitop.a -l:liblua5.1.a -Wl,--wrap=luaS_newlstr
# The last two are for lib/seal/gcm.h and sha1.h, and only programs that use those load them.
CORE_LIBS := $(LUA_LIBS) -llzf -lmnl -lsodium -lxxhash -lpthread -lm \
  -Wl,--push-state,--as-needed $(IPSEC_MB) -lnettle -Wl,--pop-state
CONTROL_LIBS := -lmicrohttpd -lgnutls -ljansson

# Programs. tests/unit and tests/fuzz link the pure core with the model leaves and no DPDK;
# tests/dpdk and bench link the real leaves, io and DPDK.
UNIT := $(patsubst tests/unit/%.c,$(BUILD)/tests/unit/%,$(wildcard tests/unit/test_*.c))
RACE := $(patsubst tests/race/%.c,$(BUILD)/tests/race/%,$(wildcard tests/race/test_*.c))
DPDK_TESTS := $(patsubst tests/dpdk/%.c,$(BUILD)/tests/dpdk/%,$(wildcard tests/dpdk/test_*.c))
DIFFERENTIAL := $(patsubst tests/differential/%.c,$(BUILD)/tests/differential/%,$(wildcard tests/differential/*.c))
FUZZERS := $(patsubst tests/fuzz/%.c,$(BUILD)/tests/fuzz/%,$(wildcard tests/fuzz/fuzz_*.c))
BENCHES := $(patsubst bench/%.c,$(BUILD)/bench/%,$(wildcard bench/bench_*.c))

CLIENT_PURE := $(shell grep '^lib/' lib/client/SHARED)
LIBCLIENT := $(BUILD)/libslipring.a
$(LIBCLIENT): $(call obj,$(wildcard lib/client/*.c)) $(call obj,$(CLIENT_PURE))

$(UNIT): $(BUILD)/tests/unit/%: $(BUILD)/obj/tests/unit/%.o $(LIBPLAIN) $(LIBSETTINGS) $(LIBMACHINE) \
  $(LIBCONTROL) $(LIBCLIENT) $(LIBSOCK) $(LIBTLS) $(LIBCORE) $(LIBMODEL)
	$(call say,LD,$@)
	$(folder)
	$(Q)$(CC) $(LDFLAGS) $(KEEP_SHADOW) -o $@ $(filter-out %.a,$^) $(filter %.a,$^) $(LIBCORE) -lcmocka -lyaml \
	  $(CONTROL_LIBS) $(CORE_LIBS)

# What the command line's doctor says of made-up machines.
$(BUILD)/tests/unit/test_doctor: \
  $(call obj,$(patsubst %,app/slipring/machine/doctor_%.c,checks pages memory cpu card facts))

# The command line's archives.
$(BUILD)/tests/unit/test_archive $(BUILD)/tests/fuzz/fuzz_archive: $(call obj,app/slipring/backup/archive.c)
$(BUILD)/tests/unit/test_archive $(BUILD)/tests/fuzz/fuzz_archive: CORE_LIBS += -lzstd

# Programs that a test beside them compares with the real thing.
$(DIFFERENTIAL): $(BUILD)/tests/differential/%: $(BUILD)/obj/tests/differential/%.o $(LIBCORE) $(LIBMODEL)
	$(call say,LD,$@)
	$(folder)
	$(Q)$(CC) $(LDFLAGS) -o $@ $^ $(LIBCORE) $(CORE_LIBS)

# It acts between a handler and the publication of its result.
$(BUILD)/tests/unit/test_direct: LDFLAGS += -Wl,--wrap=shard_publish_successor
$(BUILD)/tests/unit/test_in_place: LDFLAGS += -Wl,--wrap=direct_prepare,--wrap=shard_take_page,--wrap=pages_undo \
  -Wl,--wrap=shard_update_head,--wrap=write_set_prepare,--wrap=tries_begin

# It looks at the moment at which the control core fences slots.
$(BUILD)/tests/race/test_ring: LDFLAGS += -Wl,--wrap=store_fence

$(RACE): $(BUILD)/tests/race/%: $(BUILD)/obj/tests/race/%.o $(LIBCORE) $(LIBMODEL)
	$(call say,LD,$@)
	$(folder)
	$(Q)$(CC) $(LDFLAGS) -o $@ $(filter-out %.a,$^) $(LIBCORE) $(LIBMODEL) $(LIBCORE) -lcmocka $(CORE_LIBS)

# The daemon's poll loop, run on two lcores.
POLL_LOOP := $(call obj,$(patsubst %,app/slipringd/%.c,worker/worker worker/transport worker/stray worker/standby core/peer_io \
  core/sender) \
  $(wildcard lib/sock/*.c lib/tls/*.c))
$(BUILD)/tests/dpdk/test_workers $(BUILD)/tests/dpdk/test_tails: CORE_LIBS += -lgnutls
$(BUILD)/tests/dpdk/test_workers: $(POLL_LOOP)
$(BUILD)/tests/dpdk/test_tails: $(POLL_LOOP) $(call obj,tests/tcp/segment.c)
$(BUILD)/tests/dpdk/test_peer_io: $(call obj,app/slipringd/core/peer_io.c)
$(BUILD)/tests/dpdk/test_interfaces: LDFLAGS += -Wl,--wrap=netdev_is_nic
$(BUILD)/tests/dpdk/test_shared_port: LDFLAGS += -Wl,--wrap=rte_eth_stats_get,--wrap=rte_eth_link_get_nowait

$(DPDK_TESTS): $(BUILD)/tests/dpdk/%: $(BUILD)/obj/tests/dpdk/%.o $(LIBCORE) $(LIBLEAF) $(LIBIO)
	$(call say,LD,$@)
	$(folder)
	$(Q)$(CC) $(LDFLAGS) -o $@ $(filter-out %.a,$^) $(LIBIO) $(LIBCORE) $(LIBLEAF) $(LIBCORE) -lcmocka $(LEAF_LIBS) $(CORE_LIBS) $(DPDK_LIBS)

# The command line's reader of export files.
$(BUILD)/tests/fuzz/fuzz_record: $(call obj,app/slipring/record.c app/slipring/print.c)

# Its side of Redis' formats.
$(BUILD)/tests/fuzz/fuzz_rdb: $(call obj,$(patsubst %,app/slipring/migrate/%.c,buffer pieces))
$(BUILD)/tests/fuzz/fuzz_redis_reply: $(call obj,$(patsubst %,app/slipring/migrate/%.c,buffer conn conn_tls place) \
  lib/machine/trust.c)
$(BUILD)/tests/fuzz/fuzz_redis_reply: CORE_LIBS += -lgnutls

$(FUZZERS): $(BUILD)/tests/fuzz/%: $(BUILD)/obj/tests/fuzz/%.o $(LIBSETTINGS) $(LIBCLIENT) $(LIBCORE) $(LIBMODEL)
	$(call say,LD,$@)
	$(folder)
	$(Q)$(CC) $(LDFLAGS) -fsanitize=fuzzer -o $@ $^ $(LIBCORE) -lyaml -ljansson $(CORE_LIBS)

$(BUILD)/bench/bench_clients: CORE_LIBS += -lgnutls
# The generator has a folder of parts.
$(BUILD)/bench/bench_generator: $(call obj,$(wildcard bench/generator/*.c))
$(BENCHES): $(BUILD)/bench/%: $(BUILD)/obj/bench/%.o $(LIBCLIENT) $(LIBCORE) $(LIBLEAF) $(LIBIO)
	$(call say,LD,$@)
	$(folder)
	$(Q)$(CC) $(LDFLAGS_WHOLE) -o $@ $(filter-out %.a,$^) $(LIBIO) $(LIBCLIENT) $(LIBCORE) $(LIBLEAF) $(LIBCORE) $(LEAF_LIBS) $(CORE_LIBS) $(DPDK_LIBS)

DAEMON_PARTS := $(call obj,$(call in,app/slipringd)) $(BUILD)/gen/commit.o $(LIBCONTROL) $(LIBCORE) $(LIBLEAF) \
  $(LIBIO) $(LIBSOCK) $(LIBTLS) $(LIBMACHINE)
DAEMON_LIBS = $(LIBCONTROL) $(LIBIO) $(LIBSOCK) $(LIBTLS) $(LIBMACHINE) $(LIBCORE) $(LIBLEAF) $(LIBCORE) \
  $(LEAF_LIBS) -lyaml $(CONTROL_LIBS) $(CORE_LIBS) $(DPDK_LIBS)
$(BUILD)/slipringd: $(DAEMON_PARTS)
	$(call say,LD,$@)
	$(folder)
	$(Q)$(CC) $(LDFLAGS_WHOLE) -o $@ $(filter-out %.a,$^) $(DAEMON_LIBS)

# The daemon with a card that fails on request, for the system tests.
FAILING_CARD := $(BUILD)/tests/system/failing_card
FAILING_CARD_WRAPS := dev_configure dev_start dev_info_get xstats_get_id_by_name xstats_get_by_id
CFLAGS_tests_system = $(CFLAGS_tests_dpdk)
$(FAILING_CARD): $(BUILD)/obj/tests/system/failing_card.o $(BUILD)/gen/page_files.o $(DAEMON_PARTS)
	$(call say,LD,$@)
	$(folder)
	$(Q)$(CC) $(LDFLAGS) $(FAILING_CARD_WRAPS:%=-Wl,--wrap=rte_eth_%) -o $@ $(filter-out %.a,$^) $(DAEMON_LIBS)

# ld takes a second for each program with DPDK. Those that only tests run are linked by lld, if it is installed.
ifeq ($(FLAVOUR),release)
$(DPDK_TESTS) $(BENCHES) $(FAILING_CARD): private FAST_LINKER = $(if $(CROSS),,$(if $(shell command -v ld.lld),-fuse-ld=lld))
endif

# The core is for rehearsals, which calculate tables.
$(BUILD)/slipring: $(call obj,$(call in,app/slipring)) $(BUILD)/gen/commit.o $(LIBMACHINE) $(LIBCLIENT) $(LIBCORE)
	$(call say,LD,$@)
	$(folder)
	$(Q)$(CC) $(LDFLAGS) -o $@ $^ -lcurl -lgnutls -lzstd -lz -ljansson $(CORE_LIBS)

.PRECIOUS: $(BUILD)/%.o $(BUILD)/%.a
.SECONDARY:
-include $(shell find $(BUILD) -name '*.d' 2>/dev/null)

# Compilers and clang-tidy have fewer page faults and TLB misses with their heaps on transparent huge pages.
HUGE_HEAP := glibc.malloc.hugetlb=1
%.o: export GLIBC_TUNABLES := $(HUGE_HEAP)
check-static analyze: export GLIBC_TUNABLES := $(HUGE_HEAP)
