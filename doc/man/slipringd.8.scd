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

The interface belongs to slipringd while it runs. An interface with a kernel address or the default
route is refused, because taking it would cut the machine off (see *take_nic* in
*slipring.yaml*(5)).

*slipring.yaml*(5) describes every setting. Among them, _memory_ limits the cache, _table_ selects
its hash table, and _tcp.mtu_ and _cluster.mtu_ set the largest packets to TCP clients and to other
nodes. The card's offloads are keys of the driver profile that _profile_ names.

With _persistence.mode_ the node keeps its items in _state_dir_ and loads them when it starts. It
refuses clients until then. Without it a node starts empty.

# OPTIONS

*-c*, *--config* _FILE_
	Read this YAML file. Without it: the file that *SLIPRING_CONFIG* names, else
	_/etc/slipring/slipring.yaml_ if there is one, else defaults.

*--check-config*
	Read the configuration, the profile, and the key, token, certificate and password files.
	Report every error, and exit with 0 if there is none, otherwise with 2. If only the daemon's
	user can read the files, run the check as that user.

*--check-machine*
	Like *--check-config*, and also run the startup checks of this machine: permissions,
	interfaces, cards and their drivers, MTU, CPUs, huge pages, memory, disk space. All problems
	are reported at once, with their fixes; nothing is changed. It can run while the node is
	running, and exits with 0, 2 (configuration) or 3 (machine).

*--print-config*
	Print the effective configuration as YAML, each value with where it came from, and exit.

*--print-plan*
	Print as one JSON object the resources that the node would use: the CPU and the interface of
	each worker, and how much memory for packets and hash tables of fixed size (_dpdk_bytes_, in
	huge pages when enough are free) and for items. *slipring doctor* reads it.

*--convert-redis-conf* _FILE_|*-*
	Print a _redis.conf_ as our YAML, and list on standard error what is not carried over. Redis'
	defaults for addresses, memory, eviction and snapshots are written out. A password is never
	copied: the YAML names a file for it. If a line is wrong, unknown or unsafe to drop, such as
	*include* or *rename-command*, no YAML is printed and the exit status is 2.

*--KEY* _VALUE_, *--KEY*=_VALUE_
	Set a key of *slipring.yaml*(5); use dots for groups and commas for lists: *--native.port
	7500*, *--worker-cpus 1,2*. Boolean keys need no value, and *--no-KEY* is false.

*--bind* _ADDRESS_[,_ADDRESS_]...
	The same as *--sockets.bind*: addresses on which the node listens through the kernel. Beyond
	loopback, as on a card, a node needs a secret for clients, or *--sockets.insecure*.

*--port*, *--requirepass*, *--maxmemory* and other flags of Redis; *-m*, *-p*, *-l*, *-t*, *-I*, *-M*, *-P*, *-vv* of memcached
	These set the corresponding keys, and a key's own flag takes precedence. The flags of Redis are
	*--port*, *--unixsocket*, *--unixsocketperm*, *--requirepass*, *--aclfile*, *--protected-mode*
	(for the Redis ports only), *--maxmemory* (0 is half of the machine's
	memory), *--maxmemory-policy*, *--appendonly*, *--appendfsync*, *--save*, *--dir*, *--pidfile*,
	*--tls-port*, *--tls-cert-file*, *--tls-key-file*, *--tls-ca-cert-file*, *--tls-auth-clients*
	and *--tls-protocols*. A flag that restricts what a node cannot restrict is refused.
	Those of memcached set _memory_ (*-m*), _memcached.port_ (*-p*), _sockets.bind_ (*-l*), _workers_
	(*-t*), _memcached.max_item_size_ (*-I*), _eviction_ (*-M*) and _pid_file_ (*-P*).

	*--requirepass* also sets _auth.required_, unless _auth.open_ is given. The node removes the password
	from its command line at once, but not from that of a shell or a unit, so prefer _resp.password_file_.

	A single node with *--port* _N_ also starts if another process has its control socket, its
	memcached port or its native port. Its control socket is then _port-N.sock_, its native port
	is _N_, and it serves no memcached clients, unless you have set these yourself. A node
	without *--port* does the same if a node with *--port* has started before it.

*--port-offset* _N_
	Add _N_ to every port but those of *--port*, *--tls-port* and *-p*, for several nodes on one machine:
	*slipringd --join localhost* and *slipringd --join localhost --port-offset 1*.

*--no-huge*
	The same as *--huge-pages no*.

*--join* _NODE_
	Join the cluster that _NODE_ (*host*, *host:port* or *id@host:port*) belongs to: the same as
	*--cluster.enabled --cluster.seed-nodes* _NODE_. It may be given several times.

*--witness*
	Vote in a cluster and hold no keys: see *WITNESS*. The same as *--cluster.witness*.

*--advertise-addr* _HOST_[*:*_PORT_], *--gossip-interval* _TIME_
	The same as *--cluster.gossip-addr* and *--cluster.gossip-interval*.

*-h*, *--help*
	List all keys.

*-V*, *--version*
	Print the version and the commit. So does *-v*, if it is the only argument.

# WITNESS

A witness votes and holds no keys, so that two nodes can replicate (_doc/operate/CLUSTER.md_). It
listens on the kernel's UDP port _cluster.port_, at _sockets.bind_ or _ipv4_, and needs the cluster
settings of the nodes.

SIGTERM stops a witness, and the cluster waits indefinitely for its return.
SIGUSR1 makes a witness leave the cluster
permanently and exit; only a witness handles this signal. SIGHUP reloads its keys, as on a node. It
has no control socket; *slipring status* on any node shows it.

# SIGNALS

SIGTERM, SIGINT
	Hand the slots over, close the connections, save the items and exit; see *STOPPING*.
	A second signal, at least a second later, skips the handover, and a third exits at once.

SIGHUP
	Reopen _log_file_, for programs such as *logrotate*(8) that have renamed it. If that fails,
	the previous file stays in use, and the error goes to it and to standard error. Reload the
	configuration and the files that it names for passwords, keys, tokens and certificates.
	The settings that *slipring.yaml*(5) marks as reloadable change at once. The log
	names other settings that differ: they need a restart. If a file has an error, nothing
	changes, and the log says what is wrong and where.

# STOPPING

After SIGTERM or SIGINT, a node stops in four steps:

. */readyz* answers 503, and a node of a cluster hands over its slots. With replication, replicas
  become leaders. Without replication, the node first transfers all its keys.
. The node refuses new connections, and serves open ones until they close or _tcp.stop_timeout_
  expires. Connection pools that never close use all of that time. A node in Sentinel mode closes
  its Redis connections when it gives up the lead, and after half of the time if another node leads.
. The remaining connections get their pending replies, and are closed. After 5 s they are reset.
. The node saves what persistence has not written yet, and releases its card.

The node extends the timeout of *systemd*(1) as needed. If fewer than a majority of the copies would
remain while another node is being resynced, the first step waits for that resync. Nodes that all
stop together do not wait for each other.

The first step gives up after _cluster.dead_delay_ (at most 50 s) plus 10 s without progress. So the
stop loses protected keys that fit nowhere else, if they have one copy and no disk. A second signal
gives clients one more second, and loses the keys that have no other copy.

# EXIT STATUS

*0*
	Stopped as asked, or the check passed.

*2*
	The configuration is bad. Nothing was touched.

*3*
	The node could not start, and the last log line says why and what to do; or *--check-machine*
	found what would stop a start.

*4*
	The cluster refused this node: another running process has its _node_id_, or the cluster is
	full.

*5*
	A card was removed, or its driver reports that it needs a reset. The log names the card.
	The service manager restarts the node, which sets the card up again.

*6*
	The node has stopped, but could not write its data to disk (_persistence.mode_).

*130*
	A third signal forced the exit. The XDP program may still be attached; the next start
	removes it.

# CONTROL SOCKET

The node answers HTTP on a UNIX socket, _run_dir_/_node_id_.sock, that its owner alone may open:

```
curl --unix-socket /run/slipring/n1.sock http://n1/healthz
```

*GET /openapi.json* and _doc/reference/HTTP.md_ describe all paths.
The same paths are served on TCP at _control.listen_, to callers with a token from
_control.tokens_file_, which has 64 lines at most; see *slipring.yaml*(5).

# ENVIRONMENT

*SLIPRING_CONFIG*
	The configuration file.

*SLIPRING_PROFILES*
	A directory searched first for driver profiles.

*SLIPRING_*_KEY_
	Every key of *slipring.yaml*(5), in capitals, with two underscores for a dot. An unknown name
	is an error if it resembles a key or has two underscores in a row. The variables that Kubernetes
	sets for Services are ignored.

*SLIPRING_SERVICE_USER*
	Set by the systemd unit: the default of _user_ for a node without a card.

*NOTIFY_SOCKET*
	Set by *systemd*(1). The node reports when it is ready and when it stops, and feeds the
	watchdog only while every worker polls. In a cluster it reports its start as complete when
	it is in sync, or has made no progress for 30 seconds (5 if it is new and finds no cluster).

# FILES

_/etc/slipring/slipring.yaml_
	The configuration.

_/run/slipring/_
	Control socket, the addresses of open TCP connections, and records of the attached XDP
	programs and of the features that were disabled on interfaces (_run_dir_). A start after a
	crash needs these files.

_/var/lib/slipring/_
	A cluster node's highest epoch, and the high-water mark of its version clock (_state_dir_).
	With persistence, the items are in the directory _node_id_.data there.

_/usr/libexec/slipring/_
	In the Debian package: the daemon, built for x86-64-v2 and for x86-64-v3. The command
	*slipringd* starts the faster one that the CPU can run.

# SEE ALSO

*slipring*(1), *slipring.yaml*(5)

The manual begins with _doc/README.md_, in the source or in _/usr/share/doc/slipring_.
