"""`bench/run peers --vhost`: the single node is on a vhost port, so that frames of up to 64 KiB arrive whole.

The lab's cables carry single segments, and AF_XDP copies each of them twice in the kernel. Here the clients reach the
node through bench_tap, which runs on their CPU. The other products stay in the lab, and their cable passes whole frames
too. They need no relay.
"""
from __future__ import annotations

import contextlib
import signal
import tempfile
from collections.abc import Iterator

from harness import BenchError, end, output, program, read, start, wait_for
from peers_servers import NODE, PINNED, RESP_PORT, TIMEOUT_S, Server, Servers
from places import CLIENT_CPU

TAP = "tap0"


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
    def set_offloads(self, state: str) -> None:
        for port in ("pc", "p2"):
            output("ip", "netns", "exec", f"{self.lab.name}-sw", "ethtool", "-K", port, "tx", state, "tso", state)

    @contextlib.contextmanager
    def node(self, settings: dict[str, str]) -> Iterator[Server]:
        net, client = f"{self.lab.net}.2", f"{self.lab.name}-client"
        with contextlib.ExitStack() as stack:
            folder = stack.enter_context(tempfile.TemporaryDirectory(dir="/tmp"))  # a socket's path must be short
            chosen = {**PINNED, "profile": "vhost", "interfaces": f"{folder}/port", "ipv4": f"{net}.1/24",
                      "idle": "busy", "huge_pages": "no", "run_dir": folder, **settings, **self.settings}
            flags = [f"--{key.replace('_', '-')}={value.strip('[]')}" for key, value in chosen.items()]
            pid = stack.enter_context(running_until(
                " ready: ", [program("slipringd"), "--config", "/dev/null", *flags], f"{folder}/node.log"))
            stack.enter_context(running_until("relaying", [
                "ip", "netns", "exec", client, program("bench/bench_tap"), "--lcores", f"0@{CLIENT_CPU}", "--no-huge",
                "-m", 96, "--no-pci", "--no-shconf", "--no-telemetry", "--iova-mode=va", "--vdev",
                f"net_virtio_user0,path={folder}/port,queue_size=1024", "--", TAP], f"{folder}/relay.log"))
            output("ip", "-n", client, "addr", "add", f"{net}.254/24", "dev", TAP)
            output("ip", "-n", client, "link", "set", TAP, "up")
            self.set_offloads("on")
            stack.callback(self.set_offloads, "off")
            yield Server(NODE, self.lab, f"{net}.1", RESP_PORT, pid)
