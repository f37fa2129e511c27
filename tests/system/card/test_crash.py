"""After a crash, the next process resets the connections of idle clients."""
import os
import select
import socket

import pytest

import rack
from rack import wait_for
from test_tcp import MEMCACHED, RESP, ask


def connection_file(lab):
    return f"/run/slipring-lab/{lab.name}/n1.connections"


def waiting_client(lab, family, address, port):
    """Returns a connection with all data acknowledged, so that the client's kernel sends nothing."""
    sock = lab.socket(family, socket.SOCK_STREAM)
    sock.settimeout(20)
    sock.connect((address, port))
    ask(sock, *((b"PING\r\n", b"+PONG\r\n") if port == RESP else (b"mn\r\n", b"MN\r\n")))
    return sock


@pytest.fixture(scope="module")
def lab():
    with rack.lab("crash", workers=2, ipv6=True, no_huge=True, settings={"tcp.stop_timeout": "100ms"}) as lab:
        yield lab


def test_waiting_clients_are_reset_even_after_two_crashes(lab):
    wait_for(lambda: lab.exec("ping", "-6", "-nqc1", "-W1", "fd09::1", check=False).returncode == 0, 20, "IPv6")
    clients = [waiting_client(lab, family, address, port) for _ in range(10) for port in (RESP, MEMCACHED)
               for family, address in ((socket.AF_INET, lab.address()), (socket.AF_INET6, "fd09::1"))]
    lab("kill", "n1", "-9")
    lab("loss", "n1", "100%")  # the probes of the second process are lost
    lab("start", "n1", "--no-wait")
    wait_for(lambda: "resetting 40 TCP connections that the former process left open" in lab.log(), 30, "the start")
    lab("kill", "n1", "-9")
    assert not select.select(clients, [], [], 0)[0]
    lab("heal")
    lab("start", "n1")
    for client in clients:
        with client, pytest.raises(ConnectionResetError):
            client.recv(1)


def test_a_damaged_file_is_replaced_and_a_clean_stop_removes_it(lab):
    lab("kill", "n1", "-9")
    with open(connection_file(lab), "wb") as file:
        file.write(b"\1" * 1000)
    lab("start", "n1")
    assert "n1.connections cannot be read" in lab.log() and os.stat(connection_file(lab)).st_mode & 0o077 == 0
    with waiting_client(lab, socket.AF_INET, lab.address(), RESP) as client:
        lab("kill", "n1")
        assert client.recv(1) == b""
        wait_for(lambda: not os.path.exists(connection_file(lab)), 20, "the file is removed")
