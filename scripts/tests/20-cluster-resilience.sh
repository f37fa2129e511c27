#!/bin/bash
# A node is killed under a cluster's clients and comes back: no value that was written is lost, nobody gets a wrong one, and writes go on.
# From the host; needs `make cluster` (SLIPRING_LAB names another lab).
. "$(dirname "$0")/kit.sh"
KEYS=50 # in each of two rounds
victim=$NODES
before=$scratch/before during=$scratch/during all=$scratch/all

all_see() { [ "$(from_all "[.peers[] | select(.node_id == \"n$victim\") | .status][0]" /cluster/status)" = "$1" ]; }
all_count() { [ "$(from_all .node_count /cluster/status)" = "$1" ]; }
one_table() { agree '[.epoch, .table_digest]' /cluster/ring && in_one_epoch true; }
# slots_of FIELD: how many slots the victim leads (first_slots), or has a copy of (slots).
slots_of() { manage 1 /cluster/ring "[.members[] | select(.node_id == \"n$victim\") | .$1] | add // 0"; }
leads_nothing() { [ "$(slots_of first_slots)" = 0 ] && one_table; }
owns_nothing() { [ "$(slots_of slots)" = 0 ] && one_table; }
writes() { [ "$(write_all "$1" "$2")" = $KEYS ]; }
have_copies() { complete && [ "$(copies "$1")" = "$RF" ]; }
ready() { [ "$(code "$1" GET /readyz)" = 200 ]; }
# names NODE FILE: how many of the keys have this node among their owners.
names() {
	sed "s|.*|url = http://localhost:$MANAGEMENT/v1/owners/&|" "$2" >"$scratch/urls"
	curl -s -m 30 -H "Authorization: Bearer $TOKEN" -K "$scratch/urls" | jq -r '.owners[].node_id' | grep -cx "n$1"
}

echo "before"
seq -f 'before:%g' $KEYS >"$before"
seq -f 'during:%g' $KEYS >"$during"
cat "$before" "$during" >"$all"
is "all count $NODES nodes" "$NODES" "$(from_all .node_count /cluster/status)"
comes "each key is on $RF nodes" 20 complete
comes "one partition table" 10 one_table
era=$(manage 1 /cluster/status .epoch)
is "$KEYS keys are written" $KEYS "$(write_all 1 "$before")"
for n in $up; do is "all are right at node $n" $KEYS "$(right "$n" "$before")"; done
is "each is on $RF nodes" "$RF" "$(copies "$before")"
holds "node $victim leads slots" test "$(slots_of first_slots)" -gt 0

echo "node $victim is killed"
kill_node "n$victim"
up=$(seq $((NODES - 1)))
comes "$KEYS more keys are written" 5 writes 1 "$during"
comes "others lead its slots" 5 leads_nothing
for n in $up; do
	is "node $n has all keys" $((2 * KEYS)) "$(right "$n" "$all")"
	is "node $n is ready" 200 "$(code "$n" GET /readyz)"
done
holds "the epoch rose" test "$(manage 1 /cluster/status .epoch)" -gt "$era"
comes "all others declare it dead" 5 all_see Dead
holds "all others count one less" all_count $((NODES - 1))
is "it is named" "[\"n$victim\"]" "$(from_all .dead_nodes /cluster/status)"
is "the others lead all slots" 16384 "$(from_all '[.members[].first_slots] | add' /cluster/ring)"

if [ "$NODES" -gt "$RF" ] && [ "$NODES" -gt 3 ]; then # copies need three nodes, so the third one stays an owner
	echo "others take over its replicas"
	comes "it owns nothing, in one table" 25 owns_nothing
	comes "each key is on $RF nodes again" 20 have_copies "$all"
	for n in $up; do is "node $n has all keys" $((2 * KEYS)) "$(right "$n" "$all")"; done
fi

echo "it comes back"
start_node "n$victim"
comes "all see it alive" 10 all_see Alive
up=$(seq "$NODES")
comes "all count $NODES nodes" 10 all_count "$NODES"
comes "it is ready" 10 ready "$victim"
comes "one partition table" 10 one_table
comes "each key is on $RF nodes" 20 have_copies "$all"
for n in $up; do is "node $n has all keys" $((2 * KEYS)) "$(right "$n" "$all")"; done
own=$(names "$victim" "$all")
holds "some are node $victim's again ($own)" test "$own" -gt 0
is "it stores these locally" "$own" "$(right "$victim" "$all" '?local=true')"
is "and no wrong value" 0 "$(wrong "$victim" "$all" '?local=true')"
comes "all nodes report complete replication" 20 complete
is "nobody is dead" '[]' "$(from_all .dead_nodes /cluster/status)"
finish cluster-resilience
