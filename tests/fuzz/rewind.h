/*
 * rewind.h - gives each input the same state, without setting that state up again.
 *
 * Purpose: a cluster core or a replicator allocates tens of megabytes, which takes milliseconds under the address
 *   sanitizer. A target sets its state up once, between rewind_begin() and rewind_mark(), and calls rewind_restore()
 *   after each input. A failing input therefore also fails alone.
 * Method: the blocks that the setup has allocated are copied and write-protected. The first write to a page faults,
 *   and puts the page on the list of those to restore. Blocks that an input has left allocated are freed.
 * Threads: one. Memory: a copy of the state.
 */
#ifndef TESTS_FUZZ_REWIND_H
#define TESTS_FUZZ_REWIND_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/check.h"

/* Only clang has the header for this function. */
int __sanitizer_install_malloc_and_free_hooks(void (*on_malloc)(const volatile void *at, size_t len),
    void (*on_free)(const volatile void *at));

enum { REWIND_BLOCKS_MAX = 4096, REWIND_PIECES_MAX = 1 << 16, REWIND_PROTECT_EVERY = 4096 };

struct rewind_range {
	uint8_t *at, *copy;
	size_t len;
};

static struct {
	struct rewind_range blocks[REWIND_BLOCKS_MAX]; /* those of the setup, and then those of the input */
	struct rewind_range pieces[REWIND_PIECES_MAX]; /* to restore: partial pages, and then written ones */
	uint32_t block_count, setup_blocks, piece_count, partial_pieces, inputs;
	size_t page_size;
	struct sigaction earlier_handler;
} rewinder;

/* Off between inputs, because the fuzzer's own blocks must stay. */
static _Thread_local bool rewind_is_recording;

/* Adds static memory to the state. */
static inline void
rewind_include(const volatile void *at, size_t len)
{
	if (!rewind_is_recording)
		return;
	CHECK(rewinder.block_count < REWIND_BLOCKS_MAX);
	rewinder.blocks[rewinder.block_count++] = (struct rewind_range){ .at = (uint8_t *)at, .len = len };
}

static inline void
rewind_on_free(const volatile void *at)
{
	for (uint32_t i = rewinder.block_count; rewind_is_recording && i-- > 0;)
		if (rewinder.blocks[i].at == at) {
			CHECK(i >= rewinder.setup_blocks); /* a block of the setup could not be brought back */
			rewinder.blocks[i] = rewinder.blocks[--rewinder.block_count];
			return;
		}
}

static inline struct rewind_range
rewind_whole_pages(const struct rewind_range *block)
{
	size_t skipped = -(uintptr_t)block->at % rewinder.page_size;

	if (skipped > block->len)
		skipped = block->len;
	return (struct rewind_range){ block->at + skipped, block->copy + skipped,
		(block->len - skipped) / rewinder.page_size * rewinder.page_size };
}

static inline void
rewind_add_piece(const struct rewind_range *block, size_t offset, size_t len)
{
	CHECK(rewinder.piece_count < REWIND_PIECES_MAX);
	rewinder.pieces[rewinder.piece_count++] =
	    (struct rewind_range){ block->at + offset, block->copy + offset, len };
}

static inline void
rewind_on_fault(int signal, siginfo_t *fault, void *context)
{
	(void)context;
	for (uint32_t i = 0; i < rewinder.setup_blocks; i++) {
		const struct rewind_range pages = rewind_whole_pages(&rewinder.blocks[i]);
		const size_t offset = ((uintptr_t)fault->si_addr - (uintptr_t)pages.at) & -rewinder.page_size;

		if (offset < pages.len) {
			CHECK(mprotect(pages.at + offset, rewinder.page_size, PROT_READ | PROT_WRITE) == 0);
			rewind_add_piece(&pages, offset, rewinder.page_size);
			return;
		}
	}
	sigaction(signal, &rewinder.earlier_handler, NULL); /* a real fault happens again, and is reported */
}

static inline void
rewind_protect(void)
{
	rewinder.piece_count = rewinder.partial_pieces;
	for (uint32_t i = 0; i < rewinder.setup_blocks; i++) {
		const struct rewind_range pages = rewind_whole_pages(&rewinder.blocks[i]);

		CHECK(pages.len == 0 || mprotect(pages.at, pages.len, PROT_READ) == 0);
	}
}

/* Begins the setup, or an input. */
static inline void
rewind_begin(void)
{
	if (rewinder.page_size == 0) {
		rewinder.page_size = (size_t)sysconf(_SC_PAGESIZE);
		CHECK(__sanitizer_install_malloc_and_free_hooks(rewind_include, rewind_on_free));
	}
	rewind_is_recording = true;
}

/* Ends the setup. */
static inline void
rewind_mark(void)
{
	const struct sigaction handler = { .sa_sigaction = rewind_on_fault, .sa_flags = SA_SIGINFO | SA_ONSTACK };

	rewind_is_recording = false;
	rewinder.setup_blocks = rewinder.block_count;
	for (struct rewind_range *block = rewinder.blocks; block < rewinder.blocks + rewinder.setup_blocks; block++) {
		struct rewind_range pages;
		size_t before;

		block->copy = malloc(block->len + 1);
		CHECK(block->copy);
		memcpy(block->copy, block->at, block->len);
		pages = rewind_whole_pages(block);
		before = (size_t)(pages.at - block->at);
		rewind_add_piece(block, 0, before);
		rewind_add_piece(block, before + pages.len, block->len - before - pages.len);
	}
	rewinder.partial_pieces = rewinder.piece_count;
	CHECK(sigaction(SIGSEGV, &handler, &rewinder.earlier_handler) == 0);
	rewind_protect();
}

/* Ends an input. */
static inline void
rewind_restore(void)
{
	rewind_is_recording = false;
	while (rewinder.block_count > rewinder.setup_blocks)
		free(rewinder.blocks[--rewinder.block_count].at);
	for (uint32_t i = 0; i < rewinder.piece_count; i++)
		memcpy(rewinder.pieces[i].at, rewinder.pieces[i].copy, rewinder.pieces[i].len);
	/* A fault costs many copies of a page, so written pages stay on the list for a while. */
	if (++rewinder.inputs % REWIND_PROTECT_EVERY == 0)
		rewind_protect();
}

#endif
