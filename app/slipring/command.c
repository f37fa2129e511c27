/* The commands and their help. */
#include <limits.h>
#include <string.h>

#include "cli.h"

const struct command commands[] = {
	{ "get", command_get, 1, 1, WAY_NODE, "xruQ", "KEY", "Print the value of a key",
	  "Writes the value's bytes to standard output, with a newline behind them only on a\n"
	  "terminal. Exit status 1 when there is no such key.\n\n"
	  "With --local it prints the copy that the node itself has, and exit status 1 says that it\n"
	  "has none. The node's control plane is asked then, which -H or --control names as for\n"
	  "`slipring status`. `slipring owners KEY` tells which nodes should have a copy." },
	{ "set", command_set, 2, 2, WAY_NODE, "xTFcaRQ", "KEY VALUE|-|@FILE", "Store a value",
	  "VALUE is the text itself; - reads it from standard input, @FILE from a file. A value\n"
	  "that starts with @ is written @@..., one that is - comes by standard input.\n"
	  "Values have up to 1 MiB, keys 1 to 250 bytes. With --cas, --add or --replace exit\n"
	  "status 1 says that nothing was stored. Exit status 5: the answer was lost, and the\n"
	  "value may or may not be there. With too few replicas for --consistency nothing is\n"
	  "stored, the nodes that are missing are named, and the exit status is 4.\n\n"
	  "  slipring set --ttl 15m session:1 @session.bin" },
	{ "del", command_del, 1, 1, WAY_NODE, "xcQ", "KEY", "Delete a key", "" },
	{ "incr", command_incr, 1, 2, WAY_NODE, "xTCQ", "KEY [N]", "Add N (1) to a number, print the sum",
	  "The value must be an unsigned decimal number; sums wrap at 2^64. Executed at most\n"
	  "once, however often the network makes it send again." },
	{ "decr", command_decr, 1, 2, WAY_NODE, "xTCQ", "KEY [N]", "Subtract N (1) from a number, print the rest",
	  "Stops at 0." },
	{ "touch", command_touch, 1, 1, WAY_NODE, "xTQ", "KEY", "Give a key a new TTL; without --ttl it never expires", "" },
	{ "meta", command_meta, 1, 1, WAY_NODE, "xQ", "KEY", "Print version, TTL, flags and size, not the value",
	  "Does not count as a read, so it does not keep a key from being evicted." },
	{ "mget", command_mget, 1, INT_MAX, WAY_NODE, "xQ", "KEY...", "Print the values of many keys",
	  "For each key found: the key, a blank, the length of the value, a newline, the\n"
	  "value's bytes and a newline. Keys not found are named on standard error, and the\n"
	  "exit status is then 1." },
	{ "import", command_import, 1, 1, WAY_NODE, "fwaUkAEY", "FILE|-", "Store many keys from a file of JSON lines",
	  "Each line is an object: key or key_base64, value or value_base64, and if wanted flags,\n"
	  "ttl_ms and expires_at_ms, as `slipring export` writes them. Lines whose date has passed\n"
	  "are skipped. --window of them are in flight at once. Keys over 250 bytes go through\n"
	  "the node's control plane.\n"
	  "With --add keys that are there are left alone. It stops at the first line that cannot\n"
	  "be read or stored and says with which --from to go on: all lines before were stored.\n\n"
	  "  slipring export keys | slipring -H n2 import -" },
	{ "export", command_export, 1, 1, WAY_NODE, "fxUkAEY", "KEYFILE|-",
	  "Print many keys with their values as JSON lines",
	  "KEYFILE has one key a line (hexadecimal with --hex); empty lines are skipped. Lines\n"
	  "come out in the order of the keys, with the TTL that was left and the date of expiry.\n"
	  "Keys not found are named on standard error, and the exit status is then 1. Keys over\n"
	  "250 bytes go through the node's control plane." },
	{ "top", command_top, 0, 0, WAY_EITHER, "iO", "", "Watch a node: workers, operations, hits, memory, drops",
	  "On a terminal it redraws the screen until q or Ctrl-C; elsewhere it prints one table\n"
	  "after the other. --json prints one object a line. Rates are of the last interval." },
	{ "stats", command_stats, 0, 1, WAY_EITHER, "", "[GROUP]", "Print the node's counters",
	  "Groups: none for everything, drops, store, workers, memcached." },
	{ "ping", command_ping, 0, 1, WAY_EITHER, "", "[COUNT]", "Measure round trips to each worker",
	  "Of a control plane, where that is asked, the round trip of a request." },
	{ "workers", command_workers, 0, 0, WAY_EITHER, "", "", "List the workers: lcore, port, queue, load", "" },
	{ "sockets", command_sockets, 0, 0, WAY_EITHER, "", "", "List what listens on the node's NIC",
	  "The node takes frames from its NIC past the kernel, so ss(8) cannot know." },
	{ "status", command_status, 0, 0, WAY_CONTROL, "2", "", "Tell of the cluster as a node sees it",
	  "With --wait it first waits until the node is ready, every key has all its copies, no slots\n"
	  "are moving and no node is suspected. Then the next node can be restarted. The node need not\n"
	  "be running yet. --timeout limits the whole wait (default 10m). After that the reason is\n"
	  "printed, and the exit status is 1, or 3 if the node does not answer.\n\n"
	  "  systemctl restart slipring && slipring status --wait --timeout 1h" },
	{ "members", command_members, 0, 0, WAY_CONTROL, "", "", "List the cluster's nodes with their addresses", "" },
	{ "ring", command_ring, 0, 0, WAY_CONTROL, "", "", "Show which node owns how much", "" },
	{ "owners", command_owners, 1, 1, WAY_CONTROL, "x", "KEY", "Name the nodes that own a key, the first one first",
	  "Says who would hold the key, whether or not it is there." },
	{ "events", command_events, 0, 0, WAY_CONTROL, "L", "", "Tell what has happened in the cluster",
	  "The last 1024 events of the node that is asked; with --follow those to come as well,\n"
	  "until Ctrl-C. --json prints one object a line." },
	{ "metrics", command_metrics, 0, 0, WAY_CONTROL, "", "", "Print what is counted, as Prometheus reads it",
	  "With --json what the cluster's part of the node has counted." },
	{ "keys", command_keys, 0, 1, WAY_CONTROL, "xm", "[PREFIX]", "List the cluster's keys, in no order",
	  "One key a line, as `slipring export` reads them. A key that is there all the time is\n"
	  "told at least once. Nodes that do not answer are named on standard error, and the exit\n"
	  "status is then 1." },
	{ "join", command_join, 1, 1, WAY_CONTROL, "", "HOST[:PORT]", "Have a node join the cluster of another one",
	  "The node asks the other one to take it in; its seeds do that by themselves." },
	{ "leave", command_leave, 0, 0, WAY_CONTROL, "", "", "Have a node give its keys away and leave for good", "" },
	{ "drain", command_drain, 0, 0, WAY_CONTROL, "", "", "Have a node give its keys away and stay", "" },
	{ "pause", command_pause, 0, 0, WAY_CONTROL, "", "", "Have a node stop filling others with its keys, until `resume`", "" },
	{ "resume", command_resume, 0, 0, WAY_CONTROL, "", "", "Have a node go on filling others", "" },
	{ "undrain", command_undrain, 0, 0, WAY_CONTROL, "", "", "Have a node that was drained take keys again", "" },
	{ "probe", command_probe, 1, 1, WAY_CONTROL, "", "NODE", "Have a node ping another one now", "" },
	{ "rehearse", command_rehearse, 1, 2, WAY_NOBODY, OPTIONS_CONTROL "SJX1", "OPERATION [NODE]", "Try out beforehand what an operation does to the cluster",
	  "Asks a node's control plane what the cluster is like, and plays the operation --seeds times in\n"
	  "simulated clusters like it, each time with a second failure at some moment: another node dies,\n"
	  "a link is cut, or packets are lost. It tells how long the operation takes, for how long a slot\n"
	  "cannot be written, and whether acknowledged writes are lost. The live cluster is not touched.\n\n"
	  "  slipring rehearse drain n3          n3 gives its keys away\n"
	  "  slipring rehearse kill n3           n3 dies for good\n"
	  "  slipring rehearse join n6           a new node comes\n"
	  "  slipring rehearse upgrade           all nodes are restarted, one after the other\n\n"
	  "Exit status 1: in some runs keys were lost, or the cluster did not recover by itself." },
	{ "reload", command_reload, 0, 0, WAY_CONTROL, "", "", "Have a node read its configuration again",
	  "Cluster keys, tokens, the certificate, consistency levels, memory and tcp.stop_timeout\n"
	  "change at once. Other settings that differ are named: they need a restart. When a file\n"
	  "has a mistake nothing changes, and the exit status is 4." },
	{ "bench", command_bench, 0, 0, WAY_NODE, "qdnvbgozPNeDIlS", "", "Measure latency and throughput from here",
	  "Stores --keys values, then measures: a closed loop of one operation at a time, a\n"
	  "closed loop of --batch in flight, and an open loop, whose operations start at Poisson\n"
	  "times and whose latency counts from the time intended, so that a stall shows. With\n"
	  "--pcap no node is needed: the file holds request frames of --batch operations (at\n"
	  "most as many as fit) for packet generators, to be addressed by them; with --sources\n"
	  "they can be repeated as they are, towards a node whose native.test_networks has these\n"
	  "addresses." },
	{ "nic", command_nic, 0, 3, WAY_NOBODY, "BWZMy", "[use|release DEV]", "List this machine's network devices; take one, give it back",
	  "Without arguments: every device with its driver, what this machine needs it for, and\n"
	  "the profile by which Slipring would drive it, with the reason.\n\n"
	  "  slipring nic use eth1              what would be changed, and the lines for slipring.yaml\n"
	  "  slipring nic use eth1 --yes        changes it, now and at each start of the machine\n"
	  "  slipring nic release eth1          puts everything back as it was\n"
	  "  slipring nic apply                 sets up all devices in use, after a start of the machine\n\n"
	  "DEV is an interface or a PCI address. When a step fails, those before it are undone." },
	{ "doctor", command_doctor, 0, 0, WAY_NOBODY, "GHU", "", "Find what slows a node down on this machine",
	  "Looks at huge pages, the IOMMU, the workers' CPUs, the cards and what is lost, and prints\n"
	  "for each problem the commands that mend it, now and for good. It changes nothing itself.\n"
	  "It judges the machine for the node that runs here (-H where there are several), else for\n"
	  "the one that is configured. Exit status 0: nothing is wrong; 1: there are problems." },
	{ "completion", command_completion, 1, 1, WAY_NOBODY, "", "bash|zsh", "Print a script by which a shell completes",
	  "  source <(slipring completion bash)\n"
	  "`make install` puts both where the shells look." },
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
