#include "machine/netlink.h"

#include <errno.h>
#include <stdbool.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

enum { REPLY_SIZE = 32768 }; /* the largest part of a dump that the kernel sends at once */

void
netlink_put(struct nlmsghdr *message, unsigned short type, const void *data, unsigned short len)
{
	struct rtattr *attribute = (struct rtattr *)((char *)message + NLMSG_ALIGN(message->nlmsg_len));

	attribute->rta_type = type;
	attribute->rta_len = (unsigned short)RTA_LENGTH(len);
	memcpy(RTA_DATA(attribute), data, len);
	message->nlmsg_len = NLMSG_ALIGN(message->nlmsg_len) + RTA_ALIGN(attribute->rta_len);
}

/* Reads one datagram of the reply. Returns true after the last one, with the result in *failed. */
static bool
read_some(int fd, bool dump, netlink_each *each, void *context, int *failed)
{
	_Alignas(struct nlmsghdr) char reply[REPLY_SIZE];
	ssize_t got = recv(fd, reply, sizeof reply, 0);
	unsigned len = got > 0 ? (unsigned)got : 0;

	*failed = got < 0 ? errno : 0;
	if (got <= 0)
		return errno != EINTR || got == 0;
	for (struct nlmsghdr *m = (struct nlmsghdr *)reply; NLMSG_OK(m, len); m = NLMSG_NEXT(m, len)) {
		if (m->nlmsg_type == NLMSG_DONE)
			return true;
		if (m->nlmsg_type == NLMSG_ERROR) {
			*failed = -((const struct nlmsgerr *)NLMSG_DATA(m))->error;
			return true;
		}
		if (each)
			each(m, context);
	}
	return !dump;
}

int
netlink_request(struct nlmsghdr *message, netlink_each *each, void *context)
{
	const struct sockaddr_nl kernel = { .nl_family = AF_NETLINK };
	const struct timeval timeout = { .tv_sec = 10 };
	int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE), failed = 0;

	if (fd < 0)
		return errno;
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
	message->nlmsg_flags |= NLM_F_REQUEST;
	if (sendto(fd, message, message->nlmsg_len, 0, (const struct sockaddr *)&kernel, sizeof kernel) < 0)
		failed = errno;
	else
		while (!read_some(fd, (message->nlmsg_flags & NLM_F_DUMP) == NLM_F_DUMP, each, context, &failed))
			;
	close(fd);
	return failed;
}
