/*
 * netlink.h - questions to the kernel's rtnetlink, and their answers one message at a time.
 *
 * Threads: any; each question has its own socket. Memory: the answer lives until `each` returns.
 */
#ifndef MACHINE_NETLINK_H
#define MACHINE_NETLINK_H

#include <linux/netlink.h>
#include <linux/rtnetlink.h>

typedef void netlink_each(const struct nlmsghdr *message, void *context);

/* Adds an attribute behind the message, which must have room for it. */
void netlink_put(struct nlmsghdr *message, unsigned short type, const void *data, unsigned short len);
/*
 * Sends a question (flags NLM_F_DUMP for a list) or an order (NLM_F_ACK) and calls `each`, if there is one, for
 * every message of the answer. Returns 0 or the errno that the kernel answered with.
 */
int netlink_request(struct nlmsghdr *message, netlink_each *each, void *context);

#endif
