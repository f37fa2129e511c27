"""How a node without a card starts: as any user, without settings, and on which addresses."""
import contextlib
import os
import random
import re
import shutil
import subprocess
import tempfile

import pytest
import redis

from nodes import BUILD, ROOT, await_steady
from rack import need_root

# Each script runs in its own network namespace, so the default ports are free and no other machine is reached.
SETUP = """set -e
ip link set lo up
ip address add 192.0.2.1/32 dev lo
ip address add 2001:db8::1/128 dev lo nodad
{}exec "$@"
"""
WAIT = "for _ in $(seq 600); do grep -qs ' ready: \\| ERROR ' log && break; sleep 0.05; done; "


@contextlib.contextmanager
def home():
    """A home directory for an ordinary user, with copies of the programs, as the checkout may be unreadable."""
    path = tempfile.mkdtemp(prefix="slipring-")
    try:
        os.mkdir(f"{path}/bin")
        for program in (f"{BUILD}/slipringd", f"{BUILD}/slipring", f"{ROOT}/scripts/local-nodes",
                        f"{ROOT}/scripts/slipring.yaml", f"{ROOT}/scripts/container/slipring-health"):
            shutil.copy(program, f"{path}/bin")
        shutil.chown(path, "nobody")
        yield path
    finally:
        shutil.rmtree(path)


def as_user(script, setup=""):
    """Runs a shell script as the user nobody and returns its output. All its processes end with it."""
    need_root("a network namespace and another user")
    with home() as path:
        done = subprocess.run(
            ["unshare", "--net", "--pid", "--fork", "--mount-proc", "--kill-child", "sh", "-c", SETUP.format(setup),
             "setup", "setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", "--pdeathsig=KILL",
             "bash", "-c", script],
            cwd=path, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=120,
            env={"PATH": f"{path}/bin:{os.environ['PATH']}", "HOME": path, "XDG_RUNTIME_DIR": path,
                 "SLIPRING_CONFIG": "/dev/null", "SLIPRING_BUILD": f"{path}/bin"})
        return done.stdout.replace(path, "HOME")


def test_an_ordinary_user_starts_a_node_without_settings():
    output = as_user("slipringd 2>log & " + WAIT + """
        redis-cli set greeting hello; redis-cli -h ::1 get greeting; slipring get greeting; echo
        redis-cli cluster slots; redis-cli -h 192.0.2.1 ping; slipring sockets; slipring doctor; cat log""")
    assert output.startswith("OK\nhello\nhello\nERR This instance has cluster support disabled\n"), output
    assert "192.0.2.1:6379: Connection refused" in output and "HOME/slipring/n1.sock" in output
    assert re.search(r"^ok +configuration: node n1, running, on the kernel's sockets", output, re.M), output
    assert " WARN " not in output and " ERROR " not in output


def test_make_run_and_make_cluster_without_root():
    output = as_user("""local-nodes up; redis-cli ping; local-nodes up 3 3; redis-cli -p 6381 set a b; redis-cli get a
        ls .local/state/slipring; local-nodes down; redis-cli ping""")
    assert re.search(r"started 1 node.*resp: 127.0.0.1:6379.*PONG.*started 3 node.*OK\nb\ncluster.key.*"
                     r"stopped 3 node.*Connection refused", output, re.S), output


def test_make_run_without_root_has_a_live_page():
    output = as_user("""set -- $(local-nodes up | grep 'live page:' | tr -d ')')
        curl -sS $3 | grep -c '<html'; curl -fsS -H "Authorization: Bearer $5" ${3}cluster/status""")
    assert output.startswith("1\n") and '"n1"' in output, output


def test_a_cluster_on_one_machine_whose_first_node_starts_last_and_dies_first():
    output = as_user("""node() { exec slipringd --config bin/slipring.yaml --join localhost --port-offset $1 \
            --cluster.replication-factor 3 --cluster.lease-time 300ms 2>log$1; }
        node 1 & node 2 &
        for _ in $(seq 600); do [ -S slipring/n2.sock -a -S slipring/n3.sock ] && break; sleep 0.05; done
        (sleep 0.3; node 0) & disown
        slipring status --wait --timeout 60s >/dev/null && slipring set colour green >/dev/null
        kill -9 $!; for _ in $(seq 600); do kill -0 $! 2>/dev/null || break; sleep 0.05; done
        slipring get colour --timeout 30s; echo; slipring status --json | jq -r .node_id; slipring leave""")
    assert re.fullmatch("green\nn2\n.*n1 is not running: use -H with one that is: n2, n3\n", output), output


def test_a_separate_cache_does_not_stand_in_for_a_dead_node():
    output = as_user("slipringd --port-offset 1 2>log & " + WAIT + "rm log; slipringd 2>log & " + WAIT +
                     "kill -9 $!; wait $!; slipring set a b; echo status $?")
    assert output.endswith("use -H with one that is: n2\nstatus 3\n"), output


def test_sockets_of_clients_are_not_taken_for_nodes():
    output = as_user("export SLIPRING_RUN_DIR=$HOME; slipringd --node-id pod-0 --resp.socket $HOME/a.sock "
                     "--memcached.socket $HOME/z.sock 2>log & " + WAIT +
                     "slipring-health && slipring status --wait --timeout 30s && slipring backup copy; echo status $?")
    assert output.endswith("status 0\n"), output


def test_info_shows_the_limit_of_open_files():
    output = as_user("(ulimit -n 256; exec slipringd 2>log) & " + WAIT + r"""exec 3<>/dev/tcp/127.0.0.1/6379
        for _ in $(seq 150); do exec {last}<>/dev/tcp/127.0.0.1/6379; done 2>/dev/null
        for _ in $(seq 600); do slipring stats | grep -Eq 'tcp_connections +23$' && break; sleep 0.05; done
        printf 'INFO\r\nQUIT\r\n' >&3; cat <&3""")
    assert "\nmaxclients:128\n" in output and "\nrejected_connections:23\n" in output, output


def test_make_cluster_without_root_keeps_its_data_until_it_is_wiped():
    output = as_user("""{ local-nodes up 3 3; redis-cli set a b; local-nodes up; } >/dev/null
        echo "single: $(redis-cli get a)"
        local-nodes up 3 3 >/dev/null; echo "again: $(redis-cli get a)"
        kill -9 $(cat build/local/*.pid); local-nodes down --wipe >/dev/null; ls build/local""")
    assert output == "single: \nagain: b\nn1.log\nn2.log\nn3.log\n", output


def test_make_cluster_stops_leftover_nodes_and_limits_the_replication_factor():
    output = as_user("""local-nodes up 2 3; first=$(cat build/local/n1.pid); kill -9 $first
        while kill -0 $first 2>/dev/null; do sleep 0.05; done; local-nodes up; redis-cli -p 6380 ping""")
    assert re.search(r"keep 1 of.*started 2 node.*stopped 1 node.*started 1 node.*Connection refused", output, re.S), \
        output


def test_a_wildcard_of_ipv6_does_not_need_its_loopback_address():
    output = as_user("slipringd --bind 0.0.0.0,:: --protected-mode no 2>log & " + WAIT + "cat log",
                     setup="ip address del ::1/128 dev lo\n")
    assert "memcached.port: listening on 127.0.0.1:11211;" in output and " ready: " in output, output


def test_another_address_needs_a_password_or_an_explicit_setting():
    output = as_user("slipringd --bind 0.0.0.0; echo status $?")
    assert "configuration: sockets.insecure: true" in output and "status 2" in output


def test_protected_mode_speaks_only_for_the_redis_ports():
    output = as_user("slipringd --bind 0.0.0.0,:: --protected-mode no 2>log & " + WAIT +
                     "slipring sockets; redis-cli -h 192.0.2.1 ping")
    listed = set(re.findall(r"^(?:tcp|udp) +(\S+)", output, re.M))
    assert listed == {"0.0.0.0:6379", "[::]:6379", "127.0.0.1:11211", "[::1]:11211", "127.0.0.1:7411", "[::1]:7411"}
    assert "PONG" in output


def test_a_wildcard_answers_from_the_address_that_was_asked():
    """The client's socket is connected and has another source address, so it ignores replies from a wrong address."""
    output = as_user("slipringd --bind 0.0.0.0,:: --sockets.insecure --workers 2 --resp.cluster redirect 2>log & " +
                     WAIT + """
        for i in 1 2 3 4; do slipring -H 127.0.0.9 set k$i v$i; slipring -H 2001:db8::1 get k$i; done; echo
        redis-cli -h 192.0.2.1 cluster nodes""")
    assert output.replace("\n", "").startswith("v1v2v3v4") and " 192.0.2.1:6379@" in output, output


@pytest.mark.long
def test_a_card_and_sockets_at_once(fresh, tmp_path):
    """Local clients of a node with a card get every key, although the card's clients are redirected."""
    path = str(tmp_path / "resp")
    lab = fresh(nodes=2, cluster=True, workers=2, settings={"resp.cluster": "redirect", "sockets.bind": "[127.0.0.1]"})
    lab("kill", "n1")
    lab("start", "n1", "--set", f"resp.socket={path}", "--wait")
    await_steady(lab, ("n1", "n2"))
    values = {b"key%d" % i: random.randbytes(3000 * i) for i in range(40)}
    client = redis.Redis(unix_socket_path=path)
    for key, value in values.items():
        client.set(key, value)
    assert {key: lab.client("n2").get(key) for key in values} == values
    assert {key: client.get(key) for key in values} == values
    for i in range(8):
        assert lab("in", "n1", "redis-cli", "set", f"local{i}", "x").stdout == "OK\n"
        assert lab("in", "n1", f"{BUILD}/slipring", "-H", "127.0.0.1", "get", f"local{i}").stdout.strip() == "x"
    asked = [lab.exec("redis-cli", "-h", "n1", "get", f"local{i}").stdout for i in range(8)]
    assert any(answer.startswith("MOVED") for answer in asked) and "x\n" in asked
