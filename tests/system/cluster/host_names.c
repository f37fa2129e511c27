/*
 * Preloaded into a node, this replaces the system's resolver, so that tests control names without root or a network.
 * Names come from the file $HOST_NAMES, which has a line "ADDRESS NAME" for each address.
 * gethostname() returns $HOST_NAME.
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <dlfcn.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int
getaddrinfo(const char *name, const char *service, const struct addrinfo *req, struct addrinfo **pai)
{
	__typeof__(getaddrinfo) *real = (__typeof__(getaddrinfo) *)dlsym(RTLD_NEXT, "getaddrinfo");
	struct addrinfo numeric = req ? *req : (struct addrinfo){ 0 };
	const char *path = getenv("HOST_NAMES");
	FILE *file = path ? fopen(path, "re") : NULL;
	char address[64], known[256];
	int failed;

	numeric.ai_flags |= AI_NUMERICHOST;
	failed = real(name, service, &numeric, pai);
	while (failed && name && file && fscanf(file, "%63s %255s", address, known) == 2)
		if (strcmp(known, name) == 0)
			failed = real(address, service, &numeric, pai);
	if (file)
		fclose(file);
	return failed ? EAI_NONAME : 0;
}

int
gethostname(char *name, size_t len)
{
	const char *given = getenv("HOST_NAME");

	snprintf(name, len, "%s", given ? given : "machine");
	return 0;
}
