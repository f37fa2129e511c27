/*
 * page.h - serves the live page: the files of app/slipringd/page, which are compiled into the program.
 *
 * Purpose: the files are the same on every node and reveal nothing about it, so they need no token. The page gets its
 *   data from the other routes, like any other client.
 * Threads: the HTTP thread.
 * Memory: a copy of the file for each reply.
 */
#ifndef SLIPRINGD_API_PAGE_H
#define SLIPRINGD_API_PAGE_H

#include "control/http.h"

struct api_page_file {
	const char *name, *type;
	const char *bytes;
	size_t len;
};

/* Written by scripts/embed-page. The last entry has no name. */
extern const struct api_page_file api_page_files[];

/* The http_handler of / and /page/{file}. It does not use the context. */
void api_page_get(void *context, const struct http_request *request, struct http_reply *reply);

#endif
