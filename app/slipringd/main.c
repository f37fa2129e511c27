/* slipringd: start-up and stop; the work is in worker.c. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/release.h"
#include "control/openapi.h"
#include "io/io.h"
#include "machine/arguments.h"
#include "ring/mapping.h"
#include "slipringd/api/api.h"
#include "slipringd/api/telemetry.h"
#include "slipringd/clock.h"
#include "slipringd/clock_file.h"
#include "slipringd/config/compared.h"
#include "slipringd/config/compose.h"
#include "slipringd/config/compose_cluster.h"
#include "slipringd/config/config.h"
#include "slipringd/config/doors.h"
#include "slipringd/config/foreign_flags.h"
#include "slipringd/core/floor.h"
#include "slipringd/graceful_close.h"
#include "slipringd/foreign_log.h"
#include "slipringd/late_network.h"
#include "slipringd/log.h"
#include "slipringd/memory.h"
#include "slipringd/neighbour.h"
#include "slipringd/persistence/persistence.h"
#include "slipringd/persistence/redis_files.h"
#include "slipringd/pid_file.h"
#include "slipringd/plan.h"
#include "slipringd/port_log.h"
#include "slipringd/preflight.h"
#include "slipringd/config/profile.h"
#include "slipringd/config/redis_conf.h"
#include "slipringd/config/secrets.h"
#include "slipringd/reload.h"
#include "slipringd/restart.h"
#include "slipringd/run_as.h"
#include "slipringd/startup.h"
#include "slipringd/supervise.h"
#include "slipringd/users.h"
#include "slipringd/user_files.h"
#include "slipringd/usocket.h"
#include "slipringd/witness/witness.h"

/* slipringd(8) documents them. 130: a third signal (supervise.c). */
enum {
	EXIT_STOPPED = 0,
	EXIT_BAD_CONFIG = 2,
	EXIT_CANNOT_START = 3,
	EXIT_REFUSED = 4,
	EXIT_CARD_FAILED = 5,
	EXIT_NOT_SAVED = 6,
	START_AGAIN = -1, /* no exit */
};

struct daemon {
	struct config config;
	struct io_profile profile;
	struct node_config node_config;
	struct preflight preflight;
	struct persistence *persistence;
	struct node *node;
	struct security *security;
	struct acl *acl;
	struct api *api;
	struct api_telemetry *telemetry;
	struct condition condition;
	struct reload reload;
	struct startup startup;
	struct api_reload api_reload;
	uint64_t clock_due_ms; /* clock_ms() at which the clock's file is written again */
};

/* For the control plane. */
static bool
run_reload(void *reload, struct config_changes *changes, struct problems *problems)
{
	return reload_run(reload, changes, problems);
}

static void
show_config(void *reload, struct config *config)
{
	reload_config(reload, config);
}

/* With a cluster or persistence, the node notes how far its clock has come: at once, every hour and at the end. */
static void
keep_clock(struct daemon *d)
{
	uint64_t boot_ms = clock_file_boot_ms();
	struct error error;

	if (!*d->node_config.clock_file)
		return;
	d->clock_due_ms = clock_ms() + CLOCK_FILE_PERIOD_MS;
	if (clock_file_write(d->node_config.clock_file, boot_ms, io_wall_ms(), &error) != STATUS_OK)
		log_warn("%s; after a restart with an earlier wall clock, versions could be lower than now", error.text);
}

/* With persistence the control plane starts first, so that it can report the loading. */
static ON_MAIN enum status
launch(struct daemon *d, const struct api_config *api, struct error *error)
{
	keep_clock(d); /* before the first version is given out, or a crash would leave no trace of it */
	d->condition.loading = d->persistence != NULL;
	if (!d->persistence && node_launch(d->node, error) != STATUS_OK)
		return error->status;
	d->api = api_start(api, error);
	if (!d->api || (d->persistence && node_launch(d->node, error) != STATUS_OK))
		return error->status;
	d->condition.loading = false;
	return STATUS_OK;
}

/* The ladder up; stop() is the same ladder down, from wherever this got to. */
static ON_MAIN enum status
start(struct daemon *d, struct error *error)
{
	if (log_open(d->config.node_id, (enum log_level)d->config.log_level, d->config.log_format == LOG_FORMAT_JSON,
	    d->config.log_file, error) != STATUS_OK)
		return error->status;
	foreign_log_route();
	log_info("slipringd %s (%s) starting%s%s%s%s", SLIPRING_VERSION, build_commit,
	    config_has_card(&d->config) ? ", profile " : " on the kernel's sockets", d->profile.name,
	    *d->config.file ? ", configuration " : "", d->config.file);
	neighbour_log(&d->config);
	late_network_await(&d->config, &d->profile);
	if (run_as_user(&d->config, error) != STATUS_OK ||
	    user_files_prepare(&d->config, error) != STATUS_OK ||
	    compose_check_floor(&d->config, error) != STATUS_OK ||
	    api_security(&d->config, &d->security, error) != STATUS_OK ||
	    users_open(&d->config, &d->acl, error) != STATUS_OK ||
	    preflight_run(&d->preflight, &d->config, &d->profile, error) != STATUS_OK ||
	    redis_files_refuse(&d->config, error) != STATUS_OK ||
	    persistence_open(&d->config, &d->persistence, error) != STATUS_OK ||
	    compose_node(&d->config, &d->profile, d->persistence, &d->node_config, error) != STATUS_OK)
		return error->status;
	d->node_config.serve.acl = d->acl;
	d->node_config.core.cluster.settings = compared_settings(&d->config, users_digest(d->acl));
	d->node = node_create(&d->node_config, error);
	memory_start_unlock();
	if (!d->node)
		return error->status;
	pid_file_write(d->config.pid_file); /* not earlier: a refused start would replace a running node's file */
	preflight_remember(&d->preflight, &d->config);
	d->reload.handshakers = node_config(d->node)->tls.filter.handshakers;
	d->reload.read_stamp = node_config(d->node)->tls.stamp;
	reload_init(&d->reload, &d->config, d->node, d->security);
	d->api_reload = (struct api_reload){ run_reload, show_config, &d->reload };
	const struct api_config api = { &d->config, d->node, &d->condition, d->security, &d->api_reload,
		build_commit };
	if (launch(d, &api, error) != STATUS_OK)
		return error->status;
	d->telemetry = api_telemetry_start(&api);
	return d->telemetry ? STATUS_OK : error_set(error, STATUS_NO_MEMORY, "no memory for the telemetry commands");
}

/* A profile that asks for what a port cannot do is no error, but nobody should believe that it is done. */
static void
tell_copied(const struct daemon *d)
{
	struct port_info info;

	for (uint32_t i = 0; i < d->config.workers && d->profile.external_tx; i++) {
		node_port_info(d->node, i, &info);
		if (info.tails != PORT_TAILS_REFERRED)
			log_warn("worker %u: large values are copied into frames although external_tx is set (%s)", i,
			    info.tails == PORT_TAILS_DRIVER ? "the driver does not support multi-segment frames" :
			    "the device can access only packet buffers, not the cache's memory");
		else
			log_info("worker %u: large values are sent without copying", i);
	}
}

/* Returns false if the node's data could not be saved. */
static ON_MAIN bool
stop(struct daemon *d)
{
	bool saved;

	api_telemetry_stop(d->telemetry);
	api_stop(d->api);
	if (d->node)
		node_stop(d->node);
	saved = !persistence_has_lost_data(d->persistence);
	persistence_close(d->persistence);
	preflight_release(&d->preflight);
	security_free(d->security);
	users_close(d->acl);
	return saved;
}

static void
report_startup(struct daemon *d)
{
	struct readiness_report report = { .readiness = READINESS_READY };

	if (node_core(d->node))
		core_readiness(node_core(d->node), &report);
	if (d->persistence && report.is_in_sync)
		persistence_on_in_sync(d->persistence, report.has_lost_slots);
	startup_step(&d->startup, &report, clock_ms() * NS_PER_MS);
}

static void
describe_native_port(const struct daemon *d, enum reach reach, char *text, size_t size)
{
	const struct config *c = &d->config;
	const struct node_config *node = node_config(d->node);

	if (reach == REACH_NOBODY)
		snprintf(text, size, "closed");
	else
		snprintf(text, size, "%u%s", c->native_port,
		    reach == REACH_LOOPBACK && !sock_ip_is_loopback(node->address) ? " on loopback only" : "");
}

static void
tell_ready(struct daemon *d)
{
	const struct config *c = &d->config;
	char address[SOCK_ADDRESS_TEXT_SIZE], native[32];
	const enum reach reach = port_log(c, &node_config(d->node)->sockets, d->acl && !users_need_login(d->acl));

	if (*c->control_listen)
		log_info("live page: http%s://%s/", *c->control_tls_cert ? "s" : "", c->control_listen);
	else
		log_info("live page: off; it needs control.listen and control.tokens_file");
	if (config_has_card(c))
		value_ipv4_prefix_print(&c->ipv4, address, sizeof address);
	else
		sock_ip_print(node_config(d->node)->address, 0, address);
	describe_native_port(d, reach, native, sizeof native);
	log_info("ready: %s, native port %s, %u worker%s", address, native, c->workers,
	    c->workers == 1 ? "" : node_config(d->node)->store.one_writer ? "s, one writer" : "s");
	startup_begin(&d->startup, address, c->workers, clock_ms() * NS_PER_MS);
	report_startup(d);
}

static void
step(void *context)
{
	struct daemon *d = context;

	preflight_answer(&d->preflight);
	full_table_step(&d->condition.full_table, node_store(d->node), &node_config(d->node)->store, clock_ms());
	reload_watch(&d->reload, clock_ms());
	if (!atomic_load(&d->condition.stopping))
		report_startup(d);
	if ((!d->persistence || persistence_watch(d->persistence)) && clock_ms() >= d->clock_due_ms)
		keep_clock(d);
}

static void
look(void *context)
{
	reload_answer_loads(&((struct daemon *)context)->reload);
}

/* SIGHUP: log files were rotated, or the configuration was changed. */
static void
reload(void *context)
{
	static struct config_changes changes;
	static struct problems problems;
	struct daemon *d = context;

	log_reopen();
	reload_run(&d->reload, &changes, &problems);
}

/* The node was asked to stop, and still answers. */
static ON_MAIN void
part(struct daemon *d)
{
	const atomic_bool *hurry = supervise_hurry();
	static struct config now; /* others than at the start, perhaps */

	reload_config(&d->reload, &now);
	node_hand_over(d->node, hurry);
	graceful_close_run(&(struct graceful_close_config){ .node = d->node, .condition = &d->condition, .hurry = hurry,
	    .timeout_ms = now.tcp_stop_timeout / NS_PER_MS, .step = step, .context = d });
	node_leave(d->node, hurry);
}

/* The node has yielded to another history, and has stopped. The epochs of its own mean nothing there. */
static ON_MAIN int
give_up_history(const struct daemon *d)
{
	struct error error;
	bool marked;

	log_warn("persistence: another history of the cluster is kept. This node starts again, and joins it");
	if (floor_write(d->node_config.core.floor_file, &(struct cluster_memo){}, &error) == STATUS_OK &&
	    persistence_mark_outdated(d->node_config.data_dir, &marked, &error) == STATUS_OK)
		return START_AGAIN;
	log_error("%s", error.text);
	return EXIT_CANNOT_START;
}

static ON_MAIN int
run(struct daemon *d)
{
	struct error error;
	int status = EXIT_STOPPED;

	supervise_block_signals();
	if (start(d, &error) == STATUS_OK) {
		tell_copied(d);
		tell_ready(d);
		int cause = supervise_run(&(struct supervision){ d->node, &d->condition, reload, step, look, d });

		if (cause == SUPERVISE_REFUSED)
			status = EXIT_REFUSED;
		else if (cause == SUPERVISE_CARD_FAILED) /* a handover would need the card */
			status = EXIT_CARD_FAILED;
		else if (cause == SUPERVISE_YIELDED)
			status = START_AGAIN;
		else
			part(d);
		keep_clock(d);
	} else {
		log_error("%s", error.text);
		status = EXIT_CANNOT_START;
	}
	if (!stop(d) && status == EXIT_STOPPED)
		status = EXIT_NOT_SAVED;
	if (status == START_AGAIN)
		status = give_up_history(d);
	log_close();
	return status;
}

/* A witness has no node behind it: no card, no workers, no store. */
static ON_MAIN int
run_witness(const struct config *config, struct reload *reload)
{
	enum witness_end end = WITNESS_STOPPED;
	struct error error;
	int status;

	supervise_block_signals();
	const bool has_log = log_open(config->node_id, (enum log_level)config->log_level,
	    config->log_format == LOG_FORMAT_JSON, config->log_file, &error) == STATUS_OK;
	if (has_log)
		late_network_await(config, &(struct io_profile){ .driver = "" });
	if (has_log && run_as_user(config, &error) == STATUS_OK &&
	    witness_run(config, reload, &end, &error) == STATUS_OK) {
		status = end == WITNESS_REFUSED ? EXIT_REFUSED : end == WITNESS_YIELDED ? START_AGAIN : EXIT_STOPPED;
	} else {
		log_error("%s", error.text);
		status = EXIT_CANNOT_START;
	}
	log_close();
	return status;
}

static ON_MAIN int
run_node_or_witness(struct daemon *d, char **argv)
{
	int status = d->config.cluster_witness ? run_witness(&d->config, &d->reload) : run(d);

	pid_file_remove(d->config.pid_file);
	if (status != START_AGAIN)
		return status;
	restart_now(argv);
	return EXIT_CANNOT_START;
}

static void
print_problems(const struct problems *problems)
{
	for (uint32_t i = 0; i < problems->count; i++)
		fprintf(stderr, "slipringd: %s%s\n", problems->list[i].warning ? "warning: " : "", problems->list[i].text);
	if (problems->errors > problems->count)
		fprintf(stderr, "slipringd: and %u more\n", problems->errors - problems->count);
}

/* What a start would find here. A node that runs already has what it needs, so that is in nobody's way. */
static int
check_machine(const struct daemon *d)
{
	pid_t running = usocket_owner_of(d->config.control_socket);
	static struct problems problems;

	preflight_look(&d->config, &d->profile, running, &problems);
	compose_look(&d->config, &d->profile, running, &problems);
	print_problems(&problems);
	if (running)
		printf("node %s is running here as process %d\n", d->config.node_id, (int)running);
	if (problems.errors)
		return EXIT_CANNOT_START;
	printf("the machine is ready for node %s\n", d->config.node_id);
	return EXIT_STOPPED;
}

/* What needs no configuration. */
static bool
informed(enum config_action action)
{
	if (action == CONFIG_HELP)
		config_print_help(stdout);
	else if (action == CONFIG_VERSION)
		printf("slipringd %s (%s)\n", SLIPRING_VERSION, build_commit);
	else if (action == CONFIG_MANUAL)
		config_print_manual(stdout);
	else if (action == CONFIG_HTTP)
		openapi_reference(stdout);
	else
		return false;
	return true;
}

int
main(int argc, char **argv)
{
	static struct daemon daemon;
	static struct problems problems;
	enum config_action action;

	argv = arguments_hide_secrets(argc, argv, foreign_flag_password); /* reloads and restarts use the copy */
	role_main_begin();
	restart_prepare();
	daemon.reload.argc = argc;
	daemon.reload.argv = argv;
	config_load(&daemon.config, argc, argv, environ, &action, &problems);
	if (action == CONFIG_RUN && !problems.errors && neighbour_make_room(&daemon.config)) {
		problems.count = 0; /* the same warnings follow */
		config_load(&daemon.config, argc, argv, environ, &action, &problems);
	}
	mapping_set_one_slot(config_has_one_slot(&daemon.config)); /* check_machine() needs it despite errors */
	if (informed(action))
		return EXIT_STOPPED;
	if (action == CONFIG_CONVERT && !problems.errors)
		return redis_conf_convert_file(daemon.config.file, stdout, stderr) == REDIS_CONF_CONVERTED ?
		    EXIT_STOPPED : EXIT_BAD_CONFIG;
	if (!problems.errors && config_has_card(&daemon.config))
		profile_load(&daemon.profile, daemon.config.profile, &problems);
	if (!problems.errors && (action == CONFIG_CHECK || action == CONFIG_MACHINE)) {
		secrets_check(&daemon.config, &problems);
		compose_check_tables(&daemon.config, &problems);
	}
	if (!problems.errors && action == CONFIG_CHECK)
		doors_warn(&daemon.config, &problems);
	print_problems(&problems);
	if (problems.errors && action == CONFIG_MACHINE && *daemon.profile.name)
		check_machine(&daemon);
	if (problems.errors)
		return EXIT_BAD_CONFIG;
	if (action == CONFIG_PRINT)
		config_print(&daemon.config, stdout);
	else if (daemon.config.cluster_witness && (action == CONFIG_PLAN || action == CONFIG_MACHINE))
		printf("a witness needs only the address it listens on: no card, huge pages or dedicated CPU\n");
	else if (action == CONFIG_PLAN)
		return plan_print(&daemon.config, &daemon.profile, stdout) ? EXIT_STOPPED : EXIT_BAD_CONFIG;
	else if (action == CONFIG_MACHINE)
		return check_machine(&daemon);
	else if (action == CONFIG_CHECK)
		printf("the configuration is valid\n");
	else
		return run_node_or_witness(&daemon, argv);
	return EXIT_STOPPED;
}
