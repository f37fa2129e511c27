# make install and uninstall: PREFIX (/usr/local), LIBDIR (PREFIX/lib), SYSCONFDIR (/etc), DESTDIR for packagers.
# An existing configuration is never touched.

# Without root, everything stays below a PREFIX of the user's own.
PRIVATE := $(if $(ROOT)$(DESTDIR)$(filter /usr /usr/local,$(PREFIX)),,$(PREFIX))
SYSCONFDIR ?= $(PRIVATE)/etc
UNITDIR ?= $(if $(filter /usr,$(PREFIX)),/lib/systemd/system,$(PRIVATE)/etc/systemd/system)
LDCONFIG := $(if $(DESTDIR),true,$(if $(ROOT),ldconfig,true))
MAN := $(patsubst doc/man/%.scd,$(BUILD)/man/%,$(wildcard doc/man/*.scd)) $(BUILD)/man/slipring.yaml.5
PROFILES := $(wildcard drivers-config/*)
SHARE := $(DESTDIR)$(PREFIX)/share
# Debian's zsh looks into one folder below /usr, and into another one below /usr/local.
ZSHDIR := $(SHARE)/zsh/$(if $(filter /usr,$(PREFIX)),vendor-completions,site-functions)
# Where Debian's Python looks: one folder for all versions below /usr, one a version elsewhere.
PYTHON := /usr/bin/python3
PYTHONDIR ?= $(PREFIX)/lib/$(if $(filter /usr,$(PREFIX)),python3,$(shell $(PYTHON) -c 'import sys; print("python%d.%d" % sys.version_info[:2])'))/dist-packages
CLIENT_PATHS = export PKG_CONFIG_PATH=$(LIBDIR)/pkgconfig LD_LIBRARY_PATH=$(LIBDIR) PYTHONPATH=$(PYTHONDIR)
PYTHON_PACKAGE := $(wildcard lib/client/python/slipring/*)

# The programs know where their profiles and their configuration are installed.
CFLAGS_lib_machine += -DSLIPRING_SYSCONFDIR='"$(SYSCONFDIR)"'
CFLAGS_app_slipringd += -DSLIPRING_PREFIX='"$(PREFIX)"'
$(BUILD)/prefix: FORCE
	$(folder)
	$(Q)echo '$(PREFIX) $(LIBDIR) $(SYSCONFDIR)' | cmp -s - $@ || echo '$(PREFIX) $(LIBDIR) $(SYSCONFDIR)' >$@
$(BUILD)/obj/app/slipringd/config/profile.o $(BUILD)/obj/lib/machine/user_dirs.o: $(BUILD)/prefix

$(BUILD)/man/%: doc/man/%.scd $(BUILD)/prefix
	$(call say,MAN,$@)
	$(folder)
	$(Q)scdoc <$< >$@ && sed -i 's|/etc/slipring/|$(SYSCONFDIR)/slipring/|g' $@

$(BUILD)/man/slipring.yaml.5: $(BUILD)/slipringd
	$(call say,MAN,$@)
	$(folder)
	$(Q)$< --dump-config-scd | scdoc >$@

# The shells learn the commands and options from the program itself.
$(BUILD)/completion.%: $(BUILD)/slipring
	$(call say,GEN,$@)
	$(Q)$< completion $* >$@

man: $(MAN)

client-files: $(LIBCLIENT) $(CLIENT_SO) $(BUILD)/slipring.pc
	$(Q)install -D -m 644 $(LIBCLIENT) $(DESTDIR)$(LIBDIR)/libslipring.a
	$(Q)install -D -m 755 $(CLIENT_SO) $(DESTDIR)$(LIBDIR)/libslipring.so.0
	$(Q)ln -sf libslipring.so.0 $(DESTDIR)$(LIBDIR)/libslipring.so
	$(Q)install -D -m 644 lib/client/slipring.h $(DESTDIR)$(PREFIX)/include/slipring.h
	$(Q)install -D -m 644 $(BUILD)/slipring.pc $(DESTDIR)$(LIBDIR)/pkgconfig/slipring.pc
ifeq ($(PYTHON_SO),)
	@echo "The Python package is left out, because it needs Python's headers. On Debian: apt-get install libpython3-dev"
else ifneq ($(wildcard $(PYTHON))$(filter-out file,$(origin PYTHONDIR)),)
	$(Q)install -d $(DESTDIR)$(PYTHONDIR)/slipring
	$(Q)install -m 644 $(filter-out %/__pycache__,$(PYTHON_PACKAGE)) $(PYTHON_SO) $(DESTDIR)$(PYTHONDIR)/slipring
endif

# A client's machine need not have the processor or the compiler that a node needs, so this build is for any, in a
# folder of its own.
install-client: ## install only the library and the Python package; needs no DPDK
	@$(CC) $(TARGET_FLAGS) $(EXTRA_CFLAGS) -E -include sodium.h -xc /dev/null >/dev/null 2>&1 || \
	  { echo "This needs gcc and libsodium's headers. On Debian: apt-get install gcc libsodium-dev" >&2; exit 1; }
	@$(MAKE) --no-print-directory OUT=$(OUT)/portable MARCH=$(if $(ARM),armv8-a,x86-64) STANDARD=gnu11 client-files
	$(Q)$(LDCONFIG)
	@echo "installed the client library below $(DESTDIR)$(PREFIX)"
ifneq ($(PRIVATE),)
	@echo "For programs that use the library:"
	@echo "  $(CLIENT_PATHS)"
endif

install: all client client-files man $(BUILD)/completion.bash $(BUILD)/completion.zsh ## install programs, library, man pages and the systemd unit
	$(Q)install -D -m 755 $(BUILD)/slipringd $(DESTDIR)$(PREFIX)/sbin/slipringd
	$(Q)install -D -m 755 $(BUILD)/slipring $(DESTDIR)$(PREFIX)/bin/slipring
	$(Q)install -D -m 644 $(BUILD)/completion.bash $(SHARE)/bash-completion/completions/slipring
	$(Q)install -D -m 644 $(BUILD)/completion.zsh $(ZSHDIR)/_slipring
	$(Q)for page in $(MAN); do install -D -m 644 $$page $(SHARE)/man/man$${page##*.}/$${page##*/} || exit; done
	$(Q)install -d $(SHARE)/slipring/drivers-config
	$(Q)install -m 644 $(PROFILES) $(SHARE)/slipring/drivers-config
	$(Q)install -m 644 scripts/logrotate.conf scripts/witness.yaml $(SHARE)/slipring
	$(Q)install -d $(DESTDIR)$(UNITDIR)
	$(Q)sed 's|@PREFIX@|$(PREFIX)|; s|@SYSCONFDIR@|$(SYSCONFDIR)|' scripts/slipring.service >$(DESTDIR)$(UNITDIR)/slipring.service
	$(Q)sed 's|@PREFIX@|$(PREFIX)|; s|@SYSCONFDIR@|$(SYSCONFDIR)|' scripts/slipring-witness.service >$(DESTDIR)$(UNITDIR)/slipring-witness.service
	$(Q)sed 's|@PREFIX@|$(PREFIX)|' scripts/slipring-nic.service >$(DESTDIR)$(UNITDIR)/slipring-nic.service
	$(Q)[ -e $(DESTDIR)$(SYSCONFDIR)/slipring/slipring.yaml ] || \
	  install -D -m 644 scripts/slipring.yaml $(DESTDIR)$(SYSCONFDIR)/slipring/slipring.yaml
	$(Q)$(LDCONFIG)
ifneq ($(PRIVATE),)
	@echo "installed below $(PREFIX). Next: edit $(SYSCONFDIR)/slipring/slipring.yaml, and start slipringd after"
	@echo '  export PATH=$(PREFIX)/bin:$(PREFIX)/sbin:$$PATH'
	@echo "For programs that use the library:"
	@echo "  $(CLIENT_PATHS)"
else
	@echo "installed below $(DESTDIR)$(PREFIX). Next: slipring nic (finds and prepares a network card), edit $(SYSCONFDIR)/slipring/slipring.yaml, then: systemctl enable --now slipring"
endif

uninstall: ## remove the installed files, but not the configuration
	$(Q)rm -f $(DESTDIR)$(PREFIX)/sbin/slipringd $(DESTDIR)$(PREFIX)/bin/slipring \
	  $(addprefix $(DESTDIR)$(LIBDIR)/,libslipring.a libslipring.so.0 libslipring.so pkgconfig/slipring.pc) \
	  $(DESTDIR)$(PREFIX)/include/slipring.h $(addprefix $(DESTDIR)$(UNITDIR)/,slipring.service slipring-witness.service slipring-nic.service)
	$(Q)for page in $(notdir $(MAN)); do rm -f $(SHARE)/man/man$${page##*.}/$$page; done
	$(Q)rm -f $(SHARE)/bash-completion/completions/slipring $(ZSHDIR)/_slipring
	$(Q)rm -rf $(SHARE)/slipring $(DESTDIR)$(PYTHONDIR)/slipring
	$(Q)$(LDCONFIG)

# In a package this stands in slipringd's place, and must run on any x86-64.
$(BUILD)/launcher: app/launcher/main.c app/launcher/cpu.h $(BUILD)/prefix
	$(call say,LD,$@)
	$(Q)$(CC) $(CFLAGS) -march=x86-64 -DSLIPRING_PREFIX='"$(PREFIX)"' $(LDFLAGS) -o $@ $<

deb: ## the Debian packages, in build/deb
	@scripts/deps deb
	@COMMIT=$(COMMIT) scripts/build-deb $(VERSION)

# The commands of the archive. They are static, because the host may have any C library.
$(BUILD)/dist-launcher: app/launcher/dist.c app/launcher/cpu.h
	$(call say,LD,$@)
	$(folder)
	$(Q)$(CC) $(CFLAGS) -march=$(if $(ARM),armv8-a,x86-64) $(LDFLAGS) -static-pie -s -o $@ $<

dist: deb $(BUILD)/dist-launcher ## an archive that runs on any Linux, in build/dist
	@scripts/build-dist $(BUILD)/dist-launcher

FORCE:
.PHONY: FORCE
