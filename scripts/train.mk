# The tuned build's profile: GCC optimizes lib/ by how often each way through it was taken while the benchmarks below ran, built
# with counters into build/train. That saves a GET over TCP an eighth of its cycles, and a forwarded one a seventh.
# A function that was changed since is compiled without its counts: after large changes, `make train`.
# Not the comparisons of secrets (lib/seal/seal.c): they are to take the same time whichever way they go.

TRAINED := $(OUT)/train/done
TRAINERS := $(patsubst %,$(OUT)/train/bench/bench_%,commit hops pipeline tcp)

# TRAIN=no builds without counts. So does a cross build, whose programs do not run here.
ifneq ($(and $(filter tuned profile,$(FLAVOUR)),$(filter-out no,$(or $(TRAIN),$(if $(CROSS),no,yes)))),)
TRAINED_OBJ := $(call obj,$(filter-out lib/seal/seal.c,$(wildcard lib/*/*.c lib/*/*/*.c lib/*/*/*/*.c)))
$(TRAINED_OBJ): $(TRAINED)
# The counts lie beside the objects of build/train, which were warned of everything.
# Without the correction, counts that no longer fit a changed function can stop the build.
$(TRAINED_OBJ): COUNTS = -fprofile-use -fprofile-partial-training -fprofile-correction -dumpdir $(OUT)/train/obj/$(<D)/ -w
# By default, the last hundredth of what ran is optimized for size. That would be most commands on collections.
CFLAGS += --param=hot-bb-count-ws-permille=999
LDFLAGS_WHOLE += --param=hot-bb-count-ws-permille=999
endif

$(TRAINED):
	$(Q)$(MAKE) --no-print-directory FLAVOUR=train train-run

train: ## regenerate the profile for profile-guided optimization; the next build uses it
	$(Q)rm -rf $(OUT)/train
	$(Q)$(MAKE) --no-print-directory $(TRAINED)

ifeq ($(FLAVOUR),train)
train-run: $(TRAINERS)
	$(call say,RUN,$^)
	$(Q)scripts/train $(BUILD)/bench || echo "  the training programs do not run here: lib/ is optimized without counts" >&2
	$(Q)touch $(TRAINED)
endif
