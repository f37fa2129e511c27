#include "slipringd/persistence/redis_files.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "log/format.h"
#include "slipringd/config/ports.h"
#include "slipringd/log.h"
#include "slipringd/persistence/persistence.h"

#define ASIDE_NAME "from-redis"

enum { WORD_SIZE = 400, REDIS_PORT_DISTANCE = 11 };

/* Words for a shell. */
struct steps {
	char dir[WORD_SIZE], dump[WORD_SIZE], log[WORD_SIZE], log_folder[WORD_SIZE];
	char slipring[2 * WORD_SIZE]; /* the command that finds this node */
	bool has_dump, has_log, has_log_folder;
};

static void
quote_word(const char *text, char word[WORD_SIZE])
{
	static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-";
	const char *quote = text[strspn(text, plain)] ? "'" : "";
	char *at = stpcpy(word, quote);

	for (; *text && at < word + WORD_SIZE - 8; text++)
		at = *text == '\'' ? stpcpy(at, "'\\''") : mempcpy(at, text, 1);
	stpcpy(at, quote);
}

static bool
exists_in(const char *dir, const char *name)
{
	char path[PATH_MAX];

	return snprintf(path, sizeof path, "%s/%s", dir, name) < (int)sizeof path && access(path, F_OK) == 0;
}

static bool
find_file(const char *dir, const char *given, const char *usual, char word[WORD_SIZE])
{
	quote_word(*given ? given : usual, word);
	return exists_in(dir, *given ? given : usual);
}

static void
describe_command(const struct config *config, struct steps *steps)
{
	char socket[WORD_SIZE];

	quote_word(config->control_socket, socket);
	snprintf(steps->slipring, sizeof steps->slipring, "%sSLIPRING_CONTROL=%s slipring",
	    config_has_resp_password(config) ? "SLIPRING_PASSWORD=\"$PASSWORD\" " : "", socket);
}

/* A dump beside an append-only log is older than the log, which only Redis can read. */
static void
log_steps(const struct config *config, const struct steps *steps)
{
	const unsigned port = config->resp_port + REDIS_PORT_DISTANCE <= UINT16_MAX ?
	    config->resp_port + REDIS_PORT_DISTANCE : config->resp_port - REDIS_PORT_DISTANCE;

	log_error("to move the keys, stop that Redis, and run:");
	log_error("    cd %s && mkdir -p " ASIDE_NAME " && mv %s %s %s " ASIDE_NAME, steps->dir,
	    steps->has_dump ? steps->dump : "", steps->has_log ? steps->log : "",
	    steps->has_log_folder ? steps->log_folder : "");
	log_error("start this node again%s, and run%s:",
	    config->persistence_mode == PERSISTENCE_OFF ? ", with --appendonly yes if it is to keep them" : "",
	    config_has_resp_password(config) ? ", with its password in $PASSWORD" : "");
	log_error("    %s status --wait", steps->slipring);
	if (!steps->has_log && !steps->has_log_folder) {
		log_error("    %s import %s/" ASIDE_NAME "/%s", steps->slipring, steps->dir, steps->dump);
		return;
	}
	log_error("    redis-server --dir %s/" ASIDE_NAME " --appendonly yes --appenddirname %s --appendfilename %s "
	    "--bind 127.0.0.1 --port %u --daemonize yes", steps->dir, steps->log_folder, steps->log, port);
	log_error("    until redis-cli -p %u ping | grep -q PONG; do sleep 1; done", port);
	log_error("    %s migrate --finish redis://127.0.0.1:%u", steps->slipring, port);
	log_error("    redis-cli -p %u shutdown nosave", port);
}

enum status
redis_files_refuse(const struct config *config, struct error *error)
{
	const struct redis_files *names = &config->redis_files;
	char own[CONFIG_DATA_PATH_SIZE], dir[PATH_MAX];
	struct steps steps;

	config_data_path(config, own);
	if ((config->persistence_mode != PERSISTENCE_OFF && exists_in(own, LOG_MANIFEST_NAME)) ||
	    !realpath(config->state_dir, dir))
		return STATUS_OK;
	steps.has_dump = find_file(dir, names->dump, "dump.rdb", steps.dump);
	steps.has_log = find_file(dir, names->log, "appendonly.aof", steps.log);
	steps.has_log_folder = find_file(dir, names->log_folder, "appendonlydir", steps.log_folder);
	if (!steps.has_dump && !steps.has_log && !steps.has_log_folder)
		return STATUS_OK;
	quote_word(dir, steps.dir);
	describe_command(config, &steps);
	log_error("%s has the files of a Redis, which a node does not load by itself", steps.dir);
	log_steps(config, &steps);
	return error_set(error, STATUS_INVALID, "the node does not start without those keys. To start empty, remove "
	    "Redis' files, or choose another state_dir (--dir)");
}
