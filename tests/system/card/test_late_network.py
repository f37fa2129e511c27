"""Under a service manager, a node waits for an address or an interface that comes late."""
import re
import time
from pathlib import Path

import pytest

from nodes import ROOT, ip

ADDRESS = "10.8.0.1"


@pytest.fixture(autouse=True)
def loopback(netns):
    """A namespace without any address lets a socket bind every address."""
    ip("-n", netns, "link", "set", "lo", "up")


@pytest.mark.parametrize("option", [f"--bind={ADDRESS}", f"--control.listen={ADDRESS}:7480", None])
def test_a_node_starts_when_the_network_comes(start, netns, tmp_path, option):
    tokens = tmp_path / "tokens"
    tokens.touch(0o600)
    tokens.write_text("operator admin a-token-that-is-long-enough\n")
    ip("-n", netns, "link", "set", "e0", "up" if option else "down")
    node = start("--interfaces=e0", "--sockets.insecure", "--control.insecure", f"--control.tokens-file={tokens}",
                 *filter(None, [option]), NOTIFY_SOCKET=str(tmp_path / "notify"))
    first = next(line for line in node.process.stderr if re.search("waiting|ready|ERROR", line))
    assert f"to bring up {ADDRESS if option else 'interface e0'}" in first
    ip("-n", netns, "addr", "add", f"{ADDRESS}/24", "dev", "e1")
    ip("-n", netns, "link", "set", "e0", "up")
    assert node.ready().stop() == 0


def test_starts_without_the_address_fail_too_slowly_for_systemd_to_give_up(start, tmp_path):
    unit = dict(re.findall(r"(?m)^(\w+)=(\d+)$", Path(ROOT, "scripts/slipring.service").read_text()))
    began = time.monotonic()
    node = start("--interfaces=e0", "--sockets.insecure", f"--bind={ADDRESS}", NOTIFY_SOCKET=str(tmp_path / "notify"))
    assert f"this machine does not have {ADDRESS}" in node.refused()
    assert (time.monotonic() - began) * int(unit["StartLimitBurst"]) > int(unit["StartLimitIntervalSec"])
