/*
 * cli.h - the command line tool `slipring`.
 *
 * Purpose: one table of commands (command.c) with their help, one of options
 *   (options.c); a command is a function that gets its arguments checked.
 * Threads: one.
 */
#ifndef SLIPRING_CLI_H
#define SLIPRING_CLI_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/textfile.h"
#include "client/slipring.h"

/* Exit codes, documented in slipring(1). */
enum exit_code {
	EXIT_OK = 0,
	EXIT_NO = 1,          /* not found, not stored, version differs; doctor: problems; --wait: timed out */
	EXIT_USAGE = 2,       /* the command line, or what it names; nothing was sent */
	EXIT_UNREACHABLE = 3, /* no answer in time */
	EXIT_REFUSED = 4,     /* the node answered with an error */
	EXIT_UNKNOWN = 5,     /* a write may or may not have happened */
	EXIT_INTERRUPTED = 130, /* as a shell says of SIGINT */
};

/* What a pcap holds: sets of every key, the mix, or one after the other. */
enum pcap_part { PART_ALL, PART_FILL, PART_MIX };
enum { FLOWS_MAX = 49152 }; /* each has a port of its own */

struct complaint {
	bool hold; /* cli_fail keeps it here instead of printing it */
	int code;
	char text[1024];
};

/* The input of import, whose first bytes were read to tell its format. */
struct cli_input {
	bool is_open;
	int fd;
	uint8_t first[9];
	uint32_t first_len;
};

/* What the options say, as options_parse leaves it. */
struct cli {
	const struct command *command;
	struct slipring *cache; /* open, when the command talks to a node over its native protocol */
	struct slipring_options options; /* with which it was opened */
	struct control *control; /* open, when it talks to the control plane (control.h) */
	struct control *control_memory; /* reused when the control plane is opened again */
	struct complaint *complaint; /* the control plane's last one, when the command could talk to either */
	const char *control_at, *token_file, *ca_file, *cert_file, *cert_key_file;
	const char *config;   /* doctor */
	bool wait, is_rolling; /* status */
	const char *keep;     /* recover */
	bool force;           /* stop, cluster stop */
	bool accept_loss;     /* recover */
	bool follow;          /* events */
	uint64_t limit;       /* keys */
	const char *host, *key_file, *pcap;
	bool host_implied;    /* host is not from -H */
	uint16_t port;
	const char *timeout;  /* as it was typed */
	uint32_t timeout_ms;
	bool json, hex, raw, spin, help, version;
	bool local;           /* get */
	uint64_t ttl_ms, cas, initial;
	uint32_t flags;
	enum slipring_level level;
	bool add, replace, create, durable;
	/* bench */
	bool quick;
	uint32_t duration_ms, keys, value_len, batch, reads, frames, flows;
	const char *to, *sources; /* addresses in the pcap */
	enum pcap_part part;
	double zipf;
	double rate; /* operations a second; 0: what one at a time reached */
	uint64_t seed;
	/* import, export, top */
	uint64_t from;        /* first line to take */
	uint32_t window;      /* operations in flight */
	uint32_t interval_ms;
	bool once;
	bool overwrite;       /* import, restore, migrate */
	bool wants_all_new;   /* import has set `add` by itself, and fails if that has left a key out */
	struct cli_input input;
	/* the commands of migrate/migrate.h */
	const char *node_url;
	bool rdb, dry_run, skip_unsupported, mirror, finish, verify, insecure, own_keys;
	const char *sni, *sentinel_master;
	bool has_one_database; /* migrate keeps to `database` */
	uint32_t rdb_version; /* 0: the oldest that has the data */
	uint32_t database;    /* keys, export, migrate */
	bool lacks_native;    /* a transfer cannot reach the native port, so `cache` stays NULL */
	bool was_denied;      /* a request has failed for lack of rights, so a repetition would fail too */
	uint8_t node_level;   /* the feature level that its control plane has named; 0: it was not asked */
	/* nic */
	const char *profile, *spare;
	uint32_t workers;
	uint64_t memory;      /* bytes, 0 not given */
	bool take_nic, yes;
	bool rollback;        /* data repair */
	/* rehearse */
	uint32_t seeds;
	const char *saved;    /* what the cluster was like */
	bool verbose;
	struct owned *owned; /* freed at the end */
};

/*
 * What a command talks to. EITHER: to a node over the network, or to the control plane of one on this machine. BOTH: to
 * a node and to its control plane.
 */
enum command_way { WAY_NODE, WAY_NOBODY, WAY_CONTROL, WAY_EITHER, WAY_BOTH };

struct command {
	const char *name;
	int (*run)(struct cli *cli, int argc, char **argv); /* arguments behind the name */
	int arguments_min, arguments_max;
	enum command_way way;
	const char *options;  /* letters it takes beside the general ones */
	const char *synopsis; /* arguments */
	const char *summary;  /* one line */
	const char *text;     /* more, for --help */
};

extern const struct command commands[]; /* ends with a NULL name */
const struct command *command_find(const char *name);

/* Letters of the options every command takes, and of those that need a node. */
#define OPTIONS_GENERAL "hj"
#define OPTIONS_FIRST "V" /* before a command only */
#define OPTIONS_NODE "HptKs"
#define OPTIONS_CONTROL "HtUkAEY"
/* What a command takes beside those of its own. */
const char *options_of_way(enum command_way way);

/* Fills *cli from the options; returns the index of the first argument, or -1 after complaining. */
int options_parse(struct cli *cli, int argc, char **argv);
/* Prints the options whose letters are in `letters`. */
void options_help(const char *letters);
/* Explains a command; NULL: the whole tool (help.c). */
void help_print(const struct command *command);
/* Calls `each` for the options whose letters are in `letters`; argument is NULL for those without. */
struct option_spec {
	char letter;     /* names it in the tables; no two have the same */
	char flag;       /* as it is typed: of two with one flag a command takes at most one */
	const char *name, *argument, *text;
};
void options_each(const char *letters, void (*each)(const struct option_spec *spec));

/* "slipring: ..." on stderr, or {"error": ...} on stdout with --json; returns code. */
int cli_fail(const struct cli *cli, int code, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* The same on stderr, for what does not end the command. */
void cli_warn(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Why an operation failed. */
const char *cli_why(const struct cli *cli, enum slipring_status status);
/* The same for the native protocol, also while the control plane is open. Valid until the next call. */
const char *cli_why_native(const struct cli *cli, enum slipring_status status);
/* Whether a native operation lacked rights. A node denies a client without the right key by never answering. */
bool cli_is_denial(const struct cli *cli, enum slipring_status status);
/* Says why an operation failed and returns the exit code for it. */
int cli_fail_status(const struct cli *cli, enum slipring_status status);
int exit_code_of(enum slipring_status status);

/* Waits for the native operations in flight, which would time out during other work. */
void cli_flush(const struct cli *cli);

/* Zeroed memory that lives until cli_free(), when the command has ended; without memory the program ends. */
void *cli_alloc(struct cli *cli, size_t size);
void cli_free(struct cli *cli);
/*
 * "n1:7411" and "[fd09::1]:7411" as --host name the port, too; --port goes before it. An IPv6 address needs no
 * brackets when no port follows. False after complaining.
 */
bool cli_split_port(struct cli *cli);
/* "n1:7411", "[fd09::1]:7411". */
void cli_print_place(char *text, size_t size, const char *host, unsigned port);

/* A run of bytes, of cli_alloc. */
struct bytes {
	uint8_t *data;
	size_t len;
};
/* The key an argument names: as it is, or hexadecimal with --hex. False after complaining. */
bool key_parse(struct cli *cli, const char *argument, struct bytes *key);
/* The same with another limit than SLIPRING_KEY_MAX. */
bool key_parse_up_to(struct cli *cli, const char *argument, size_t len_max, struct bytes *key);
/* VALUE, `-` for standard input, `@FILE`; `@@text` and `--` are for values that start so. */
bool value_read(struct cli *cli, const char *argument, struct bytes *value);
/*
 * The text of a small file that an option names, however an editor saved it (base/textfile.h), NUL-ended.
 * False after complaining.
 */
enum { SMALL_FILE_MAX = 4096, SMALL_TEXT_SIZE = TEXTFILE_ROOM(SMALL_FILE_MAX) };
bool small_text_read(const struct cli *cli, const char *option, const char *path, char text[SMALL_TEXT_SIZE]);
/* The same for a file of at most `max` bytes; text has room for TEXTFILE_ROOM(max). */
bool text_read(const struct cli *cli, const char *option, const char *path, size_t max, char *text);
bool number_parse(const char *text, uint64_t max, uint64_t *number);
/* "90", "90s", "15m", "12h", "7d", "500ms" */
bool duration_parse(const char *text, uint64_t *ms);

/* Output (print.c). Bytes are text when they are UTF-8, hexadecimal otherwise. */
void json_set_bytes(json_t *object, const char *name, const void *data, size_t len);
void json_set_number(json_t *object, const char *name, uint64_t number);
void json_set_text(json_t *object, const char *name, const char *format, ...) __attribute__((format(printf, 3, 4)));
int json_print(json_t *object); /* consumes it; returns EXIT_OK */
const char *json_text(const json_t *object, const char *name); /* of a member; "" if it is no text */
void print_bytes(const struct cli *cli, const void *data, size_t len);
/* For people: what would steer a terminal, or is no UTF-8, becomes \x1b; but for the characters in `kept`. To be freed. */
char *text_shown(const void *data, size_t len, const char *kept);
void print_ttl(uint64_t ttl_ms);
/* "2026-01-31T12:00:00Z", or "never" for 0. */
enum { DATE_SIZE = 32 };
const char *format_date(uint64_t date_ms, char text[DATE_SIZE]);
/* The last column of a line about a key: its database, or nothing for database 0. */
enum { DATABASE_NOTE_SIZE = 16 };
const char *database_note(uint8_t database, char text[DATABASE_NOTE_SIZE]);
/* Prints an object of texts and integers as a table, or with --json as it is. Consumes it; returns EXIT_OK. */
int print_facts(const struct cli *cli, json_t *facts);

/* The node's statistics (stats.c), to be freed; NULL: *status says why. Workers are an array of objects. */
json_t *stats_object(struct cli *cli, const char *group, enum slipring_status *status);
json_t *stats_workers(struct cli *cli, enum slipring_status *status);

/* The same of the control plane (stats_control.c), which answers where cli->control is open. Only groups "", drops, refusals, store and workers. */
json_t *stats_control_object(struct cli *cli, const char *group, enum slipring_status *status);
json_t *stats_control_workers(struct cli *cli, enum slipring_status *status);
json_t *stats_control_sockets(struct cli *cli, enum slipring_status *status); /* as `slipring sockets --json` has them */
enum slipring_status stats_control_ping(struct cli *cli);
/* All nodes of a cluster, as top_nodes_look() has them. NULL for a single node. */
json_t *stats_control_nodes(struct cli *cli, enum slipring_status *status);
/* Explains the `status` of a node that an answer lists as absent (insight.c). */
const char *absence_text(const char *status);

/* Ctrl-C and the like end a command in good order (interrupt.c): from then on they only raise a flag. */
void interrupt_catch(void);
bool interrupted(void);

int command_get(struct cli *cli, int argc, char **argv);
int command_get_local(struct cli *cli, const char *text); /* local.c */
int command_set(struct cli *cli, int argc, char **argv);
int command_del(struct cli *cli, int argc, char **argv);
int command_incr(struct cli *cli, int argc, char **argv);
int command_decr(struct cli *cli, int argc, char **argv);
int command_touch(struct cli *cli, int argc, char **argv);
int command_meta(struct cli *cli, int argc, char **argv);
int command_mget(struct cli *cli, int argc, char **argv);
int command_stats(struct cli *cli, int argc, char **argv);
int command_ping(struct cli *cli, int argc, char **argv);
int command_workers(struct cli *cli, int argc, char **argv);
int command_sockets(struct cli *cli, int argc, char **argv);
int command_bench(struct cli *cli, int argc, char **argv);
int command_top(struct cli *cli, int argc, char **argv);
int command_import(struct cli *cli, int argc, char **argv);
int command_export(struct cli *cli, int argc, char **argv);
int command_migrate(struct cli *cli, int argc, char **argv);
int command_backup(struct cli *cli, int argc, char **argv);
int command_restore(struct cli *cli, int argc, char **argv);
int command_status(struct cli *cli, int argc, char **argv);
int command_members(struct cli *cli, int argc, char **argv);
int command_ring(struct cli *cli, int argc, char **argv);
int command_owners(struct cli *cli, int argc, char **argv);
int command_events(struct cli *cli, int argc, char **argv);
int command_metrics(struct cli *cli, int argc, char **argv);
int command_join(struct cli *cli, int argc, char **argv);
int command_leave(struct cli *cli, int argc, char **argv);
int command_drain(struct cli *cli, int argc, char **argv);
int command_undrain(struct cli *cli, int argc, char **argv);
int command_pause(struct cli *cli, int argc, char **argv);
int command_resume(struct cli *cli, int argc, char **argv);
int command_probe(struct cli *cli, int argc, char **argv);
int command_dismiss(struct cli *cli, int argc, char **argv);
int command_failover(struct cli *cli, int argc, char **argv);
int command_cluster(struct cli *cli, int argc, char **argv);
int command_recover(struct cli *cli, int argc, char **argv);
int command_rehearse(struct cli *cli, int argc, char **argv);
int command_reload(struct cli *cli, int argc, char **argv);
int command_stop(struct cli *cli, int argc, char **argv);
int command_setup(struct cli *cli, int argc, char **argv);
int command_keys(struct cli *cli, int argc, char **argv);
int command_hot(struct cli *cli, int argc, char **argv);
int command_slow(struct cli *cli, int argc, char **argv);
int command_clients(struct cli *cli, int argc, char **argv);
int command_nic(struct cli *cli, int argc, char **argv);
int command_data(struct cli *cli, int argc, char **argv);
int data_archive(struct cli *cli, const char *action, const char *path); /* the same for a file */
int command_doctor(struct cli *cli, int argc, char **argv);
int command_completion(struct cli *cli, int argc, char **argv);
int command_help(struct cli *cli, int argc, char **argv);

#endif
