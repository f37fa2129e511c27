"""The command lines and files of Redis and memcached start a node, and the page "Moving from Redis" works."""
import json
import os
import pathlib
import re
import subprocess
import time

import pytest
import yaml

import clients
import local
from authority import Authority
from large_strings import Link
from rack import ROOT
from test_sockets_start import WAIT, as_user


def slipringd(*arguments):
    return subprocess.run([f"{local.BUILD}/slipringd", *map(str, arguments)], capture_output=True, text=True,
                          timeout=60, env={"SLIPRING_CONFIG": "/dev/null"})


def flat(tree):
    return {f"{name}.{inner}" if isinstance(value, dict) else name: it for name, value in tree.items()
            for inner, it in (value if isinstance(value, dict) else {"": value}).items()}


def changed_by(*flags):
    result, usual = slipringd("--print-config", *flags), flat(yaml.safe_load(slipringd("--print-config").stdout))
    assert result.returncode == 0, result.stderr
    return {name: value for name, value in flat(yaml.safe_load(result.stdout)).items() if value != usual[name]}


@pytest.mark.parametrize("flags, settings", [
    ("--port 7001 --loglevel warning --timeout=5", {"resp.port": 7001, "log_level": "warn", "tcp.idle_timeout": "5s"}),
    ("--maxmemory 1gb", {"memory": "1G", "eviction": "none"}),
    ("--maxmemory 100m --maxmemory-policy volatile-ttl", {"memory": 10**8, "eviction": "volatile"}),
    ("--maxmemory 1gb --eviction all --memory 2G", {"memory": "2G", "eviction": "all"}),
    ("--appendonly yes --maxmemory-policy allkeys-lru --save 60 1", {"persistence.mode": "batch", "eviction": "all"}),
    ("--appendfsync always --appendonly yes --dir /data",
     {"persistence.mode": "always", "state_dir": "/data", "eviction": "none"}),
    ("--save 900 1 20 5 --appendonly no",
     {"persistence.mode": "snapshot", "persistence.snapshot_interval": "20s", "eviction": "none"}),
    ("--save --daemonize no --hz 10 --io-threads 4", {}),
    ("--bind * -::* --protected-mode no", {"sockets.bind": ["0.0.0.0"], "auth.open": ["resp"]}),
    ("--auth.open native --protected-mode no", {"auth.open": ["native", "resp"]}),
    ("--requirepass a --auth.open memcached --protected-mode no", {"auth.open": ["memcached"]}),
    ("--min-replicas-to-write 0 --unixsocketperm 770 --tls-protocols TLSv1.3", {"tls.versions": 1.3}),
    ("--aclfile /users.acl --slowlog-log-slower-than -1",
     {"auth.users_file": "/users.acl", "resp.slow_log_time": "24h"}),
    ("--port 0 --tls-port 6379 --tls-cert-file /c --tls-key-file /k --tls-ca-cert-file /a",
     {"tls.only": True, "resp.tls_port": 6379, "tls.cert": "/c", "tls.key": "/k", "tls.client_ca": "/a"}),
    ("--tls-auth-clients no --tls-cert-file /c --tls-key-file /k --tls-ca-cert-file /a",
     {"tls.cert": "/c", "tls.key": "/k"}),
    ("--requirepass --secret", {"auth.required": True}),
    ("--pidfile /run/a.pid", {"pid_file": "/run/a.pid"}),
    ("-vv -P /run/b.pid", {"log_level": "debug", "pid_file": "/run/b.pid"}),
    ("-v -m 64", {"memory": "64M"}),
    ("--port 7002 -p 11300 --port-offset 1",
     {"resp.port": 7002, "memcached.port": 11300, "node_id": "n2", "native.port": 7412, "resp.tls_port": 6580,
      "memcached.tls_port": 11312, "cluster.port": 7947, "control.socket": "/run/slipring/n2.sock"}),
    ("-m 64 -p11300 -l localhost -M",
     {"memory": "64M", "memcached.port": 11300, "sockets.bind": ["127.0.0.1"], "eviction": "none"})])
def test_flags_become_settings(flags, settings):
    assert changed_by(*flags.split()) == settings


@pytest.mark.parametrize("flags, advice", [
    ("--port http", "resp.port"), ("--maxmemory 1tb", "such as 512mb"), ("--port 0", "needs tls-port"),
    ("--rename-command FLUSHALL x", "auth.users_file"), ("--replicaof host 6379", "slipring migrate"),
    ("--save 60", "pairs"), ("--appendonly", "a value must follow"), ("redis.conf", "--convert-redis-conf redis.conf"),
    ("--requirepass a --resp.password-file /b", "only one"), ("-m", "a value must follow"),
    ("--min-replicas-to-write 1", "cluster.write_consistency"), ("--tls-ciphers HIGH", "ciphers are fixed"),
    ("--tls-protocols TLSv1", "TLSv1.2 or TLSv1.3"), ("--unixsocketperm 800", "octal"),
    ("--proto-max-bulk-len 1mb", "64 MiB"), ("--stop-writes-on-bgsave-error yes", "persistence.mode"),
    ("--tls-client-ca /a", "did you mean --tls.client-ca"),
    ("--tls-auth-clients yes --tls-cert-file /c --tls-key-file /k", "--tls-ca-cert-file")])
def test_other_flags_get_advice(flags, advice):
    result = slipringd("--check-config", *flags.split())
    assert result.returncode == 2 and advice in result.stderr


def test_v_alone_prints_the_version():
    for program in ("slipringd", "slipring"):
        said = [subprocess.check_output([f"{local.BUILD}/{program}", flag]) for flag in ("-v", "-V", "--version")]
        assert len(set(said)) == 1 and said[0].startswith(f"{program} 0.".encode())


@pytest.mark.parametrize("text, is_redis", [("port 7000\n", True), ("# Redis\nbind 127.0.0.1 -::1\nsave 60 1\n", True),
                                            ("workers: many\n", False), ("workers 2\n", False)])
def test_only_a_redis_conf_is_sent_to_the_converter(tmp_path, text, is_redis):
    (tmp_path / "settings").write_text(text)
    result = slipringd("-c", tmp_path / "settings")
    assert result.returncode == 2 and (f"--convert-redis-conf {tmp_path}/settings" in result.stderr) == is_redis


def test_nodes_that_differ_only_in_their_port_start_together_and_keep_their_keys():
    output = as_user("""set -e
        start() { slipringd --port $1 --appendonly yes --dir data$1 --pidfile $1.pid --memory 32M 2>>log & }
        await() { for port; do until redis-cli -p $port dbsize 2>&1 | grep -qx '[0-9]'; do sleep 0.05; done; done; }
        start 7001; start 7002; start 7003; await 7001 7002 7003
        for port in 7001 7002 7003; do redis-cli -p $port set own $port >/dev/null; done
        ls slipring/*.sock | wc -l
        kill $(cat 700?.pid); wait
        start 7003; await 7003; start 7002; start 7001; await 7002 7001
        slipring get own; slipring -H port-7002 get own; redis-cli -p 7001 get own
        slipring -H port-7002 reload
        pid=$(cat 7002.pid)
        slipringd --port 7002 --pidfile 7002.pid 2>&1 | grep -o 'another --port'
        slipringd --port 7004 --appendonly yes --dir data7002 2>&1 | grep -o 'its own state_dir'
        [ "$(slipring -H port-7002 stop)" = "stopped process $pid" ] && wait $pid && ls *.pid
        grep -c 'slipring -H port-700' log""")
    assert output.splitlines() == [
        "3", "700370027001",
        "no setting differs; the files of passwords, keys, tokens and certificates were read again",
        "another --port", "its own state_dir", "7001.pid", "7003.pid", "4"], output


def test_a_plain_node_starts_after_one_with_port_but_only_once():
    output = as_user("""await() { until redis-cli -p $1 dbsize 2>&1 | grep -qx '[0-9]'; do sleep 0.05; done; }
        slipringd --port 7002 --memory 32M 2>>log & await 7002
        slipringd --memory 32M 2>>log & await 6379
        redis-cli set own plain; redis-cli -p 7002 exists own; slipring -H port-6379 get own; echo
        slipringd --memory 32M 2>&1 | grep -o 'already running'""")
    assert output.splitlines() == ["OK", "0", "plain", "already running"], output


def test_a_node_with_port_starts_beside_memcached_and_a_plain_one_does_not():
    clients.have("memcached")
    output = as_user("""memcached -l 127.0.0.1 &
        until ss -Hltn | grep -q :11211; do sleep 0.05; done
        slipringd 2>&1 | grep -o 'memcached.port: another program listens'
        slipringd --port 7002 --pidfile /proc/no.pid 2>log & """ + WAIT + """
        slipring set a b; redis-cli -p 7002 get a
        grep -o 'memcached clients are not served\\|pid_file: cannot write' log""")
    assert output.splitlines() == ["memcached.port: another program listens", "b", "memcached clients are not served",
                                   "pid_file: cannot write"], output


def test_stop_says_so_only_when_the_node_has_ended(machine):
    assert machine.cli("stop").returncode == 2
    node = machine.start("--appendonly", "yes", "--tcp.stop-timeout", "60s").ready()
    assert "a node of this machine" in machine.cli("stop", "-H", machine.address).stderr
    link = Link((machine.address, 6379))  # the node waits for this client
    assert link.ask("SET", "k", "v") == "OK"
    done = machine.cli("stop", "--timeout", "300ms")
    assert (done.returncode, done.stdout) == (1, "") and "still runs" in done.stderr and node.process.poll() is None
    time.sleep(1)  # an earlier signal counts as a repetition of the first
    assert json.loads(machine.cli("stop", "--json").stdout) == {"stopped": True, "pid": node.pid}
    assert node.process.poll() == 0
    node = machine.start("--appendonly", "yes").ready()
    assert Link((machine.address, 6379)).ask("GET", "k") == b"v"
    node.kill()
    assert "the node is not running" in machine.cli("stop").stderr


def test_requirepass_leaves_nothing_open_and_is_never_shown(machine):
    authority = Authority(machine.dir)
    authority.issue("server", machine.address)
    node = machine.start("--requirepass", "open sesame", "--protected-mode", "no", "--dir", machine.dir, "--tls-port",
                         6400, "--tls-cert-file", f"{machine.dir}/server.pem", "--tls-key-file",
                         f"{machine.dir}/server.key").ready()
    assert machine.cli("reload").returncode == 0
    link = Link((machine.address, 6379))
    assert link.ask("GET", "k").startswith("NOAUTH") and link.ask("AUTH", "open sesame") == "OK"
    listening = subprocess.run(["ss", "-Hlntu", "src", machine.address], capture_output=True, text=True).stdout
    assert sorted(re.findall(rf"{machine.address}:(\d+)", listening)) == ["6379", "6400"]
    assert "sesame" not in node.log() + slipringd("--print-config", "--requirepass", "open sesame").stdout


CONF = """# a comment with a " in it
bind 127.0.0.1 -::1
Port 7000
requirepass "se cret"
maxmemory 2GB
save 900 1
save 300 10
dir "/var/lib/my \\x72edis"
logfile ''
daemonize yes
hash-max-listpack-entries 128
io-threads 4
pidfile /run/redis.pid
"""


@pytest.mark.parametrize("encoding, newline", [("utf-8", "\n"), ("utf-8-sig", "\r\n"), ("utf-16", "\r\n")])
def test_a_redis_conf_is_converted(tmp_path, encoding, newline):
    (tmp_path / "redis.conf").write_text(CONF, encoding, newline=newline)
    result = slipringd("--convert-redis-conf", tmp_path / "redis.conf")
    (tmp_path / "ours.yaml").write_text(result.stdout)
    assert changed_by("--config", tmp_path / "ours.yaml") == {
        "sockets.bind": ["127.0.0.1"], "resp.port": 7000, "memory": "2G", "eviction": "none",
        "state_dir": "/var/lib/my redis", "persistence.mode": "snapshot", "persistence.snapshot_interval": "5m",
        "resp.password_file": "/etc/slipring/redis.password"}
    assert re.findall(r":(\d+): not carried over: ([\w-]+)", result.stderr) == [
        ("10", "daemonize"), ("12", "io-threads")]
    assert "not carried over: pidfile" in result.stderr
    assert result.returncode == 0 and "requirepass" in result.stderr and "cret" not in result.stdout + result.stderr


@pytest.mark.parametrize("line", [
    "include more.conf", 'rename-command FLUSHALL ""', "requirepass two secret", 'requirepass "secret',
    "requirpass secret", "min-replicas-to-write 1", "port 0", "bind cache.example\nmaxclients many", "timeout never",
    "aclfile /users.acl\nuser default off", "tls-cert-file /c\ntls-auth-clients yes"])
def test_nothing_is_converted_if_a_line_would_be_lost(tmp_path, line):
    (tmp_path / "redis.conf").write_text(f"port 6379\n{line}\n")
    result = slipringd("--convert-redis-conf", tmp_path / "redis.conf")
    assert (result.returncode, result.stdout) == (2, "") and ": refused: " in result.stderr
    assert "secret" not in result.stderr


def test_the_files_that_come_with_redis_are_converted():
    paths = [path for path in (pathlib.Path("/etc/redis/redis.conf"), *pathlib.Path(ROOT).glob(
        "build/clients/*/etc/redis.conf")) if os.access(path, os.R_OK)]
    if not paths:
        pytest.skip("needs redis-server")
    for path in paths:
        text = re.sub(r"(?m)^dir .*", "dir /data", path.read_text())  # a checkout's path may be too long for state_dir
        result = subprocess.run([f"{local.BUILD}/slipringd", "--convert-redis-conf", "-"], input=text, text=True,
                                capture_output=True)
        assert result.returncode == 0 and "sockets:" in result.stdout, result.stderr


def test_the_word_null_stays_text(tmp_path):
    (tmp_path / "redis.conf").write_text("dir NULL\n")
    (tmp_path / "ours.yaml").write_text(slipringd("--convert-redis-conf", tmp_path / "redis.conf").stdout)
    assert changed_by("--config", tmp_path / "ours.yaml")["state_dir"] == "NULL"


def test_other_files_are_not_converted(tmp_path):
    for content, message in (b"workers: 2\n", "no line has a directive"), (b"#" * (1 << 21), "longer than 1 MiB"):
        (tmp_path / "file").write_bytes(content)
        result = slipringd("--convert-redis-conf", tmp_path / "file")
        assert (result.returncode, result.stdout) == (2, "") and message in result.stderr


def test_the_page_on_moving():
    if not os.path.exists("/usr/bin/redis-server"):
        pytest.skip("needs redis-server")
    blocks = re.findall("^```sh\n(.*?)^```", pathlib.Path(ROOT, "doc/start/MOVING.md").read_text(), re.M | re.S)
    flush = "redis-cli -p 6380 -a secret --no-auth-warning flushall\n"  # an import is the alternative to a migration
    blocks = [flush * ("slipring import" in block) + block for block in blocks]
    output = as_user(f"""set -e
        printf 'save 3600 1\\nrepl-diskless-sync-delay 0\\n' >redis.conf
        /usr/bin/redis-server redis.conf >/dev/null &
        until redis-cli rpush jobs a b && redis-cli save; do sleep 0.1; done >/dev/null 2>&1
        {"".join(blocks)}
        slipringd --config slipring.yaml --print-config >/dev/null
        redis-cli -p 6380 -a secret --no-auth-warning lindex jobs 1
        /usr/bin/redis-server --port 6381 --dbfilename back.rdb >/dev/null &
        until redis-cli -p 6381 llen jobs 2>/dev/null | grep -x 2; do sleep 0.1; done""")
    said = ["Safe to switch", "1 compared, all equal", "1 can be stored", "\n1 stored\n", "1 exported", "\nb\n2\n"]
    assert re.search(".*".join(said), output, re.S), output
