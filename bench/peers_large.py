"""The rows of `bench/run peers` for strings of many megabytes: their rate, and the latency of another client."""
from __future__ import annotations

import functools
import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from beside import in_turn
from cpu_guard import avoiding, stopped, undisturbed
from peers_client import RespClient, command
from peers_profile import Profiles
from peers_replicated import read_p99_us
from peers_servers import MEMCACHED, Lines, Server, Servers
from peers_single import Load
from places import SERVER_CPU

CONNECTIONS, LIGHT_KEYS, LIGHT_VALUE_LEN = 2, 100, 64


def repeat(client: RespClient, request: bytes, expected: bytes, count: int) -> float:
    """Returns the time of the last reply. Only that one is compared whole, so that the client does little work."""
    os.setpriority(os.PRIO_PROCESS, threading.get_native_id(), 19)  # the light client shares this CPU
    reply = memoryview(bytearray(len(expected)))
    for _ in range(count):
        client.connection.sendall(request)
        received = 0
        while received < len(reply):
            more = client.connection.recv_into(reply[received:])
            if not more or reply[0] != expected[0]:
                raise client.unexpected(bytes(reply[:200]))
            received += more
    ended = time.monotonic()
    if reply.obj != expected:
        raise client.unexpected(bytes(reply[:200]))
    return ended


def measure(server: Server, exchanges: list[tuple[bytes, bytes]], count: int) -> tuple[float, float]:
    """Returns the rate of the large requests, and the p99 of small GETs meanwhile."""
    clients = [server.resp() for _ in exchanges]
    with server.resp() as light, ThreadPoolExecutor(CONNECTIONS) as pool:
        begun = time.monotonic()
        heavy = [pool.submit(repeat, client, *exchange, count) for client, exchange in zip(clients, exchanges)]
        p99_us = read_p99_us(light, LIGHT_KEYS, lambda: any(each.done() for each in heavy))
        seconds = max(each.result() for each in heavy) - begun
    for client in clients:
        client.connection.close()
    return count * CONNECTIONS / seconds, p99_us


def load_rates(servers: list[Server], load: Load, scale: float, turns: int, profiles: Profiles | None) -> Lines:
    value, keys = os.urandom(load.value_len), [b"large:%d" % i for i in range(CONNECTIONS)]
    exchanges = [(command("SET", key, value), RespClient.stored) if load.op == "SET" else
                 (command("GET", key), b"$%d\r\n%s\r\n" % (len(value), value)) for key in keys]
    measured = {server.product: server for server in servers if server.product != MEMCACHED}
    rates, tails = ({product: list[float]() for product in measured} for _ in range(2))
    for server in measured.values():
        with server.resp() as client:
            client.store(LIGHT_KEYS, LIGHT_VALUE_LEN)
            for key in keys:
                client.call("SET", key, value)
    for turn in range(turns):
        for product in in_turn(list(measured), turn):
            server = measured[product]
            one_turn = functools.partial(measure, server, exchanges, max(1, int(load.requests * scale) // CONNECTIONS))
            pids = [server.pid, server.relay] if server.relay else [server.pid]
            with stopped([other.pid for other in servers if other is not server]):
                rate, p99_us = undisturbed(product, pids, {SERVER_CPU}, one_turn)
                if profiles and turn == turns - 1:
                    with avoiding({SERVER_CPU}):
                        profiles.take(load.label, product, [server.pid], one_turn)
            rates[product].append(rate * load.value_len / 1e6)
            tails[product].append(p99_us)
    return {load.label: rates, f"p99 of another client beside those {load.op}s, us": tails}


def rates(servers: Servers, loads: dict[str, Load], scale: float, turns: int,
          profiles: Profiles | None) -> dict[str, Lines]:
    with servers.one_of_each({"memory": "1G"}, 64) as started:
        return {row: load_rates(started, load, scale, turns, profiles) for row, load in loads.items()}
