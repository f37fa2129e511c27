/*
 * The slipringd command of a package. The package has two builds of the daemon, and this starts the fastest one that
 * the CPU supports.
 *
 * glibc reports the CPU's features. It chooses between the builds of libslipring in the same way, so
 * GLIBC_TUNABLES=glibc.cpu.hwcaps=-AVX2 selects the older build of both.
 */
#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/platform/x86.h>
#include <unistd.h>

#ifndef SLIPRING_PREFIX
#define SLIPRING_PREFIX "/usr"
#endif
#define BUILD_FOR(level) SLIPRING_PREFIX "/libexec/slipring/" level "/slipringd"

enum { EXIT_CANNOT_START = 3 }; /* as in slipringd(8) */

/* The levels are those of the x86-64 psABI, table 3.1. */
static bool
has_v2(void)
{
	return CPU_FEATURE_ACTIVE(CMPXCHG16B) && CPU_FEATURE_ACTIVE(LAHF64_SAHF64) && CPU_FEATURE_ACTIVE(POPCNT) &&
	       CPU_FEATURE_ACTIVE(SSE3) && CPU_FEATURE_ACTIVE(SSSE3) && CPU_FEATURE_ACTIVE(SSE4_1) &&
	       CPU_FEATURE_ACTIVE(SSE4_2);
}

static bool
has_v3(void)
{
	return CPU_FEATURE_ACTIVE(AVX) && CPU_FEATURE_ACTIVE(AVX2) && CPU_FEATURE_ACTIVE(BMI1) &&
	       CPU_FEATURE_ACTIVE(BMI2) && CPU_FEATURE_ACTIVE(F16C) && CPU_FEATURE_ACTIVE(FMA) &&
	       CPU_FEATURE_ACTIVE(LZCNT) && CPU_FEATURE_ACTIVE(MOVBE);
}

int
main(int argc, char **argv)
{
	const char *program = has_v3() ? BUILD_FOR("x86-64-v3") : BUILD_FOR("x86-64-v2");

	(void)argc;
	if (!has_v2()) {
		fprintf(stderr, "slipringd: this CPU is older than x86-64-v2 (SSE4.2, POPCNT), which Slipring needs. "
		    "Give a virtual machine the CPU type of its host.\n");
		return EXIT_CANNOT_START;
	}
	execv(program, argv);
	fprintf(
	    stderr, "slipringd: cannot start %s: %s. Install the package slipring again.\n", program, strerror(errno));
	return EXIT_CANNOT_START;
}
