"""What TLS costs a socket node beside Redis and Valkey, and what handshakes cost other clients; over loopback."""
from __future__ import annotations

import contextlib
import functools
import multiprocessing
import os
import shutil
import socket
import ssl
import subprocess
import tempfile
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from typing import Any

from beside import builds, in_turn
from cpu_guard import stopped, undisturbed
from harness import BenchError, headline, median, output, program, run_json, table
from places import CLIENT_CPU, SERVER_CPU
from sockets_part import CONNECTIONS, HOST, KEYS, NODE, Load, Server, free_ports, generate, node, serving

HANDSHAKES_PER_S, PROBES_PER_S = 500, 2000
SHAKERS = 4  # processes, so that a slow answer does not lower the rate
HANDSHAKE_RECORD = b"\x16"
LOADS = {str(load): load for load in (Load("TLS", op, pipeline) for pipeline in (1, 16) for op in ("GET", "SET"))}
QUIET, BUSY = "p99 us without handshakes", "p99 us with them"


def make_certificate(folder: str) -> tuple[str, str]:
    """The paths of a self-signed certificate and of its P-256 key."""
    cert, key = f"{folder}/cert.pem", f"{folder}/key.pem"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc",
                    "-subj", "/CN=bench", "-keyout", key, "-out", cert], check=True, capture_output=True)
    return cert, key


@contextlib.contextmanager
def servers_with_tls(build: str, peers: list[str]) -> Iterator[dict[str, Server]]:
    """All use one certificate with a P-256 key, TLS 1.3 and AES-128-GCM."""
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        (cert, key), tls_port = make_certificate(folder), free_ports("TLS")
        ours = stack.enter_context(node(build, "--tls.cert", cert, "--tls.key", key, "--resp.tls-port", tls_port["TLS"],
                                        "--memcached.tls-port", 0))
        servers = {NODE: Server(ours.pid, {**ours.ports, **tls_port})}
        for name in peers:
            ports = free_ports("RESP", "TLS")
            servers[name] = stack.enter_context(serving([
                name, "--bind", HOST, "--port", ports["RESP"], "--tls-port", ports["TLS"], "--save", "",
                "--tls-cert-file", cert, "--tls-key-file", key, "--tls-auth-clients", "no",
                "--tls-ciphersuites", "TLS_AES_128_GCM_SHA256"], ports))
        yield servers


def request_rate(server: Server, load: Load, seconds: float) -> dict[str, float]:
    return generate(server, load, seconds, "--loaded", "--tls")


def client_hello() -> bytes:
    context, flight = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), flight, server_hostname="bench").do_handshake()
    return flight.read()


def shake_hands(port: int, seconds: float) -> float:
    """Returns how many handshakes the server has answered in a second.

    Each is left after the server's flight, which has all its public-key work. A client that did its own share would
    need more than the CPU that it has.
    """
    hello, begun, count = client_hello(), time.monotonic(), 0
    while (passed := time.monotonic() - begun) < seconds:
        time.sleep(max(0.0, count * SHAKERS / HANDSHAKES_PER_S - passed))
        with socket.create_connection((HOST, port), 60) as client:
            client.sendall(hello)
            count += client.recv(65536).startswith(HANDSHAKE_RECORD)
    return count / passed


def yield_to_others() -> None:
    os.sched_setaffinity(0, {CLIENT_CPU})
    os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))


def latencies(server: Server, seconds: float) -> dict[str, float]:
    """Of a client without TLS, whose requests are due at fixed times."""
    def p99_us() -> float:
        run = run_json(["taskset", "-c", CLIENT_CPU, program("bench/bench_clients"), "--connections", 16,
                        "--keys", KEYS, "--loaded", "--reads", 100, "--rate", PROBES_PER_S, "--seconds", seconds,
                        "--port", server.ports["RESP"], HOST])[0]
        return float(run["get"]["latency_us"]["p99"])

    quiet = p99_us()
    with ProcessPoolExecutor(SHAKERS, multiprocessing.get_context("fork"), yield_to_others) as pool:
        shakers = [pool.submit(shake_hands, server.ports["TLS"], seconds + 0.3) for _ in range(SHAKERS)]
        return {QUIET: quiet, BUSY: p99_us(), "handshakes/s": sum(shaker.result() for shaker in shakers)}


def show(runs: dict[str, dict[str, list[dict[str, float]]]]) -> None:
    def figure(what: str, name: str, key: str) -> float:
        return float(median([run[key] for run in runs[what][name]]))

    names = list(runs["latency"])
    table([[f"loopback, {CONNECTIONS} connections", *names],
           *([f"{load}: {label}", *(f"{figure(load, name, key):.{digits}f}" for name in names)] for load in LOADS
             for label, key, digits in (("requests/s", "ops_per_s", 0), ("server's CPU us", "server_us", 2),
                                        ("client's CPU us", "client_us", 2))),
           *([key, *(f"{figure('latency', name, key):.0f}" for name in names)] for key in runs["latency"][NODE][0])])
    for load in LOADS:
        rate = min(figure(load, NODE, "ops_per_s") / figure(load, name, "ops_per_s") for name in names[1:])
        cost = min(figure(load, name, "server_us") for name in names[1:]) / figure(load, NODE, "server_us")
        headline(f"{load}: rate relative to the fastest peer (per CPU time {cost:.2f})", rate)
    headline("p99 with handshakes relative to none", figure("latency", NODE, BUSY) / figure("latency", NODE, QUIET))


def part_tls(args: Namespace) -> dict[str, Any]:
    peers = list(filter(shutil.which, ("redis-server", "valkey-server")))
    if not peers:
        raise BenchError("redis-server is not on PATH: run `scripts/deps`")
    measures: dict[str, Callable[..., dict[str, float]]] = {
        **{name: functools.partial(request_rate, load=load) for name, load in LOADS.items()}, "latency": latencies}
    with servers_with_tls(builds(args)[0], peers) as servers:
        for server in servers.values():
            generate(server, Load("RESP", "GET", 1), 0.01)  # stores the keys
        runs: dict[str, dict[str, list[dict[str, float]]]] = {what: {name: [] for name in servers} for what in measures}
        for turn, what in ((turn, what) for turn in range(args.repeat) for what in measures):
            for name in in_turn(list(servers), turn):
                with stopped([other.pid for other in servers.values() if other is not servers[name]]):
                    measure = functools.partial(measures[what], servers[name], seconds=args.seconds)
                    runs[what][name].append(undisturbed(name, [servers[name].pid], {SERVER_CPU}, measure))
    show(runs)
    return {"runs": runs, "versions": {name: output(name, "--version") for name in peers}}
