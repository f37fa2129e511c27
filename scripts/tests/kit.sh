# Sourced by the scripts beside it: requests to the nodes of a lab from the host, and checks that count.
# API and MANAGEMENT are the first ports of `make cluster`, TOKEN its token, NODES how many nodes there are, RF how many have each key.
API=${API:-8081} MANAGEMENT=${MANAGEMENT:-9081} TOKEN=${TOKEN:-dev-token} READER=${READER:-dev-reader-token} NODES=${NODES:-5} RF=${RF:-3}
LAB=$(dirname "${BASH_SOURCE[0]}")/../lab
# COMPOSE="docker compose" runs the scripts against the cluster of compose.yaml instead of a lab.
kill_node() { if [ -n "$COMPOSE" ]; then $COMPOSE kill "$1"; else "$LAB" kill "$1" -9; fi; }
start_node() { ${COMPOSE:-"$LAB"} start "$1"; }
scratch=$(mktemp -d) || exit 1
trap 'rm -rf "$scratch"' EXIT
passed=0 failed=0

# ask NODE METHOD PATH [CURL ARGUMENTS]: prints the body, a line feed and the status ("000": no answer).
ask() {
	local node=$1 method=$2 path=$3
	shift 3
	curl -s -m 10 -w '\n%{http_code}' -X "$method" -H "Authorization: Bearer $TOKEN" "$@" "http://localhost:$((API + node - 1))$path"
}

# code NODE METHOD PATH [...]: the status alone.
code() { ask "$@" | tail -n 1; }
# body NODE PATH [...]: what a GET answers, whatever its status.
body() { local node=$1 path=$2; shift 2; ask "$node" GET "$path" "$@" | sed '$d'; }
# manage NODE PATH FILTER: what jq makes of an object of the management port.
manage() {
	curl -s -m 10 -H "Authorization: Bearer $TOKEN" "http://localhost:$((MANAGEMENT + $1 - 1))$2" | jq -cr "$3"
}
# from_all FILTER PATH: the same of every node that is up, one line where they agree.
from_all() {
	local n urls=()
	for n in $up; do urls+=("http://localhost:$((MANAGEMENT + n - 1))$2"); done
	curl -s -m 10 -H "Authorization: Bearer $TOKEN" "${urls[@]}" | jq -cr "$1" | sort -u
}
up=$(seq "$NODES")

# Many keys, whose names are the lines of a file. The value of KEY is "value of KEY".
# write_all NODE FILE: how many were written.
write_all() {
	jq -Rnc '{items: [inputs | {key: ., value: "value of \(.)"}]}' <"$2" >"$scratch/batch"
	ask "$1" POST /v1/cache/batch/put --data @"$scratch/batch" | sed '$d' | jq '[.items[] | select(.status == "ok")] | length'
}
# read_all NODE FILE [QUERY]: answers of the keys that were found, one a line: key and "right" or "wrong".
read_all() {
	jq -Rnc '{items: [inputs | {key: .}]}' <"$2" >"$scratch/batch"
	ask "$1" POST "/v1/cache/batch/get$3" --data @"$scratch/batch" | sed '$d' |
		jq -r '.items[] | select(.status == "ok") | .key + if .value == "value of " + .key then " right" else " wrong" end'
}
right() { read_all "$@" | grep -c ' right$'; }
wrong() { read_all "$@" | grep -c ' wrong$'; }
# in_one_epoch FILTER: whether all nodes have one epoch, hold a lease, take over no slot, and FILTER is true of `copies`.
in_one_epoch() {
	local filter="[.epoch, (.copies | .lease_held and .slots_taking_over == 0 and ($1))]"
	[[ $(from_all "$filter" /cluster/status) =~ ^\[[0-9]+,true\]$ ]]
}
# Whether all nodes say that each key is on as many nodes as wanted.
complete() { in_one_epoch '.state == "kept" and .slots_short == 0 and .slots_moving == 0'; }
# agree FILTER PATH: whether all nodes give the same answer. They are asked in turn, so a new epoch can come between.
agree() { [ "$(from_all "$1" "$2" | wc -l)" = 1 ]; }
# all_say ANSWER FILTER PATH
all_say() { [ "$(from_all "$2" "$3")" = "$1" ]; }
# copies FILE: on how many nodes the keys are, each number once, and "wrong" when a node has another value. "3": each key is on three.
copies() {
	local n
	for n in $up; do read_all "$n" "$1" '?local=true'; done | sort | uniq -c | awk -v keys="$(wc -l <"$1")" '
		$3 == "wrong" { print "wrong" } $3 == "right" { print $1; found++ } END { if (found < keys) print 0 }' | sort -u | xargs
}

ok() { passed=$((passed + 1)); echo "  ok    $1"; }
bad() { failed=$((failed + 1)); echo "  FAIL  $1"; }
# is WHAT WANTED FOUND
is() { if [ "$2" = "$3" ]; then ok "$1"; else bad "$1: wanted '$2', found '$3'"; fi; }
# holds WHAT COMMAND...: the command succeeds.
holds() { local what=$1; shift; if "$@"; then ok "$what"; else bad "$what: $*"; fi; }
# comes WHAT SECONDS COMMAND...: it succeeds in time; tells how long it took.
comes() {
	local what=$1 seconds=$2 begin=$EPOCHREALTIME now
	shift 2
	until "$@"; do
		now=$EPOCHREALTIME
		if [ $((${now/./} - ${begin/./})) -gt $((seconds * 1000000)) ]; then bad "$what: not within $seconds s"; return; fi
		sleep 0.05
	done
	now=$EPOCHREALTIME
	ok "$what ($(((${now/./} - ${begin/./}) / 1000)) ms, at most $seconds s)"
}
finish() {
	echo "$passed passed, $failed failed, 0 skipped"
	[ -z "$SLIPRING_COUNTS" ] || echo "$passed $failed 0 ${SUITE:-$1}" >>"$SLIPRING_COUNTS"
	[ $failed -eq 0 ] && [ $passed -gt 0 ]
}
