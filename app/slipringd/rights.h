/*
 * rights.h - checks that this process has the capabilities that a driver needs.
 *
 * Threads: main thread. Memory: by value.
 */
#ifndef SLIPRINGD_RIGHTS_H
#define SLIPRINGD_RIGHTS_H

#include "base/status.h"
#include "io/io.h"
#include "machine/binding.h"

/* Checks for the profile's driver. The error names the missing capabilities. */
enum status rights_check(const struct io_profile *profile, struct error *error) MUST_USE;
/* Checks for a network card that DPDK drives. */
enum status rights_check_card(const struct io_profile *profile, const char *card, enum binding_way way,
    struct error *error) MUST_USE;
/* Whether the process may lock so much memory. */
bool rights_may_lock(uint64_t bytes);

#endif
