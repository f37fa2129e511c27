slipring(1)

# NAME

slipring - get and store values in a Slipring cache

# SYNOPSIS

*slipring* [_OPTION_...] _COMMAND_ [_OPTION_...] [_ARGUMENT_...]

# DESCRIPTION

*slipring* talks to the nodes of a Slipring cache over its native UDP protocol, and
asks a node's control plane about the cluster.
Lost datagrams are sent again until the timeout. A write carries a number by
which the node executes it at most once, however often it is sent; when the
answer is lost for good, *slipring* says so with exit status 5 and does not
guess.

Keys are 1 to 250 bytes, values 0 bytes to 1 MiB; both may hold any octets.
Wrong keys, values and times are refused before anything is sent.

*slipring help* _COMMAND_ and *slipring* _COMMAND_ *--help* explain a command.

# COMMANDS

*get* _KEY_
	Writes the value to standard output. On a terminal a newline follows, and characters
	that would steer it are shown as \\x1b; not so with *--raw*. With *--local* it is the
	copy that the node itself has, and exit status 1 says that it has none; the node's
	control plane is asked then.

*set* _KEY_ _VALUE_
	Stores a value. _VALUE_ is the text itself, *-* for standard input, or
	*@*_FILE_. A value that starts with *@* is written with a second *@* before
	it. *--cas*, *--add* and *--replace* make the store conditional.

*del* _KEY_
	Deletes a key; with *--cas* only that version.

*incr* _KEY_ [_N_], *decr* _KEY_ [_N_]
	Adds to or subtracts from an unsigned decimal number, prints the result.
	_N_ is 1 when not given. A sum wraps at 2^64, a difference stops at 0.
	*--create* makes a missing key.

*touch* _KEY_
	Gives a key a new TTL; without *--ttl* it never expires.

*meta* _KEY_
	Prints size, flags, version, slot and the TTL left. Does not count as a
	read, so it does not keep the key from being evicted.

*mget* _KEY_...
	Prints many values. For each key found: the key, a blank, the length of the
	value, a newline, the value, a newline. Keys not found are named on standard
	error.

*import* _FILE_|*-*
	Stores many keys from a file of JSON lines; see *IMPORT AND EXPORT*.

*export* _KEYFILE_|*-*
	Prints many keys with their values as JSON lines; see *IMPORT AND EXPORT*.

*top*
	Watches a node: operations, hit ratio, the time of a ping, frames, drops, memory, and for each
	worker the share of its time that it was busy. Of a cluster it shows every node:
	status, load of the busiest worker, operations, hits, a round trip from here,
	items, memory, drops; and their sum. On a terminal it redraws the
	screen until *q* or Ctrl-C and follows the terminal's size; elsewhere it prints
	one table after the other, with *--json* one object a line. Rates are those of
	the last *--interval*. A node that does not answer is said on the screen and
	asked again.

*stats* [_GROUP_]
	Prints the node's counters. Groups: none for everything summed, *drops*,
	*store*, *workers*, *sockets*, *memcached*.

*ping* [_COUNT_]
	Measures round trips to each worker of the node.

*workers*
	Lists the workers: lcore, CPUs, NUMA node, port, queue, interface, driver,
	whether large values are sent from where they stand or copied, frames, sleeps.

*sockets*
	Lists what listens on the node's NIC. The node takes frames from the NIC past
	the kernel, so *ss*(8) cannot know.

*status* [*--wait*]
	Tells of the cluster as the node sees it: how many nodes there are, the epoch, and
	each peer's status and phi. Where copies of keys are wanted: whether they are kept and
	complete, and if not, what would help; how far the replicas of the node's slots are
	behind, or filled. It warns of a node that has over 10 % less _memory_ than a peer,
	both in total and for each slot that it owns.

	With *-w*, *--wait* it first waits until the next node can be restarted: this node is
	ready, every key has as many copies as _cluster.replication_factor_ says, no slots are
	moving, no node is joining or suspected, and no dead node owns slots. The node need not
	be running yet. A terminal shows on standard error what the command is waiting for.
	*--timeout* then limits the whole wait, up to 7d; the default is 10m. When the time is
	over, the reason is printed and the exit status is 1, or 3 if the node does not answer.

*members*
	Lists all nodes with the addresses of gossip and of the native protocol.

*ring*
	Shows which node owns how much of the keys, as bars and in slots.

*owners* _KEY_
	Names the nodes that own a key, the first one first, whether or not it is there. With
	copies it tells which one leads and answers, and which replicas are in sync.

*events*
	Tells what has happened in the cluster, as the node saw it: its last 1024 events.
	With *--follow* also what happens, until Ctrl-C; a stream that breaks, as when the
	node restarts, is taken up again where it ended, within 30 seconds. With *--json*
	one object a line.

*metrics*
	Prints everything that the node counts, in Prometheus' text format; with *--json*
	what the cluster's part of it has counted.

*keys* [_PREFIX_]
	Lists the cluster's keys, one a line, in no order. A key that is there all the time
	is told at least once; one that comes or goes meanwhile may be told or not. If
	slots change their leader, the listing starts again and keys repeat. Leaders
	that do not answer are named on standard error, and the exit status is then 1.

*join* _HOST_[*:*_PORT_]
	Has the node ask another one to take it into its cluster. Nodes with seeds do so
	by themselves. The port is that of gossip, 7946 by default. An IPv6 address
	before a port is in brackets.

*drain*
	Has the node give its keys away and stay a member that owns nothing.

*undrain*
	Has a node that was drained take keys again.

*pause*, *resume*
	Has the node stop filling other nodes with its keys, and go on. Keys on their way
	stay where they were until then. Each node is told by itself.

*leave*
	Has the node give its keys away and leave for good. Started again, it joins again.

*probe* _NODE_
	Has the node ping another one now; *events* tells of its answer.

*rehearse* *drain* _NODE_|*kill* _NODE_|*join* _NODE_|*upgrade*
	Tries out in simulated clusters what this will do to the live one; see *REHEARSALS*.

*reload*
	Has the node read its configuration again, as SIGHUP does (*slipringd*(8)), and prints
	which settings have changed, and which differ and need a restart. When a file has a
	mistake, that is told, nothing changes, and the exit status is 4.

*bench*
	Measures latency and throughput from this machine; see *BENCH*.

*nic* [*use* _DEV_|*release* _DEV_|*apply*]
	Lists this machine's network devices; takes one for Slipring and gives it
	back. See *NETWORK DEVICES*.

*doctor*
	Finds what slows a node down on this machine; see *THE DOCTOR*.

*completion* *bash*|*zsh*
	Prints the script by which a shell completes commands, options and files.
	The Debian package and _make install_ put both where the shells look; by hand:
	*source <(slipring completion bash)*

*help* [_COMMAND_]
	Explains a command.

# OPTIONS

Options and arguments may mix; *--* ends the options, so that a value may start
with *-*.

## Every command

*-j*, *--json*
	Answers as one JSON value on standard output, errors too: an object with
	_error_, _exit_ and, when a node or the library refused, _status_. Keys and
	values that are not UTF-8 come as hexadecimal digits in _key_hex_ and
	_value_hex_. Versions are strings, because they do not fit the numbers of
	most JSON readers.

*-h*, *--help*
	Explains the command.

*-V*, *--version*
	Before a command: prints the version.

## Every command that talks to a node

*-H*, *--host* _HOST_[*:*_PORT_]
	Name, IPv4 or IPv6 address of the node; an IPv6 address before a port is in
	brackets, as in [fd09::1]:7411. A name with addresses of both families is taken
	by IPv4. Default: *$SLIPRING_HOST*, else 127.0.0.1 when a node listens there, else *n1* when
	that name resolves, as it does inside the lab. A node of this machine that listens on the kernel's
	sockets can also be named by its node id, and is the last default if it is the only one.
	*top*, *stats*, *ping*, *workers* and *sockets* ask the control plane (below) where *--control* or
	*$SLIPRING_CONTROL* names one, or where no node is named and a control socket is on this
	machine: its kernel has no way to the address of its own node.

*-p*, *--port* _PORT_
	UDP port of the node's first worker; 7411 by default. The ports of the other
	workers are asked for.

*-t*, *--timeout* _TIME_
	Gives up after this long without an answer, 1ms to 60s; 2s by default, 5s when
	a control plane is asked. For values over one frame: without progress.

*-K*, *--key-file* _FILE_
	Signs every frame with the shared key in _FILE_, 64 hexadecimal digits, and
	believes only answers signed with it.

*-s*, *--spin*
	Waits by asking the socket again and again: lower latency for a whole CPU.

## Commands about the cluster

*status*, *members*, *ring*, *owners*, *events*, *metrics*, *keys*, *join*, *drain*, *undrain*, *pause*, *resume*, *leave*, *probe*, *rehearse* and *reload* ask
the control plane: *-H* then names a node by its _node_id_, whose socket is
_HOST_.sock in *$SLIPRING_RUN_DIR*, or the host of a control plane over TCP, port 7480
(a port behind _HOST_ is that of the native protocol, and does not matter here). When there
is one socket only, nothing need be named.

Another machine is asked by TLS, so that no token travels in clear text; this one,
by a loopback address or as localhost, in clear text unless *--ca* or *--cert* is given.
A URL says which it is, as for a node with _control.insecure_.

*-U*, *--control* _SOCKET_|_URL_
	The control plane itself: the path of its socket, or http://_HOST_:_PORT_ or
	https://_HOST_:_PORT_.

*-k*, *--token-file* _FILE_
	The bearer token for a control plane over TCP is the first word of _FILE_.

*-A*, *--ca* _FILE_
	Certificate of the authority that signed the control plane's, PEM; without it
	those that the system trusts.

*-E*, *--cert* _FILE_
	Client certificate, PEM, for a control plane that wants one.

*-Y*, *--key* _FILE_
	Its private key, PEM; without it the one in the file of *--cert*.

*-f*, *--follow*
	*events*: goes on with what happens.

*-m*, *--limit* _N_
	*keys*: at most so many.

## Keys and values

*-x*, *--hex*
	Keys are given, and keys and values are shown, as hexadecimal digits.

*-l*, *--local*
	*get*: the copy that the node itself has, whichever node leads the key. *--json* tells
	its flags, version and TTL, too, by which copies can be compared.

*-r*, *--raw*
	*get*: exactly the value's bytes, also to a terminal.

*-T*, *--ttl* _TIME_
	*set*, *touch*, *incr*, *decr*: expires after _TIME_, such as 90, 90s, 15m,
	12h, 7d or 500ms; at most 36500d. Without it an item never expires. *incr*
	and *decr* use it only for what *--create* makes.

*-F*, *--flags* _N_
	*set*: a 32-bit number kept with the value.

*-c*, *--cas* _VERSION_
	*set*, *del*: only when the item's version is still _VERSION_, as *meta* and
	*get --json* tell it.

*-a*, *--add*
	*set*: only when the key is missing. *import*: keys that are there are left
	alone and counted.

*-R*, *--replace*
	*set*: only when the key is present.

*-C*, *--create* _N_
	*incr*, *decr*: a missing key becomes _N_.

*-Q*, *--consistency* *one*|*quorum*|*all*
	Commands on keys: how many replicas of the key are wanted, where the cluster keeps
	copies. A write with fewer in sync is refused, and the nodes that are missing are named.
	A read is answered by any replica, by the key's leader, or by the leader when the others
	have confirmed it. By default as the cluster is configured.

## Import, export, top

*-f*, *--from* _LINE_
	*import*, *export*: begins with this line of the file.

*-w*, *--window* _N_
	*import*: operations in flight, 1 to 4096, 256 by default; values on their way
	never take much more than 16 MiB.

*-i*, *--interval* _TIME_
	*top*: time between two looks, 100ms to 1h; 1s by default.

*-O*, *--once*
	*top*: prints one table and ends.

# IMPORT AND EXPORT

One JSON object a line:

```
{"key":"greeting","value":"hello","flags":7,"ttl_ms":60000,"expires_at_ms":1798000060000}
{"key_base64":"AP8=","value_base64":"/w=="}
```

A key or a value that is no UTF-8 stands in _key_base64_ or _value_base64_ (RFC
4648, with padding). _flags_ is 0 when left out. Numbers are whole, and may be
written as 7.0. Any other name is refused. A line has at most 8 MiB; blank lines are
skipped. Files are read however they were saved: in UTF-8 with or without a byte-order
mark or in UTF-16, with any line ends. For a CSV or a JSON array *import* names the
command that converts it.

_ttl_ms_ is the time that was left at the export. _expires_at_ms_ is the date of the
expiry, in milliseconds since 1970 by the clock of the machine that ran *export*. An
imported item ends at the earlier of the two, and with neither it never expires.
*import* skips and counts lines whose date has passed. To store those, too, remove
the dates: *jq -c 'del(.expires_at_ms)'*. That is also needed for the *import* of a
release that does not know the date. Files of such releases have _ttl_ms_ only, which
counts from the import.

Redis clients can store keys of up to 8192 bytes. Keys over 250 bytes do not fit the
native protocol, so both commands send them through the node's control plane, one at
a time. It is found as for *keys*, and *--control*, *--token-file*, *--ca* and *--cert*
apply. If it cannot be reached, the command fails at that line.

*export* reads keys, one a line (hexadecimal digits with *--hex*), and prints their
lines in the same order, each with the TTL that was left. Value and TTL are of one
version: a key that is written meanwhile is asked again. Keys not found are named
on standard error, and the exit status is then 1. At the first line that holds no key, or
for which no answer comes, it stops: all before it are printed, and *--from* that line goes
on. *slipring keys* makes such a list. Keys that hold newlines, end with a carriage return,
or begin like a byte-order mark need *--hex*, there and here.

*import* stores them with a window of operations in flight. At the first line that
cannot be read, or stored, it stops reading, lets what is in flight end, and names
the lowest line that is not stored: all before it are, some behind it may be, and
*--from* that line goes on. A store may be repeated, so this is also right after
exit status 5. Ctrl-C ends in the same way, with status 130. On a terminal a bar on
standard error shows how far it is. With *--json* the outcome is an object with
_stored_, _skipped_, _expired_ and _seconds_, after a failure also _line_, _error_ and _exit_.

# REHEARSALS

*slipring rehearse* tells beforehand what an operation does to the cluster. It asks one node's control plane
for members, owners, settings, sizes and rates, and changes nothing there. Then it plays the
operation 1000 times in simulated clusters like the live one:

[[ *drain* _NODE_
:- the node gives its keys away and stays a member
|  *kill* _NODE_
:  the node dies and does not come back
|  *join* _NODE_
:  a new node comes, with the weight of the others; or a dead one comes back, empty
|  *upgrade*
:  all nodes are stopped and started, one after the other, each when all copies are complete again

At a random moment of each run something else fails, too: another node dies for good, a link between two nodes is cut
for 1 to 10 seconds, or 5 to 30 % of all packets are lost for so long. For each kind of second failure, and for a run without any, the
table tells

- how long it takes until all nodes that are up have all keys they should have,
- the longest time in which some slot could not be written,
- in how many runs keys were lost whose writes had been acknowledged,
- in how many the cluster did not recover by itself, as when no majority is left.

Ctrl-C ends it and tells of the runs so far.

*What is simulated* is the nodes' own code for members, epochs, owners and leases. *What is modelled* is the keys: they are only sizes, and 64 slots
stand for all. Filling a node takes as long as its bytes do, at the rate at which the node that was asked last filled another one; when
it has filled none, links of 1 Gbit/s are assumed. Packets take 0.1 to 0.5 ms, a stopped node is back after 5 seconds, and the node that was
asked stands for all others in size and load. The output names these figures. So times are estimates, good for comparing and for
finding what goes wrong; a node short of CPU or memory takes longer.

*-n*, *--seeds* _N_
	Runs, 1000 by default.

*-S*, *--seed* _N_
	Seed of the first run, 1 by default. Everything random in a run follows from its seed. The run with seed 0 is the one
	without a second failure.

*-v*, *--verbose*
	Plays the run of *--seed* alone and tells what happens, step by step.

*-c*, *--cluster* _FILE_
	When there is no such file, keeps in it what the live cluster is like. Else takes that from the file and asks
	nobody, so that runs can be repeated exactly, or without a way to the cluster.

With *--json* the answer has _results_, one for each kind of _second_failure_ (_none_ and _any_ among them), _worst_seed_,
and the figures that were assumed in _based_on_.

# NETWORK DEVICES

*slipring nic* lists every network device of the machine it runs on, also those that
the kernel has given away and that have no interface: the kernel's driver, address on
the PCI bus (or Hyper-V's VMBus), NUMA node, link, MTU, receive queues (active/most),
IOMMU group, whether the machine itself needs it (an address, the default route, a bridge
or bond, your ssh session, a file system over the network), and the driver profile that
fits, with the reason.

*slipring nic use* _DEV_ shows what that profile needs and what the values are now, and
the lines for _slipring.yaml_. With *--yes* it makes the changes: the card goes to vfio-pci
(without an IOMMU to uio_pci_generic if it has working legacy interrupts, else to igb_uio), or an interface that stays with the kernel
gets as many queues as there will be workers, an MTU of 1500, no merging of frames, no IPv6
of the kernel's own, and is brought up. Missing huge pages are set aside. When a step fails, those
before it are undone. _DEV_ is an interface or an address on the bus.

The changes are made again at each start of the machine, before the node: by the service
_slipring-nic_, which *use* enables, or by *slipring nic apply* where there is no systemd.
The card is known by its MAC address, so interfaces may change their names.

*slipring nic release* _DEV_ puts everything back as it was before *use*, also after a restart
of the machine. It refuses while a program uses the device. Addresses that a card had when it
was taken with *--take-nic* come back when the machine's network configuration is applied.

All cards of one IOMMU group change their driver together; the plan names them.

*-p*, *--profile* _NAME_
	Another profile than the one that the list names: *af_xdp* or *af_packet* leave a
	card with the kernel.

*-w*, *--workers* _N_
	Workers of the node. By default one for each CPU but the first, on the card's NUMA
	node, and no more than the device allows.

*-m*, *--memory* _SIZE_
	The node's *memory*, as 512M or 4G, by which huge pages are counted. Default 256M.
	The count assumes the default *items_max* and *expected_item_size*; *slipring doctor* gives it for others.

*-T*, *--take-nic*
	Takes a device that this machine needs. What uses it is cut off.

*-y*, *--yes*
	Makes the changes.

# THE DOCTOR

*slipring doctor* looks at the machine it runs on and at its node, and says one line for what is
fine. For a problem it prints the commands that mend it, until the machine's next start (_now_) and
for all later ones (_for good_), as root on Debian 12. It changes nothing itself. A _hint_ would make
the node faster, or tells of losses that have stopped; hints leave the exit status 0.

The machine is judged for the node that runs here, in its network namespace; else for the one that
is configured; without any, for one of default settings. Without root the command tells what only
root can see.

[[ *Looked at*
:- *What is a problem*
|  huge pages
:  too few, on the wrong NUMA node, or a node that started without
|  IOMMU
:  off where *vfio-pci* needs it
|  workers' CPUs
:  far from their card, two on one core, shared with other threads or interrupts, slowed or put to sleep to save energy; in a virtual machine: time that the host keeps
|  cards
:  no link, half duplex, slower than card and module can do, a PCIe slot too narrow for the speed
|  losses
:  frames lost while the command looks (0.3 s), by the interface, the node's ports, or the node

*-c*, *--config* _FILE_
	Judges the machine for the node of this _slipring.yaml_.

*-H*, *--host* _NODE_, *-U*, *--control* _SOCKET_
	Of several nodes on this machine the one that is meant.

With *--json* each finding is an object of _checks_ with _check_, _result_ (ok, hint, problem or
unknown), _text_, _device_ where it is about one, and the commands in the lists _now_ and _for_good_.

# BENCH

*slipring bench* first stores every key once, then measures three times: one
operation at a time; *--batch* operations in flight; and an open loop, whose
operations start at times drawn beforehand (Poisson arrivals). In the open loop
latency counts from the time at which an operation should have started, so that a
node that stalls shows with all that would have arrived meanwhile. The client
spins during the open loop; on a machine that it shares with the node, that takes
a CPU from it.

Latencies are microseconds, read from a histogram that is never under the true
value and at most 0.8 % over it. _misses_ are keys not found (evicted),
_failures_ all that had no good answer.

*-q*, *--quick*
	Two seconds a measurement, the default.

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
	Operations a second of the open loop; by default what one at a time reached.

*-z*, *--zipf* _SKEW_
	Draws keys by the Zipf law, so that few of them are asked for most of the
	time: 0.01 to 0.99, the more the more so. By default all keys are alike.

*-P*, *--pcap* _FILE_
	Measures nothing and needs no node: writes Ethernet frames for packet
	generators, sets of every key first, then the mix, each frame with as many
	operations as *--batch* says and fit. Addresses are examples, and the cookie
	is 0, so a node answers each frame with a challenge of 40 bytes: the generator
	must put in its own addresses and the cookie it was given, in bytes 24 to 31
	of the UDP payload. With *--to* and *--sources* a generator can send the frames
	as they are.

*-D*, *--to* _ADDRESS_[*,*_MAC_]
	The node's IPv4 and MAC address, which the frames are sent to. *--port* is
	the UDP port.

*-I*, *--sources* _NETWORK_[*,*_MAC_]
	Network of the frames' IPv4 source addresses (the node's own is left out), and
	the generator's MAC address. The node executes such frames when its setting
	_native.test_networks_ has the network; others are answered by a challenge.

*-l*, *--flows* _N_
	With *--sources*: how many different source addresses and ports the frames
	have, 1 to 49152 and 1024 by default, so that a network card spreads them over
	its queues.

*-e*, *--part* *all*|*fill*|*mix*
	What the file holds: *fill* sets every key once, *mix* has *--frames* of the
	mix, *all* (the default) begins with the former and has *--frames* in all.

*-N*, *--frames* _N_
	Frames in the file, 10000 by default.

*-S*, *--seed* _N_
	Of the keys and times drawn; 1 by default.

# EXIT STATUS

*0*
	Done.

*1*
	Not found, not stored, or the version differs. *mget*: at least one key was
	not found. *status --wait*: the time was over first.

	Of *doctor*: there are problems. Of *rehearse*: in some runs keys were lost, or the
	cluster did not recover by itself.

*2*
	The command line is wrong, or what it names (a file, a key file), or no node
	was named. Nothing was sent, but for the lines before a bad one of *import* and
	*export*.

*3*
	The node, or its control plane, did not answer in time, or its name does not resolve. Nothing was
	changed.

*4*
	The node answered with an error, such as a value that is no number, or no
	memory.

	Of *nic*: the change was refused or failed, and nothing is changed.

*5*
	Outcome unknown: a write was sent, but its answer was lost. It was executed
	once or not at all.

*130*
	*import*, *export*: interrupted.

# ENVIRONMENT

*SLIPRING_HOST*
	The node to talk to without *--host*.

*SLIPRING_CONTROL*
	The control plane to ask without *--control* and *--host*.

*SLIPRING_RUN_DIR*
	Where the sockets of control planes are; _/run/slipring_ by default.

*SLIPRING_ROOT*
	Folder that *nic* and *doctor* take for the root of the file system, for tests.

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
slipring top --once --json | jq .hit_ratio
slipring status -H n1
systemctl restart slipring && slipring status --wait --timeout 1h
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
