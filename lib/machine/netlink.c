#include "machine/netlink.h"

#include <errno.h>
#include <linux/genetlink.h>
#include <stdbool.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>

enum { REPLY_SIZE = 32768 }; /* the largest part of a dump that the kernel sends at once */

static int
exchange(int protocol, struct nlmsghdr *message, mnl_cb_t each, void *context)
{
	const struct timeval timeout = { .tv_sec = 10 };
	struct mnl_socket *kernel = mnl_socket_open2(protocol, SOCK_CLOEXEC);
	_Alignas(struct nlmsghdr) char reply[REPLY_SIZE];

	if (!kernel)
		return errno;
	setsockopt(mnl_socket_get_fd(kernel), SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
	message->nlmsg_flags |= NLM_F_REQUEST | NLM_F_ACK; /* so that a reply of one message has an end too */
	int state = mnl_socket_sendto(kernel, message, message->nlmsg_len) < 0 ? MNL_CB_ERROR : MNL_CB_OK;
	while (state == MNL_CB_OK) {
		const ssize_t got = TEMP_FAILURE_RETRY(mnl_socket_recvfrom(kernel, reply, sizeof reply));

		state = got < 0 ? MNL_CB_ERROR : mnl_cb_run(reply, (size_t)got, 0, 0, each, context);
	}
	const int failed = state == MNL_CB_ERROR ? errno : 0;
	mnl_socket_close(kernel);
	return failed;
}

int
netlink_request(struct nlmsghdr *message, mnl_cb_t each, void *context)
{
	return exchange(NETLINK_ROUTE, message, each, context);
}

struct wanted_attribute {
	unsigned short type, size;
	void *value;
	bool is_found;
};

static int
copy_attribute(const struct nlmsghdr *message, void *context)
{
	struct wanted_attribute *wanted = context;
	const struct nlattr *a;

	mnl_attr_for_each(a, message, GENL_HDRLEN)
		if (mnl_attr_get_type(a) == wanted->type && mnl_attr_get_payload_len(a) == wanted->size) {
			memcpy(wanted->value, mnl_attr_get_payload(a), wanted->size);
			wanted->is_found = true;
		}
	return MNL_CB_OK;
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
	mnl_attr_put(&request.header, query->key_type, query->key_len, query->key);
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
