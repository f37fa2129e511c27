/*
 * shebang.h - the first line of a script that declares flags, as in "#!lua flags=no-writes,no-cluster".
 *
 * Threads: any. Memory: views into the script. Pure.
 */
#ifndef PROTO_RESP_DELEGATE_SHEBANG_H
#define PROTO_RESP_DELEGATE_SHEBANG_H

#include "base/view.h"

struct shebang {
	uint32_t len;      /* without the line end, so that line numbers stay right; 0: there is none */
	bool no_writes, no_cluster;
	const char *error; /* NULL, or the beginning of a reply that ends with `word` */
	struct view word;
};

struct shebang shebang_parse(struct view script);

#endif
