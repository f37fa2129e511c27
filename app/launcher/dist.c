/*
 * The commands bin/slipring and sbin/slipringd of the archive that `make dist` builds.
 *
 * The archive has its own C library, so that it runs on a host with an older one, or with none. That library needs its
 * own dynamic loader, and a program can name its loader only by an absolute path. So this static program finds the
 * archive's folder, and executes the loader, which then loads the real program:
 *
 *   sbin/slipringd -> lib/slipring/slipringd (a link to the loader) -> libexec/slipring/BUILD/slipringd
 *
 * The link's name becomes the name of the process. The real program gets this file's path as argv[0] (machine/self.h).
 * LD_LIBRARY_PATH stays as it is, so the host's programs that a command starts use the host's libraries.
 */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#ifdef __x86_64__
#include "cpu.h"
#endif

enum { EXIT_CANNOT_START = 3 /* as in slipringd(8) */, LOADER_ARGUMENTS = 5 };

/* The folder of libexec/slipring with the fastest build that the CPU supports. */
static const char *
choose_build(const char *name)
{
#ifdef __x86_64__
	if (!cpu_has_v2()) {
		fprintf(stderr, "%s: " CPU_TOO_OLD "\n", name);
		exit(EXIT_CANNOT_START);
	}
	return strcmp(name, "slipringd") == 0 && cpu_has_v3() ? "x86-64-v3" : "x86-64-v2";
#else
	(void)name;
	return "arm64";
#endif
}

int
main(int argc, char **argv)
{
	char self[PATH_MAX], loader[2 * PATH_MAX], program[2 * PATH_MAX], objects[2 * PATH_MAX];
	char **arguments = calloc(LOADER_ARGUMENTS + (size_t)argc + 1, sizeof *arguments);
	const char *name;
	int folder_len;

	if (!arguments || argc < 1 || !realpath("/proc/self/exe", self)) {
		fprintf(stderr, "slipring: cannot find its own folder by /proc/self/exe: %s\n", strerror(errno));
		free(arguments);
		return EXIT_CANNOT_START;
	}
	name = strrchr(self, '/') + 1;
	folder_len = (int)(name - self);
	snprintf(loader, sizeof loader, "%.*s../lib/slipring/%s", folder_len, self, name);
	snprintf(program, sizeof program, "%.*s../libexec/slipring/%s/%s", folder_len, self, choose_build(name), name);
	/* libxdp reads its BPF programs from files, and would look for them where Debian has them. */
	snprintf(objects, sizeof objects, "%.*s../lib/slipring/bpf", folder_len, self);
	setenv("LIBXDP_OBJECT_PATH", objects, 1);
	/* The host's modules of iconv belong to another C library, if it has any. */
	snprintf(objects, sizeof objects, "%.*s../lib/slipring/gconv", folder_len, self);
	setenv("GCONV_PATH", objects, 1);
	/* The loader would split an absolute path at a colon. It replaces $ORIGIN, the program's folder, after that. */
	memcpy(arguments, (char *[]){ argv[0], "--library-path", "$ORIGIN/../../../lib/slipring", "--argv0", self },
	    LOADER_ARGUMENTS * sizeof *arguments);
	memcpy(arguments + LOADER_ARGUMENTS, argv, (size_t)argc * sizeof *arguments);
	arguments[LOADER_ARGUMENTS] = program;
	execv(loader, arguments);
	fprintf(stderr, "%s: cannot start %s: %s. This command works only in the folder of its archive, so link to it "
	    "instead of copying it.\n", name, loader, strerror(errno));
	free(arguments);
	return EXIT_CANNOT_START;
}
