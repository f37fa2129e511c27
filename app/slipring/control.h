/*
 * control.h - a node's control plane, asked over HTTP.
 *
 * Purpose: commands about the cluster ask the node's UNIX socket, or its TCP port with a token.
 * Where: --control or $SLIPRING_CONTROL, a socket's path or a URL; else the socket of the node
 *   that -H names, in $SLIPRING_RUN_DIR, the user's own directory (machine/user_dirs.h) or /run/slipring;
 *   else https://HOST:7480, or http:// where
 *   HOST is this machine's loopback.
 * Threads: one. Memory: one transfer at a time; answers are the caller's.
 */
#ifndef SLIPRING_CONTROL_H
#define SLIPRING_CONTROL_H

#include "cli.h"
#include "local_nodes.h"

struct control_answer {
	long status;
	char *text;   /* to be freed, with what is below, by control_free */
	size_t len;
	json_t *json; /* NULL: it is none */
};

struct control_request {
	const char *method, *path;
	const char *const *headers; /* "Name: value", ending with NULL; may be NULL */
	const void *body;           /* NULL: none */
	size_t body_len;
	uint32_t timeout_ms;        /* unless --timeout is given; 0: the usual one */
};

/* Finds out where it is; EXIT_OK, or what to exit with after complaining. */
int control_open(struct cli *cli);
/* The same when cli->cache is open. It must be that node's control plane, so its address is not guessed. */
int control_open_beside_cache(struct cli *cli);
void control_close(struct cli *cli);

/* For commands that can ask either: --control was given, or no node of the network is named and a control plane is here. */
bool control_is_meant(const struct cli *cli);
/* Its socket's path, or URL. */
const char *control_place(const struct cli *cli);

/* The control socket of a node of this machine: the one that was named, else the only one; false: it is not there. */
bool control_find_socket(const struct cli *cli, char *path, size_t size);
/* Complains that the choice among these nodes is open, and returns the exit code. */
int control_ask_for_name(const struct cli *cli, const struct local_nodes *nodes);

/* EXIT_OK with an answer of status 2xx; else complains, as the node says, and returns what to exit with. body: JSON or NULL. */
int control_ask(struct cli *cli, const char *method, const char *path, json_t *body, struct control_answer *answer);
/* A GET for which one more status than 2xx counts as an answer. */
int control_ask_allowing(struct cli *cli, const char *path, long status, struct control_answer *answer);
/* EXIT_OK with an answer of any status. If the node is not reached, complains and returns what to exit with. */
int control_send(struct cli *cli, const struct control_request *request, struct control_answer *answer);
/* Complains of an answer that is no success, and frees it. */
int control_require_success(struct cli *cli, struct control_answer *answer);
void control_free(struct control_answer *answer);

/*
 * Reads a path line by line until it ends, the line function says so (false), or a signal comes. How long nothing
 * may come is idle_ms. EXIT_OK at any good end; EXIT_UNREACHABLE without a word, for control_unreached to say why.
 */
int control_lines(struct cli *cli, const char *path, uint32_t idle_ms, bool (*line)(void *context, const char *text),
    void *context);

/* Complains that the control plane was not reached, or no more; returns what to exit with. */
int control_unreached(const struct cli *cli);

/* Adds bytes to a path with room for size of them, percent-encoded. False: they do not fit. */
bool control_escape(char *path, size_t size, const void *value, size_t len);
/* The same as "?name=value" or "&name=value". */
bool control_query(char *path, size_t size, const char *name, const void *value, size_t len);

/* Writes the path of a key, with the query parameter `flag` set to true. False: it does not fit. */
bool control_key_path(char *path, size_t size, const uint8_t *key, size_t key_len, const char *flag);
/* Decodes the value of an item. `value` needs as many bytes as the item's "value" has. False: it is no item. */
bool control_item_value(const json_t *item, uint8_t *value, size_t *len);

/* Waits as `status --wait` does (wait.c). EXIT_OK with the answer of /cluster/status; otherwise it has complained. */
int status_wait(struct cli *cli, struct control_answer *status);

#endif
