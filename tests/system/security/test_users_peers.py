"""Users files, rules and errors, compared with Redis 7.4, and for databases with Valkey 9.1."""
import contextlib
import os
import random
import re
import subprocess

import pytest

from rack import ROOT, wait_for
from users import ADMIN, OPEN, Error, Link, pairs, samples, write_users

PEERS = {"redis": "redis-7.4/bin/redis-server", "valkey": "valkey-9.1/bin/valkey-server"}
SAMPLES = samples()
# They need all keys here, or the last one its database.
STRICTER = {"flushall", "flushdb", "monitor", "slowlog|get", "randomkey", "cluster|getkeysinslot",
            "cluster|countkeysinslot"}
RULES = """on off nopass resetpass >pw >other #{hash} reset allkeys resetkeys ~* ~own:* %R~own:* %W~own:* %RW~own:{{t}}1
    %r~own:{{t}}[23] %W~* ~*:{{t}}? ~ allchannels resetchannels &* &own:* &own:{{t}}1 allcommands nocommands +@all -@all
    +@read -@write +@write -@dangerous +@Admin -@slow +@fast +@keyspace -@string +@pubsub -@blocking +@connection
    +@scripting +get -GET +set -del +client -client +client|id -client|list -xgroup +xgroup|create +select|1 -select
    +config|get +geoadd -shutdown -cluster|reset +function|list sanitize-payload skip-sanitize-payload
    clearselectors""".format(hash="ab" * 32).split()
DATABASE_RULES = ["alldbs", "resetdbs", "db=0", "db=1", "db=0,2", "db=1,15"]


@contextlib.contextmanager
def peer(machine, name):
    """Yields a connection as admin. ACL SAVE writes the file `users`."""
    program, address = f"{ROOT}/build/clients/{PEERS[name]}", (machine.address, 7379)
    if not os.path.exists(program):
        pytest.skip(f"needs {name}, which scripts/deps test installs with micromamba")
    write_users(f"{machine.dir}/users", ADMIN)
    process = subprocess.Popen([program, "--bind", machine.address, "--port", "7379", "--protected-mode", "no",
                                "--save", "", "--dir", machine.dir, "--aclfile", f"{machine.dir}/users"],
                               stdout=subprocess.DEVNULL)

    def connect():
        with contextlib.suppress(ConnectionError):
            return Link(address, "admin")
    try:
        yield wait_for(connect, 30, name)
    finally:
        process.kill()
        process.wait()


def start(machine, *options):
    machine.start(f"--auth.users-file={machine.dir}/users", *options).ready()
    return Link((machine.address, 6379), "admin")


def known_samples(theirs):
    return [it for it in SAMPLES if theirs.ask("COMMAND", "INFO", it.name) != [None]]


def test_commands_have_the_categories_of_redis(machine):
    with peer(machine, "redis") as theirs:
        ours = start(machine)
        assert ours.ask("ACL", "CAT") == theirs.ask("ACL", "CAT")
        shared = set.intersection(*(set(end.ask("COMMAND", "LIST", "FILTERBY", "PATTERN", "*")) for end in (ours,
                                                                                                            theirs)))
        for category in theirs.ask("ACL", "CAT"):
            assert set(ours.ask("ACL", "CAT", category)) & shared == set(theirs.ask("ACL", "CAT", category)) & shared
        assert len(shared) > 290


@pytest.mark.parametrize("name", PEERS)
def test_random_rules_mean_the_same_and_saved_files_load(machine, name):
    draw = random.Random(int(os.environ.get("TEST_SEED", "1")))
    rules, lines = RULES + DATABASE_RULES * (name == "valkey"), [ADMIN, OPEN]
    with peer(machine, name) as theirs:
        while len(lines) < 50:
            words = [f"u{len(lines)}", *draw.choice(([], ["+@all"], ["+@all", "&own:*"])), *draw.sample(rules, 10)]
            if theirs.ask("ACL", "SETUSER", *words) == "OK":
                lines.append(" ".join(["user", *words]))
        write_users(f"{machine.dir}/users", *lines)
        ours = start(machine)
        listed = [line.replace(" alldbs", "") for line in theirs.ask("ACL", "LIST")]
        assert ours.ask("ACL", "LIST") == listed and ours.ask("ACL", "USERS") == theirs.ask("ACL", "USERS")
        # Valkey checks only the database that the first two write to, and wants one for the third.
        # It lets a reader change expiries with the fourth.
        left_out = STRICTER | ({"copy", "move", "object|help", "hgetex"} if name == "valkey" else set())
        known = [it for it in known_samples(theirs) if it.name not in left_out]
        for user in theirs.ask("ACL", "USERS"):
            expected = pairs(theirs.ask("ACL", "GETUSER", user))
            assert pairs(ours.ask("ACL", "GETUSER", user)) == {k: v for k, v in expected.items() if v != "alldbs"}
            questions = [("ACL", "DRYRUN", user, *it.words) for it in known]
            # Valkey names the container where this names the subcommand.
            answers = [re.sub(r"(database \w+)\|.*", r"\1", it) for it in ours.ask_all(questions)]
            assert [it for it in zip(questions, answers, theirs.ask_all(questions)) if it[1] != it[2]] == [], expected
        assert theirs.ask("ACL", "SAVE") == "OK"
    with open(f"{machine.dir}/users") as file:
        saved = file.read()
    for data in (saved.encode(), b"\xef\xbb\xbf" + saved.replace("\n", "\r\n").encode(), saved.encode("utf-16"),
                 f"# saved\n\n{saved.rstrip()}".encode()):
        write_users(f"{machine.dir}/users", ADMIN)
        with open(f"{machine.dir}/users", "wb") as file:
            file.write(data)
        assert ours.ask("ACL", "LOAD") == "OK" and ours.ask("ACL", "LIST") == listed


CONVERSATION = [
    ("ACL", "WHOAMI"), ("AUTH", "pw"), ("AUTH", "nobody", "pw"), ("AUTH", "gone", "pw"), ("AUTH", "free", "any"),
    ("ACL", "WHOAMI"), ("GET", "k"), ("SELECT", 1), ("SELECT", 2), ("PING",), ("RESET",), ("ACL", "WHOAMI"),
    ("AUTH", "app", "second"), ("HELLO", 2, "AUTH", "app", "wrong"), ("SET", "app:1", "v"), ("GET", "k"), ("GET", "k"),
    ("DEL", "app:1"), ("GET",), ("NOSUCH",), ("PUBLISH", "news", 1), ("PUBLISH", "other", 1), ("PSUBSCRIBE", "n*"),
    ("MULTI",), ("GET", "app:1"), ("GET", "j"), ("EXEC",), ("CLIENT", "LIST"),
    ("EVAL", "return redis.call('get', 'k')", 0), ("EVAL", "return redis.pcall('del', 'app:1')", 0),
    ("EVAL", "return {redis.acl_check_cmd('get', 'k'), redis.acl_check_cmd('get', 'app:')}", 0),
    ("AUTH", "admin", "pw"), ("ACL", "GETUSER", "nobody"), ("ACL", "CAT", "nosuch"), ("ACL", "CAT", "a", "b"),
    ("ACL", "GENPASS", 0), ("ACL", "GENPASS", 4097), ("ACL", "GENPASS", "x"), ("ACL", "LOG", "x"), ("ACL", "LOG", -1),
    ("ACL", "DRYRUN", "nobody", "get"), ("ACL", "DRYRUN", "app", "nosuch"), ("ACL", "DRYRUN", "app", "get"),
    ("ACL", "DRYRUN", "app", "mget", *["app:1"] * 100, "k"), ("ACL", "NOSUCH"), ("CLIENT", "KILL", "USER", "nobody"),
    ("MULTI",), ("ACL", "WHOAMI"), ("ACL", "LOAD"), ("PING",), ("EXEC",)]


@pytest.mark.parametrize("version", (2, 3))
def test_errors_and_the_log_are_those_of_redis(machine, version):
    with peer(machine, "redis") as admin:
        write_users(f"{machine.dir}/users", ADMIN, OPEN, "user app on >pw >second ~app:* &news +@all -del -@admin",
                    "user gone off >pw +@all", "user free on nopass +acl|whoami +select|1")
        assert admin.ask("ACL", "LOAD") == "OK"
        start(machine)
        seen = []
        for port in (6379, 7379):
            link = Link((machine.address, port))
            link.ask("HELLO", version)
            replies = [link.ask(*words) for words in CONVERSATION]
            link.ask("HELLO", version)
            log = [pairs(entry) for entry in link.ask("ACL", "LOG", 100)]
            seen.append([*replies, *({key: type(value) if re.search("age|time|client", key) else value
                                      for key, value in entry.items()} for entry in log),
                         *sorted(re.findall(r"acl_access_denied_(?:auth|cmd|key|channel):\d+", link.ask("INFO"))),
                         *(len(link.ask("ACL", "GENPASS", *bits)) for bits in ((), (1,), (5,), (4096,)))])
        assert seen[0] == seen[1]


BAD_RULES = ["nosuch", "+@nosuch", "-select|1", "+client|id|x", "+client|", "+", "+|a", "#abc", "#" + "AB" * 32,
             "<absent",
             "!" + "ab" * 32, "%X~a", "%~a", "allkeys ~a", "allchannels &a", "db=", "db=a", "db=1,", "db=-1",
             "db=99999999999"]


def test_what_valkey_refuses_and_selectors_are_refused_with_their_line(machine):
    with peer(machine, "valkey") as theirs:
        ours = start(machine)
        for rule in [*BAD_RULES, "(+get ~a)", "~b (~a +set)"]:
            assert isinstance(theirs.ask("ACL", "SETUSER", "u", "reset", *rule.split()), Error) == (rule in BAD_RULES)
            write_users(f"{machine.dir}/users", ADMIN, "", f"user u on {rule}")
            assert re.match(r"ERR auth.users_file \S+: line 3, ", error := ours.ask("ACL", "LOAD")), rule
            assert ("selectors" in error) == (rule not in BAD_RULES)
        assert ours.ask("ACL", "USERS") == ["admin", "default"]
