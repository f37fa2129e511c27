# The client library: shared with a soname, static with nothing but slipring_* visible,
# its pkg-config file, its examples, and the loopback node that its tests talk to.

CLIENT_SRC := $(wildcard lib/client/*.c) $(CLIENT_PURE)
CLIENT_SO := $(BUILD)/libslipring.so.0
CLIENT_PIC := $(patsubst %.c,$(BUILD)/$(if $(PIC),obj,pic)/%.o,$(CLIENT_SRC))
LOOPBACK_NODE := $(BUILD)/tests/tools/loopback_node
EXAMPLES := $(patsubst doc/examples/%.c,$(BUILD)/examples/%,$(wildcard doc/examples/*.c))

ifneq ($(filter release tuned dev,$(FLAVOUR)),)
# One relocatable object, so that the library's own calls stay resolved when all
# other names become local; applications may then have a lane_open of their own.
$(LIBCLIENT): scripts/client.mk
	$(call say,AR,$@)
	$(folder)
	$(Q)$(CROSS)ld -r -o $(@D)/slipring-all.o $(filter %.o,$^)
	$(Q)$(CROSS)objcopy --wildcard --keep-global-symbol='slipring_*' --remove-section='.gnu.lto_*' \
	  --remove-section='.gnu.debuglto_*' $(@D)/slipring-all.o
	$(Q)rm -f $@ && $(CROSS)ar rcs $@ $(@D)/slipring-all.o
endif

$(BUILD)/pic/%.o: %.c
	$(call say,CC,$<)
	$(folder)
	$(Q)$(CC) $(CFLAGS) $(CFLAGS_$(subst /,_,$(<D))) -fPIC -fno-semantic-interposition -MMD -MP -c $< -o $@

$(CLIENT_SO): $(CLIENT_PIC) lib/client/slipring.map
	$(call say,LD,$@)
	$(Q)$(CC) $(if $(LTO),$(LDFLAGS_WHOLE),$(LDFLAGS)) -shared -Wl,-soname,libslipring.so.0 \
	  -Wl,--version-script=lib/client/slipring.map $(if $(SAN),,-z defs) -o $@ $(CLIENT_PIC) -lsodium
	$(Q)ln -sf libslipring.so.0 $(BUILD)/libslipring.so

# The Python package's part in C has the library inside. It is built with the shared library, if Python's headers are
# there. Python cannot load a build with a sanitizer.
PYTHON_INCLUDE ?= $(if $(CROSS)$(SAN),,$(dir $(lastword $(wildcard /usr/include/python3*/Python.h))))
PYTHON_SO := $(if $(PYTHON_INCLUDE),$(BUILD)/_native.abi3.so)
PYTHON_PIC := $(patsubst %.c,$(BUILD)/pic/%.o,$(wildcard lib/client/python/extension/*.c))
CFLAGS_lib_client_python_extension = -isystem $(PYTHON_INCLUDE)

$(CLIENT_SO): $(PYTHON_SO)
$(BUILD)/_native.abi3.so: $(PYTHON_PIC) $(CLIENT_PIC) lib/client/python/extension/native.map
	$(call say,LD,$@)
	$(Q)$(CC) $(if $(LTO),$(LDFLAGS_WHOLE),$(LDFLAGS)) -shared -Wl,--version-script=$(filter %.map,$^) -o $@ \
	  $(filter %.o,$^) -lsodium

$(BUILD)/slipring.pc: lib/client/slipring.pc.in $(BUILD)/prefix
	$(folder)
	$(Q)sed 's|@PREFIX@|$(PREFIX)|; s|@LIBDIR@|$(patsubst $(PREFIX)/%,$${prefix}/%,$(LIBDIR))|; s|@VERSION@|$(VERSION)|' $< > $@

# Examples are built as an application would: installed header, shared library.
$(BUILD)/examples/%: doc/examples/%.c $(CLIENT_SO) lib/client/slipring.h
	$(call say,LD,$@)
	$(folder)
	$(Q)$(CC) -std=c11 -O2 $(TARGET_FLAGS) $(WARN) $(SAN) $(EXTRA_CFLAGS) $(EXTRA_LDFLAGS) -Ilib/client -o $@ $< -L$(BUILD) -lslipring -Wl,-rpath,'$$ORIGIN/..'

$(BUILD)/tests/tools/%: $(BUILD)/obj/tests/tools/%.o $(LIBCLIENT) $(LIBSOCK) $(LIBCORE) $(LIBMODEL)
	$(call say,LD,$@)
	$(folder)
	$(Q)$(CC) $(LDFLAGS) -o $@ $^ $(CORE_LIBS)

# Its nodes get their tables by commands, and their messages over a link of its own.
$(LOOPBACK_NODE): LDFLAGS += -Wl,--wrap=cluster_post,--wrap=cluster_step,--wrap=store_fence
# And it can receive in small portions.
$(LOOPBACK_NODE): LDFLAGS += -Wl,--wrap=recv

# The CLI uses histograms and headers, which the static library keeps to itself.
$(BUILD)/slipring: $(LIBCORE)

client: $(LIBCLIENT) $(CLIENT_SO) $(BUILD)/slipring.pc $(EXAMPLES) ## the client library and its examples

# Tests of the client start these.
CLIENT_TESTS := $(patsubst tests/unit/%.c,$(BUILD)/tests/unit/%,$(wildcard tests/unit/test_client*.c tests/unit/test_cli*.c))
$(CLIENT_TESTS): | $(LOOPBACK_NODE) $(CLIENT_SO) $(EXAMPLES) $(BUILD)/slipring
# These tests also call functions that the static library hides.
$(BUILD)/tests/unit/test_client_many $(BUILD)/tests/unit/test_client_copies: $(call obj,$(wildcard lib/client/*.c))
