"""TCP: cycles of each stage in one process; GETs and connections over vhost; one client against a node, Valkey
and memcached over veth; and redis-benchmark against a node and Valkey. Redis takes the place of a missing Valkey."""
import json
import os
import shutil
import subprocess
import tempfile

from harness import ROOT, BenchError, headline, median, program, read, redis_figures, run_json, table, take_huge_pages
from places import CLIENT_CPU, HUGE_PAGES, KEYS, SERVER_CPU, Lab, Vhost, slipring_loads
from slices import compare_nodes

STAGES = {
    "GET, RESP": [],
    "GET, RESP, checksums": ["--checksums"],
    "GET, RESP, pipeline of 16": ["--pipeline", "16"],
    "GET, memcached text": ["--protocol", "memcached"],
    "GET, RESP, 50000 connections": ["--connections", "50000"],
}
NODE, REDIS, FOREIGN = "10.19.0.1", "10.19.0.2", "10.19.0.3"
PEER = "valkey-server" if shutil.which("valkey-server") else "redis-server"
BENCHMARK_KEYS, BENCHMARK_VALUE = 100000, 64  # of redis-benchmark


def stages(args):
    runs = {name: [] for name in STAGES}
    for _ in range(args.repeat):
        for name, options in STAGES.items():
            take_huge_pages(HUGE_PAGES)
            runs[name] += run_json(["taskset", "-c", SERVER_CPU, program("bench/bench_tcp"), "--huge", "--keys", 200000,
                                    "--rounds", int(4000 * args.seconds), *options])
    rows = [["TSC cycles per operation over TCP, without a NIC"] + list(STAGES)]
    for stage in runs["GET, RESP"][0]["cycles_per_op"]:
        rows.append([stage] + [f"{median([r['cycles_per_op'][stage] for r in runs[name]]):.0f}" for name in STAGES])
    table(rows)
    return runs


def benchmark(lab, host, pipeline, requests):
    """One run of redis-benchmark: requests a second, p50 and p99 in ms."""
    return redis_figures(subprocess.run([
        f"{ROOT}/scripts/lab", "exec", "taskset", "-c", str(CLIENT_CPU), "redis-benchmark", "-h", host, "-t", "get",
        "-n", str(requests), "-c", "50", "-P", str(pipeline), "-r", str(BENCHMARK_KEYS), "--csv"],
        env=lab.environment, text=True, capture_output=True, check=True, timeout=120).stdout)


def store_benchmark_keys(lab, host):
    """redis-benchmark's GET test stores nothing, so without these keys every GET would be a miss."""
    commands = "".join(f"SET key:{i:012} {'v' * BENCHMARK_VALUE}\r\n" for i in range(BENCHMARK_KEYS))
    done = subprocess.run([f"{ROOT}/scripts/lab", "exec", "redis-cli", "-h", host, "--pipe"], input=commands,
                          env=lab.environment, text=True, capture_output=True, timeout=120)
    stored = lab.call("exec", "redis-cli", "-h", host, "dbsize").strip()
    if stored != str(BENCHMARK_KEYS):
        raise BenchError(f"{host} stored {stored} of {BENCHMARK_KEYS} keys: {(done.stderr or done.stdout)[-300:]}")


def node_seconds(socket, cycles_hz):
    """Seconds that the node's worker was busy with work, by its own cycles."""
    stats = subprocess.run(["curl", "-s", "--unix-socket", socket, "http://n1/stats"], text=True, capture_output=True, check=True)
    return json.loads(stats.stdout)["counters"]["busy_cycles"] / cycles_hz


def process_seconds(pid):
    fields = read(f"/proc/{pid}/stat").rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def beside_redis(args, cycles_hz):
    runs = []

    def server_seconds(server):
        socket = f"/run/slipring-lab/{lab.environment['SLIPRING_LAB']}/n1.sock"
        return node_seconds(socket, cycles_hz) if server == "slipring" else process_seconds(lab.pids[server])

    def ask(server, host, pipeline, requests):
        before = server_seconds(server)
        run = benchmark(lab, host, pipeline, requests)
        return {"server_us_per_request": (server_seconds(server) - before) / requests * 1e6, **run}

    with Lab() as lab:
        lab.serve(PEER, "--bind", REDIS, "--protected-mode", "no", "--save", "", "--appendonly", "no", port=PORTS[PEER])
        for host in (NODE, REDIS):
            store_benchmark_keys(lab, host)
        for _ in range(min(args.repeat, 3)):
            for pipeline, requests in ((1, 100000), (16, 500000)):
                for server, host in (("slipring", NODE), (PEER, REDIS)):
                    run = lab.measure(server, lambda: ask(server, host, pipeline, requests))
                    runs.append({"server": server, "pipeline": pipeline, "requests": requests, **run})
    rows = [["redis-benchmark GET, 50 connections, over veth", "requests/s", "p50 ms", "p99 ms", "server's CPU us per request"]]
    for pipeline in (1, 16):
        for name in ("slipring", PEER):
            same = [r for r in runs if r["server"] == name and r["pipeline"] == pipeline]
            rows.append([f"{name}, pipeline {pipeline}"] + [f"{median([r[key] for r in same]):.{digits}f}" for key, digits in (
                ("requests_per_s", 0), ("p50_ms", 3), ("p99_ms", 3), ("server_us_per_request", 2))])
    table(rows)
    return runs


LOADS = {
    "GET, RESP": [],
    "GET, memcached text": ["--protocol", "memcached"],
    "GET, RESP, pipeline of 16": ["--ops", "16"],
    "GET, memcached text, pipeline of 16": ["--protocol", "memcached", "--ops", "16"],
    "SET, RESP": ["--set", "100"],
    "connection, GET, end": ["--mode", "connect"],
}


def tcp_loads(args):
    return {name: ["--mode", "tcp", "--connections", args.window, "--keys", KEYS, "--checksums", *options] for name, options in LOADS.items()}


def over_vhost(args):
    """Our generator's TCP at the other end of a vhost port: what a worker does in a second, and its busy cycles."""
    with tempfile.TemporaryDirectory() as folder:
        turns = [slipring_loads(Vhost(folder), tcp_loads(args), "GET, RESP", args) for _ in range(args.repeat)]
    runs = [{"load": name, **run} for turn in turns for name, run in turn.items()]
    rows = [["TCP over vhost, connections " + str(args.window), "operations/s", "cycles per op", "p50 us", "p99 us", "retransmitted", "wrong"]]
    of = {name: [r for r in runs if r["load"] == name] for name in LOADS}
    for name, same in of.items():
        rows.append([name, f"{median([r['ops_per_s'] for r in same]):.3g}",
                     f"{median([r['server']['busy_cycles_per_op'] for r in same]):.0f}"]
                    + [f"{median([r['latency_us'][p] for r in same]):.1f}" for p in ("p50", "p99")]
                    + [sum(r["lost"] for r in same), sum(r["wrong"] for r in same)])
    table(rows)
    headline("busy cycles of a GET over TCP", median([r["server"]["busy_cycles_per_op"] for r in of["GET, RESP"]]))
    for name in ("GET, RESP", "GET, RESP, pipeline of 16"):
        headline(f"million {name} per second", median([r["ops_per_s"] for r in of[name]]) / 1e6)
    return {"vhost": runs}


SERVERS = {
    PEER: ("--bind", FOREIGN, "--protected-mode", "no", "--save", "", "--appendonly", "no"),
    "memcached": ("-l", FOREIGN, "-t", "1", "-m", "512", "-u", "root", "-c", "20000"),
}
PORTS = {PEER: 6379, "memcached": 11211}


def one_client(args, cycles_hz):
    """The same generator over the same veth path against a node, and against one thread of PEER and of memcached on the
    kernel's TCP. Their CPU is their process's; what the kernel does for them in interrupts is not in it."""
    runs = []

    def ask(server, *options):
        pid = lab.pids[server]
        before = process_seconds(pid)
        run = lab.generate("--mode", "tcp", "--connections", 64, "--keys", 100000, *options,
                           *([] if server == "slipring" else ["--foreign"]), server=NODE if server == "slipring" else FOREIGN)
        cpu = run["server"]["busy_cycles_per_op"] / cycles_hz if "server" in run else (process_seconds(pid) - before) / run["results"]
        return {"server_name": server, "server_us_per_op": cpu * 1e6, **run}

    with Lab("memory=512M", f"items_max={int(KEYS * 1.2)}", "expected_item_size=80", empty=2) as lab:
        for name, options in SERVERS.items():
            lab.serve(name, *options, port=PORTS[name], node="n3")
        for server, protocol in (("slipring", "resp"), (PEER, "resp"), ("memcached", "memcached")):
            ask(server, "--protocol", protocol, "--seconds", 0.1)  # stores the keys
        for _ in range(min(args.repeat, 3)):
            for load, options in LOADS.items():
                options = ["--seconds", args.seconds, "--warm", 0, "--loaded", *options]
                for server in ("slipring", "memcached" if "memcached" in load else PEER):
                    runs.append({"load": load, **lab.measure(server, lambda: ask(server, *options))})
    rows = [["one client over veth, 64 connections", "operations/s", "p50 us", "p99 us", "server's CPU us per op", "retransmitted", "wrong"]]
    for load, server in dict.fromkeys((r["load"], r["server_name"]) for r in runs):
        same = [r for r in runs if (r["load"], r["server_name"]) == (load, server)]
        rows.append([f"{load}: {server}", f"{median([r['ops_per_s'] for r in same]):.3g}"]
                    + [f"{median([r['latency_us'][p] for r in same]):.1f}" for p in ("p50", "p99")]
                    + [f"{median([r['server_us_per_op'] for r in same]):.2f}", sum(r["lost"] for r in same),
                       sum(r["wrong"] for r in same)])
    table(rows)
    return runs


def part_tcp(args):
    if args.beside:
        return compare_nodes("busy cycles per op", "busy_cycles_per_op", tcp_loads(args), "GET, RESP", args)
    inside = stages(args)
    hz = inside["GET, RESP"][0]["tsc_hz"]
    return {"stages": inside, **over_vhost(args), "one_client": one_client(args, hz), "runs": beside_redis(args, hz)}
