"""Users of memcached, native, TLS and HTTP clients; reloads of the users file; nodes whose files differ."""
import json
import os
import re
import socket
import struct
import subprocess
import urllib.error
import urllib.request

import pytest
import redis

import local
import native
from authority import Authority
from rack import wait_for
from test_cluster_persistence import ALL, PATIENCE, Cluster
from test_collections import TWO, run
from test_logins import slipring, warnings
from test_passwords import answer, binary, secret
from users import ABORTED, ADMIN, DATABASE, KEY, OFF, OPEN, Error, Link, pairs, write_users

TEAM = "user team on >pw ~own:* &own:* +@all"
DENIED, SHARED_KEY = 28, "ab" * 32


def start(machine, *lines, options=()):
    """Returns the node, and a connection as admin."""
    node = machine.start(write_users(f"{machine.dir}/users", ADMIN, *lines), *TWO, *options).ready()
    admin = link(machine, "admin")
    assert admin.ask("MSET", "own:1", "mine", "other:1", "1") == "OK"
    return node, admin


def link(machine, user=None, node=1):
    return Link((machine.address, 6378 + node), user)


def reload(machine, *lines):
    write_users(f"{machine.dir}/users", ADMIN, *lines)
    run(machine, "reload")


# --- logins --------------------------------------------------------------------------------------

def test_the_command_line_lists_and_closes_the_clients_of_one_user(machine):
    _, admin = start(machine, OFF, TEAM, "user 007 on >pw +@all")
    team, numbered = [link(machine, "team") for _ in range(2)], link(machine, "007")
    listed = json.loads(machine.cli("clients", "user=007", "--json").stdout)
    assert [client["user"] for client in listed["clients"]] == ["007"]
    assert machine.cli("clients", "kill", "user=nobody", "protocol=resp").stdout == "0 connections closed\n"
    assert machine.cli("clients", "kill", "user=team", "protocol=resp").stdout.endswith("\n2 connections closed\n")
    assert all(it.is_closed() for it in team) and admin.ask("PING") == numbered.ask("PING") == "PONG"


def test_a_url_with_a_user(machine):
    start(machine, OFF, TEAM)
    with redis.Redis.from_url(f"redis://team:pw@{machine.address}") as client:
        assert client.get("own:1") == b"mine" and client.acl_whoami() == "team"
        assert client.acl_getuser("team")["keys"] == ["~own:*"]
        with pytest.raises(redis.exceptions.NoPermissionError):
            client.flushall()
        assert client.acl_log()[0]["username"] == "team"
    assert link(machine).ask_all([("GET", "own:1"), ("AUTH", "default", ""),
                                  ("HELLO", 3, "AUTH", "team", "pw")])[0] == \
        "NOAUTH Authentication required."


def test_a_rule_may_name_database_0_by_its_second_number(machine):
    start(machine, "user five on >pw ~* db=5 +@all", options=["--resp.database=5"])
    assert link(machine, "five").ask_all([("GET", "own:1"), ("SELECT", 5), ("GET", "own:1"), ("SELECT", 1)]) == \
        ["mine", "OK", "mine", DATABASE]


def test_without_a_file_there_is_only_the_default_user(machine):
    machine.start().ready()
    client = link(machine)
    assert client.ask_all([("ACL", "WHOAMI"), ("ACL", "LIST"), ("ACL", "LOG"),
                           ("ACL", "DRYRUN", "default", "flushall")]) \
        == ["default", ["user default on nopass sanitize-payload ~* &* +@all"], [], "OK"]
    for words in (("LOAD",), ("SAVE",), ("SETUSER", "u", ">pw"), ("DELUSER", "u")):
        assert "auth.users_file" in client.ask("ACL", *words)


@pytest.mark.parametrize("default", ([], ["user default on nopass ~* &* +@all"]))
def test_a_password_setting_closes_the_default_user_for_all_protocols(machine, tmp_path, default):
    start(machine, TEAM, *default, options=[f"--resp.password-file={secret(tmp_path / 'resp', 'shared')}"])
    assert link(machine).ask_all([("GET", "other:1"), ("AUTH", "team", "shared"), ("AUTH", "shared"),
                                  ("GET", "other:1")]) \
        == ["NOAUTH Authentication required.", "WRONGPASS invalid username-password pair or user is disabled.", "OK",
            "1"]
    assert native_error(machine, native.GET, b"other:1") == DENIED and not warnings(machine)
    assert status_of(machine.connect(11211), binary(0, b"other:1")) == 0x20


def test_a_certificate_selects_a_user_if_that_is_set(machine, tmp_path):
    def connect(name, port=6579, session=None):
        return contexts[name].wrap_socket(machine.connect(port), server_hostname=machine.address, session=session)

    authority = Authority(tmp_path)
    authority.issue("server", machine.address)
    contexts = {name: authority.issue(name) or authority.context(name) for name in ("team", "teams", "gone")}
    tls = [f"--{k.replace('_', '-')}={v}" for k, v in authority.settings(**{"tls.client_ca": authority.pem}).items()]
    node, _ = start(machine, OFF, TEAM, "user gone off ~* +@all", options=tls)
    assert Link(None, plain=connect("team")).ask("GET", "own:1") == "NOAUTH Authentication required."
    node.kill()
    start(machine, OFF, TEAM, "user gone off ~* +@all", options=[*tls, "--auth.certificate-users"])
    client = Link(None, plain=connect("team"))
    assert client.ask_all([("GET", "own:1"), ("GET", "other:1"), ("AUTH", "admin", "pw"), ("RESET",),
                           ("ACL", "WHOAMI")]) \
        == ["mine", KEY, "OK", "RESET", "team"]
    resumed = connect("team", session=client.socket.session)
    assert Link(None, plain=resumed).ask("ACL", "WHOAMI") == "team" and resumed.session_reused
    for name in ("teams", "gone"):
        assert Link(None, plain=connect(name)).ask("GET", "own:1") == "NOAUTH Authentication required."
    text = connect("team", 11311)
    assert say(text, b"get own:1\r\n").startswith(b"VALUE") and b"denied" in say(text, b"get other:1\r\n")
    reload(machine, OFF)
    assert client.is_closed()


# --- memcached and native clients ----------------------------------------------------------------

def say(sock, text):
    sock.sendall(text + b"mn\r\n")
    said = b""
    while not said.endswith(b"MN\r\n"):
        said += (more := sock.recv(1 << 16))
        assert more, said
    return said[:-4]


def status_of(sock, packet):
    sock.sendall(packet)
    return answer(sock)[1]


def packet(opcode, key=b"", extras=b"", value=b""):
    return struct.pack("!BBHBBHIIQ", 0x80, opcode, len(key), len(extras), 0, 0, len(extras + key + value), 7, 0) + \
        extras + key + value


# Each command, and the Redis command that it needs.
TEXT = {"get KEY": "get", "gets own:1 KEY": "get", "gat 9 KEY": "getex", "touch KEY 9": "expire", "delete KEY": "del",
        "incr KEY 1": "incrby", "decr KEY 1": "decrby", "set KEY 0 0 1\r\n2": "set", "add KEY 0 0 1\r\n2": "set",
        "replace KEY 0 0 1\r\n2": "set", "cas KEY 0 0 1 1\r\n2": "set", "append KEY 0 0 1\r\n2": "append",
        "prepend KEY 0 0 1\r\n2": "append", "set KEY 0 0 90000\r\n" + "2" * 90000: "set", "mg KEY v": "get",
        "mg KEY v T9": "getex", "mg KEY v N9": "getex", "me KEY": "get", "ms KEY 1\r\n2": "set", "md KEY": "del",
        "md KEY I": "del", "ma KEY": "incrby", "flush_all": "flushall", "lru_crawler metadump all": "scan"}


def test_memcached_text_clients_are_the_default_user(machine):
    _, admin = start(machine, "user default on nopass ~own:* +@all")
    sock = machine.connect(11211)
    for line in TEXT:
        assert b"SERVER_ERROR denied" in say(sock, line.replace("KEY", "other:1").encode() + b"\r\n"), line[:30]
    assert b"too large" in say(sock, b"set other:1 0 0 2000000\r\n" + b"2" * 2000000 + b"\r\n")
    assert say(sock, b"delete other:1 noreply\r\nset own:2 0 0 1\r\n2\r\n").endswith(b"STORED\r\n")
    for name in sorted(set(TEXT.values())):
        reload(machine, f"user default on nopass ~* +@all -{name}")
        for line in (line for line, needed in TEXT.items() if needed == name):
            assert b"SERVER_ERROR denied" in say(sock, line.replace("KEY", "other:1").encode() + b"\r\n"), line[:30]
    assert admin.ask_all([("GET", "other:1"), ("TTL", "other:1")]) == ["1", -1]
    reload(machine, "user default on nopass %W~* +@all")
    assert all(b"denied" in say(sock, line.replace("KEY", "own:1").encode() + b"\r\n")
               for line, needed in TEXT.items() if needed in ("get", "getex", "incrby", "decrby", "scan"))
    reload(machine, OFF)
    assert Link(None, plain=sock).is_closed()


def test_memcached_clients_log_in_with_sasl(machine, tmp_path):
    _, admin = start(machine, TEAM, options=[f"--memcached.password-file={secret(tmp_path / 'm', 'old:secret')}"])
    sock, store, count = machine.connect(11211), bytes(8), bytes(20)
    assert status_of(sock, binary(0x21, b"PLAIN", b"\0team\0wrong")) == 0x20
    assert pairs(admin.ask("ACL", "LOG")[0])["object"] == "SASL"
    assert status_of(sock, binary(0x21, b"PLAIN", b"\0team\0pw")) == status_of(sock, packet(0, b"own:1")) == 0
    for opcode, extras, value in ((0, b"", b""), (9, b"", b""), (1, store, b"2"), (1, store, b"2" * 90000),
                                  (0x11, store, b"2"), (4, b"", b""), (5, count, b""), (0x0e, b"", b"2"),
                                  (0x1c, bytes(4), b""), (0x1d, bytes(4), b"")):
        assert status_of(sock, packet(opcode, b"other:1", extras, value)) == 0x20, opcode
    assert status_of(sock, packet(8)) == 0x20 and admin.ask("GET", "other:1") == "1"
    assert "user=team" in run(machine, "clients", "--json").replace('": "', "=").replace('":"', "=")
    assert status_of(sock, binary(0x21, b"PLAIN", b"\0old\0secret")) == status_of(sock, packet(0, b"other:1")) == 0
    assert status_of(sock, binary(0x21, b"PLAIN", b"\0old\0wrong")) == status_of(sock, packet(0, b"own:1")) == 0x20


def test_memcached_datagrams_are_the_default_user(machine):
    start(machine, "user default on nopass ~own:* +@all", options=["--memcached.udp", "--memcached.allow=127.0.0.0/8"])
    with socket.socket(type=socket.SOCK_DGRAM) as sock:
        sock.settimeout(PATIENCE)
        for line in (b"get other:1\r\n", b"flush_all\r\n", b"get own:1\r\n"):
            sock.sendto(struct.pack("!HHHH", 1, 0, 1, 0) + line, (machine.address, 11211))
        assert b"mine" in sock.recv(999)
    assert machine.counters()["drop_memcached_denied"] == 2


def native_error(machine, op, key=b"", **how):
    client = machine.client()
    client.call(native.PING)
    return client.send(native.operation(op, key, **how)).error


def test_the_native_protocol_is_no_way_around_the_default_user(machine, tmp_path):
    key = secret(tmp_path / "key", SHARED_KEY)
    _, admin = start(machine, "user default on nopass ~own:* +@all", options=[f"--native.shared-key-file={key}"])
    with slipring.Cache(machine.address) as cache:
        cache.set("own:large", b"v" * 100_000)
        assert cache.get("own:large") == b"v" * 100_000
        for call, *more in ((cache.get,), (cache.delete,), (cache.incr,), (cache.decr,), (cache.meta,),
                            (cache.touch, 9),
                            (cache.set, b"2"), (cache.set, b"2" * 100_000), (cache.append, b"2")):
            with pytest.raises(slipring.Denied):
                call("other:1", *more)
    assert native_error(machine, native.FLUSH, extras=bytes(8)) == DENIED
    keys, evict, expire = 19, 20, 21
    for op, extras in ((keys, struct.pack("<QI", 0, 9)), (evict, struct.pack("<I", 9)), (expire, bytes(8))):
        assert native_error(machine, op, extras=extras, slot=0) == DENIED
    reload(machine, OFF)
    refused = machine.cli("-H", machine.address, "get", "own:1")
    assert refused.returncode != 0 and "users file" in refused.stderr, refused.stderr
    assert native_error(machine, native.GET, b"own:1") == native_error(machine, native.STATS, extras=bytes(4)) == DENIED
    denied = admin.ask("INFO", "stats")
    counted = re.findall(r"^slipring_access_denied_total\S* (\d+)", run(machine, "metrics"), re.M)
    assert sum(map(int, counted)) == sum(map(int, re.findall(r"acl_access_denied_(?:cmd|key):(\d+)", denied))) + \
        sum(entry["count"] for entry in map(pairs, admin.ask("ACL", "LOG", 128)) if entry["reason"] == "auth")
    assert admin.ask_all([("RPUSH", "other:list", *range(50_000))] * 2)[1] == 100_000
    run(machine, "-K", key, "backup", tmp_path / "backup")
    assert admin.ask("FLUSHALL") == "OK"
    run(machine, "-K", key, "restore", tmp_path / "backup")
    assert admin.ask_all([("GET", "other:1"), ("LLEN", "other:list"), ("DBSIZE",)]) == ["1", 100_000, 4]


# --- HTTP ----------------------------------------------------------------------------------------

def test_a_token_selects_a_user(machine, tmp_path):
    def call(caller, method, path, body=None):
        request = urllib.request.Request(f"http://{machine.address}:7480/v1/{path}", body and json.dumps(body).encode(),
                                         {"Authorization": f"Bearer {caller}-token"}, method=method)
        try:
            return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=PATIENCE).status
        except urllib.error.HTTPError as error:
            return json.load(error)["code"]

    tokens = secret(tmp_path / "tokens", "\n".join(f"{name} {scope} {name}-token" for name, scope in (
        ("team", "admin"), ("operator", "admin"), ("unknown", "write"), ("one", "write"), ("viewer", "read"))))
    _, admin = start(machine, "user default on >pw ~* +@all", TEAM + " -client|kill", "user one on ~* db=1 +@all",
                     "user viewer on %R~* +@all", options=[f"--control.tokens-file={tokens}",
                                                           f"--control.listen={machine.address}:7480"])
    batch = {"items": [{"key": "own:1", "value": "2"}, {"key": "other:1", "value": "2"}]}
    named = {"items": [{"key": it["key"]} for it in batch["items"]]}
    for request in (("GET", "cache/other:1"), ("PUT", "cache/other:1", 2), ("DELETE", "cache/other:1"),
                    ("GET", "collections/other:1"), ("PUT", "collections/other:1?upload=1&step=end", 2),
                    ("POST", "cache/batch/get", named), ("POST", "cache/batch/put", batch),
                    ("POST", "cache/batch/delete", named), ("GET", "cache/keys"), ("GET", "cache/keys?prefix=o"),
                    ("GET", "hot"), ("GET", "slow")):
        assert [call(caller, *request) for caller in ("team", "unknown", "one")] == ["denied"] * 3, request
    for path in ("cache/clear", "cache/evict?count=9", "cache/expire", "clients/kill?name=x"):
        assert call("team", "POST", path) == "denied", path
    assert admin.ask("MGET", "own:1", "other:1") == ["mine", "1"]
    assert [call("team", "GET", "cache/own:1"), call("team", "GET", "cache/keys?prefix=own:"),
            call("viewer", "GET", "hot"),
            call("one", "PUT", "cache/other:1?database=1", 2), call("operator", "GET", "cache/other:1")] == [200] * 5
    assert call("viewer", "PUT", "cache/own:1", 2) == "forbidden" and "other:1" in run(machine, "keys")


# --- reloads -------------------------------------------------------------------------------------

def test_a_reload_applies_at_once_and_closes_what_it_no_longer_allows(machine):
    def line(name, rules="~own:* &own:* +@all"):
        return f"user {name} on >pw {rules}"

    names = ("removed", "off", "narrowed", "kept")
    _, admin = start(machine, OPEN, *(line(name, "~* &* +@all") for name in names))
    stranger, ends = link(machine), {name: [link(machine, name) for _ in range(8)] for name in names}
    assert stranger.ask("GET", "other:1") == "1"
    for idle, own, listening, blocked, blocked_on_own, queued, monitor, tracking in ends.values():
        idle.ask("PING")
        own.ask("SUBSCRIBE", "own:news")
        listening.ask("SUBSCRIBE", "own:news", "other:news")
        blocked.send(("BLPOP", "other:list", 0))
        blocked_on_own.send(("BLPOP", "own:list", 0))
        queued.ask_all([("MULTI",), ("SET", "own:1", "new"), ("GET", "other:1")])
        monitor.ask("MONITOR")
        tracking.ask_all([("HELLO", 3), ("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "unused")])
    wait_for(lambda: "blocked_clients:8" in admin.ask("INFO", "clients"), PATIENCE, "the pops")
    reload(machine, OFF, line("off", "off"), line("narrowed"), "user kept on >new ~* &* +@all")
    idle, own, listening, blocked, blocked_on_own, queued, monitor, tracking = ends["narrowed"]
    assert idle.ask_all([("GET", "other:1"), ("GET", "own:1")]) == [KEY, "mine"] and queued.ask("EXEC") == ABORTED
    assert all(end.is_closed() for end in (stranger, listening, blocked, monitor, tracking, *ends["removed"],
                                           *ends["off"]))
    assert admin.ask_all([("PUBLISH", "own:news", 1), ("RPUSH", "own:list", 1, 1)]) == [3, 2]
    assert own.read()[2] == blocked_on_own.read()[1] == ends["kept"][4].read()[1] == "1"
    assert ends["kept"][5].ask("EXEC") == ["OK", "1"] and ends["kept"][7].ask("PING") == "PONG"
    assert isinstance(link(machine).ask("AUTH", "kept", "pw"), Error)


BAD_FILES = {"": "no line for the default user any more",
             "user a on >se cret": "line 2, word 5: there is no such rule", "user a\nuser a": "line 3: an earlier line",
             "role a ~*": "line 2: each line must begin", "user " + "n" * 129: "line 2: a user's name",
             "user a (~a +get)": r"line 2, '(~a': selectors", "user a" + " +get" * 2049: "at most 2048 rules",
             "".join(f"user u{i}\n" for i in range(10000)): "at most 10000 users", "#" * (1 << 20): "longer than 1 MiB"}


def test_a_bad_file_keeps_the_users_and_stops_a_start(machine):
    node, admin = start(machine, OFF, TEAM)
    team = link(machine, "team")
    for text, cause in BAD_FILES.items():
        option = write_users(f"{machine.dir}/users", ADMIN, text)
        done = machine.cli("reload")
        assert done.returncode != 0 and cause in done.stderr and "cret" not in done.stderr, done.stderr
    os.remove(f"{machine.dir}/users")
    assert "No such file" in admin.ask("ACL", "LOAD")
    assert team.ask_all([("GET", "own:1"), ("GET", "other:1")]) == ["mine", KEY]
    node.kill()
    write_users(f"{machine.dir}/users", "user a (~a +get)")
    assert "line 1, '(~a': selectors" in machine.start(option).refused()


@pytest.mark.parametrize("default", (OFF, "user default on ~own:* +@all"))
def test_a_reload_cannot_free_a_default_user_that_has_a_password(machine, tmp_path, default):
    _, admin = start(machine, default, options=[f"--resp.password-file={secret(tmp_path / 'resp', 'shared')}"])
    write_users(f"{machine.dir}/users", ADMIN)
    assert "no line for the default user any more" in admin.ask("ACL", "LOAD")
    assert isinstance(link(machine).ask_all([("AUTH", "shared"), ("GET", "other:1")])[1], Error)


def test_files_that_would_leave_keys_open(machine):
    def check(*lines, options=(), **how):
        done = subprocess.run([f"{local.BUILD}/slipringd", "--config=/dev/null", "--check-config", *options,
                               write_users(f"{machine.dir}/users", *lines, **how)], capture_output=True, text=True)
        return done.returncode == 0, done.stderr

    for options in (["--auth.required"], ["--bind=0.0.0.0"]):
        assert check(OFF, TEAM, options=options)[0] and check(TEAM, options=options)[0]
        is_valid, said = check(OPEN, TEAM, options=options)
        assert not is_valid and "user default off" in said
    hashed = f"user team on #{'ab' * 32} ~own:*"
    for lines, mode, expected, text in (([OPEN], 0o600, True, "default user of auth.users_file needs no password"),
                                        ([OFF, TEAM], 0o644, False, "chmod 600"),
                                        ([OFF, hashed], 0o644, False, "chmod 600"),
                                        ([OFF, hashed], 0o660, False, "may write")):
        is_valid, said = check(*lines, mode=mode)
        assert is_valid == expected and text in said, said


MISTYPED = ["-flushall,flushdb", "-flushall, -flushdb", "-flushdb\u00a0-flushall", "-flushall\u00a0", "-dangerous",
            "+get,-flushall", "-json.set,flushall", "-FLUSHALL.", "-get;@dangerous", "-all", "+select|1,-flushall",
            "resetchannels &c\u00a0-flushall", "-flushal", "-config|sett", ">my -secret"]


def test_a_mistyped_denial_stops_a_reload_and_a_start(machine):
    node, admin = start(machine, OFF)
    for rules in MISTYPED:
        write_users(f"{machine.dir}/users", ADMIN, OFF, f"user app on >pw ~* +@all {rules}")
        said = admin.ask("ACL", "LOAD")
        assert re.search("line 3, .*(denies an unknown command|hides a denial)", said), rules
    done = machine.cli("reload")
    assert done.returncode != 0 and "line 3" in done.stderr and "secret" not in said + done.stderr
    assert admin.ask("ACL", "USERS") == ["admin", "default"]
    reload(machine, OFF, "user app on >pw ~* +@all -SHUTDOWN -function|flush -cluster|meet -json.set -@json +nosuch")
    node.kill()
    option = write_users(f"{machine.dir}/users", "user app on >pw ~* +@all -flushal")
    assert "line 1, '-flushal': it denies an unknown command" in machine.start(option).refused()


def test_the_slow_log_shows_arguments_only_to_a_user_who_reads_all_keys(machine):
    _, admin = start(machine, OFF, TEAM, "user monitor on >pw +slowlog", "user one on >pw ~* db=1 +@all")
    admin.ask("CONFIG", "SET", "slowlog-log-slower-than", 0)
    admin.ask("SET", "other:1", "secret")
    for user in "monitor", "team", "one":
        before, _, after = link(machine, user).ask_all([["SLOWLOG", "GET", -1], ["AUTH", "admin", "pw"],
                                                        ["SLOWLOG", "GET", -1]])
        assert ["SET"] in [entry[3] for entry in before] and {len(entry[3]) for entry in before} == {1}
        assert ["SET", "other:1", "secret"] in [entry[3] for entry in after]


# --- a cluster -----------------------------------------------------------------------------------

def test_nodes_with_different_files_or_none(machine):
    def await_warnings(*texts):
        def are_shown(node):
            shown = [text for text in cluster.status(node)["warnings"] if "users" in text]
            return len(shown) == len(texts) and all(text in it for text, it in zip(texts, shown))
        wait_for(lambda: all(map(are_shown, ALL)), PATIENCE, f"the warnings {texts}")

    cluster = Cluster(machine)
    cluster.settings = {"cluster.replication-factor": 1}
    files = {n: write_users(f"{machine.dir}/users{n}", ADMIN, OFF, TEAM) for n in ALL}
    write_users(f"{machine.dir}/users2", "# the same users", TEAM, OFF, ADMIN)
    for n in ALL:
        cluster.start(n, options=(files[n],) * (n < 3))
    cluster.settle()
    await_warnings("but n3 enforces none")
    script = "return redis.pcall('get', 'other:' .. KEYS[1])"
    assert set(link(machine, "team").ask_all([("EVAL", script, 1, f"own:{{{i}}}") for i in range(40)])) == {
        "ERR ACL failure in script: No permissions to access a key",
        "ERR ACL failure in script: the leader of its keys does not know this user; give all nodes the same users file"}
    write_users(f"{machine.dir}/users2", ADMIN, OFF, TEAM + " >new")
    assert link(machine, "admin", 2).ask("ACL", "LOAD") == "OK"
    await_warnings("enforces none", "have different users")
    cluster.nodes[3].kill()
    cluster.start(3, options=(files[3],))
    write_users(f"{machine.dir}/users2", ADMIN, OFF, TEAM)
    assert cluster.cli("reload", node=2).returncode == 0
    await_warnings()
