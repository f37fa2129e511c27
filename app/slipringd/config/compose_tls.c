#include "slipringd/config/compose_tls.h"

#include <errno.h>

#include "machine/cpus.h"
#include "slipringd/client_tls.h"
#include "slipringd/config/ports.h"

/* Pinned threads keep their CPUs to themselves. If that leaves none, handshakes share the control core's. */
static void
choose_spare_cpus(const struct config *config, const struct io_config *io, cpu_set_t *cpus)
{
	const struct numbers *replication = &config->cluster_replication_cpus;

	if (io->float_lcores)
		return;
	CPU_CLR(io->control_cpu, cpus);
	for (uint32_t i = 0; i < io->worker_count; i++)
		CPU_CLR(io->worker_cpus[i], cpus);
	for (uint32_t i = 0; i < replication->count; i++)
		CPU_CLR(replication->values[i], cpus);
	if (CPU_COUNT(cpus) == 0)
		CPU_SET(io->control_cpu, cpus);
}

enum status
compose_tls_cpus(const struct config *config, const struct io_config *io, struct node_tls *tls, struct error *error)
{
	const struct numbers *listed = &config->tls_handshake_cpus;
	uint32_t most = listed->count ? TLS_THREADS_MAX : io->worker_count;
	cpu_set_t usable;

	/* Isolated CPUs are used only if they are listed, because the kernel does not move threads between them. */
	if (!cpus_usable("", &usable) || sched_getaffinity(0, sizeof tls->cpus, &tls->cpus) != 0)
		return error_set(error, STATUS_IO, "cannot get the allowed CPUs: %s", strerror(errno));
	if (listed->count == 0)
		choose_spare_cpus(config, io, &tls->cpus);
	else
		CPU_ZERO(&tls->cpus);
	for (uint32_t i = 0; i < listed->count; i++) {
		if (!CPU_ISSET(listed->values[i], &usable))
			return error_set(error, STATUS_INVALID, "tls.handshake_cpus: CPU %u is not one this process "
			    "may use (see Cpus_allowed_list in /proc/self/status)", listed->values[i]);
		CPU_SET(listed->values[i], &tls->cpus);
	}
	tls->thread_count = (uint32_t)CPU_COUNT(&tls->cpus) < most ? (uint32_t)CPU_COUNT(&tls->cpus) : most;
	return STATUS_OK;
}

enum status
compose_tls(const struct config *config, struct node_config *node, struct error *error)
{
	const struct cluster_config *cluster = &node->core.cluster;
	const struct client_ports ports = ports_tls(config);

	if (!config_has_tls(config))
		return STATUS_OK;
	if (compose_tls_cpus(config, &node->io, &node->tls, error) != STATUS_OK)
		return error->status;
	node->tls.filter = (struct tls_filter_config){ .ports = { ports.resp, ports.resp_cluster, ports.memcached },
		.handshakes_max = config->tls_handshakes, .timeout_ns = config->tls_handshake_timeout,
		.report = client_tls_report };
	node->tls.stamp = client_tls_stamp(config);
	node->tls.credentials = client_tls_load(config, cluster->key_count ? cluster->keys[0] : NULL, error);
	if (!node->tls.credentials)
		return error->status;
	client_tls_log(tls_credentials_validity(node->tls.credentials));
	return STATUS_OK;
}
