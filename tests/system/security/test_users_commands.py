"""Every Redis command with a user who lacks a right: directly, in MULTI and in a script, at each node of a cluster."""
import pytest

import local
from rack import wait_for
from test_cluster_persistence import ALL, PATIENCE, Cluster
from users import ABORTED, ADMIN, CHANNEL, DATABASE, KEY, Error, Link, pairs, samples, write_users

SAMPLES = samples()
CALL = ("EVAL", "return redis.pcall(unpack(ARGV))", 1, "own:{t}script")
NOT_IN_SCRIPTS = "ERR This Redis command is not allowed from script"
USERS = [ADMIN, "user default off", "user team on >pw ~own:* &own:* +@all", "user one on >pw ~* &* db=1 +@all",
         "user reader on >pw %R~own:* ~own:{t}script +@all", "user writer on >pw %W~own:* ~own:{t}script +@all",
         *(f"user no-{it.name} on >pw ~* &* +@all -{it.name}" for it in SAMPLES)]
KEPT = {f"{team}:{{t}}{i}": "kept" for team in ("own", "other") for i in range(1, 9)}
# These would show or remove keys that they do not name.
NEED_ALL = [("FLUSHALL",), ("FLUSHDB",), ("MONITOR",), ("RANDOMKEY",),
            ("CLUSTER", "GETKEYSINSLOT", 1, 1), ("CLIENT", "TRACKING", "ON", "BCAST"),
            ("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "own:", "PREFIX", "ow")]


@pytest.fixture(scope="module")
def cluster():
    with local.machine() as machine:
        made = Cluster(machine)
        write_users(f"{machine.dir}/users", *USERS)
        made.settings = {"workers": 2, "cluster.replication-factor": 2, "auth.users-file": f"{machine.dir}/users"}
        made.start(*ALL)
        made.settle()
        yield made


@pytest.fixture(params=ALL)
def connect(cluster, request):
    """One of the nodes leads the samples' slot. No test may change a key."""
    def link(user):
        return Link((cluster.machine.address, 6378 + request.param), user)

    admin = link("admin")
    stores = [("FLUSHALL",), ("MSET", *(word for item in KEPT.items() for word in item))]
    wait_for(lambda: admin.ask_all(stores) == ["OK", "OK"], PATIENCE, "the keys")
    yield link
    assert admin.ask_all([("MGET", *KEPT), ("DBSIZE",)]) == [list(KEPT.values()), len(KEPT)]


def check_denied(link, words, error, in_script=True):
    assert link.ask(*words) == error, words
    if words[0] not in ("multi", "exec", "discard"):
        assert link.ask_all([("MULTI",), words, ("EXEC",)]) == ["OK", error, ABORTED], words
    if in_script:
        assert link.ask(*CALL, *words) in (error.replace("NOPERM", "ERR ACL failure in script:"), NOT_IN_SCRIPTS), words


def test_a_user_who_lacks_the_command(connect):
    link = connect("admin")
    for it in SAMPLES:
        error = f"NOPERM User no-{it.name} has no permissions to run the '{it.name}' command"
        assert link.ask("AUTH", f"no-{it.name}", "pw") == "OK"
        if it.name == "exec":
            assert link.ask_all([("MULTI",), ("SET", "k", "v"), ("EXEC",)])[2] == \
                f"EXECABORT Transaction discarded because of: {error}"
        elif "NO_AUTH" not in it.flags:  # as in Redis, no rule forbids AUTH, HELLO, QUIT and RESET
            check_denied(link, it.words, error, in_script=it.name != "eval")


def test_a_user_who_lacks_a_key_or_a_channel(connect):
    link, admin, tried = connect("team"), connect("admin"), 0
    for it in SAMPLES:
        for places, error in ((it.keys, KEY), (it.channels, CHANNEL)):
            for place in places:
                assert admin.ask("ACL", "DRYRUN", "team", *it.words) == "OK", it.words
                check_denied(link, it.replacing(place, f"other:{{t}}{place}"), error)
                tried += 1
    for words in NEED_ALL:
        check_denied(link, words, KEY)
    assert tried >= 230
    assert link.ask(*CALL, "get", "own:{t}1") == "kept"


def test_a_reader_cannot_write_and_a_writer_cannot_read(connect):
    reader, writer = connect("reader"), connect("writer")
    for it in SAMPLES:
        if it.keys and "WRITE" in it.flags and it.name != "xreadgroup":  # as in Redis
            store = ["STORE", "own:{t}2"] * ("STORE_OPTION" in it.flags)
            check_denied(reader, [*it.words, *["SET", "u8", 0, 1] * (it.name == "bitfield"), *store], KEY)
        if it.keys and not it.flags & {"BLIND", "METADATA"} and it.name != "set":
            check_denied(writer, it.words, KEY)
    for options in (("GET",), ("IFEQ", "kept"), ("EX", 9, "get")):
        check_denied(writer, ("SET", "own:{t}1", "new", *options), KEY)
    for name in ("SORT", "SORT_RO"):
        for option in ("BY", "GET"):
            check_denied(reader, (name, "own:{t}none", option, "other:{t}*"), KEY)
        assert reader.ask(name, "own:{t}none", "BY", "nothing", "GET", "#") == []
    assert reader.ask("GET", "own:{t}1") == "kept" and writer.ask("SET", "own:{t}1", "kept") == "OK"


def test_a_user_who_lacks_the_database(connect):
    link = connect("one")
    for it in SAMPLES:
        if it.keys or it.flags & {"READ", "WRITE"}:
            check_denied(link, it.words, DATABASE, in_script=False)
    # A SELECT that will fail leaves the transaction in database 0.
    assert link.ask_all([("MULTI",), ("SELECT", 99), ("GET", "own:{t}1"), ("EXEC",)])[2:] == [DATABASE, ABORTED]
    assert link.ask_all([("MULTI",), ("SELECT", 1), ("GET", "own:{t}1"), ("EXEC",)])[3] == ["OK", None]
    for words in (("SELECT", 0), ("MOVE", "own:{t}1", 0), ("COPY", "own:{t}1", "own:{t}2", "REPLACE", "DB", 0),
                  ("FLUSHALL",), ("MONITOR",), ("CLIENT", "TRACKING", "ON", "BCAST")):
        check_denied(link, words, DATABASE)
    assert link.ask_all([("FLUSHDB",), ("KEYS", "*")]) == ["OK", []]


def test_listings_have_only_the_own_keys(connect):
    link, own = connect("team"), sorted(key for key in KEPT if key.startswith("own"))
    cursor, scanned = link.ask("SCAN", 0, "COUNT", 1000)
    while cursor != "0":
        cursor, more = link.ask("SCAN", cursor, "COUNT", 1000)
        scanned += more
    assert sorted(link.ask("KEYS", "*")) == sorted(scanned) == own and link.ask("KEYS", "other*") == []


def test_commands_that_are_never_whole_in_the_input(connect):
    link, writer, many = connect("team"), connect("writer"), [f"own:{{t}}{i:0500}" for i in range(5000)]
    for size in (100_000, 3_000_000):  # the second is too large, which would delete the old value
        for words in (("SET", "other:{t}1", "v" * size), ("SET", "other:{t}1", "v" * size, "EX", 9),
                      ("SETEX", "other:{t}1", 9, "v" * size), ("MSET", "other:{t}1", "v" * size)):
            assert link.ask(*words) == KEY
        assert writer.ask("SET", "own:{t}1", "v" * size, "GET") == KEY
        assert isinstance(link.ask("MSET", "own:{t}new", "v" * size, "other:{t}1", "v"), Error)
    assert link.ask("PUBLISH", "other", "v" * 3_000_000) == CHANNEL
    for name in ("DEL", "EXISTS"):
        assert link.ask(name, *many) == 0
        assert link.ask(name, "other:{t}1", *many) == link.ask(name, *many[:100], "other:{t}1", *many) == KEY
        assert link.ask(name, *many, "other:{t}1") == link.ask(name, *many[:100], "other:{t}1") == KEY
        assert link.ask_all([("MULTI",), (name, *many, "other:{t}1", "own:{t}1"), ("EXEC",)]) == ["OK", KEY, ABORTED]
    assert connect("no-del").ask("DEL", *many).startswith("NOPERM User no-del")
    link.socket.sendall(b'GET "other:{t}1"\r\nGET own:{t}1\r\n')
    assert [link.read(), link.read()] == [KEY, "kept"]


def test_a_pipeline_is_judged_command_by_command(connect):
    assert connect("team").ask_all([
        ("GET", "own:{t}1"), ("GET", "other:{t}1"), ("SET", "other:{t}1", "v"), ("ACL", "WHOAMI"),
        ("AUTH", "no-get", "pw"), ("GET", "own:{t}1"), ("AUTH", "admin", "pw"), ("GET", "other:{t}1"),
        ("AUTH", "team", "wrong"), ("ACL", "WHOAMI"), ("RESET",), ("GET", "own:{t}1")]) == [
        "kept", KEY, KEY, "team", "OK", "NOPERM User no-get has no permissions to run the 'get' command", "OK", "kept",
        "WRONGPASS invalid username-password pair or user is disabled.", "admin", "RESET",
        "NOAUTH Authentication required."]


def test_scripts_keep_their_user(connect):
    link, in_script = connect("team"), "ERR ACL failure in script: No permissions to access a key"
    slow = "local x = 0 for i = 1, 4000000 do x = x + i end return redis.pcall('get', 'other:{t}1')"
    assert link.ask("EVAL", slow, 1, "own:{t}1") == in_script
    assert link.ask_all([("MULTI",), ("GET", "own:{t}1"), (*CALL, "del", "other:{t}1"), ("EXEC",)])[3] == \
        ["kept", in_script]
    checks = "return {redis.acl_check_cmd('get', KEYS[1]), redis.acl_check_cmd('get', 'x'), redis.acl_check_cmd('get')}"
    assert link.ask("EVAL", checks, 1, "own:{t}1") == [1, None, 1]


def test_keyspace_events_name_only_keys_that_the_user_may_read(cluster):
    def link(user, node):
        return Link((cluster.machine.address, 6378 + node), user)

    path, admin = f"{cluster.machine.dir}/users", link("admin", 1)
    write_users(path, *USERS, "user listener on >pw %R~own:* &* db=0 +@all")
    assert [link("admin", node).ask("ACL", "LOAD") for node in ALL] == ["OK"] * 3
    assert admin.ask("CONFIG", "SET", "notify-keyspace-events", "KE$") == "OK"
    listeners = [link("listener", node) for node in ALL]
    for listener in listeners:
        listener.ask("PSUBSCRIBE", "*")
    admin.ask_all([("SET", "other:{t}1", 1), ("SELECT", 1), ("SET", "own:{t}1", 1), ("SELECT", 0),
                   ("SET", "own:{t}2", 1)])
    for listener in listeners:
        assert [listener.read()[2:], listener.read()[2:]] == \
            [["__keyspace@0__:own:{t}2", "set"], ["__keyevent@0__:set", "own:{t}2"]]
    assert admin.ask("CONFIG", "SET", "notify-keyspace-events", "") == "OK"


def test_tracking_names_only_keys_that_the_user_may_read(connect):
    link, broadcast, admin = connect("team"), connect("team"), connect("admin")
    assert link.ask_all([("HELLO", 3), ("CLIENT", "TRACKING", "ON"), ("GET", "other:{t}1"), ("GET", "own:{t}1")])[1:] \
        == ["OK", KEY, "kept"]
    assert broadcast.ask_all([("HELLO", 3), ("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "own:{")])[1] == "OK"
    admin.ask_all([("SET", "other:{t}1", "kept"), ("SET", "own:{t}1", "kept")])
    assert link.read() == broadcast.read() == ["invalidate", ["own:{t}1"]]


def test_denials_are_logged_and_counted(connect):
    def rejected():
        return int(admin.ask("INFO",
                             "commandstats").split("cmdstat_strlen:")[1].split("rejected_calls=")[1].split(",")[0])

    link, admin = connect("team"), connect("admin")
    link.ask("STRLEN", "other:first")
    before = rejected()
    admin.ask("ACL", "LOG", "RESET")
    link.ask_all([("STRLEN", f"other:{i}") for i in range(200)] + [("STRLEN", "other:195")])
    entries = [pairs(entry) for entry in admin.ask("ACL", "LOG", 1000)]
    assert [(entry["object"], entry["count"]) for entry in entries[:3]] == \
        [("other:195", 2), ("other:199", 1), ("other:198", 1)]
    assert len(entries) == 128 and " user=team " in entries[0]["client-info"] and rejected() == before + 201
    assert admin.ask("CLIENT", "KILL", "USER", "team") >= 1 and link.is_closed() and admin.ask("PING") == "PONG"
