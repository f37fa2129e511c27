# shellcheck shell=dash
# The script that scripts/drills/service runs in its emulated Debian, on the first boot and on the second.
config=/etc/slipring/slipring.yaml
show_service() { # prints the service's watchdog timeout, restart count and state
	echo "service: $(systemctl show -P WatchdogUSec -P NRestarts -P ActiveState -P SubState slipring | tr '\n' ' ')"
}
udevadm settle
if [ ! -e /var/lib/started ]; then
	touch /var/lib/started
	for script in /opt/slipring-*/install.sh; do
		[ ! -e "$script" ] || "$script" || exit 1
	done
	basename /sys/class/net/e* >/var/lib/card
	slipring nic use "$(cat /var/lib/card)" --yes --memory 32M >/run/used ||
		{ echo "nic use: $?"; cat /run/used; lspci -k; exit 1; }
	cat /run/used
	{ printf 'node_id: n1\nipv4: 10.9.0.1/24\nsockets.insecure: true\n'; sed '1,/^# for/d' /run/used; } >$config
	systemctl enable --now slipring || { journalctl --no-pager -u slipring | tail -n 20; exit 1; }
	show_service
	echo first start
	read -r _
	show_service
	systemctl reboot 2>/dev/null # it complains that logind is not running
	sleep 600
fi
for _ in $(seq 100); do
	[ "$(systemctl is-active slipring)" = activating ] || break
	sleep 1
done
show_service
systemctl is-active slipring slipring-nic || { journalctl --no-pager -u slipring -u slipring-nic | tail -n 40; exit 1; }
echo second start
read -r _
systemctl stop slipring
slipring nic release "$(cat /var/lib/card)" && udevadm settle && ip -br link show "$(cat /var/lib/card)"

# Without a card the node runs as a user, who must keep the node's files over a reload, and beside a witness.
reload_and_restart() { # USER
	if systemctl start slipring && systemctl reload slipring && systemctl restart slipring-witness &&
	    slipring set "$1" kept >/dev/null &&
	    systemctl stop slipring && [ "$(systemctl show -P Result slipring)" = success ] &&
	    [ -z "$(find /var/lib/slipring/n1.data /run/slipring ! -user "$1")" ] && systemctl start slipring; then
		echo "as $(ps -o user= -p "$(systemctl show -P MainPID slipring)"): $(slipring get "$1")"
	else
		journalctl --no-pager -u slipring -u slipring-witness | tail -n 20
	fi
	systemctl stop slipring
}
printf 'memory: 32M\npersistence: {mode: snapshot}\n' >$config
printf 'node_id: w1\nlog_file: /var/log/slipring/w1.log\ncluster: {seed_nodes: ["127.0.0.1:7000"]}\n' \
    >/etc/slipring/witness.yaml
reload_and_restart slipring
mkdir /etc/systemd/system/slipring.service.d
printf '[Service]\nUser=daemon\n' >/etc/systemd/system/slipring.service.d/user.conf
systemctl daemon-reload
reload_and_restart daemon
echo "all done"
