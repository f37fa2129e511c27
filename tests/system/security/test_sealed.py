"""Sealed native frames on real nodes: an independent client, the library, the command line, and an intruder between."""
import os
import random
import re
import signal
import socket
import struct
import time

import pytest

import local
import native
import sealed
from rack import ROOT, wait_for
from test_cluster_persistence import PATIENCE, Cluster
from test_collections import TWO
from test_logins import slipring
from test_passwords import secret
from test_persistence import stop
from users import ADMIN, Link, write_users

KEY, SHOP_KEY, OTHER_KEY = (bytes([n]) * 32 for n in (1, 2, 3))
SHOP = "user shop on ~shop:* +@all"
DENIED = 28
INCR = native.operation(native.INCR, b"n", extras=struct.pack("<QQQ", 1, 1, 0), flags=native.CREATE)


@pytest.fixture
def key_file(tmp_path):
    return secret(tmp_path / "native.key", KEY.hex())


@pytest.fixture
def start(machine, key_file):
    return lambda *options: machine.start(f"--native.shared-key-file={key_file}", "--native.require-sealed=true", *TWO,
                                          "--writers=all", *options).ready()


def client_of(machine, key=KEY, worker=0, algorithm=sealed.AES):
    return sealed.Client(key, (machine.address, native.PORT + worker), algorithm)


def cache_of(host, key=KEY, **options):
    return slipring.Cache(host, key=key, sealed=True, **{"timeout": 20, **options})


def counter(machine, name):
    with cache_of(machine.address) as cache:
        return cache.stats("drops" if name.startswith("drop") else "")[name]


# --- the node ------------------------------------------------------------------------------------

def test_the_vector_of_the_manual():
    with open(f"{ROOT}/doc/reference/PROTOCOL.md") as page:
        text = re.sub(r"\n +", "", page.read().split("Test vector")[1].split("```")[1])
    vector = {name.strip(): bytes.fromhex(digits) for name, digits in re.findall(r"^(.{12})(\w+)$", text, re.M)}
    sender = sealed.Sender(vector["key"], sender=vector["sender id"])
    assert sender.key == vector["sender key"] and sender.seal(vector["frame"], 2, 5000) == vector["request"]
    assert sender.open(vector["response"]).results[0].status == native.NOT_FOUND


@pytest.mark.parametrize("algorithm", (sealed.AES, sealed.CHACHA))
def test_one_round_trip_after_a_challenge_that_is_smaller_than_any_request(machine, start, algorithm):
    start()
    client = client_of(machine, algorithm=algorithm)
    client.sock.send(smallest := client.packet())
    answer = client.sock.recv(2048)
    assert len(answer) == 80 < len(smallest) and client.open(answer).error == native.UNPROVEN
    client.call(native.PING)
    for i in range(20):  # the other worker answers about half of these
        response = client.exchange(client.packet(native.operation(native.SET, b"%d" % i, b"v", native.set_extras())))
        assert (response.counter, response.results[0].status) == (client.counter, native.OK)
    assert counter(machine, "mail_sent") > 0
    assert client.exchange(client.packet()).error == native.BAD_REQUEST


def test_the_answers_of_one_burst_have_their_own_keys_and_nonces(machine, start):
    node = start()
    clients = [client_of(machine, algorithm=(sealed.AES, sealed.CHACHA)[i % 2]) for i in range(12)]
    for i, client in enumerate(clients):
        assert client.call(native.SET, b"%d" % i, bytes([i]) * 900, native.set_extras()).status == native.OK
    node.process.send_signal(signal.SIGSTOP)
    for i, client in enumerate(clients):  # each answer needs two frames
        client.sock.send(client.packet(*[native.operation(native.GET, b"%d" % i)] * 2))
    node.process.send_signal(signal.SIGCONT)
    nonces = set()
    for i, client in enumerate(clients * 2):
        packet = client.sock.recv(2048)
        nonces.add(packet[4:16])
        assert [result.value for result in client.open(packet).results] == [bytes([i % len(clients)]) * 900]
    assert len(nonces) == 2 * len(clients)


def test_changed_and_truncated_frames_get_no_answer(machine, start):
    start()
    client = client_of(machine)
    client.call(native.PING)
    packet = client.packet(INCR)
    damaged = [packet[:size] for size in range(1, len(packet))] + [packet + b"\0"]
    damaged += [packet[:at] + bytes([packet[at] ^ 0x40]) + packet[at + 1:] for at in range(len(packet)) if at != 2]
    for wrong in damaged:
        client.sock.send(wrong)
        assert client.call(native.GET, b"n").status == native.NOT_FOUND
    assert counter(machine, "drop_native_auth") + counter(machine, "drop_native_header") == len(damaged)
    assert client.exchange(client.packet(INCR)).results[0].status == native.OK


def test_a_replay_is_not_executed_anywhere(machine, start):
    node = start("--persistence.mode=always")
    client = client_of(machine)
    client.call(native.PING)
    overtaken, packet = client.packet(INCR), client.packet(INCR)
    assert client.exchange(packet).results and client.exchange(overtaken).results
    client.sock.send(packet)
    client.sock.send(overtaken)
    assert client.call(native.GET, b"n").value == b"2" and counter(machine, "drop_native_replayed") == 2

    unused = client.packet(INCR)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as stranger:
        stranger.settimeout(20)
        stranger.sendto(unused, (machine.address, native.PORT))
        assert client.open(stranger.recv(2048)).error == native.UNPROVEN
    client.sock.connect((machine.address, native.PORT + 1))
    assert client.exchange(packet).error == native.UNPROVEN

    stop(node)
    start("--persistence.mode=always")
    client.sock.connect((machine.address, native.PORT))
    assert [client.exchange(old).error for old in (packet, packet, unused)] == [native.STALE_BOOT] * 3
    assert client.call(native.GET, b"n").value == b"2"


@pytest.mark.long
@pytest.mark.parametrize("eviction", ("all", "volatile", "none"))
def test_answers_that_wait_for_memory_or_the_disk_are_sealed_too(machine, start, eviction):
    start("--memory=32M", f"--eviction={eviction}", "--persistence.mode=always")
    with cache_of(machine.address) as cache:
        writes = (slipring.Operation(slipring.Op.SET, f"key{i}", bytes(1000 + i % 7 * 1000), ttl=600)
                  for i in range(12_000))
        errors = {type(reply.error) for reply in cache.run(writes) if reply.error}
        assert errors == ({slipring.OutOfMemory} if eviction == "none" else set())
        assert cache.counters().bad_frames == 0 and (cache.stats()["evictions"] > 0) == (eviction != "none")


def test_other_frames_are_refused(machine, start):
    node = start()
    assert machine.client(timeout=0.3).send(native.operation(native.PING)) is None
    with slipring.Cache(machine.address, key=KEY, sealed=False, timeout=20) as signed:
        with pytest.raises(slipring.Refused, match="only sealed frames"):
            signed.set("k", b"v")
    with cache_of(machine.address, OTHER_KEY, timeout=0.3) as stranger:
        with pytest.raises(slipring.Timeout, match="does not know this key"):
            stranger.get("k")
    assert counter(machine, "unsealed_refused") > 0 and counter(machine, "cmd_set") == 0
    assert "failed login" in node.log()


def test_without_the_setting_all_kinds_are_served(machine, start):
    start("--native.require-sealed=false", "--auth.open=native")
    with cache_of(machine.address) as cache, slipring.Cache(machine.address, key=KEY, sealed=False) as signed:
        cache["k"] = b"v"
        assert signed["k"] == machine.client().get(b"k") == b"v"


def test_a_node_without_keys_says_so(machine, key_file):
    machine.start().ready()
    done = machine.cli("-H", machine.address, "-K", key_file, "--timeout=500ms", "set", "k", "v")
    assert done.returncode and "no native.shared_key_file" in done.stderr
    assert machine.client().get(b"k") is None


# --- users ---------------------------------------------------------------------------------------

def users_options(machine, path):
    return write_users(f"{machine.dir}/users", ADMIN, "user default off", SHOP), f"--native.user-keys-file={path}"


def test_a_key_has_the_rights_of_its_user_until_it_is_revoked(machine, tmp_path):
    keys = secret(tmp_path / "keys", f"\ufeff# teams\r\n\r\n shop\t{SHOP_KEY.hex()} \r\ngone {OTHER_KEY.hex()}")
    machine.start(*users_options(machine, keys), "--native.require-sealed=true", *TWO).ready()
    with slipring.Cache(machine.address, key=SHOP_KEY, timeout=20) as cache:  # a key alone makes it seal
        with pytest.raises(slipring.SomeFailed) as failed:
            cache.mset({f"{team}:{i}": b"v" for i in range(100) for team in ("shop", "other")})
        assert {type(error) for error in failed.value.errors.values()} == {slipring.Denied}
        assert set(failed.value.errors) == {f"other:{i}" for i in range(100)}
        cache["shop:large"] = bytes(100_000)
    admin = Link((machine.address, 6379), "admin")
    assert admin.ask("DBSIZE") == 101 and "shop" in admin.ask("ACL", "LOG", 1)[0]
    shop = client_of(machine, SHOP_KEY)
    assert shop.call(native.FLUSH, extras=bytes(8)).error == DENIED
    assert client_of(machine, OTHER_KEY).call(native.GET, b"shop:1").error == DENIED

    secret(keys, f"shop {KEY.hex()}\nadmin {KEY.hex()}")
    assert "line 2: another user" in machine.cli("reload").stderr
    assert shop.call(native.GET, b"shop:1").value == b"v"
    secret(keys, f"shop {KEY.hex()}")
    assert machine.cli("reload").returncode == 0
    shop.sock.send(shop.packet(native.operation(native.DELETE, b"shop:1")))
    assert client_of(machine, KEY).call(native.GET, b"shop:1").value == b"v"
    assert counter(machine, "drop_native_auth") == 1


@pytest.mark.parametrize("text, mode, cause", [
    (SHOP_KEY.hex(), 0o600, "line 1: a line must be USER KEY"),
    (f"\nshop {SHOP_KEY.hex()[1:]}", 0o600, "line 2: a line must be USER KEY"),
    (f"shop {KEY.hex()}", 0o600, "native.shared_key_file has this key too"),
    (f"shop {SHOP_KEY.hex()}", 0o644, "others may read it"),
    ("#" * (1 << 20), 0o600, "longer than 1 MiB"),
], ids=["no user", "short", "shared", "exposed", "large"])
def test_a_wrong_file_of_keys(machine, key_file, tmp_path, text, mode, cause):
    options = users_options(machine, secret(tmp_path / "keys", text, mode))
    log = machine.start(*options, f"--native.shared-key-file={key_file}").refused()
    assert cause in log and not re.search("[0-9a-f]{60}", log)


# --- the library ---------------------------------------------------------------------------------

@pytest.fixture
def relayed(machine, key_file):
    """A node with one worker behind a relay. The topology names the node's own port, so the two differ in the host."""
    def launch():
        return machine.start(f"--native.shared-key-file={key_file}", "--persistence.mode=always",
                             "--auth.open=native").ready()
    node = launch()

    def restart():
        nonlocal node
        stop(node)
        node = launch()
    with sealed.relay((machine.address, native.PORT), (local.own_address(), native.PORT)) as relay:
        relay.restart = restart
        yield relay


def test_nothing_travels_in_clear_text_although_packets_are_damaged(relayed, key_file, machine):
    draw = random.Random(1)

    def damage(packet):
        at = draw.randrange(len(packet))
        return draw.choices([packet, packet[:at], packet[:at] + b"?" + packet[at + 1:]], [18, 1, 1])[0]
    relayed.pass_up = relayed.pass_down = damage
    with cache_of(relayed.host, try_timeout=0.02) as cache:
        for size in (*range(1270, 1400, 7), 200_000):
            value = (b"CONFIDENTIAL" * size)[:size]
            cache["CONFIDENTIAL"] = value
            assert cache["CONFIDENTIAL"] == value
        assert [cache.incr("n", initial=1) for _ in range(200)] == list(range(1, 201))
        assert cache.counters().bad_frames > 0
    assert machine.cli("-H", relayed.host, "-K", key_file, "get", "CONFIDENTIAL").stdout.encode() == value
    packets = relayed.requests + relayed.responses
    assert not any(b"CONFIDENTIAL" in packet for packet in packets) and max(map(len, packets)) == 1452
    assert len({packet[4:16] for packet in relayed.responses if packet[2] == 2}) == \
        sum(packet[2] == 2 for packet in relayed.responses)


def test_a_forged_refusal_makes_no_client_send_clear_text(relayed, key_file, machine):
    def refuse(packet):
        client = next(client for client, back in relayed.backs.items() if back is relayed.last)
        relayed.front.sendto(b"SR\1\1\0\x13\0\0" + packet[8:24] + bytes(16), client)
    relayed.pass_up = refuse
    assert machine.cli("-H", relayed.host, "-K", key_file, "--timeout=1s", "set", "k", "CONFIDENTIAL").returncode
    with slipring.Cache(relayed.host, key=KEY, timeout=0.5) as cache, pytest.raises(slipring.Error):
        cache.set("k", "CONFIDENTIAL")
    assert {packet[2] for packet in relayed.requests} == {2}
    assert not any(b"CONFIDENTIAL" in packet for packet in relayed.requests)


def test_a_late_denial_of_a_frame_spares_the_permitted_key(machine, tmp_path):
    """The denial arrives when one of two operations has been sent again, which in half the rounds is the denied one."""
    def replace_second_answer_by_first(packet):
        answers = relay.responses[before:]
        return {1: None, 2: answers[0]}.get(len(answers), packet)
    machine.start(*users_options(machine, secret(tmp_path / "keys", f"shop {SHOP_KEY.hex()}"))).ready()
    with sealed.relay((machine.address, native.PORT), (local.own_address(), native.PORT)) as relay, \
            cache_of(relay.host, SHOP_KEY) as cache:
        relay.pass_down = lambda packet: time.sleep(0.02) or packet  # a long round trip moves the retries apart
        cache["shop:1"] = b"v"
        for _ in range(12):
            before, relay.pass_down = len(relay.responses), replace_second_answer_by_first
            with pytest.raises(slipring.SomeFailed) as failed:
                cache.mset({"shop:1": b"v", "other:1": b"v"})
            assert set(failed.value.errors) == {"other:1"}


def test_a_child_has_senders_of_its_own(relayed):
    with cache_of(relayed.host) as cache:
        cache.incr("n", initial=1)
        before = list(relayed.requests)
        if (child := os.fork()) == 0:
            try:
                os._exit(cache.incr("n"))
            finally:
                os._exit(0)
        assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 2
        assert not {packet[8:24] for packet in before} & {packet[8:24] for packet in relayed.requests[len(before):]}
        for packet in list(relayed.requests):
            for back in list(relayed.backs.values()):
                back.sendto(packet, relayed.target)
        assert cache.incr("n") == 3
    assert len({packet[8:40] for packet in relayed.requests}) == len(relayed.requests)


def test_a_restart_between_two_writes_is_not_noticed(relayed):
    with cache_of(relayed.host) as cache:
        cache.incr("n", initial=1)
        relayed.restart()
        time.sleep(0.5)  # so that the node's uptime is longer than a round trip
        assert cache.incr("n") == 2


def test_a_write_that_is_replayed_after_a_restart_is_not_repeated(relayed):
    def hide_answer_and_replay(_):
        relayed.pass_down = lambda packet: packet
        relayed.restart()
        relayed.last.sendto(relayed.requests[-1], relayed.target)
    with cache_of(relayed.host, try_timeout=60, timeout=60) as cache:
        cache.incr("n", initial=1)
        relayed.pass_down = hide_answer_and_replay
        with pytest.raises(slipring.OutcomeUnknown):
            cache.incr("n")
        assert cache["n"] == b"2"


# --- a cluster -----------------------------------------------------------------------------------

def test_a_cluster_answers_through_any_node_and_makes_a_backup(machine, key_file, tmp_path):
    cluster = Cluster(machine)
    cluster.settings.update({"workers": 2, "native.shared-key-file": key_file, "native.require-sealed": "true",
                             "auth.open": "resp"})
    cluster.found()
    client, values = client_of(machine), {b"%d" % i: os.urandom(1290) for i in range(30)}
    for key, value in values.items():
        wait_for(lambda: client.call(native.SET, key, value, native.set_extras()).status == native.OK, PATIENCE)
    with cache_of(machine.address) as cache:
        assert cache.mget(values) == values and cache.stats()["forward_sent"] > 0
        cache["large"] = values[b"0"] * 800
    assert len(client.call(native.GET, b"large").value) == 1372
    archive = tmp_path / "archive"
    assert "sealed" not in cluster.cli("-K", key_file, "backup", archive).stderr
    wait_for(lambda: client.call(native.FLUSH, extras=bytes(8)).status == native.OK, PATIENCE)
    assert cluster.ask("DBSIZE") == 0 and cluster.cli("-K", key_file, "restore", archive).returncode == 0
    cluster.nodes[2].kill()
    with cache_of(machine.address, timeout=PATIENCE) as cache:
        assert cache.mget([*values, "large"]) == {**values, "large": values[b"0"] * 800}
