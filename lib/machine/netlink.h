/*
 * netlink.h - sends netlink requests with libmnl, and passes each message of the reply to a callback.
 *
 * Threads: any; each request has its own socket. Memory: a message is valid until the callback returns.
 */
#ifndef MACHINE_NETLINK_H
#define MACHINE_NETLINK_H

#include <libmnl/libmnl.h>
#include <linux/rtnetlink.h>

/*
 * Sends a query (NLM_F_DUMP for a list) or a command, and calls `each`, unless it is NULL, for every message of the
 * reply. Returns 0 or an errno. EINTR means that the list has changed meanwhile, and is to be asked for again.
 */
int netlink_request(struct nlmsghdr *message, mnl_cb_t each, void *context);

/* A request of generic netlink with one attribute, whose reply has the wanted attribute. */
struct netlink_query {
	unsigned char command;
	unsigned short key_type, key_len, answer_type;
	const void *key; /* at most 16 bytes */
};

/* Copies the wanted attribute, which must have `size` bytes. Returns 0 or an errno. */
int netlink_ask_family(const char *family, const struct netlink_query *query, void *answer, unsigned short size);

#endif
