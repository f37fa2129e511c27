/* The commands and their help. */
#include <limits.h>
#include <string.h>

#include "cli.h"

const struct command commands[] = {
	{ "get", command_get, 1, 1, WAY_NODE, "xruQ", "KEY", "Print the value of a key",
	  "Writes the value to standard output. A newline is added only on a terminal.\n"
	  "Exit status 1: there is no such key.\n\n"
	  "With --local it prints the node's own copy, and exit status 1 means that the node has\n"
	  "none. This uses the node's control plane: select it with -H or --control, as for\n"
	  "`slipring status`. `slipring owners KEY` lists the nodes that should have a copy." },
	{ "set", command_set, 2, 2, WAY_NODE, "xTFcaRQ9", "KEY VALUE|-|@FILE", "Store a value",
	  "VALUE is the text itself; - reads it from standard input, @FILE from a file. Write a\n"
	  "leading @ as @@. To store a single -, pass it on standard input.\n"
	  "Values have up to 1 MiB, keys 1 to 250 bytes. With --cas, --add or --replace, exit\n"
	  "status 1 means that nothing was stored. Exit status 5: the answer was lost, and the\n"
	  "value may or may not be stored. With too few replicas for --consistency, nothing is\n"
	  "stored, the missing nodes are listed, and the exit status is 4.\n\n"
	  "  slipring set --ttl 15m session:1 @session.bin" },
	{ "del", command_del, 1, 1, WAY_NODE, "xcQ9", "KEY", "Delete a key", "" },
	{ "incr", command_incr, 1, 2, WAY_NODE, "xTCQ9", "KEY [N]", "Add N (1) to a number, print the sum",
	  "The value must be an unsigned decimal number; sums wrap at 2^64. Executed at most\n"
	  "once, even if the request is retransmitted." },
	{ "decr", command_decr, 1, 2, WAY_NODE, "xTCQ9", "KEY [N]", "Subtract N (1) from a number, print the result",
	  "Stops at 0." },
	{ "touch", command_touch, 1, 1, WAY_NODE, "xTQ9", "KEY",
	  "Give a key a new TTL; without --ttl it never expires", "" },
	{ "meta", command_meta, 1, 1, WAY_NODE, "xQ", "KEY", "Print version, TTL, flags and size, not the value",
	  "Does not count as a read, so it does not keep a key from being evicted." },
	{ "mget", command_mget, 1, INT_MAX, WAY_NODE, "xQ", "KEY...", "Print the values of many keys",
	  "For each key found: the key, a space, the length of the value, a newline, the\n"
	  "value's bytes and a newline. Keys not found are named on standard error, and the\n"
	  "exit status is then 1." },
	{ "import", command_import, 1, 1, WAY_NODE, "fwa5UkAEY@%0!", "FILE|-",
	  "Store many keys from JSON lines, or from Redis' dump.rdb",
	  "An RDB file of Redis or Valkey goes to the node's Redis port; a password for that comes from\n"
	  "--node or $SLIPRING_PASSWORD. A regular file is checked first, so nothing is stored if it is\n"
	  "damaged or has what a node cannot store.\n\n"
	  "Otherwise each line is an object: key or key_base64, value or value_base64, and optionally flags,\n"
	  "ttl_ms, expires_at_ms and database, as `slipring export` writes them. Expired lines are\n"
	  "skipped. Up to --window writes are in flight at once. Keys over 250 bytes, and those outside\n"
	  "database 0, go through the node's control plane.\n"
	  "The import stops at the first line that cannot be read or stored, and prints the --from value\n"
	  "to resume with: all earlier lines were stored.\n\n"
	  "Existing keys keep their values, unless you give --overwrite. The command then fails, unless you\n"
	  "give --add. It also fails if a node has evicted keys or restarted meanwhile.\n\n"
	  "  slipring export keys | slipring -H n2 import -" },
	{ "export", command_export, 1, 1, WAY_NODE, "fx7UkAEY@%8*", "KEYFILE|-",
	  "Print many keys as JSON lines, or save all as an RDB file",
	  "With --rdb, the argument is the file to write, or - for standard output.\n\n"
	  "KEYFILE has one key per line (hexadecimal with --hex); empty lines are skipped. The output\n"
	  "is in the order of the keys and includes the remaining TTL and the expiry time.\n"
	  "Keys not found are named on standard error, and the exit status is then 1. Keys over\n"
	  "250 bytes, and those outside database 0, go through the node's control plane." },
	{ "migrate", command_migrate, 1, 1, WAY_NOBODY, "HUkAEY@5=.?!0#&^~*", "redis://HOST[:PORT]",
	  "Copy a running Redis or Valkey, and follow its changes",
	  "The source may be a Sentinel, or any node of a Redis Cluster. The address may have USER:PASSWORD@\n"
	  "before the host, and rediss:// for TLS. Passwords can also come from $REDISCLI_AUTH for the\n"
	  "source, and $SLIPRING_PASSWORD for the target. Nothing is written to the source.\n"
	  "When all keys are copied, stop the source's writers, wait for \"Safe to switch\", end this\n"
	  "command with Ctrl-C, and start the writers on the target." },
	{ "backup", command_backup, 1, 1, WAY_BOTH, "", "FILE", "Save all items of a node or cluster in an archive",
	  "Clients are served meanwhile. The archive has every key that exists during the whole backup,\n"
	  "each as it was at some moment of it. If leaders change, the backup starts again; if the\n"
	  "cluster loses keys, it fails. FILE is replaced only by a complete archive.\n"
	  "It needs the node's control plane, and from another machine also its native protocol." },
	{ "restore", command_restore, 1, 1, WAY_BOTH, "a5w", "FILE", "Store the items of an archive",
	  "The target may have any size. Nothing is stored unless the whole archive is intact and the\n"
	  "target is empty. With --add or --overwrite the target may have keys: --add keeps their values,\n"
	  "and --overwrite prefers those of the archive. Items that have expired are skipped.\n"
	  "Exit status 1: the target has evicted or refused items, or may have." },
	{ "top", command_top, 0, 0, WAY_EITHER, "iO", "", "Watch a node: workers, operations, hits, memory, drops",
	  "On a terminal it redraws the screen until q or Ctrl-C; elsewhere it prints one table\n"
	  "after the other. --json prints one object per line. Rates cover the last interval." },
	{ "stats", command_stats, 0, 1, WAY_EITHER, "", "[GROUP]", "Print the node's counters",
	  "GROUP is drops, refusals, store, workers or memcached. Without it, the general\n"
	  "counters, the drops and the store's figures are printed." },
	{ "ping", command_ping, 0, 1, WAY_EITHER, "", "[COUNT]", "Measure round trips to each worker",
	  "Through a control plane, it measures the round trip of an HTTP request instead." },
	{ "workers", command_workers, 0, 0, WAY_EITHER, "", "", "List the workers: lcore, port, queue, load", "" },
	{ "sockets", command_sockets, 0, 0, WAY_EITHER, "", "", "List the node's listening ports",
	  "With a network card the node bypasses the kernel, so ss(8) does not show its ports." },
	{ "status", command_status, 0, 0, WAY_CONTROL, "2<", "", "Show the cluster's status as one node sees it",
	  "With --wait it first waits until the node is ready, every key has all its copies, no slots\n"
	  "are moving and no node is suspected. Then the next node can be restarted. The node need not\n"
	  "be running yet. --timeout limits the whole wait (default 10m). After that the reason is\n"
	  "printed, and the exit status is 1, or 3 if the node does not answer.\n\n"
	  "It also waits while the cluster keeps less than the settings of a node promise. A rolling\n"
	  "restart that changes such a setting needs --rolling, except after the last node.\n\n"
	  "  systemctl restart slipring && slipring status --wait --rolling --timeout 1h" },
	{ "members", command_members, 0, 0, WAY_CONTROL, "", "", "List the cluster's nodes with their addresses", "" },
	{ "ring", command_ring, 0, 0, WAY_CONTROL, "", "", "Show each node's share of the keys", "" },
	{ "owners", command_owners, 1, 1, WAY_CONTROL, "x", "KEY", "List the owners of a key in rank order",
	  "The key does not have to exist." },
	{ "events", command_events, 0, 0, WAY_CONTROL, "L", "", "Show the cluster's recent events",
	  "Prints the node's last 1024 events. With --follow it also prints new events until Ctrl-C.\n"
	  "--json prints one object per line." },
	{ "metrics", command_metrics, 0, 0, WAY_CONTROL, "", "", "Print metrics in Prometheus format",
	  "With --json it prints the node's cluster counters instead." },
	{ "keys", command_keys, 0, 1, WAY_CONTROL, "x7m", "[PREFIX]", "List the keys of a database, in no order",
	  "Prints one key per line, as `slipring export` reads them. A key that exists during the whole\n"
	  "listing is printed at least once. Nodes that do not answer are named on standard error, and\n"
	  "the exit status is then 1." },
	{ "hot", command_hot, 0, 0, WAY_CONTROL, "m", "", "Show the cluster's busiest keys and hosts",
	  "Lists the keys with the most requests and with the most bytes, and the hosts that send most,\n"
	  "for all protocols. Nodes sample all the time, and the rates cover about the last 15 s.\n"
	  "Exit status 1: a node is missing from the answer." },
	{ "slow", command_slow, 0, 0, WAY_CONTROL, "m", "", "Show the cluster's newest slow commands",
	  "Merges the slow logs of all nodes: the Redis commands that took resp.slow_log_time or longer\n"
	  "to execute. Those that only waited behind them are not listed.\n"
	  "Exit status 1: a node is missing from the answer." },
	{ "clients", command_clients, 0, 8, WAY_CONTROL, "m", "[kill] [FILTER...]",
	  "List or close the connections of all nodes",
	  "Lists Redis and memcached connections, the busiest first. A connection must match all filters:\n"
	  "node=, id=, host=, addr=, name=, user= and protocol=. With kill it needs a filter, and closes\n"
	  "them. Exit status 1: a node is missing from the answer.\n\n"
	  "  slipring clients host=10.0.3.7\n"
	  "  slipring clients kill node=n2 id=4711" },
	{ "join", command_join, 1, 1, WAY_CONTROL, "", "HOST[:PORT]", "Make a node join another node's cluster",
	  "The node sends a join request to HOST. Nodes with cluster.seed_nodes join automatically." },
	{ "leave", command_leave, 0, 0, WAY_CONTROL, "", "",
	  "Move a node's keys to other nodes and remove it from the cluster", "" },
	{ "dismiss", command_dismiss, 1, 1, WAY_CONTROL, "", "NODE", "Stop waiting for a node that will not return",
	  "With persistence, a stopped node keeps its slots for cluster.restart_delay, and they have one\n"
	  "copy less meanwhile. Run this on any other node to have the missing copies made now." },
	{ "failover", command_failover, 0, 1, WAY_CONTROL, "", "[NODE]", "Make a replica the leader, with writers: one",
	  "The replica must be in sync. Without NODE, the cluster chooses one. No write is lost, and the\n"
	  "new leader stays until it fails or stops. Exit status 1: the lead was not handed over." },
	{ "drain", command_drain, 0, 0, WAY_CONTROL, "", "", "Move a node's keys to other nodes; it stays a member",
	  "" },
	{ "pause", command_pause, 0, 0, WAY_CONTROL, "", "", "Pause the resyncs that a node sends, until `resume`",
	  "" },
	{ "resume", command_resume, 0, 0, WAY_CONTROL, "", "", "Resume a node's paused resyncs", "" },
	{ "undrain", command_undrain, 0, 0, WAY_CONTROL, "", "", "Let a drained node own keys again", "" },
	{ "probe", command_probe, 1, 1, WAY_CONTROL, "", "NODE", "Make a node ping another node now", "" },
	{ "cluster", command_cluster, 1, 1, WAY_CONTROL, "+", "stop", "Stop all nodes of a cluster, and keep its data",
	  "It needs persistence on all nodes. Each node saves its data, the cluster agrees to stop serving,\n"
	  "and the nodes add their last writes and exit. The command returns when the cluster has agreed.\n"
	  "If a node cannot save, the exit status is 4, and nothing stops unless you give --force.\n"
	  "Start the nodes as usual: the keys are served again as soon as a majority runs.\n"
	  "A witness keeps running." },
	{ "recover", command_recover, 0, 0, WAY_CONTROL, "46", "", "Explain or end the wait for a disk or a choice",
	  "A slot is dormant while no running node is known to have its last writes, as after a power\n"
	  "loss. Without options it shows these slots, the nodes that they wait for, and for how long.\n"
	  "Exit status 1: there are dormant slots, or two histories.\n\n"
	  "With --accept-loss each of them returns to the newest state on a running node's disk, or is\n"
	  "emptied if there is none. This cannot be undone, so start the missing nodes if you can.\n"
	  "With on_rollback: empty, only a disk that was in sync counts.\n\n"
	  "Nodes that start with empty disks may begin a second history of the cluster. This command\n"
	  "then lists both. With --keep the nodes of the other one set their data aside, and join." },
	{ "rehearse", command_rehearse, 1, 2, WAY_NOBODY, OPTIONS_CONTROL "SJX1", "OPERATION [NODE]",
	  "Calculate what an operation would do to the cluster",
	  "Reads the cluster's state from a node's control plane, and calculates the tables that the\n"
	  "operation leads to. Each further run lets another node die in one of its phases. It reports how\n"
	  "long the operation takes, how long a slot cannot be written, and whether acknowledged writes\n"
	  "are lost. The live cluster is not changed.\n\n"
	  "  slipring rehearse drain n3          n3's keys move to other nodes\n"
	  "  slipring rehearse kill n3           n3 fails permanently\n"
	  "  slipring rehearse join n6           a new node joins\n"
	  "  slipring rehearse upgrade           all nodes are restarted, one after the other\n\n"
	  "Exit status 1: in some runs keys were lost, or the cluster did not recover by itself." },
	{ "reload", command_reload, 0, 0, WAY_CONTROL, "", "", "Reload a node's configuration",
	  "The settings that `slipringd --help` marks as reloadable, such as secrets and certificates,\n"
	  "change at once. Other changed settings are listed and need a restart. If a file has an\n"
	  "error, nothing changes and the exit status is 4. It is also 4 if a setting that restricts\n"
	  "access, such as a first password, needs a restart." },
	{ "stop", command_stop, 0, 0, WAY_NOBODY, "HtU+", "", "Stop a node of this machine, and wait for its end",
	  "Sends SIGTERM to the node's process, so run it as the node's user or as root. The node hands\n"
	  "over or saves its keys as its settings say. If it cannot save them, the exit status is 4, and it\n"
	  "goes on running unless you give --force. There is no time limit unless you give --timeout;\n"
	  "exit status 1 then means that the node still runs.\n"
	  "`slipring cluster stop` stops all nodes of a cluster." },
	{ "bench", command_bench, 0, 0, WAY_NODE, "qdnvbgozPNeDIlS", "", "Measure latency and throughput from here",
	  "Stores --keys values, then runs three measurements: a closed loop with one operation at a\n"
	  "time, a closed loop with --batch in flight, and an open loop with Poisson arrivals. The\n"
	  "open loop counts latency from the scheduled start, so it shows stalls.\n"
	  "With --pcap no node is needed: it writes request frames for a packet generator, each with\n"
	  "--batch operations or as many as fit. The generator must fill in the addresses. With\n"
	  "--sources it can replay the frames unchanged, if the node's native.test_networks\n"
	  "contains those addresses." },
	{ "setup", command_setup, 1, INT_MAX, WAY_NOBODY, "", "FOLDER [HOST...]",
	  "Write the configuration and secrets of a production cluster",
	  "Writes a folder for each of three or more hosts, with settings for replication, persistence,\n"
	  "TLS, users and monitoring. It also writes what clients and Prometheus need. It contacts no host.\n"
	  "HOST is the name or IPv4 address by which nodes and clients reach a node. Further names for its\n"
	  "certificate follow after commas. Files that exist are kept.\n\n"
	  "  slipring setup cluster cache1 cache2 cache3    a new cluster\n"
	  "  slipring setup cluster cache4                  adds a node\n"
	  "  slipring setup cluster                         writes deleted files again, such as node.pem" },
	{ "nic", command_nic, 0, 3, WAY_NOBODY, "BWZ$My", "[use|release DEV]",
	  "List, set up or release this machine's network devices",
	  "Without arguments it lists every device with its driver, what this machine uses it for, and\n"
	  "the profile that Slipring would choose, with the reason.\n\n"
	  "  slipring nic use eth1              shows the changes and the lines for slipring.yaml\n"
	  "  slipring nic use eth1 --yes        makes the changes, now and at every boot\n"
	  "  slipring nic use eth1 --spare eth2 also prepares a spare port\n"
	  "  slipring nic release eth1          restores the original settings\n"
	  "  slipring nic apply                 sets up all devices in use again after a reboot\n\n"
	  "DEV is an interface or a PCI address. When a step fails, the earlier steps are undone." },
	{ "data", command_data, 2, 2, WAY_NOBODY, "y3", "inspect|verify|dump|repair DIRECTORY|FILE",
	  "Look into a stopped node's files or an archive",
	  "DIRECTORY is STATE_DIR/NODE_ID.data of a node with persistence.mode. FILE is an archive\n"
	  "of `slipring backup`, which cannot be repaired.\n\n"
	  "  inspect   shows the format, the size, and whether the node stopped cleanly\n"
	  "  verify    reads all blocks and checks them; exit status 1: there is damage\n"
	  "  dump      prints every record in the order of the log; --json adds the values\n"
	  "  repair    shows what can be kept of a damaged log, and with --yes gives up the rest;\n"
	  "            with --yes it also brings an outdated log back, even one that was set aside\n\n"
	  "For a node of a cluster they also show the slots' grades and positions, and its last table.\n"
	  "Such a node needs no repair: it sets a damaged log aside when it starts, and is resynced." },
	{ "doctor", command_doctor, 0, 0, WAY_NOBODY, "GHU", "", "Find what slows a node down on this machine",
	  "Checks huge pages, the IOMMU, the workers' CPUs, the network cards and packet loss. For each\n"
	  "problem it prints the commands that fix it, now and permanently. It changes nothing itself.\n"
	  "It checks the machine for the running node (select one with -H if there are several), or else\n"
	  "for the configured one. Exit status 0: nothing is wrong; 1: there are problems." },
	{ "completion", command_completion, 1, 1, WAY_NOBODY, "", "bash|zsh", "Print a shell completion script",
	  "  source <(slipring completion bash)\n"
	  "`make install` installs the scripts for both shells." },
	{ "help", command_help, 0, 1, WAY_NOBODY, "", "[COMMAND]", "Explain a command", "" },
	{ 0 },
};

const struct command *
command_find(const char *name)
{
	for (const struct command *command = commands; command->name; command++)
		if (strcmp(command->name, name) == 0)
			return command;
	return NULL;
}
