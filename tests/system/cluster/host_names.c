/*
 * Preloaded into a program, this replaces the system's resolver, so that tests control names without root or a network.
 * Names come from the file $HOST_NAMES, which has a line "ADDRESS NAME" for each address.
 * While the file $HOST_SILENCE exists, a lookup waits, and then fails as it does when no name server answers.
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
	const char *path = getenv("HOST_NAMES"), *silence = getenv("HOST_SILENCE");
	struct addrinfo **end = pai;
	char address[64], known[256];
	FILE *file;

	numeric.ai_flags |= AI_NUMERICHOST;
	if (real(name, service, &numeric, pai) == 0)
		return 0;
	if (!name || (req && (req->ai_flags & AI_NUMERICHOST)))
		return EAI_NONAME;
	if (silence && access(silence, F_OK) == 0) {
		while (access(silence, F_OK) == 0)
			usleep(10000);
		return EAI_AGAIN;
	}
	file = path ? fopen(path, "re") : NULL;
	for (*pai = NULL; file && fscanf(file, "%63s %255s", address, known) == 2;)
		if (strcmp(known, name) == 0 && real(address, service, &numeric, end) == 0)
			while (*end)
				end = &(*end)->ai_next;
	if (file)
		fclose(file);
	return *pai ? 0 : EAI_NONAME;
}

int
gethostname(char *name, size_t len)
{
	const char *given = getenv("HOST_NAME");

	snprintf(name, len, "%s", given ? given : "machine");
	return 0;
}
