/* The table and the effective values as text: --print-config, --help, the manual. */
#include <string.h>

#include "machine/user_dirs.h"
#include "slipringd/config/changes.h"
#include "slipringd/config/defaults.h"

/* Group of a path ("native" of "native.port"), "" at the top. */
static void
group_of(const char *path, char group[SCHEMA_PATH_SIZE])
{
	const char *dot = strchr(path, '.');

	snprintf(group, SCHEMA_PATH_SIZE, "%.*s", dot ? (int)(dot - path) : 0, path);
}

void
config_print(const struct config *config, FILE *out)
{
	const struct schema schema = config_schema(0);
	char group[SCHEMA_PATH_SIZE], last[SCHEMA_PATH_SIZE] = "", place[PLACE_SIZE], value[CONFIG_VALUE_SIZE];
	char line[CONFIG_VALUE_SIZE + SCHEMA_PATH_SIZE];

	for (uint32_t i = 0; i < schema.count; i++) {
		const char *path = schema.keys[i].path;

		group_of(path, group);
		if (*group && strcmp(group, last) != 0)
			fprintf(out, "%s:\n", group);
		memcpy(last, group, sizeof last);
		schema_print_value(&schema.keys[i], config, value, sizeof value);
		config_place(config, &schema, i, place, sizeof place);
		snprintf(line, sizeof line, "%s%s: %s", *group ? "  " : "", *group ? path + strlen(group) + 1 : path,
		    value);
		if (i == CONFIG_port_offset && config->port_offset != 0) /* the output can be read again */
			fprintf(out, "# %-38s # %s; the ports below include it\n", line, place);
		else if (i == CONFIG_profile && !config_has_card(config) && !config->cluster_witness)
			fprintf(out, "# %-38s # %s; setting it requires a card\n", line, place);
		else if (i == CONFIG_native_require_auth && config->origins[i].source == SOURCE_DEFAULT)
			fprintf(out, "# %-38s # %s; it follows from the secrets\n", line, place);
		else
			fprintf(out, "%-40s # %s\n", line, place);
	}
}

/* Text in lines of at most width characters, each after `indent` blanks. */
static void
print_wrapped(const char *text, int indent, int width, FILE *out)
{
	int column = 0;

	while (*text) {
		int len = (int)strcspn(text, " ");

		if (column == 0)
			column = fprintf(out, "%*s", indent, "");
		else if (column + 1 + len > width)
			column = fprintf(out, "\n%*s", indent, "") - 1;
		else
			column += fprintf(out, " ");
		column += fprintf(out, "%.*s", len, text);
		text += len;
		text += strspn(text, " ");
	}
	fprintf(out, "\n");
}

void
config_print_help(FILE *out)
{
	const struct schema schema = config_schema(0);
	char flag[2 * SCHEMA_PATH_SIZE], allowed[160];

	fprintf(out,
	    "slipringd - in-memory cache that answers from its own network card, or on the kernel's sockets\n\n"
	    "usage: slipringd [--config FILE] [--KEY VALUE]...\n\n"
	    "Without settings it serves Redis, memcached and native clients on loopback, and needs no root.\n\n"
	    "  -c, --config FILE   YAML file (else $SLIPRING_CONFIG, else %s if it exists)\n"
	    "  --check-config      check the configuration and its key and password files; exit 0 or 2\n"
	    "  --check-machine     also run the startup checks of this machine, changing nothing; exit 0, 2 or 3\n"
	    "  --print-config      print the effective configuration and where each value is from\n"
	    "  --print-plan        print as JSON which CPUs, interfaces and memory the node would use\n"
	    "  --convert-redis-conf FILE\n"
	    "                      print Redis' configuration as ours, and list what is not carried over\n"
	    "  -v, --version       print the version\n"
	    "  -h, --help          print this help\n\n"
	    "Keys, as flags. Each can also be set in the file (native: port:) or in the environment\n"
	    "(SLIPRING_NATIVE__PORT); flags override the environment, which overrides the file.\n"
	    "Boolean flags need no value; --no-KEY is false; --no-huge is --huge-pages no.\n"
	    "--join NODE is --cluster.enabled --cluster.seed-nodes NODE, and may be repeated;\n"
	    "--advertise-addr is --cluster.gossip-addr, --gossip-interval is --cluster.gossip-interval,\n"
	    "--bind is --sockets.bind.\n"
	    "Redis' usual flags work too, such as --port, --requirepass, --maxmemory, --maxmemory-policy,\n"
	    "--appendonly, --save, --dir, --pidfile, --aclfile and --tls-port, and memcached's -m, -p, -l, -t,\n"
	    "-M, -P and -vv.\n\n",
	    default_config_file);
	for (uint32_t i = 0; i < schema.count; i++) {
		const struct key *key = &schema.keys[i];

		config_flag_name(key->path, flag, sizeof flag);
		schema_allowed(key, allowed, sizeof allowed);
		fprintf(out, "  %s  (%s; default %s%s)\n", flag, allowed, *key->preset ? key->preset : "none",
		    config_is_reloadable(i) ? "; reloadable" : "");
		print_wrapped(key->help, 6, 96, out);
	}
	fprintf(out,
	    "\n"
	    "Exit status: 0 stopped as asked, 2 bad configuration, 3 cannot start,\n"
	    "4 the cluster refused the node, 130 a third signal forced the exit. See slipringd(8).\n");
}

/* scdoc takes _ and * and \ as markup. */
static void
print_escaped(const char *text, FILE *out)
{
	for (; *text; text++) {
		if (strchr("_*\\<>#[]", *text))
			fputc('\\', out);
		fputc(*text, out);
	}
}

static void
print_manual_key(const struct key *key, bool is_reloadable, FILE *out)
{
	char name[2 * SCHEMA_PATH_SIZE], allowed[160];

	fprintf(out, "*");
	print_escaped(key->path, out);
	fprintf(out, "*\n\t");
	print_escaped(key->help, out);
	schema_allowed(key, allowed, sizeof allowed);
	fprintf(out, "\n\n\tAllowed: ");
	print_escaped(allowed, out);
	fprintf(out, ". Default: ");
	print_escaped(*key->preset ? key->preset : "none", out);
	config_flag_name(key->path, name, sizeof name);
	fprintf(out, ".%s\n\n\tFlag ", is_reloadable ? " Reloadable." : "");
	print_escaped(name, out);
	config_environment_name(key->path, name, sizeof name);
	fprintf(out, ", environment ");
	print_escaped(name, out);
	fprintf(out, ".\n\n");
}

void
config_print_manual(FILE *out)
{
	const struct schema schema = config_schema(0);

	fprintf(out,
	    "slipring.yaml(5)\n\n"
	    "# NAME\n\n"
	    "slipring.yaml - configuration of slipringd\n\n"
	    "# DESCRIPTION\n\n"
	    "*slipringd*(8) reads one YAML file. Every key may be left out; a node with a card needs _ipv4_\n"
	    "and _interfaces_. Unknown keys, keys given twice and values out of range are refused\n"
	    "with their line number. Keys with a dot are written as groups:\n\n"
	    "```\n"
	    "native:\n"
	    "  port: 7411\n"
	    "```\n\n"
	    "Environment variables override the file, and flags override both. In the environment and in\n"
	    "flags, lists are comma-separated. Sizes are bytes or have a unit (64M, 2G; powers of 1024),\n"
	    "and durations other than 0 need a unit (10ms, 5s). Keys that are marked as reloadable change\n"
	    "with *slipring reload* or SIGHUP, and all others with a restart.\n\n"
	    "# KEYS\n\n");
	for (uint32_t i = 0; i < schema.count; i++)
		print_manual_key(&schema.keys[i], config_is_reloadable(i), out);
	fprintf(out,
	    "# EXAMPLE\n\n```\nnode_id: n1\nipv4: 10.9.0.1/24\ninterfaces: [eth1]\nworkers: 1\nmemory: 2G\n```\n\n"
	    "# SEE ALSO\n\n*slipringd*(8), *slipring*(1)\n");
}
