#include "proto/resp/commands/missing.h"

#include "acl/user.h"

static const struct {
	const char *container; /* NULL: the names are those of commands */
	const char *names, *advice;
} missing[] = {
	{ NULL, "shutdown",
	    "stop the node with its service manager, SIGTERM or `slipring stop`, or all nodes with: "
	    "slipring cluster stop" },
	{ NULL, "sync psync replconf", "to save the keys as an RDB file, run: slipring export --rdb FILE" },
	{ NULL, "replicaof slaveof", "for replicas, set cluster.replication_factor and add nodes with: slipring join. "
	    "To copy a running Redis, run: slipring migrate" },
	{ NULL, "failover", "with writers: one, run: slipring failover. To move the keys off a node, run: "
	    "slipring drain" },
	{ NULL, "sentinel", "set resp.cluster: sentinel, and ask the Sentinel port, which is resp.cluster_port" },
	{ NULL, "migrate", "use DUMP and RESTORE, or run: slipring export --rdb FILE" },
	{ NULL, "function fcall fcall_ro", "send the code as a script, with EVAL or EVALSHA" },
	{ NULL, "module", "Slipring loads no modules; use a script with EVAL" },
	{ NULL, "swapdb", "let clients SELECT the other database, or MOVE the keys" },
	{ NULL, "lolwut", "INFO server shows the version" },
	{ NULL, "pfdebug pfselftest", "use PFCOUNT, or GET for the bytes of a HyperLogLog" },
	{ NULL, "stralgo", "use LCS" },
	{ NULL, "commandlog", "use SLOWLOG, or for large values run: slipring hot" },
	{ NULL, "hotkeys", "run: slipring hot" },
	{ NULL, "clusterscan", "use SCAN" },
	{ NULL, "trimslots", "a node removes the keys of its former slots by itself" },
	{ NULL, "increx", "use INCRBY and EXPIRE in a transaction or script" },
	{ NULL, "xackdel xdelex", "use XACK and XDEL in a transaction" },
	{ NULL, "xnack", "use XCLAIM with IDLE" },
	{ NULL, "xcfgset xidmprecord", "to add an entry only once, use SET NX and XADD in a script" },
	{ NULL, "arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget armset "
	    "arnext arop arring arscan arseek arset", "Slipring has no arrays; use a list or a hash" },
	{ NULL, "vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim",
	    "Slipring has no vector sets; keep them in Redis" },
	{ "client", "import-source", "to copy a running Redis or Valkey, run: slipring migrate" },
	{ "cluster", "meet replicate", "to add a node, run: slipring join" },
	{ "cluster", "forget reset", "to remove a node, run: slipring leave" },
	{ "cluster", "addslots addslotsrange bumpepoch cancelslotmigrations delslots delslotsrange failover flushslots "
	    "migrateslots migration saveconfig set-config-epoch setslot syncslots",
	    "the cluster assigns slots by itself; to move the keys off a node, run: slipring drain" },
	{ "cluster", "count-failure-reports getslotmigrations links", "run: slipring status" },
	{ "cluster", "flushslot", "use CLUSTER GETKEYSINSLOT and DEL" },
	{ "cluster", "slot-stats", "use CLUSTER COUNTKEYSINSLOT, or run: slipring hot" },
	{ "latency", "graph", "use LATENCY HISTORY" },
	{ "memory", "doctor malloc-stats stats", "use INFO memory, or run: slipring stats" },
	{ "memory", "purge", "a node frees unused memory by itself; CONFIG SET maxmemory lowers its limit" },
	{ "script", "debug", "MONITOR shows the commands that a script calls" },
	{ "script", "show", "SCRIPT EXISTS tells whether a node has a script" },
};

static bool
is_among(struct view name, const char *names)
{
	for (size_t len; *names; names += len + (names[len] == ' ')) {
		len = strcspn(names, " ");
		if (acl_is_word(name, view_of(names, (uint32_t)len)))
			return true;
	}
	return false;
}

const char *
resp_advice_for(struct view name, struct view subcommand)
{
	for (size_t i = 0; i < sizeof missing / sizeof *missing; i++)
		if (!missing[i].container ? is_among(name, missing[i].names) :
		    is_among(name, missing[i].container) && is_among(subcommand, missing[i].names))
			return missing[i].advice;
	return NULL;
}
