#!/bin/bash
# The cluster's interface as a client of any node meets it, from the host. Needs `make cluster`.
. "$(dirname "$0")/kit.sh"

echo "membership"
for n in $up; do
	is "node $n lives" 200 "$(code "$n" GET /healthz)"
	is "node $n is ready" 200 "$(code "$n" GET /readyz)"
done
is "all count $NODES nodes" "$NODES" "$(from_all .node_count /cluster/status)"
comes "all see all others alive" 5 all_say "$((NODES - 1))" '[.peers[] | select(.status == "Alive")] | length' /cluster/status
is "nobody is dead" '[]' "$(from_all .dead_nodes /cluster/status)"
comes "all are at one epoch" 5 agree .epoch /cluster/status
is "which is a number above 0" true "$(manage 1 /cluster/status '.epoch > 0')"
is "ring_size is nodes x virtual_nodes" "$((NODES * 64))" "$(from_all .ring_size /cluster/status)"
is "the replication factor is $RF" "$RF" "$(from_all .replication_factor /cluster/status)"
comes "and is" 20 complete
is "read repair is off, as configured" false "$(from_all .read_repair_enabled /cluster/status)"
is "members are $NODES, too" "$NODES" "$(from_all '.members | length' /cluster/members)"
is "each reports its own node id" "$NODES" "$(from_all '.node_id' /cluster/members | wc -l)"
comes "one partition table" 5 agree .table_digest /cluster/ring
is "every slot has a first owner" 16384 "$(from_all '[.members[].first_slots] | add' /cluster/ring)"
is "and $RF in all" $((16384 * RF)) "$(from_all '[.members[].slots] | add' /cluster/ring)"
in_time() { [ "$(from_all '.phi_threshold as $most | all(.peers[]; .phi < $most)' /cluster/heartbeat)" = true ]; }
comes "no heartbeat is late" 5 in_time # one may be for a moment, when the machine is busy
is "they exchange gossip" true "$(from_all '.gossip.packets_in > 0 and .gossip.bytes_out > 0' /dist/metrics)"

echo "authorization"
is "a request without a token is refused" 401 "$(curl -s -o "$scratch/e" -w '%{http_code}' "http://localhost:$API/cluster/status")"
is "the error has a code" unauthenticated "$(jq -r .code "$scratch/e")"
is "a wrong token is refused" 401 "$(curl -s -o "$scratch/e" -w '%{http_code}' -H 'Authorization: Bearer wrong-token' "http://localhost:$API/cluster/status")"
is "that error has a different code" bad_token "$(jq -r .code "$scratch/e")"
is "a reader reads" 200 "$(TOKEN=$READER code 1 GET /cluster/status)"
is "a reader does not write" 403 "$(TOKEN=$READER code 1 PUT /v1/cache/greeting --data no)"
is "an unknown Host header is refused" 421 "$(code 1 GET /cluster/status -H 'Host: evil.example')"

echo "one key through every node"
is "PUT at node 1" 200 "$(code 1 PUT /v1/cache/greeting --data world)"
for n in $up; do
	is "GET at node $n" world "$(body "$n" /v1/cache/greeting)"
done
comes "all name the same owners" 5 agree '[.slot, .epoch, .owners]' /v1/owners/greeting
is "they are $RF nodes" "$RF" "$(manage 1 /v1/owners/greeting '[.owners[].node_id] | unique | length')"
have_it() { for n in $up; do [ "$(code "$n" GET "/v1/cache/greeting?local=true")" = 200 ] && echo "n$n"; done | xargs; }
is "only the owners have a replica" "$(manage 1 /v1/owners/greeting '[.owners[].node_id] | sort | join(" ")')" "$(have_it)"
is "the slot is CRC-16/XMODEM's" 12182 "$(manage 1 /v1/owners/foo .slot)"
is "HEAD at node 3" 200 "$(curl -s -I -o "$scratch/head" -w '%{http_code}' -H "Authorization: Bearer $TOKEN" "http://localhost:$((API + 2))/v1/cache/greeting")"
holds "it returns the version" grep -qi '^ETag: "[0-9]*"' "$scratch/head"
version=$(tr -d '\r' <"$scratch/head" | sed -n 's/^ETag: //Ip')
is "a condition on that version holds" 200 "$(code 2 PUT /v1/cache/greeting --data again -H "If-Match: $version")"
is "the same condition then fails" 412 "$(code "$NODES" PUT /v1/cache/greeting --data never -H "If-Match: $version")"
is "DELETE at node $NODES" 200 "$(code "$NODES" DELETE /v1/cache/greeting)"
for n in $up; do
	is "gone at node $n" 404 "$(code "$n" GET /v1/cache/greeting)"
done
is "no replica is left" "" "$(have_it)"

echo "binary values"
head -c 300000 /dev/urandom >"$scratch/blob"
is "300 000 bytes at node 2" 200 "$(code 2 PUT /v1/cache/blob --data-binary @"$scratch/blob" -H 'Content-Type: application/octet-stream')"
for n in $up; do
	curl -s -m 10 -H "Authorization: Bearer $TOKEN" -o "$scratch/back$n" "http://localhost:$((API + n - 1))/v1/cache/blob"
	holds "the same bytes at node $n" cmp -s "$scratch/blob" "$scratch/back$n"
done
is "a TTL of 300 ms" 200 "$(code 1 PUT /v1/cache/short --data x -H 'Slipring-TTL-Ms: 300')"
gone() { [ "$(code 3 GET /v1/cache/short)" = 404 ]; }
comes "it has expired at node 3" 2 gone

echo "many keys at once"
seq -f 'many:%g' 0 199 >"$scratch/many"
jq -Rnc '{items: [inputs | {key: .}]}' <"$scratch/many" >"$scratch/keys"
is "200 keys written at node 1" 200 "$(write_all 1 "$scratch/many")"
for n in $up; do is "and read at node $n" 200 "$(right "$n" "$scratch/many")"; done
is "each is on $RF nodes" "$RF" "$(copies "$scratch/many")"
seq 0 59 | sed "s|.*|url = http://localhost:$MANAGEMENT/v1/owners/many:&|" >"$scratch/urls"
owners=$(curl -s -H "Authorization: Bearer $TOKEN" -K "$scratch/urls" | jq -r '.owners[0].node_id' | sort -u | wc -l)
is "all nodes lead some of them" "$NODES" "$owners"
is "200 keys deleted at node $NODES" 200 "$(ask "$NODES" POST /v1/cache/batch/delete --data @"$scratch/keys" | sed '$d' | jq '[.items[] | select(.status == "ok")] | length')"

echo "errors and API description"
is "no such path" 404 "$(code 1 GET /nowhere)"
is "no such method" 405 "$(code 1 POST /cluster/status)"
holds "openapi.json lists the paths" test "$(manage 1 /openapi.json '.paths | has("/cluster/status") and has("/v1/owners/{key}")')" = true
body 1 /metrics >"$scratch/metrics"
holds "figures for Prometheus" grep -q '^slipring_.*cluster.* [0-9]' "$scratch/metrics"
holds "process statistics" test "$(manage 3 /debug/vars .process.threads)" -gt 1
comes "all are still at one epoch" 5 agree .epoch /cluster/status
finish cluster-api
