#include "machine/netlink.h"

#include <errno.h>
#include <linux/genetlink.h>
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

static int
exchange(int protocol, struct nlmsghdr *message, netlink_each *each, void *context)
{
	const struct sockaddr_nl kernel = { .nl_family = AF_NETLINK };
	const struct timeval timeout = { .tv_sec = 10 };
	int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, protocol), failed = 0;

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

int
netlink_request(struct nlmsghdr *message, netlink_each *each, void *context)
{
	return exchange(NETLINK_ROUTE, message, each, context);
}

struct wanted_attribute {
	unsigned short type, size;
	void *value;
	bool is_found;
};

static void
copy_attribute(const struct nlmsghdr *message, void *context)
{
	struct wanted_attribute *wanted = context;
	const struct rtattr *a = (const struct rtattr *)((const char *)NLMSG_DATA(message) + GENL_HDRLEN);

	for (int len = (int)NLMSG_PAYLOAD(message, GENL_HDRLEN); RTA_OK(a, len); a = RTA_NEXT(a, len))
		if (a->rta_type == wanted->type && RTA_PAYLOAD(a) == wanted->size) {
			memcpy(wanted->value, RTA_DATA(a), wanted->size);
			wanted->is_found = true;
		}
}

static int
ask_by_id(unsigned short family, const struct netlink_query *query, void *answer, unsigned short size)
{
	struct {
		struct nlmsghdr header;
		struct genlmsghdr generic;
		char attribute[RTA_SPACE(GENL_NAMSIZ)];
	} request = { .header = { .nlmsg_len = NLMSG_LENGTH(GENL_HDRLEN), .nlmsg_type = family },
		.generic = { .cmd = query->command, .version = 1 } };
	struct wanted_attribute wanted = { query->answer_type, size, answer, false };

	if (query->key_len > GENL_NAMSIZ)
		return EINVAL;
	netlink_put((struct nlmsghdr *)&request, query->key_type, query->key, query->key_len);
	const int failed = exchange(NETLINK_GENERIC, &request.header, copy_attribute, &wanted);
	return failed || wanted.is_found ? failed : ENODATA;
}

int
netlink_ask_family(const char *family, const struct netlink_query *query, void *answer, unsigned short size)
{
	const struct netlink_query by_name = { .command = CTRL_CMD_GETFAMILY, .key_type = CTRL_ATTR_FAMILY_NAME,
		.key = family, .key_len = (unsigned short)(strlen(family) + 1), .answer_type = CTRL_ATTR_FAMILY_ID };
	unsigned short id = 0;
	const int failed = ask_by_id(GENL_ID_CTRL, &by_name, &id, sizeof id);

	return failed ? failed : ask_by_id(id, query, answer, size);
}
