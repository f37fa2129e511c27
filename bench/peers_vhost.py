"""`bench/run peers --vhost`: single servers are behind rings in memory, so that frames of up to 64 KiB arrive whole.

The lab's cables carry single segments, and AF_XDP copies each of them twice in the kernel. Here the clients reach the
node's vhost port through bench_tap, and the other products through bench_relay. Either way a frame is copied once on
the clients' CPU, between a tap interface and the ring, and once on the server's CPU, between the ring and the server's
network stack.
"""
from __future__ import annotations

import contextlib
import signal
import tempfile
from collections.abc import Iterator, Sequence

from harness import BenchError, end, output, program, read, start, wait_for
from peers_servers import NODE, PINNED, RESP_PORT, TIMEOUT_S, Server, Servers
from places import CLIENT_CPU, SERVER_CPU

TAP, CLIENT_TAP, SERVER_TAP = "tap0", "tap1", "tap2"  # to the node; the two ends of the other products' link


@contextlib.contextmanager
def running_until(word: str, command: list[object], log: str) -> Iterator[int]:
    """Yields the program's pid once its log has the word."""
    process = start(command, log, limit=3600)
    try:
        wait_for(lambda: word in read(log) or process.poll() is not None, TIMEOUT_S, f"'{word}' in {log}")
        if process.poll() is not None:
            raise BenchError(f"{process.command} did not start: {read(log)[-300:]}")
        yield int(output("pgrep", "-P", str(process.pid)))  # the child of timeout(1)
    finally:
        end(process, signal.SIGKILL)


class VhostServers(Servers):
    @contextlib.contextmanager
    def one_of_each(self, settings: dict[str, str], memcached_mib: int,
                    *variants: Sequence[object]) -> Iterator[list[Server]]:
        """The other products keep their address in n2. Host routes lead their traffic through the relay."""
        client, server = f"{self.lab.net}.0.254", self.lab.address("n2")
        command = [*self.lab.in_client, program("bench/bench_relay"), CLIENT_TAP, CLIENT_CPU, SERVER_TAP, SERVER_CPU]
        wait_for(lambda: all(" tap" not in output("ip", "-n", f"{self.lab.name}-{place}", "link")
                             for place in ("client", "n2")), TIMEOUT_S, "the removal of the last row's interfaces")
        with tempfile.TemporaryDirectory() as folder, running_until("relaying", command, f"{folder}/log") as relay:
            self.lab("in", "client", "ip", "link", "set", SERVER_TAP, "netns", f"{self.lab.name}-n2")
            for place, tap, own, other in (("client", CLIENT_TAP, client, server), ("n2", SERVER_TAP, server, client)):
                self.lab("in", place, "ip", "-batch", "-",
                         input=f"link set {tap} up\nroute add {other} dev {tap} src {own}\n")
            with super().one_of_each(settings, memcached_mib, *variants) as started:
                yield [each if each.product == NODE else each._replace(relay=relay) for each in started]

    @contextlib.contextmanager
    def node(self, settings: dict[str, str], product: str = NODE) -> Iterator[Server]:
        net, client = f"{self.lab.net}.2", f"{self.lab.name}-client"
        with contextlib.ExitStack() as stack:
            folder = stack.enter_context(tempfile.TemporaryDirectory(dir="/tmp"))  # a socket's path must be short
            chosen = {**PINNED, "profile": "vhost", "interfaces": f"{folder}/port", "ipv4": f"{net}.1/24",
                      "idle": "busy", "huge_pages": "no", "run_dir": folder, "sockets.insecure": "true",
                      **settings, **self.settings}
            flags = [f"--{key.replace('_', '-')}={value.strip('[]')}" for key, value in chosen.items()]
            command: list[object] = [program("slipringd", self.builds[product]), "--config", "/dev/null", *flags]
            pid = stack.enter_context(running_until(" ready: ", command, f"{folder}/node.log"))
            stack.enter_context(running_until("relaying", [
                "ip", "netns", "exec", client, program("bench/bench_tap"), "--lcores", f"0@{CLIENT_CPU}", "--no-huge",
                "-m", 96, "--no-pci", "--no-shconf", "--no-telemetry", "--iova-mode=va", "--vdev",
                f"net_virtio_user0,path={folder}/port,queue_size=1024", "--", TAP], f"{folder}/relay.log"))
            output("ip", "-n", client, "addr", "add", f"{net}.254/24", "dev", TAP)
            output("ip", "-n", client, "link", "set", TAP, "up")
            yield Server(product, self.lab, f"{net}.1", RESP_PORT, pid)
