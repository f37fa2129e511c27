slipringd(8)

# NAME

slipringd - in-memory cache that answers from its own network card

# SYNOPSIS

*slipringd* [*--config* _FILE_] [*--KEY* _VALUE_]...

*slipringd* *--witness* [*--config* _FILE_] [*--KEY* _VALUE_]...

*slipringd* *--check-config* | *--check-machine* | *--print-config* | *--print-plan* | *--version* | *--help*

# DESCRIPTION

Without settings, slipringd serves Redis, memcached and native clients on loopback through the
kernel's sockets, and needs no root.

With _interfaces_ and _ipv4_ it takes a network interface and answers cache requests from it with its own network
stack. Workers, each with one queue of the interface, one shard of the store and usually one CPU,
poll for frames; an idle worker sleeps.

The interface belongs to slipringd while it runs. One that the kernel has an address or the
default route on is refused, because taking it would cut the machine off (see *take_nic* in
*slipring.yaml*(5)).

# OPTIONS

*-c*, *--config* _FILE_
	Read this YAML file. Without it: the file that *SLIPRING_CONFIG* names, else
	_/etc/slipring/slipring.yaml_ if there is one, else defaults.

*--check-config*
	Read the configuration, the profile, and the files of keys, tokens, certificates and passwords
	that a start would read, tell every mistake, and exit: with 0 when there is none, else with 2.
	Files that only the daemon's user may read are to be checked as that user.

*--check-machine*
	Check all that *--check-config* does, and what a start would find on this machine: rights,
	interfaces, cards and their drivers, MTU, CPUs, huge pages, memory. Everything that is wrong is
	told at once, with what to do; nothing is changed. It may be run beside the node, and exits with
	0, 2 (configuration) or 3 (machine).

*--print-config*
	Print the effective configuration as YAML, each value with where it came from, and exit.

*--print-plan*
	Prints as one JSON object what the node would take of this machine: the CPU and
	the interface of each worker, and how much memory for packets and tables
	(_dpdk_bytes_, in huge pages when enough are free) and for items. *slipring doctor* reads it.

*--KEY* _VALUE_, *--KEY*=_VALUE_
	Set a key of *slipring.yaml*(5); dots for groups, lists by comma: *--native.port 7500*,
	*--worker-cpus 1,2*. Keys of true or false need no value, and *--no-KEY* is false.

*--bind* _ADDRESS_[,_ADDRESS_]...
	The same as *--sockets.bind*: addresses on which the node listens through the kernel. Beyond
	loopback a protocol needs a password, or *--sockets.insecure*.

*--port-offset* _N_
	Add _N_ to every port, for several nodes on one machine:
	*slipringd --join localhost* and *slipringd --join localhost --port-offset 1*.

*--no-huge*
	The same as *--huge-pages no*.

*--join* _NODE_
	Be a node of the cluster that _NODE_ (*host*, *host:port* or *id@host:port*) belongs to: the
	same as *--cluster.enabled --cluster.seed-nodes* _NODE_. It may be given several times.

*--witness*
	Vote in a cluster and hold no keys: see *WITNESS*. The same as *--cluster.witness*.

*--advertise-addr* _HOST_[*:*_PORT_], *--gossip-interval* _TIME_
	The same as *--cluster.gossip-addr* and *--cluster.gossip-interval*.

*-h*, *--help*
	List all keys.

*--version*
	Print the version.

# WITNESS

Two nodes alone keep one copy of each key: if one died, the other could not know whether it is the
one that was cut off. With a witness as the third voter they keep two copies, and either of them may
die. A witness is small. It takes no network card, no huge pages and no CPU of its own, but one
address that the machine has (_sockets.bind_ or _ipv4_), and UDP port _cluster.port_ of the kernel. It must run on a
third machine, or it dies together with a node. Beside its address and _node_id_ it is told the same of
the cluster as the nodes: name, key, _seed_nodes_, _gossip_interval_, _lease_time_, _dead_delay_.

SIGTERM stops it, and the cluster waits for its return as long as it takes: meanwhile the nodes go
on, but none of them may die. SIGUSR1 has it leave the cluster for good, and end. Only a witness
listens to this signal. SIGHUP has it read its keys again, as a node. It has no control socket; *slipring status* at any node shows it.

# SIGNALS

SIGTERM, SIGINT
	Stop: a node of a cluster hands its keys over to others. That takes some seconds, or as long
	as other nodes are still getting keys that would otherwise have too few copies. Then
	it refuses new TCP connections, and serves those that are open until their clients end them or
	_tcp.stop_timeout_ is over. The rest get their last answers and end. The interface is given
	back, and the process ends with 0. With a second signal, a second or more later, it does not
	wait for other nodes, and a second at most for clients; a third, a second or more after that,
	ends it at once.

SIGHUP
	Open _log_file_ anew, for programs such as *logrotate*(8) that have renamed it; when that fails, the
	former file stays in use and says why, as does standard error. Read the configuration again, and
	the files that it names for keys, tokens and certificates. These change at once:
	_cluster.key_file_, _cluster.previous_key_file_, _cluster.write_consistency_,
	_cluster.read_consistency_, _control.tokens_file_, _control.tls_cert_, _control.tls_key_,
	_tcp.stop_timeout_, _log_level_, and _memory_ up to what the node started with. The log names
	other settings that differ: they need a restart. When a file is not what it should be nothing
	changes, and the log says what is wrong and where.

# EXIT STATUS

*0*
	Stopped as asked, or what was to be checked is good.

*2*
	The configuration is bad. Nothing was touched.

*3*
	The node could not start, and the last log line says why and what to do; or *--check-machine*
	found what would stop a start.

*4*
	The cluster does not let this node in: another process lives under its _node_id_, or there is no room.

*5*
	A card needs a reset, was removed, or could not be recovered by its driver. The log names it.
	The service manager restarts the node, which sets the card up again.

*130*
	A third signal forced the end. The XDP program may still be attached; the next start removes it.

# CONTROL SOCKET

The node answers HTTP on a UNIX socket, _run_dir_/_node_id_.sock, that its owner alone may open:

```
curl --unix-socket /run/slipring/n1.sock http://n1/healthz
```

GET /healthz
	200 while every worker polls and receives what comes to its port, else 503.

GET /readyz
	200 while the node may be sent traffic, else 503: a worker, a link that is down, or the
	cluster that it is not in yet, or leaves. After a start it is 503 until the node is in sync.

GET /metrics
	Everything that is counted, for Prometheus.

GET /stats
	Counters, drops and store figures: summed, and for each worker.

GET /workers
	Where each worker sits: lcore, CPUs, NUMA node, interface, port, queue, and how busy it was.

GET /sockets
	What listens on the network card, which *ss*(8) cannot know.

GET, PUT /log-level
	The level of the log; a PUT's body is the word: *curl -X PUT -d debug*.

GET /config, /debug/vars, /v1/me, /v1/me/can, /openapi.json
	The configuration, the process, who the caller is and may do, and all paths for programs,
	those of the cache and the cluster (/v1/cache, /cluster) too.

The same is answered on TCP at _control.listen_, to callers with a token of
_control.tokens_file_, which has 64 lines at most; see *slipring.yaml*(5).

# ENVIRONMENT

*SLIPRING_CONFIG*
	The configuration file.

*SLIPRING_PROFILES*
	A directory searched first for driver profiles.

*SLIPRING_*_KEY_
	Every key of *slipring.yaml*(5), in capitals, with two underscores for a dot.

*NOTIFY_SOCKET*
	Set by *systemd*(1). The node tells when it is ready and when it stops, and feeds the
	watchdog only while every worker polls. In a cluster it reports its start as complete when it
	is in sync, or has made no progress for 30 seconds (5 if it is new and finds no cluster).

# FILES

_/etc/slipring/slipring.yaml_
	The configuration.

_/run/slipring/_
	Control socket, the addresses of open TCP connections, and notes of the XDP programs
	attached and of what was turned off on interfaces (_run_dir_). A start after a crash
	needs these files.

_/var/lib/slipring/_
	A cluster node's highest epoch, and how far the clock of its versions has come (_state_dir_).

_/usr/libexec/slipring/_
	In the Debian package: the daemon, built for x86-64-v2 and for x86-64-v3. The command
	*slipringd* starts the faster one that the CPU can run.

# SEE ALSO

*slipring*(1), *slipring.yaml*(5)
