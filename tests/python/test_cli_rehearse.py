"""slipring rehearse, on clusters that are described by made-up control plane answers."""
import http.server
import json
import os
import subprocess
import threading

import pytest
from conftest import BUILD
from slipring import ring

OK, NO, USAGE, UNREACHABLE, REFUSED = range(5)
PROGRAM = os.path.join(BUILD, "slipring")
SETTINGS = {"cluster.gossip_interval": "50ms", "cluster.lease_time": "100ms", "cluster.dead_delay": "2s",
            "cluster.dead_node_removal_enabled": "true"}


def live(count, copies, dead=(), slot_bytes=10000):
    """The answers of n1 in a cluster of `count` nodes."""
    names = [f"n{i + 1}" for i in range(count)]
    members = sorted((ring.Member(ring.member_id(name), i) for i, name in enumerate(names)), key=lambda m: m.id)
    named = {ring.member_id(name): name for name in names}
    table = ring.build(members, copies)
    ranks = [[table.owners(slot)[rank] for slot in range(ring.SLOT_COUNT)] for rank in range(copies)]
    owned = [sum(rank.count(at) for rank in ranks) for at in range(count)]
    entries = [{"node_id": named[m.id], "status": "Alive", "weight": m.weight, "rack": m.rack,
                "first_slots": ranks[0].count(at), "slots": owned[at], "slots_in_sync": owned[at]}
               for at, m in enumerate(members)]
    slots = next(entry["slots"] for entry in entries if entry["node_id"] == "n1")
    return {"status": {"node_id": "n1", "copies": {"replicas": []}},
            "members": {"members": [{"node_id": name, "status": "Dead" if name in dead else "Alive"}
                                    for name in names]},
            "ring": {"epoch": 7, "replication_factor": copies, "copied": copies > 1, "members": entries,
                     "slots": ranks},
            "config": [{"key": key, "value": value} for key, value in SETTINGS.items()],
            "stats": {"counters": {"cmd_set": 100}, "store": {"items": 10 * slots, "item_bytes": slot_bytes * slots}}}


def run(*arguments, **environment):
    env = {k: v for k, v in os.environ.items() if not k.startswith("SLIPRING_")}
    return subprocess.run([PROGRAM, "rehearse", *map(str, arguments)], text=True, capture_output=True, timeout=120,
                          env={**env, "SLIPRING_RUN_DIR": "/nonexistent", **environment})


@pytest.fixture(scope="module")
def clusters(tmp_path_factory):
    """Cluster description files, by (nodes, copies)."""
    folder = tmp_path_factory.mktemp("clusters")
    files = {}
    for shape in ((5, 3), (5, 1), (3, 3)):
        files[shape] = folder / "{}-{}.json".format(*shape)
        files[shape].write_text(json.dumps(live(*shape)))
    return files


def rehearse(file, *arguments, seeds=12):
    """Returns the exit status, the answer, and its results by second failure."""
    done = run(*arguments, "--cluster", file, "--seeds", seeds, "--json")
    assert done.stderr == ""
    answer = json.loads(done.stdout)
    return done.returncode, answer, {result["second_failure"]: result for result in answer["results"]}


def test_a_death_with_three_copies(clusters):
    """Another node leads within half a second, and slots move after cluster.dead_delay."""
    code, answer, results = rehearse(clusters[5, 3], "kill", "n2")
    assert code == OK and answer["based_on"]["slots_that_differ"] == 0 and answer["node_id"] == "n2"
    assert results["any"]["runs"] == 12 and results["any"]["runs_with_lost_keys"] == 0
    assert 0.1 < results["none"]["seconds_without_writes"]["worst"] < 0.5
    assert 2 < results["none"]["seconds"]["worst"] < 6


@pytest.mark.parametrize("order", (("drain", "n3"), ("join", "n6"), ("upgrade",)))
def test_operations_come_to_an_end(clusters, order):
    code, _, results = rehearse(clusters[5, 3], *order, seeds=6)
    assert code == OK and results["any"]["runs_without_end"] == 0
    assert results["none"]["seconds_without_writes"]["worst"] < 0.5
    assert results["none"]["seconds"]["worst"] > (25 if order == ("upgrade",) else 0.2)  # each of five is away for 5 s


def test_a_death_with_one_copy(clusters):
    """The node's keys are lost, with or without a second failure."""
    code, _, results = rehearse(clusters[5, 1], "kill", "n2", seeds=3)
    assert code == NO and results["none"]["runs_with_lost_keys"] == 1 and results["any"]["runs_with_lost_keys"] == 3
    assert results["none"]["seconds_without_writes"]["worst"] > 2
    text = run("kill", "n2", "--cluster", clusters[5, 1], "--seeds", 1).stdout
    assert "Each key has one copy" in text


@pytest.mark.parametrize("order", (("drain", "n3"), ("join", "n6"), ("upgrade",)))
def test_a_planned_change_keeps_the_only_copy(clusters, order):
    _, _, results = rehearse(clusters[5, 1], *order, seeds=6)
    assert results["none"]["runs_with_lost_keys"] == results["none"]["runs_without_end"] == 0
    assert results["any"]["runs_with_lost_keys"] > 0


def test_two_deaths_of_three_nodes(clusters):
    """No majority is left, and the rehearsal reports that."""
    code, _, results = rehearse(clusters[3, 3], "kill", "n1")
    assert code == NO and results["another node dies"]["runs_without_end"] == results["another node dies"]["runs"] > 0
    assert results["none"]["runs_with_lost_keys"] == results["none"]["runs_without_end"] == 0


def test_two_nodes_and_a_witness(tmp_path):
    """Either node may die. No other node can take its slots."""
    cluster = live(2, 2)
    entries = cluster["ring"]["members"]
    entries.append({"node_id": "w3", "status": "Leaving", "weight": 64, "rack": 0, "slots": 0, "first_slots": 0,
                    "witness": True})
    cluster["members"]["members"].append({"node_id": "w3", "status": "Alive", "witness": True})
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps(cluster))
    _, answer, results = rehearse(file, "kill", "n1", seeds=1)
    assert answer["dead_keep_slots"] and results["none"]["runs_with_lost_keys"] == 0
    assert results["none"]["seconds_without_writes"]["worst"] < 0.5
    assert "w3 owns no slots" in run("drain", "w3", "-c", file).stderr
    _, _, results = rehearse(file, "kill", "n1", seeds=8)  # if both die, all keys are lost
    assert results["another node dies"]["runs_with_lost_keys"] > 0


def test_a_measured_resync_rate(tmp_path):
    """One of four leaders sent 20 MB in a second, so the join assumes a resync rate of 80 MB/s."""
    cluster = live(5, 3, slot_bytes=100000)
    cluster["status"]["copies"]["replicas"] = [{"node_id": "n2",
                                                "filled": {"slots": 2000, "bytes": 20000000, "duration_ms": 1000}}]
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps(cluster))
    _, answer, results = rehearse(file, "join", "n6", seeds=1)
    assert answer["based_on"]["fill_measured"] and answer["based_on"]["fill_bytes_per_second"] == 80e6
    assert 10 < results["none"]["seconds"]["worst"] < 16  # about half of the slots, 820 MB


def test_a_witness_adds_nothing_to_the_resync_rate(tmp_path):
    cluster = live(2, 2)
    cluster["ring"]["members"].append({"node_id": "w3", "status": "Leaving", "weight": 64, "rack": 0, "first_slots": 0,
                                       "slots": 0, "witness": True})
    cluster["members"]["members"].append({"node_id": "w3", "status": "Alive", "witness": True})
    cluster["status"]["copies"]["replicas"] = [{"node_id": "n2",
                                                "filled": {"slots": 8000, "bytes": 20000000, "duration_ms": 1000}}]
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps(cluster))
    assert rehearse(file, "kill", "n1", seeds=1)[1]["based_on"]["fill_bytes_per_second"] == 20e6


def test_a_seed_determines_the_run(clusters):
    first, again, other = (run("drain", "n3", "-c", clusters[5, 3], "--seed", seed, "--verbose").stdout
                           for seed in (5, 5, 6))
    assert first == again != other and "SECOND FAILURE: " in first and "\nseed 5: " in first
    assert rehearse(clusters[5, 3], "drain", "n3", seeds=8) == rehearse(clusters[5, 3], "drain", "n3", seeds=8)


def test_a_node_that_is_already_dead(tmp_path):
    """Each key has two copies, so while one node is dead, others hold the last copy of some keys."""
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps(live(5, 2, dead=["n3"])))
    code, _, results = rehearse(file, "kill", "n2", seeds=3)
    assert code == NO and results["none"]["runs_with_lost_keys"] == 1
    done = run("kill", "n3", "-c", file)
    assert done.returncode == USAGE and "n3 is dead already" in done.stderr


class Plane(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        answers, asked = self.server.answers, self.server.asked
        name = {"/config": "config", "/stats": "stats"}.get(self.path) or self.path.split("?")[0].rpartition("/")[2]
        asked.append(name)
        refused = answers is None or self.headers["Authorization"] != "Bearer secret"
        body = json.dumps({"code": "unauthenticated", "error": "a token is needed"} if refused
                          else answers[name]).encode()
        self.send_response(401 if refused else 200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@pytest.fixture
def plane():
    """A control plane whose answers the test sets."""
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Plane)
    server.answers, server.asked = None, []
    threading.Thread(target=server.serve_forever, daemon=True).start()
    yield server
    server.shutdown()
    server.server_close()


def test_a_live_cluster_is_asked_once(plane, tmp_path, clusters):
    """--cluster saves the answers, so that the same runs can be repeated after the cluster has changed."""
    plane.answers = json.loads(clusters[5, 3].read_text())
    where = "--control", f"http://127.0.0.1:{plane.server_port}"
    file = tmp_path / "kept.json"
    done = run("drain", "n3", *where, "-c", file, "-n", 2, "-j", SLIPRING_TOKEN="secret")
    assert done.returncode == OK and len(plane.asked) == 5
    assert run("drain", "n3", "-c", file, "-n", 2, "-j").stdout == done.stdout and len(plane.asked) == 5


def test_errors(plane, tmp_path, clusters):
    def error_of(*arguments, code=USAGE, **environment):
        done = run(*arguments, **environment)
        assert done.returncode == code and done.stdout == "", done.stdout
        return done.stderr
    where = "--control", f"http://127.0.0.1:{plane.server_port}"
    assert "a token is needed" in error_of("drain", "n3", *where, code=REFUSED)
    assert "no such node in the cluster; its nodes are n" in error_of("drain", "n9", "-c", clusters[5, 3])
    assert "n2 is a member already" in error_of("join", "n2", "-c", clusters[5, 3])
    assert "drain which node?" in error_of("drain", "-c", clusters[5, 3])
    assert "burn: unknown operation" in error_of("burn", "n1", "-c", clusters[5, 3])
    alone = tmp_path / "alone.json"
    alone.write_text(json.dumps({"status": {"node_id": "n1"}, "ring": {"epoch": 0}}))
    assert "n1 runs by itself" in error_of("kill", "n1", "-c", alone)
    alone.write_text("{")
    assert "alone.json: line 1: " in error_of("kill", "n1", "-c", alone)


@pytest.mark.parametrize("encoding", ("utf-8-sig", "utf-16"))
def test_a_kept_file_as_editors_save_it(tmp_path, clusters, encoding):
    file = tmp_path / "cluster.json"
    text = json.dumps(json.loads(clusters[3, 3].read_text()), indent=1)
    file.write_bytes(text.replace("\n", "\r\n").encode(encoding))
    assert rehearse(file, "kill", "n2", seeds=1) == rehearse(clusters[3, 3], "kill", "n2", seeds=1)


def test_an_endless_file_is_refused():
    done = run("kill", "n2", "-c", "/dev/zero")
    assert done.returncode == USAGE and "longer than 8192 KiB" in done.stderr


@pytest.mark.parametrize("before, after, words", (
    ('"replication_factor": 3', '"replication_factor": 9', "replication_factor is 9, and must be from 1 to 5"),
    ('"replication_factor": 3', '"replication_factor": 0', "replication_factor is 0"),
    ('"weight": 64', '"weight": 0', "a weight of 1 or more"),
    ('"n3"', '""', "needs a node_id"),
    ('"n3"', '"n2"', "two members named n2"),
    ('"50ms"', '"1h"', "gossip_interval must be from 5ms to 10s"),
    ('"100ms"', '"1h"', "lease_time must be from 10ms to 500ms")))
def test_a_kept_file_that_was_edited_wrongly(tmp_path, clusters, before, after, words):
    file = tmp_path / "edited.json"
    file.write_text(clusters[3, 3].read_text().replace(before, after))
    done = run("kill", "n2", "-c", file)
    assert done.returncode == USAGE and "edited.json: " in done.stderr and words in done.stderr
