slipring(1)

# NAME

slipring - get and store values in a Slipring cache

# SYNOPSIS

*slipring* [_OPTION_...] _COMMAND_ [_OPTION_...] [_ARGUMENT_...]

# DESCRIPTION

*slipring* talks to the nodes of a Slipring cache over the native UDP protocol, and asks a node's
control plane about the cluster. Lost datagrams are retransmitted until the timeout. Each write
carries a sequence number, so the node executes it at most once. If no answer to a write arrives,
the outcome is unknown, and *slipring* exits with status 5.

Keys are 1 to 250 bytes, values 0 bytes to 1 MiB; both may hold any octets.
Invalid keys, values and times are refused before anything is sent.

*slipring help* _COMMAND_ and *slipring* _COMMAND_ *--help* explain a command.

# COMMANDS

*get* _KEY_
	Writes the value to standard output. On a terminal it adds a newline and escapes control
	characters, as in \\x1b, unless *--raw* is given. With *--local* it reads the node's own
	copy through the control plane, and exit status 1 means that the node has none.

*set* _KEY_ _VALUE_
	Stores a value. _VALUE_ is the text itself, *-* for standard input, or
	*@*_FILE_. A value that starts with *@* is written with a second *@* before
	it. *--cas*, *--add* and *--replace* make the store conditional.

*del* _KEY_
	Deletes a key; with *--cas* only that version.

*incr* _KEY_ [_N_], *decr* _KEY_ [_N_]
	Adds to or subtracts from an unsigned decimal number, prints the result.
	_N_ is 1 when not given. A sum wraps at 2^64, a difference stops at 0.
	*--create* creates a missing key.

*touch* _KEY_
	Gives a key a new TTL; without *--ttl* it never expires.

*meta* _KEY_
	Prints size, flags, version, slot and the TTL left. Does not count as a
	read, so it does not keep the key from being evicted.

*mget* _KEY_...
	Prints many values. For each key found: the key, a space, the length of the value, a
	newline, the value, a newline. Keys not found are named on standard error.

*import* _FILE_|*-*
	Stores many keys from a file of JSON lines; see *IMPORT AND EXPORT*. For Redis' _dump.rdb_, see
	*REDIS*.

*export* _KEYFILE_|*-*
	Prints many keys with their values as JSON lines; see *IMPORT AND EXPORT*.

*export* *--rdb* _FILE_|*-*
	Saves all keys as a file that Redis loads; see *REDIS*.

*migrate* _URL_
	Copies a running Redis or Valkey, and follows its changes; see *REDIS*.

*top*
	Watches a node: operations, hit ratio, ping time, frames, drops, memory, and how busy each
	worker is. For a cluster it shows every node (status, load of the busiest worker,
	operations, hits, round-trip time from here, items, memory, drops) and the totals. On a
	terminal it redraws the screen until *q* or Ctrl-C and adapts to the terminal's size.
	Otherwise it prints one table after the other, or with *--json* one object per line. Rates
	cover the last *--interval*. Through a control plane there are no round-trip times. A node that does not answer is marked on the screen and asked
	again.

*stats* [_GROUP_]
	Prints the node's counters. _GROUP_ is *drops*, *refusals*, *store*, *workers*, *sockets* or
	*memcached*. Without it, the totals of all counters are printed.

*ping* [_COUNT_]
	Measures round trips to each worker of the node.

*workers*
	Lists the workers: lcore, CPUs, NUMA node, port, queue, interface, driver,
	whether large values are copied for sending, frames, sleeps.

*sockets*
	Lists the node's listening ports. With a network card the node bypasses the kernel, so
	*ss*(8) does not show them.

*status* [*--wait* | *--rolling*]
	Shows the cluster as the node sees it: the number of nodes, the epoch, and each peer's
	status and phi. With replication it also shows whether all copies are complete, what to do
	if they are not, and the lag or resync progress of each replica of the node's slots. It
	warns about a node that has over 10 % less _memory_ than a peer, both in total and for each
	slot that it owns. With _writers: one_ it names the leader, its replicas and the spares.

	With *-w*, *--wait* it first waits until the next node can be restarted: this node is
	ready, every key has as many copies as _cluster.replication_factor_ says, no slots are
	moving, no node is joining or suspected, and no dead node owns slots. The node need not
	be running yet. A terminal shows on standard error what the command is waiting for.
	*--timeout* then limits the whole wait, up to 7d; the default is 10m. After the timeout, the
	reason is printed and the exit status is 1, or 3 if the node does not answer.

	*--wait* also waits while the cluster keeps less than the settings of a node promise, as
	when one node has no persistence. *-R*, *--rolling* waits in the same way, but accepts that.
	Use it in a rolling restart that changes such a setting, except after the last node.

	While a node loads its data, *status* shows only the progress, and exits with 4.

*members*
	Lists all nodes with the addresses of gossip and of the native protocol.

*ring*
	Shows each node's share of the keys, as bars and in slots. With _writers: one_ it names the
	leader, its replicas and the spares instead.

*owners* _KEY_
	Lists the owners of a key in rank order. The key does not have to exist. With replication it
	shows which owner is the leader and which replicas are in sync.

*events*
	Prints the node's last 1024 cluster events. With *--follow* it also prints new events until
	Ctrl-C. If the stream breaks, for example when the node restarts, it tries for 30 seconds to
	resume it. With *--json* it prints one object per line.

*metrics*
	Prints the node's metrics in the Prometheus text format. With *--json* it prints the node's
	cluster counters instead.

*keys* [_PREFIX_]
	Lists a database's keys, one per line, in no order. A key that exists during the whole
	listing is printed at least once; a key that is added or removed meanwhile may be missing.
	If slots change their leader, the listing starts again and keys repeat. Leaders that do not
	answer are named on standard error, and the exit status is then 1. The same holds if the empty
	key has to be left out.

*hot*
	Lists the cluster's keys with the most requests and with the most bytes, and the hosts that
	send most, from samples of about the last 15 seconds.

*slow*
	Lists the newest Redis commands of all nodes that took _resp.slow_log_time_ or longer, at most
	16 KiB of them from each node.

*clients* [*kill*] [_FILTER_...]
	Lists the Redis and memcached connections of all nodes, the busiest first. A connection must
	match all filters: *node=*, *id=*, *host=*, *addr=*, *name=*, *user=* and *protocol=*. *kill*
	needs a filter, and closes the connections. In a cluster, *id=* needs *node=*.

	*hot*, *slow* and *clients* name the nodes that do not answer on standard error, and the exit
	status is then 1.

*join* _HOST_[*:*_PORT_]
	Makes the node join the cluster of another node. Nodes with seeds join automatically. _PORT_
	is the gossip port, 7946 by default. Put an IPv6 address in brackets if a port follows.

*drain*
	Moves the node's keys to other nodes. The node stays a member without slots.

*undrain*
	Lets a drained node own keys again.

*pause*, *resume*
	Pauses and resumes the resyncs that the node sends. While they are paused, moving keys stay
	with their former owners. Each command affects only one node.

*leave*
	Moves the node's keys to other nodes and removes it from the cluster. It joins again when it
	is restarted.

*stop*
	Sends SIGTERM to a node of this machine, and waits until its process has ended. Run it as the
	node's user or as root. With *--timeout*, exit status 1 means that the node still runs.

	A node with _persistence.mode_ first saves its data while it serves. If it cannot, the exit
	status is 4, and it goes on running unless you give *--force*.

*cluster stop*
	Stops all nodes of a cluster with _persistence.mode_, and keeps its data. The cluster agrees
	to stop serving; then each node saves its data and exits with status 0, so systemd does not
	restart it. A witness keeps running. The command returns when the cluster has agreed, and
	names the nodes that did not answer. It is refused if a node runs without persistence, or
	without a majority. It is also refused if a node cannot save its data, unless you give *--force*.

*recover* *--keep* _HISTORY_
	Nodes that start with empty disks may begin a second history of the cluster. *recover* then
	lists both, and *-P*, *--keep* chooses one. The nodes of the other set their data aside, start
	again and join.

*recover* [*--accept-loss*]
	Shows the dormant slots, the nodes that they wait for, and for how long; the exit status is
	1 if there are any. A slot is dormant while no running node is known to have its last writes.
	If no slot is dormant yet, the command names the nodes that do not answer.
	With *-L*, *--accept-loss* each of them returns to the newest state on a running node's disk,
	or is emptied if there is none, and the command reports both counts. This cannot be undone.
	With _persistence.on_rollback_ empty, only a disk that was in sync counts.

*dismiss* _NODE_
	Ends the wait for a node that was stopped for good, so that other nodes get its slots. With
	persistence, the cluster otherwise waits for _cluster.restart_delay_; *status* shows the time left.

*failover* [_NODE_]
	With _writers_ one, makes a replica that is in sync the leader, and waits until it leads.
	Without _NODE_, the cluster chooses one. No write is lost. The exit status is 1 if the lead
	was not handed over within some seconds, and 4 if the node cannot lead.

*probe* _NODE_
	Makes the node ping another node now; *events* shows the answer.

*rehearse* *drain* _NODE_|*kill* _NODE_|*join* _NODE_|*upgrade*
	Calculates what the operation would do to the live cluster; see *REHEARSALS*.

*reload*
	Reloads the node's configuration, as SIGHUP does (*slipringd*(8)). It prints which settings
	were applied and which need a restart. If a file has an error, it prints the error, nothing
	changes, and the exit status is 4. It is also 4 if a setting that restricts access, such as a
	first password, needs a restart.

*bench*
	Measures latency and throughput from this machine; see *BENCH*.

*setup* _FOLDER_ [_HOST_...]
	Writes the settings, secrets and certificates of a production cluster of three or more
	hosts, and what its clients and Prometheus need. _HOST_ is a name or an IPv4 address; up to
	three more for the node's certificate may follow after commas. Files that exist are kept, so
	a second run adds hosts, and renews the certificates that you have deleted. See
	_doc/start/PRODUCTION.md_.

*nic* [*use* _DEV_|*release* _DEV_|*apply*]
	Lists this machine's network devices, sets one up for Slipring, or releases it. See *NETWORK
	DEVICES*.

*backup* _FILE_
	Saves all items of a node or cluster in a compressed archive, while clients are served. It has
	every key that exists during the whole backup, each as it was at some moment of it; different
	keys are read at different moments. If leaders change, the backup starts again. If the cluster
	may have lost keys, it fails. _FILE_ is replaced only by a complete archive.

*restore* _FILE_
	Stores the items of an archive with ordinary writes, in a node or cluster of any size. Nothing
	is stored unless the whole archive is intact and the target is empty; see *--add* and
	*--overwrite*. Expired items are skipped. Exit status 1: the target has evicted or refused items,
	or cannot say whether it has.

	*backup* and *restore* need the control plane of a node, and from another machine also the
	native protocol. *status* shows their progress on that node.

*data* *inspect*|*verify*|*dump*|*repair* _DIRECTORY_|_FILE_
	Reads the files of a stopped node with _persistence.mode_, in _state_dir_/_node_id_.data.
	*inspect* shows their size and whether the node stopped cleanly. *verify* checks every block,
	and that each patch of a protected key fits the value before. It exits with 1 if there is damage.
	*dump* prints all records in the order of the log, and
	with *--json* also their values; a patch of a collection has only its result's length.
	*repair* shows what can be kept of a damaged log, and with
	*--yes* gives up the rest. It keeps what follows the last damage, so that no old value
	returns; with *--rollback* it keeps what precedes the first damage. *inspect*, *verify* and
	*dump* also read a _FILE_ of *backup*.

	For a node of a cluster, *inspect* also shows its last table and counts the slots by grade:
	_complete_ (all writes that the node acknowledged), _prefix_ (the last ones may be missing)
	and _unusable_, which includes the slots of other nodes. If the state is _interrupted_ and the
	machine has restarted since, the node takes complete slots for prefixes. *dump* also prints
	flushes, cleared slots, and each change of a grade or position. *repair* refuses: such a node
	sets a damaged log aside when it starts, and is resynced. With *--yes*, *repair* also brings
	back an outdated log, even one that was set aside.

*doctor*
	Finds what slows a node down on this machine, and ports that lack a secret; see *THE DOCTOR*.

*completion* *bash*|*zsh*
	Prints a shell script that completes commands, options and files. The Debian package and
	_make install_ install both scripts. To load one by hand: *source <(slipring completion
	bash)*

*help* [_COMMAND_]
	Explains a command.

# OPTIONS

Options and arguments may mix; *--* ends the options, so that a value may start
with *-*.

## Every command

*-j*, *--json*
	Prints the result as one JSON value on standard output, errors too: an object with _error_,
	_exit_ and, when a node or the library refused, _status_. Keys and values that are not UTF-8
	are printed as hexadecimal digits in _key_hex_ and _value_hex_. Versions are strings,
	because they do not fit the numbers of most JSON readers.

*-h*, *--help*
	Explains the command.

*-V*, *--version*
	Before a command: prints the version and the commit.

## Every command that talks to a node

*-H*, *--host* _HOST_[*:*_PORT_]
	Name, IPv4 or IPv6 address of the node. Put an IPv6 address in brackets if a port follows,
	as in [fd09::1]:7411. If a name has addresses of both families, IPv4 is used. Default:
	*$SLIPRING_HOST*, else 127.0.0.1 if a node listens there, else *n1* if that name resolves,
	as it does inside the lab. A node on this machine that listens on the kernel's sockets can
	also be named by its node id, and is the last default if it is the only one or *n1*. If that
	is down and the others form one cluster, *status* and commands on keys use one of them.
	*top*, *stats*,
	*ping*, *workers* and *sockets* use the control plane (below) if *--control* or
	*$SLIPRING_CONTROL* names one, or if no node is named and this machine has a control socket.
	The reason is that the kernel cannot reach the address of a local node's card.

*-p*, *--port* _PORT_
	UDP port of the node's first worker; 7411 by default. The node reports the ports of its
	other workers.

*-t*, *--timeout* _TIME_
	Gives up after this long without an answer, 1ms to 60s; 2s by default, 5s when
	a control plane is asked. For values larger than a frame, it limits the time without
	progress.

*-K*, *--key-file* _FILE_
	Encrypts every frame with the key in _FILE_, 64 hexadecimal digits: the shared key, or that of
	a user. Of a file with two keys, the first is used.

*-s*, *--spin*
	Busy-polls the socket. This lowers latency but uses a whole CPU.

## Commands about the cluster

*status*, *members*, *ring*, *owners*, *events*, *metrics*, *keys*, *join*, *drain*, *undrain*, *pause*, *resume*, *leave*, *dismiss*, *failover*, *probe*, *cluster*, *recover*, *rehearse* and *reload* ask
the control plane: *-H* then names a node by its _node_id_, whose socket is
_HOST_.sock in *$SLIPRING_RUN_DIR*, or the host of a control plane over TCP, port 7480
(a port after _HOST_ is for the native protocol and is ignored here). If there is only one socket,
*-H* can be left out.

Connections to another machine use TLS, so that no token travels in clear text. Connections to a
loopback address or localhost use clear text unless *--ca* or *--cert* is given. A URL selects the
scheme explicitly, for example for a node with _control.insecure_.

*-U*, *--control* _SOCKET_|_URL_
	The control plane itself: the path of its socket, or http://_HOST_:_PORT_ or
	https://_HOST_:_PORT_.

*-k*, *--token-file* _FILE_
	The bearer token for a control plane over TCP is the first word of _FILE_.

*-A*, *--ca* _FILE_
	CA certificate that verifies the control plane, PEM. Default: the system's trusted CAs.

*-E*, *--cert* _FILE_
	Client certificate, PEM, for a control plane that requires one.

*-Y*, *--key* _FILE_
	Private key of the client certificate, PEM. Default: the key in the file of *--cert*.

*-f*, *--follow*
	*events*: keeps printing new events.

*-m*, *--limit* _N_
	*keys*, *hot*, *slow*, *clients*: lists at most _N_ entries.

*-n*, *--database* _N_
	*keys*, *export*: the database of Redis clients, 0 to 15; 0 by default.

## Keys and values

*-x*, *--hex*
	Keys are given, and keys and values are shown, as hexadecimal digits.

*-l*, *--local*
	*get*: reads the node's own copy, even if another node leads the key. *--json* adds its
	flags, version and TTL, so that copies can be compared.

*-r*, *--raw*
	*get*: prints the value's bytes unchanged, even to a terminal.

*-T*, *--ttl* _TIME_
	*set*, *touch*, *incr*, *decr*: expires after _TIME_, such as 90, 90s, 15m,
	12h, 7d or 500ms; at most 36500d. Without it an item never expires. *incr*
	and *decr* use it only for a key that *--create* creates.

*-F*, *--flags* _N_
	*set*: a 32-bit number kept with the value.

*-c*, *--cas* _VERSION_
	*set*, *del*: only when the item's version is still _VERSION_, as *meta* and
	*get --json* print it.

*-a*, *--add*
	*set*: only when the key is missing. *import*, *restore*: existing keys are counted and not
	changed.

*-R*, *--replace*
	*set*: only when the key is present.

*-C*, *--create* _N_
	*incr*, *decr*: creates a missing key with the value _N_.

*-Q*, *--consistency* *one*|*quorum*|*all*
	Consistency level of commands on keys, in a cluster with replication. A write is refused if
	too few replicas are in sync, and the missing nodes are listed. A read is answered by any
	replica (*one*), by the key's leader (*quorum*), or by the leader after the replicas have
	confirmed the value (*all*). Default: the cluster's setting.

*-D*, *--durable*
	*set*, *del*, *incr*, *decr*, *touch*: returns only when the write is synced to the node's
	disk. A node whose *persistence.mode* is neither *batch* nor *always* refuses the write.

## Import, export, restore, top

*-f*, *--from* _LINE_
	*import*, *export*: begins with this line of the file.

*-w*, *--window* _N_
	*import*, *restore*: operations in flight, 1 to 4096, 256 by default; the values in flight
	are limited to about 16 MiB.

*-O*, *--overwrite*
	*import*, *restore*, *migrate*: the target may have keys, and the new values replace theirs.

*-F*, *--force*
	*stop*, *cluster stop*: stops even if the data cannot be saved.

*-W*, *--own-keys*
	*export --rdb*, *migrate*: accepts that a node shows a restricted user only a part of its keys.

*-i*, *--interval* _TIME_
	*top*: refresh interval, 100ms to 1h; 1s by default.

*-O*, *--once*
	*top*: prints one table and exits.

## RDB files, migrate

*-N*, *--node* _URL_
	The node's port for Redis clients. Without it, a node of this machine is asked for that port,
	and one that *--host* names is expected at 6379.

*-R*, *--rdb*
	*export*: writes an RDB file. *import*: fails unless the input is one, also if it is empty.

*-V*, *--rdb-version* _N_
	*export*: 10, 11, 12 or 14 for Redis 7.0, 7.2, 7.4 or 8.8, or 80 for Valkey 9.

*-n*, *--dry-run*
	*import*, *migrate*: needs no node, and stores nothing. Lists what cannot be stored, and then
	exits with 1. Estimates the _memory_ that one copy of the keys takes.

*-S*, *--skip-unsupported*
	*import*, *migrate*: names what cannot be stored, and goes on.

*-M*, *--mirror*
	*migrate*: like *--overwrite*, and deletes the keys that the source lacks.

*-F*, *--finish*
	*migrate*: exits as soon as it is safe to switch.

*-v*, *--verify*
	*migrate*: changes nothing, and compares the values and expiries of all keys. Exits with 1 if
	some still differ after three tries, or if the target lacks functions and *--skip-unsupported* is
	not given. With *--overwrite*, the target may have further keys.

*-d*, *--database* _N_
	*migrate*: keeps to this database on both sides. The others are not copied, deleted or compared,
	and their writers may go on.

*-m*, *--sentinel-master* _NAME_
	*migrate*: the primary to copy, if the source is a Sentinel that watches several.

*-T*, *--sni* _NAME_
	*migrate*: sends this name to the source in the TLS handshake, and accepts a certificate for it.

*-I*, *--insecure*
	*migrate*: does not verify the source's certificate. The target's is always verified.

# IMPORT AND EXPORT

One JSON object per line:

```
{"key":"greeting","value":"hello","flags":7,"ttl_ms":60000,"expires_at_ms":1798000060000}
{"key_base64":"AP8=","value_base64":"/w==","database":1}
```

A key or value that is not UTF-8 goes in _key_base64_ or _value_base64_ (RFC 4648, with padding).
_flags_ and _database_ default to 0.
A Redis stream has the _type_ "stream", and a hash with fields that expire "hash".
Importing such a hash needs the control plane.
Numbers must be whole, but may be written as 7.0. Other fields are refused. A
line has at most 8 MiB; blank lines are skipped. Files may be UTF-8, with or without a byte-order
mark, or UTF-16 with one, with any line endings. For a CSV file or a JSON array, *import* prints a command
that converts it.

_ttl_ms_ is the remaining TTL at the time of the export. _expires_at_ms_ is the expiry time, in
milliseconds since 1970 by the clock of the machine that ran *export*. An imported item expires at
the earlier of the two, or never if it has neither. *import* skips and counts lines whose expiry
time has passed. To store those too, remove the field: *jq -c 'del(.expires_at_ms)'*.
Without it, _ttl_ms_ counts from the import.

Redis clients can store keys of up to 8192 bytes. Keys over 250 bytes and those outside database 0
do not fit the native protocol, so both commands send them through the node's control
plane. It is found as for *keys*, and *--control*, *--token-file*, *--ca* and *--cert*
apply. If it cannot be reached, the command fails at that line.

*export* reads keys, one per line (hexadecimal digits with *--hex*), and prints their items in the
same order, each with its remaining TTL. Value and TTL belong to the same version: a key that is
written meanwhile is read again. Keys not found are named on standard error, and the exit status is
then 1. The export stops at the first line that is not a valid key or gets no answer. All earlier
lines have been printed; resume with *--from* and that line number. *slipring keys* produces such a
list. Use *--hex* with both commands for keys that contain newlines, end with a carriage return, or
begin like a byte-order mark.

*import* stores the items with a window of operations in flight. At the first line that cannot be
read or stored, it stops reading, waits for the operations in flight, and prints the number of the
first line that was not stored. All earlier lines are stored, and some later ones may be. Resume
with *--from* and that line number. A key that already has the line's value counts as stored, so this
is also safe after exit status 5. Ctrl-C stops the import in the same way, with status 130. On a terminal, standard
error shows a progress bar. With *--json* the result is an object with _stored_, _skipped_,
_expired_, _evictions_ and _seconds_, and after a failure also _line_, _error_ and _exit_.

Keys that exist with another value keep it and are counted. The exit status is then 1, unless you give
*--add* to accept that, or *--overwrite* to replace them. It is also 1 if a node has evicted keys or
restarted meanwhile, or does not say whether it has. A user therefore needs the right *+info*.

# REDIS

These commands talk to the node as a Redis client. A _URL_ is
*redis://*[[_USER_]*:*_PASSWORD_*@*]_HOST_[*:*_PORT_], or *rediss://* for TLS, which takes *--ca*,
*--cert* and *--key*. Further hosts may follow behind commas, for several Sentinels, or for a cluster
with _resp.cluster_ off. Passwords are better given as *REDISCLI_AUTH* for the source, and
*SLIPRING_PASSWORD* for the node.

A user needs *INFO* on either side, and all databases where keys are listed. *migrate* refuses
a node with _resp.database_, and *export* writes that database as number 0.

A node cannot store a module's type, an array, a library of functions, a database above 15, or what
exceeds the limits of a key, a string or an element. A large collection travels in pieces, so clients can see it
grow. If a node evicts keys or restarts meanwhile, *import* fails. It leaves the keys that exist, and then
fails too, unless you give *--add* or *--overwrite*. If a node shows the user only a part of its keys,
*export* and *migrate* from it fail, unless you give *--own-keys*.

*import* reads RDB versions from 5 on, with or without gzip, and stops only at a type that it does not
know. It knows those of Redis 8.8 and Valkey 9.1. Entries that *XNACK* has released go to a consumer with
an empty name, from which others can claim them. It reads a regular file twice, and stores nothing
unless all is intact. From a pipe, damage is noticed only when it is reached, and a wrong checksum at
the end. Its memory depends on the longest string, and on the pending entries of a stream's largest
group.

*export* *--rdb* shows each key as it was at some moment of the export, without memcached's flags. It
writes the oldest version that has all types. Only fields that expire need 12, which Valkey refuses.
Version 10 lacks the time at which a stream's consumer was last active. If a stream has a field of exactly
16378 bytes, Valkey 9.1 needs version 80 and Redis 8.8 needs 14, and the command warns of that. An export
needs memory for the largest value, and up to 64 bytes per key.

*migrate* becomes a replica of each primary of the source, which forks once for that. It then scans the
keys, and reads each by *DUMP*. Of replicated commands it takes only the names of keys, and reads those
again, each at most once a second, and a large one less often while the source is written. It names keys
that never settle. It changes no setting of the source, but counts as a replica for
_min-replicas-to-write_ and *WAIT*. Before Redis 7.2, its reads also count as uses for eviction.

A user on the source needs *+@read +info +select +psync +replconf +command|getkeys*, and in a cluster
*+cluster|slots +asking*. With *+client|no-touch* the order of eviction is kept, and with
*+function|list* libraries are named. Each check that is denied is named.

It waits for either side as long as that is down. All keys are copied again after a failover of the
source, a gap in its replication backlog, or a change of the target's nodes. A flush of the source
deletes the target's keys in that primary's slots. With *--overwrite* these cannot be told from the
target's own keys, so the command fails instead. It also fails if a primary of the source restarts,
because the target may then have the only copy. If the source replicates scripts as text, as Redis 4
does, all keys are copied again after its writers have stopped.

It is *safe to switch* when all of the following hold. Ctrl-C waits some seconds for that state, and exits
with 0 only in it.

- The source has had no write for two seconds, and all is copied. Expiries are no writes. From a replica,
  or with *--database*, deletions cannot be told from expiries, and do not count either.
- A source that is a replica has heard from its primary since then, which takes up to 10 seconds.
- No replica that has left the source may have been promoted. Such a replica is asked for its role,
  without a password. If it cannot be reached, the command only warns.
- A Sentinel that is given as the source has its quorum, and sees no trouble. Otherwise, Sentinels that
  watch the source still greet it as the primary. An address in a greeting is never contacted.
- The source has no functions, unless they are skipped.
- Up to 1000 values of each database and primary are equal on both sides, and the numbers of keys agree.
  Values of 1 MiB or more are not sampled. All names are compared if there are at most 100,000, or if
  expiry, skipped keys and *--overwrite* do not explain the numbers. A difference that lasts ends the command.

# REHEARSALS

*slipring rehearse* predicts what an operation will do to the cluster. It reads members, owners,
settings, sizes and rates from one node's control plane, and changes nothing there. With
_writers: one_, that node must be the leader. Then it calculates
the tables that the operation leads to:

[[ *drain* _NODE_
:- the node's keys move to other nodes, and it stays a member
|  *kill* _NODE_
:  the node dies and does not come back
|  *join* _NODE_
:  a new node joins with the weight of the others, or a dead one returns empty
|  *upgrade*
:  all nodes are stopped and started, one after the other, each when all copies are complete again

The first run has no second failure. In each further run, one more node dies as a phase begins: the
operation itself, a resync, or a wait. For both kinds of run, the table shows

- how long it takes until all nodes that are up have all keys they should have,
- the longest time in which some slot could not be written,
- in how many runs keys were lost whose writes had been acknowledged,
- in how many the cluster did not recover by itself, as when no majority is left.

Ctrl-C stops the rehearsal and reports the runs so far.

The daemon's own functions decide each table, and whether a majority is left. Times are estimates. A
resync runs at the rate of the last resync that the queried node sent; if it has sent none, links of
1 Gbit/s are assumed. A stopped node is back after 5 seconds, and all nodes have the size of the
queried node. The output lists these figures. Disks are left out, so with persistence a resync may be
shorter, and keys that count as lost return with their node.

*-n*, *--seeds* _N_
	The most runs, 1000 by default.

*-S*, *--seed* _N_
	Number of the first run, 1 by default. Run 0 is the one without a second failure.

*-v*, *--verbose*
	Calculates only the run of *--seed* and prints each step.

*-c*, *--cluster* _FILE_
	If _FILE_ does not exist, saves the live cluster's state in it. Otherwise reads the state
	from _FILE_ and contacts no node, so that runs can be repeated exactly or offline.

With *--json* the answer has _results_, one for each kind of _second_failure_ (_none_ and _any_ among them), _worst_seed_,
and the figures that were assumed in _based_on_.

# NETWORK DEVICES

*slipring nic* lists every network device of the machine it runs on, including those that are bound
to a userspace driver and have no interface. It shows the kernel's driver, address on the PCI bus
(or Hyper-V's VMBus), NUMA node, link, MTU, receive queues (active/most), IOMMU group, whether the
machine itself needs it (an address, the default route, a bridge or bond, your ssh session, a file
system over the network), and the driver profile that fits, with the reason.

*slipring nic use* _DEV_ shows what that profile needs and what the values are now, and
the lines for _slipring.yaml_. With *--yes* it makes the changes: the card goes to vfio-pci
(without an IOMMU to uio_pci_generic if it has working legacy interrupts, else to igb_uio), or an interface that stays with the kernel
gets as many queues as there will be workers, an MTU of at most 1500, no receive offloads that merge frames,
deferred interrupts for AF_XDP, no kernel IPv6, and is brought up. Missing huge pages are reserved
at the card's NUMA node; pages of any size count. When a step fails, the earlier
steps are undone. _DEV_ is an interface or an address on the bus.

The changes are applied again at every boot, before the node starts: by the service _slipring-nic_,
which *use* enables, or by *slipring nic apply* on machines without systemd. The card is identified
by its MAC address, so interface names may change.

*slipring nic release* _DEV_ restores the settings from before *use*, even after a reboot. It
refuses while a program uses the device. Addresses that a card had when it was taken with
*--take-nic* come back when the machine's network configuration is applied.

All cards of one IOMMU group change their driver together; the plan names them.

*-p*, *--profile* _NAME_
	Overrides the profile that the list shows. *af_xdp* or *af_packet* leave a card with the
	kernel.

*-w*, *--workers* _N_
	Workers of the node. By default one for each physical core but the first, on the card's
	NUMA node, and no more than the device allows.

*-m*, *--memory* _SIZE_
	The node's *memory*, as 512M or 4G, used to compute the number of huge pages. Default: 256M,
	or what an earlier *use* has planned.
	The count assumes the default *table*, *items_max* and *expected_item_size*;
	*slipring doctor* gives it for others.

*-S*, *--spare* _DEV_
	Also prepares this device, as the node's *spare_interface*. It gets the same profile and as many
	queues. Release each of the two devices by itself.

*-T*, *--take-nic*
	Takes a device that this machine needs. The machine's own traffic on it is cut off.

*-y*, *--yes*
	Makes the changes.

# THE DOCTOR

*slipring doctor* checks the machine it runs on and its node, and prints one line for each check
that passes. For a problem it prints the commands that fix it until the next boot (_now_) and
permanently (_for good_), to be run as root on Debian. It changes nothing itself. A _hint_
suggests a way to make the node faster, or reports packet loss that has stopped. Hints leave the
exit status 0.

The checks assume the node that runs in this network namespace, or else the configured node, or else
a node with default settings. Without root, the command reports which checks need root.

[[ *Check*
:- *What is a problem*
|  open ports
:  a port asks for no secret, although another one does
|  huge pages
:  too few, too many at the next boot, on the wrong NUMA node, or a node that started without
|  IOMMU
:  off where *vfio-pci* needs it
|  workers' CPUs
:  far from their card, two on one core, shared with other threads or interrupts, slowed or put to sleep to save energy; in a virtual machine: steal time
|  cards
:  no link, half duplex, a link speed below what card and module support, a PCIe slot too narrow for the speed
|  losses
:  frames lost during the check (0.3 s), by the interface, the node's ports, or the node

*-c*, *--config* _FILE_
	Checks the machine for the node of this _slipring.yaml_.

*-H*, *--host* _NODE_, *-U*, *--control* _SOCKET_
	Selects one of several nodes on this machine.

With *--json* each finding is an object of _checks_ with _check_, _result_ (ok, hint, problem or
unknown), _text_, _device_ where it is about one, and the commands in the lists _now_ and _for_good_.

# BENCH

*slipring bench* first stores every key once, then measures three times: one
operation at a time; *--batch* operations in flight; and an open loop, whose
operations start at times drawn beforehand (Poisson arrivals). In the open loop
latency counts from the time at which an operation should have started, so a stall counts for every
operation that was due during it. The client spins during the open loop; on a machine that it shares
with the node, that takes a CPU from it. At the end, and after Ctrl-C, the keys are deleted. They are
_bench:0000000000_ and the following ones.

Latencies are microseconds, read from a histogram that is never under the true
value and at most 0.8 % over it. _misses_ are keys not found (evicted),
_failures_ are operations without a successful answer.

*-q*, *--quick*
	Two seconds per measurement, the default.

*-d*, *--duration* _TIME_
	How long each measurement takes, 100ms to 1h.

*-n*, *--keys* _N_
	Keys used, 10000 by default, drawn uniformly.

*-v*, *--value-size* _BYTES_
	64 by default.

*-b*, *--batch* _N_
	Operations in flight, 64 by default, at most 4096.

*-g*, *--reads* _PERCENT_
	Share of gets, 90 by default; the rest are sets.

*-o*, *--rate* _N_
	Operations per second in the open loop. Default: the rate measured with one operation at a
	time.

*-z*, *--zipf* _SKEW_
	Draws keys from a Zipf distribution. _SKEW_ is 0.01 to 0.99; a higher value concentrates the
	requests on fewer keys. Default: uniform.

*-P*, *--pcap* _FILE_
	Measures nothing and needs no node: writes Ethernet frames for packet
	generators, sets of every key first, then the mix, each frame with *--batch* operations or
	as many as fit. Addresses are examples, and the cookie is 0, so a node answers each frame
	with a challenge of 40 bytes: the generator must put in its own addresses and the cookie it
	was given, in bytes 24 to 31 of the UDP payload. With *--to* and *--sources* a generator can
	send the frames as they are.

*-D*, *--to* _ADDRESS_[*,*_MAC_]
	The node's IPv4 and MAC address, which the frames are sent to. *--port* is
	the UDP port.

*-I*, *--sources* _NETWORK_[*,*_MAC_]
	Network of the frames' IPv4 source addresses (the node's own is left out), and
	the generator's MAC address. The node executes such frames when its setting
	_native.test_networks_ contains the network; others are answered by a challenge.

*-l*, *--flows* _N_
	With *--sources*: how many different source addresses and ports the frames
	have, 1 to 49152 and 1024 by default, so that a network card spreads them over
	its queues.

*-e*, *--part* *all*|*fill*|*mix*
	Content of the file: *fill* sets every key once, *mix* has *--frames* frames of the get/set
	mix, and *all* (the default) has *--frames* frames in total, first the sets and then the
	mix.

*-N*, *--frames* _N_
	Frames in the file, 10000 by default.

*-S*, *--seed* _N_
	Random seed for keys and arrival times; 1 by default.

# EXIT STATUS

*0*
	Done.

*1*
	Not found, not stored, or the version differs. *mget*: at least one key was
	not found. *status --wait*: the timeout expired.

	*doctor*: there are problems. *rehearse*: in some runs keys were lost, or the cluster did
	not recover by itself.

*2*
	The command line or a file that it names is invalid, or no node was named. Nothing was sent,
	except that *import* and *export* process the lines before an invalid one.

*3*
	The node, or its control plane, did not answer in time, or its name does not resolve. Nothing was
	changed.

*4*
	The node answered with an error, such as a value that is not a number, or out of memory.

	*nic*: the change was refused or failed, and nothing was changed.

*5*
	Outcome unknown: a write was sent, but its answer was lost. It was executed
	once or not at all.

*130*
	*import*, *export*, *migrate*, *backup*, *restore*: interrupted.

# ENVIRONMENT

*SLIPRING_HOST*
	The node to talk to without *--host*.

*SLIPRING_CONTROL*
	The control plane to ask without *--control* and *--host*.

*SLIPRING_PASSWORD*, *REDISCLI_AUTH*
	The passwords of the node's Redis port, and of the source of *migrate*.

*SLIPRING_SENTINEL_PASSWORD*
	The password of a Sentinel that refuses the source's login.

*SLIPRING_RUN_DIR*
	Where the sockets of control planes are; _/run/slipring_ by default.

*SLIPRING_ROOT*
	Directory that *nic* and *doctor* use as the root of the file system, for tests.

*SLIPRING_TOKEN*
	The bearer token without *--token-file*.

# EXAMPLES

```
slipring set --ttl 15m session:1 @session.bin
slipring get session:1 > copy.bin
slipring incr --create 1 visits
version=$(slipring get -j page | jq -r .version)
slipring set --cas "$version" page - < page.html
slipring -H n1 export keys | slipring -H n2 import -
slipring backup cache.backup && slipring -H n2 restore cache.backup
slipring top --once --json | jq .hit_ratio
slipring status -H n1
systemctl restart slipring && slipring status --wait --rolling --timeout 1h
slipring keys --hex user: | slipring export --hex - > users.jsonl
slipring -H cache1 -k token -A ca.pem events --follow --json
slipring -H cache1 -A ca.pem -E me.pem -Y me.key drain
slipring doctor --json | jq -r '.checks[] | select(.result == "problem").now[]'
slipring bench --duration 10s --value-size 1024 --reads 99
```

Inside the lab of a source tree:

```
scripts/lab exec slipring ping 3
```

Take a second network card, then start the node:

```
slipring nic
slipring nic use eth1 --yes
slipringd --check-config --config /etc/slipring/slipring.yaml
systemctl enable --now slipring
```

# SEE ALSO

*libslipring*(3)
