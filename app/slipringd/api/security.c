/* Passes the configured token and TLS files of the TCP control plane to control/security.h. */
#include "slipringd/api/api.h"

static struct security_files
security_files(const struct config *config)
{
	return (struct security_files){ config->control_tokens_file, config->control_tls_cert, config->control_tls_key,
		config->control_tls_client_ca };
}

enum status
api_security(const struct config *config, struct security **security, struct error *error)
{
	const struct security_files files = security_files(config);

	*security = NULL;
	if (!*config->control_listen)
		return STATUS_OK;
	*security = security_load(&files, error);
	return *security ? STATUS_OK : error->status;
}

uint32_t
api_security_check(const struct config *config, struct error errors[SECURITY_FILES])
{
	const struct security_files files = security_files(config);

	return *config->control_listen ? security_check(&files, errors) : 0;
}

enum status
api_reload(const struct config *config, struct security *security, struct error *error)
{
	const struct security_files files = security_files(config);

	return security ? security_reload(security, &files, error) : STATUS_OK;
}
