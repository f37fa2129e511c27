"""Hashes and client-chosen CAS values on real nodes: they survive failovers and resyncs, and can be exported."""
import json
import socket
import time

import cluster
from rack import wait_for
from test_tracking import Client

KEYS = [f"session-{i}" for i in range(30)]


def memcached(lab, node, text):
    with lab.socket(kind=socket.SOCK_STREAM) as connection:
        connection.settimeout(10)
        connection.connect((lab.address(node), 11211))
        connection.sendall(text.encode() + b"quit\r\n")
        return connection.makefile("rb").read().decode()


def test_hashes_and_cas_values_survive_a_rolling_crash():
    with cluster.cluster("hashes", nodes=3, arguments=["--rf=3"]) as lab:
        def complete():
            return lab.settled() and all(lab.status(node)["copies"]["slots_short"] == 0 for node in lab.nodes())
        wait_for(complete, 60, "three copies")
        client = Client(lab, "n1")
        for key in KEYS:
            assert client.ask("HSET", key, "user", key, "gone", "x") == "2" and client.ask("HDEL", key, "gone") == "1"
            assert memcached(lab, "n2", f"ms cas-{key} 1 E77\r\nx\r\n") == "HD\r\n"
        for visits, (dead, asked) in enumerate((("n1", "n2"), ("n2", "n3"), ("n3", "n1")), 1):
            lab("kill", dead, "-9")
            lab("start", dead)
            wait_for(complete, 60, "three copies again")
            client = Client(lab, asked)
            for key in KEYS:
                assert client.ask("HINCRBY", key, "visits", "1") == str(visits)
                assert client.ask("HGETALL", key) == {"user": key, "visits": str(visits)}
                assert memcached(lab, asked, f"mg cas-{key} c\r\n") == "HD c77\r\n"


def test_a_hash_is_listed_exported_and_imported(lab, tmp_path):
    client = Client(lab, "n1")
    client.ask("HSET", "exported-hash", "name", "text", "large", "x" * 50000)
    client.ask("EXPIRE", "exported-hash", "500")
    assert memcached(lab, "n1", "append exported-hash 0 0 1\r\nx\r\n") == "NOT_STORED\r\n"
    assert "exported-hash" in lab.cli("keys").stdout.split()
    (tmp_path / "keys").write_text("exported-hash\n")
    exported = lab.cli("export", tmp_path / "keys").stdout
    line = json.loads(exported)  # users keep such files, so this format must not change
    assert line["flags"] == 1213417521 and \
        line["value"].startswith("$4\r\nname\r\n$4\r\ntext\r\n$5\r\nlarge\r\n$50000\r\nxx")
    assert client.ask("DEL", "exported-hash") == "1"
    (tmp_path / "export").write_text(exported)
    lab.cli("import", tmp_path / "export")
    assert client.ask("HGETALL", "exported-hash") == {"name": "text", "large": "x" * 50000}
    assert 400 < int(client.ask("TTL", "exported-hash")) <= 500


def test_the_flags_alone_make_no_hash(lab):
    client = Client(lab, "n1")
    assert memcached(lab, "n1", "set flagged 1213417521 0 5\r\nhello\r\n") == "STORED\r\n"
    assert (client.ask("TYPE", "flagged"), client.ask("GET", "flagged")) == ("string", "hello")


def test_reads_count_as_an_access_when_the_setting_says_so(lab, fresh):
    noting = fresh(settings={"memcached.last_access": "true"})
    for rack in (lab, noting):
        memcached(rack, "n1", "ms read 1\r\nx\r\nms peeked 1\r\nx\r\n")
    time.sleep(3.1)
    for rack in (lab, noting):
        output = memcached(rack, "n1", "get read\r\nmg peeked u\r\nmg read l\r\nmg peeked l\r\nmg peeked l\r\n")
        idle = [int(line[4:]) >= 3 for line in output.splitlines() if line.startswith("HD l")]
        assert idle == ([False, True, False] if rack is noting else [True] * 3), output
