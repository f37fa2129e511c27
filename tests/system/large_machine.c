/* Preloaded into a node, this gives the machine 2 TiB of memory, so that the node accepts any `memory`. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <dlfcn.h>
#include <unistd.h>

long
sysconf(int name)
{
	long (*real)(int) = (long (*)(int))dlsym(RTLD_NEXT, "sysconf");

	return name == _SC_PHYS_PAGES ? (2L << 40) / getpagesize() : real(name);
}
