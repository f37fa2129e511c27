#include "slipringd/logins.h"

#include "slipringd/log.h"
#include "sock/address.h"

static _Atomic uint64_t failed_over_http;

uint64_t
logins_failed_over_http(void)
{
	return failed_over_http;
}

void
logins_report(enum login_protocol protocol, const struct endpoint *peer)
{
	static struct log_limit limits[] = { [0 ... LOGIN_PROTOCOL_COUNT - 1] = LOG_LIMIT(1000) };
	static const char *const causes[LOGIN_PROTOCOL_COUNT] = {
		[LOGIN_RESP] = "a Redis client has sent a wrong password or user",
		[LOGIN_MEMCACHED] = "a memcached client has sent a wrong password or user",
		[LOGIN_NATIVE] = "a native frame has no key of native.shared_key_file or native.user_keys_file",
		[LOGIN_HTTP] = "a caller of the control plane has sent a wrong token or certificate",
	};
	char address[SOCK_ADDRESS_TEXT_SIZE];

	if (protocol == LOGIN_HTTP)
		failed_over_http++;
	sock_ip_print(peer->ip, peer->port, address);
	log_limited(&limits[protocol], LOG_LEVEL_WARN, "failed login from %s: %s", address, causes[protocol]);
}
