"""The benchmarks run, answer with right values, and leave the machine as it was. Only instructions are judged."""
import json
import os
import re
import shutil
import subprocess
import sys

import pytest

from clients import have
from nodes import BUILD
from rack import need_root

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
sys.path.append(f"{ROOT}/bench")
from callgrind_part import find_rises  # noqa: E402

HUGE = "/proc/sys/vm/nr_hugepages"


def pages():
    with open(HUGE) as f:
        return int(f.read())


@pytest.fixture(scope="module")
def programs():
    subprocess.run(["make", "-s", "bench-programs"], cwd=ROOT, check=True, stdout=subprocess.DEVNULL)


def bench(part, *arguments):
    """A smoke run, because `make test-long` may run other suites on the same CPUs."""
    done = subprocess.run([f"{ROOT}/bench/run", part, "--seconds", "0.2", "--repeat", "1", "--smoke", *arguments],
                          text=True, capture_output=True, timeout=240)
    if "more huge pages" in done.stderr or "free huge pages" in done.stderr:
        pytest.skip(done.stderr.strip())
    assert done.returncode == 0, done.stderr
    return done.stdout


def rows(text):
    """{first cell: other cells}; cells stand two blanks apart."""
    split = [re.split(r"\s{2,}", line.strip()) for line in text.splitlines() if line.startswith("  ")]
    return {cells[0]: cells[1:] for cells in split}


def test_the_next_build_uses_the_counts_of_a_new_training(programs):
    plan = subprocess.run(["make", "-n", "-W", "build/train/done", "FLAVOUR=tuned", "build/tuned/slipringd"],
                          cwd=ROOT, text=True, capture_output=True)
    assert re.search(r"-fprofile-use .*lib/serve/serve_run\.c", plan.stdout), plan.stderr


def test_pipeline_tells_every_stage(programs):
    before = pages()
    table = rows(bench("pipeline"))
    for stage in ("net_input", "serve_parse", "serve_run", "serve_compose", "net_output", "all"):
        assert len(table[stage]) == len(table["cycles per operation"])
    assert pages() == before


def test_footprint_tells_start_time_and_memory(programs):
    if not shutil.which("redis-benchmark"):
        pytest.skip("needs redis-benchmark")
    table = rows(bench("footprint", "--seconds", "0.05"))
    for setup in ("single node", "three nodes, three copies"):
        start_ms, idle_mb, peak_mb = map(float, table[setup])
        assert start_ms > 0 and 0 < idle_mb < peak_mb


def test_persistence_measures_every_mode_and_loads_all_keys(programs):
    if not shutil.which("redis-benchmark") or not shutil.which("redis-server"):
        pytest.skip("needs redis-server and redis-benchmark")
    table = rows(bench("persistence", "--seconds", "0.01", "--repeat", "2"))
    assert len(table["SET"]) == 7 and all(float(rate) > 0 for rate in table["SET"] + table["GET"])
    peer = "valkey" if shutil.which("valkey-server") else "redis"
    assert len(table["slipring batch"]) == len(table[f"{peer} batch"]) == 5
    assert all(float(seconds) > 0 for seconds in table["slipring"])


def test_collections_measures_every_size(programs):
    if not shutil.which("redis-benchmark") or not shutil.which("redis-server"):
        pytest.skip("needs redis-server and redis-benchmark")
    table = rows(bench("collections", "--seconds", "0.01", "--repeat", "1"))
    labels = [f"{name}, {size} elements" for name in ("ZSCORE", "ZINCRBY") for size in (10, 1000)]
    labels += [f"{name}, 100 elements each" for name in ("HSET", "mixed pipeline", "MULTI of 3")]
    labels += [f"ZINCRBY, {size} elements, three copies{logs}" for size in (10, 1000) for logs in ("", " and logs")]
    assert all(float(table[label][0]) > 0 for label in labels)


def test_bulk_measures_every_command(programs):
    if not shutil.which("redis-server"):
        pytest.skip("needs redis-server")
    table = rows(bench("bulk", "--seconds", "0.01", "--repeat", "1"))
    assert all(float(table[label][2]) > 0 for label in ("SUNIONSTORE", "COPY of a hash", "a script of as many DELs"))


def test_computed_measures_every_command(programs, monkeypatch):
    monkeypatch.setenv("PATH", f"{ROOT}/build/clients/valkey-9.1/bin:{os.environ['PATH']}")
    if not shutil.which("valkey-server"):
        pytest.skip("needs valkey-server")
    table = rows(bench("computed", "--seconds", "0.01", "--repeat", "1"))
    assert all(float(table[label][2]) > 0 for label in ("HSETEX", "PFCOUNT", "GEOSEARCH, nearest 10", "SORT", "LCS"))


def test_import_measures_every_way(programs, monkeypatch):
    monkeypatch.setenv("PATH", f"{ROOT}/build/clients/valkey-9.1/bin:{os.environ['PATH']}")
    if not shutil.which("valkey-server"):
        pytest.skip("needs valkey-server")
    table = rows(bench("import", "--seconds", "0.01", "--repeat", "1"))
    assert all(float(table[label][0]) > 0 for label in ("import", "export --rdb", "migrate", "Valkey's own load"))


def test_blocking_measures_a_node_and_a_cluster(programs):
    if not shutil.which("redis-server"):
        pytest.skip("needs redis-server")
    table = rows(bench("blocking", "--seconds", "0.02", "--repeat", "1"))
    assert len(table["% of a core, 1000 clients on a key each"]) == 3
    assert all(float(time) > 0 for time in table["us from a push to its waiter"])


def test_megabytes_measures_a_node_and_a_peer(programs):
    if not shutil.which("redis-server"):
        pytest.skip("needs redis-server")
    table = rows(bench("megabytes", "--seconds", "0.01", "--repeat", "1"))
    assert all(float(rate) > 0 for rate in table["XADD of 2 MB, per second"])
    assert 10 < float(table["PUBLISH of 16 MB to 20, MB more at the peak"][0]) < 60


def test_sentinel_measures_a_failover_beside_a_peer(programs):
    if not shutil.which("redis-server"):
        pytest.skip("needs redis-server")
    table = rows(bench("sentinel", "--repeat", "1"))
    peer, = (row for label, row in table.items() if label.endswith("down-after 1000"))
    assert float(peer[0].split()[0]) > 1 and float(table["kill -9: three nodes"][0].split()[0]) > 0.05
    assert table["kill -9: three nodes"][-1] == table["SIGTERM: three nodes"][-1] == "0"


def test_restart_measures_a_warm_restart(programs):
    table = rows(bench("restart", "--seconds", "0.01", "--repeat", "1"))
    loaded, in_sync, megabytes = map(float, table["200000 keys, slipring"])
    assert 0 < loaded <= in_sync and 0 < megabytes < 20


def test_zones_measures_each_path(programs):
    need_root()
    table = rows(bench("zones", "--seconds", "0.5", "--repeat", "1"))
    figures = [float(row[0]) for label, row in table.items() if "SETs of" in label and row]
    assert len(figures) == 10 and min(figures) > 0


def test_python_measures_each_call_beside_the_peers(programs):
    if not shutil.which("redis-server") or not shutil.which("memcached"):
        pytest.skip("needs redis-server and memcached")
    table = rows(bench("python", "--seconds", "0.02", "--repeat", "1"))
    for call in ("get", "mget of 2", "mget of 100", "mset of 100"):
        assert len(table[call]) >= 5 and all(float(cell) > 0 for cell in table[call])


def test_tls_measures_requests_and_handshakes(programs):
    if not shutil.which("redis-server"):
        pytest.skip("needs redis-server")
    table = rows(bench("tls", "--seconds", "0.02", "--repeat", "1"))
    assert all(float(figure) > 0 for row in ("GET, TLS: requests/s", "handshakes/s") for figure in table[row])


def test_transport_answers_every_load_with_right_values(programs):
    before = pages()
    table = rows(bench("transport"))
    wrong = table["over vhost, window closed"].index("wrong")
    for load in ("GET", "GET, Zipf 0.99", "GET, 16 a frame", "SET", "10 % SET, Zipf 0.99"):
        assert float(table[load][0]) > 0 and table[load][wrong] == "0"
    node, macswap = table["node, 10% of closed"], table["macswap, 10% of closed"]
    assert node[0] == macswap[0], "both get the same rate"
    assert float(macswap[1]) > 0 and float(macswap[-1]) > 0 and 0 < float(node[-1]) < float("inf")
    assert pages() == before


def test_tcp_answers_every_load_with_right_values(programs):
    """The generator's own TCP against a node over vhost, and over veth against a node, Redis and memcached."""
    before = pages()
    table = rows(bench("tcp"))
    peer = "valkey-server" if shutil.which("valkey-server") else "redis-server"
    for load in ("GET, RESP", "GET, memcached text", "GET, RESP, pipeline of 16", "SET, RESP", "connection, GET, end"):
        other = "memcached" if "memcached" in load else peer
        for name, wrong in ((load, "TCP over vhost, connections 256"), (f"{load}: slipring", "one client over veth, 64 connections"),
                            (f"{load}: {other}", "one client over veth, 64 connections")):
            assert float(table[name][0]) > 0 and table[name][table[wrong].index("wrong")] == "0", name
    assert pages() == before


def test_sockets_compares_every_load_with_another_server(programs):
    """The part itself fails on a wrong value, a miss or an error."""
    table = rows(bench("sockets", "--seconds", "0.05"))
    for protocol, other in (("RESP", "redis-server"), ("memcached", "memcached")):
        for load in (f"{op}, {protocol}{more}" for op in ("GET", "SET") for more in ("", ", pipeline of 16")):
            ours, theirs = table[f"{load}: slipring"], table[f"{load}: {other}"]
            assert float(ours[0]) > 0 and float(ours[2]) > 0, load
            assert float(theirs[5]) == pytest.approx(float(theirs[2]) / float(ours[2]), rel=0.05, abs=0.01), load


@pytest.mark.parametrize("part, loads", [("transport", ("echo service", "GET", "SET")), ("tcp", ("GET, RESP", "SET, RESP", "connection, GET, end"))])
def test_two_builds_take_turns_in_slices(programs, tmp_path, part, loads):
    (tmp_path / "slipringd").symlink_to(f"{BUILD}/slipringd")
    before = pages()
    table = rows(bench(part, "--beside", str(tmp_path)))
    for load in loads:
        ours, theirs, ratio = map(float, table[load][:3])
        assert ratio == pytest.approx(ours / theirs, abs=0.02), load
    assert pages() == before
    assert subprocess.run(["pgrep", "-f", f"{tmp_path}/slipringd"], capture_output=True).stdout == b"", "a stopped node is left"


def test_failover_beside_another_build(programs, tmp_path):
    need_root()
    started = tmp_path / "started"
    (tmp_path / "slipring").symlink_to(f"{BUILD}/slipring")
    (tmp_path / "slipringd").write_text(f'#!/bin/sh\necho >>{started}\nexec {BUILD}/slipringd "$@"\n')
    (tmp_path / "slipringd").chmod(0o755)
    said = bench("replication", "--kills", "1", "--beside", str(tmp_path))
    ours, theirs = map(float, re.findall(r"were not acknowledged for +(\d+)", said))
    assert float(re.search(r"relative to \S+: ([\d.]+)", said)[1]) == pytest.approx(ours / theirs, rel=0.03, abs=0.01)
    assert len(started.read_text().splitlines()) == 6, "five nodes and one restart run the other build"


def test_forwarded_gets_beside_direct_ones(programs):
    need_root()
    table = rows(bench("forward"))
    for client in ("a CPU each, sleeps, 1", "3 on 2 CPUs, spins, 16", "3 on 2 CPUs, redis-benchmark, 128"):
        assert all(float(cell) > 0 for cell in table[client])


def test_clients_of_a_cluster_beside_redis(programs, monkeypatch):
    """What `make bench-cluster` runs."""
    need_root()
    monkeypatch.setenv("BENCH_AWAY_SECONDS", "1")
    lines = [re.split(r"\s{2,}", line.strip()) for line in bench("clients").splitlines()]
    loads = [cells for cells in lines if cells[0].isdigit()]
    assert len(loads) == 2 * 4 * 3 and {cells[0] for cells in loads} == {"1", "10", "100", "1000"}  # mixes, counts, servers
    assert all(cells[-1] == "0" for cells in loads), "wrong values"
    assert {"one", "quorum", "all", "1 s"} <= {cells[0] for cells in lines}


def test_a_flame_graph_shows_the_workers_code(programs, tmp_path):
    """What `make profile` runs, with the programs that are built already."""
    need_root()
    have("perf")
    done = subprocess.run([f"{ROOT}/scripts/profile", "-s", "1", "-o", tmp_path / "profile.svg"], text=True, capture_output=True, timeout=120,
                          env={**os.environ, "SLIPRING_BUILD": BUILD})
    assert done.returncode == 0, done.stderr
    assert re.search(r"<title>(worker|serve|net)_[\w.]+: \d+ samples", (tmp_path / "profile.svg").read_text())


def test_round_trips_over_the_lab(programs):
    need_root()
    table = rows(bench("pingpong"))
    for trip in ("bare", "GET", "sealed GET", "slipring, RESP", "memcached 1.6, TCP"):
        for waiting in ("spinning", "blocking"):
            p50, p99, p999 = (float(cell.split()[0]) for cell in table[f"{trip}, {waiting}"][:3])
            assert 0 < p50 <= p99 + 0.05 and p99 <= p999


def test_open_loops_keep_their_rate_over_udp_and_tcp(programs):
    need_root()
    table = rows(bench("openloop", "--seconds", "1"))
    for server in ("slipring, native", "slipring, RESP", "memcached 1.6, UDP", "memcached 1.6, TCP"):
        offered, done, p50 = map(float, table[server][:3])
        assert 0 < done < 1.5 * offered and p50 > 0, server


def test_two_workers_are_compared_with_one(programs):
    before = pages()
    table = rows(bench("workers"))
    for load in ("GET", "SET", "10 % SET", "GET of one key"):
        for name in ("rte_hash", "compact"):
            assert len(table[f"{load}, {name}"]) == 4 and all(float(cell) > 0 for cell in table[f"{load}, {name}"])
    for command in ("SET", "INCR", "HSET", "LPUSH"):
        assert len(table[f"{command}, 20 million keys"]) == 4 and float(table[f"{command}, 2 million keys"][0]) > 0
    assert pages() == before


@pytest.fixture(scope="module")
def counted(programs, tmp_path_factory):
    """The record of `bench/run callgrind`."""
    folder = tmp_path_factory.mktemp("history")
    subprocess.run([f"{ROOT}/bench/run", "callgrind"], check=True, stdout=subprocess.DEVNULL, timeout=900,
                   env=dict(os.environ, SLIPRING_BENCH_HISTORY=str(folder)))
    return json.loads((folder / "callgrind.jsonl").read_text())


def test_a_run_is_remembered_with_its_machine(counted):
    assert counted["instructions_per_op"]["get"] > 100
    assert counted["machine"]["cores"] == os.cpu_count() and counted["machine"]["kernel"]
    assert counted["software"]["compiler"] and counted["date"] and counted["command"] == "bench/run callgrind"


def test_no_load_takes_more_instructions_than_were_kept(counted):
    with open(f"{ROOT}/bench/history/callgrind.jsonl") as f:
        kept = json.loads(f.readline())
    for what in ("compiler", "flavour", "architecture"):
        if counted["built_with"][what] != kept["built_with"][what]:
            pytest.skip(f"the kept counts are for {kept['built_with'][what]}, not {counted['built_with'][what]}")
    rises = find_rises(counted["instructions_per_op"], kept["instructions_per_op"])
    assert not rises, "\n".join([*rises, "If that is intended: make train bench-programs, and bench/run callgrind"])


def test_an_unknown_part_is_refused(programs):
    done = subprocess.run([f"{ROOT}/bench/run", "nonsense"], text=True, capture_output=True)
    assert done.returncode == 2 and "transport" in done.stderr


def test_tails_tell_both_ways_of_every_kind(programs):
    table = rows(bench("tails"))
    lens = len(table["cycles per frame: copied, referred; bytes of the item"])
    kinds = [cells for name, cells in table.items() if "items, checksum" in name]
    assert len(kinds) == 8
    for cells in kinds:
        assert len(cells) == lens and all(int(figure) > 0 for cell in cells for figure in cell.split())
