# shellcheck shell=dash
# Functions for scripts that run in an emulated machine (guest.py).
export SLIPRING_PROFILES=/etc/slipring/drivers-config

# Prints the PCI addresses of the network cards.
cards() {
	local card
	for card in /sys/bus/pci/devices/*; do
		case $(cat "$card/class") in 0x0200*) basename "$card" ;; esac
	done
}

# Binds network cards to a kernel driver: bind DRIVER ADDRESS...
bind() {
	local driver=$1 address card
	shift
	modprobe "$driver" || return
	for address; do
		card=/sys/bus/pci/devices/$address
		[ ! -e "$card/driver" ] || echo "$address" >"$card/driver/unbind"
		echo "$driver" >"$card/driver_override"
		echo "$address" >/sys/bus/pci/drivers_probe
		[ "$(basename "$(readlink "$card/driver")")" = "$driver" ] || {
			echo "$address could not be bound to $driver"
			return 1
		}
	done
}

# Starts slipringd at 10.9.0.1 with these lines of configuration, and waits until it is ready. $node is its pid, and
# /run/node.log its log.
node() {
	{
		printf '%s\n' 'node_id: n1' 'ipv4: 10.9.0.1/24' 'memory: 32M' 'control_cpu: 0' "$@"
		echo 'sockets.insecure: true'
		printf '%s\n' "$@" | grep -q ^float_lcores: || echo 'float_lcores: true'
		printf '%s\n' "$@" | grep -q ^profile: || echo 'profile: pci'
	} >/etc/slipring/slipring.yaml
	slipringd --config /etc/slipring/slipring.yaml >/run/node.log 2>&1 &
	node=$!
	for _ in $(seq 900); do
		! grep -qw ready /run/node.log || return 0
		kill -0 "$node" 2>/dev/null || break
		sleep 0.2
	done
	cat /run/node.log
	return 1
}
