"""A card fails under a running node. The daemon is linked with failing_card.c, which raises a driver's events."""
import os
import socket

import pytest

import nodes
from nodes import netns, start, xdp_of  # noqa: F401 (fixtures)
from rack import wait_for

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")


@pytest.fixture
def fault(tmp_path, monkeypatch):
    monkeypatch.setattr(nodes, "DAEMON", os.path.join(nodes.BUILD, "tests/system/failing_card"))
    return tmp_path / "fault"


@pytest.mark.parametrize("event, reason", [
    ("reset", "the card needs a reset"),
    *((counter, "the card needs a reset after a bad descriptor") for counter in (
        "rx_q0_bad_desc_num", "rx_q0_bad_req_id", "rx_q0_bad_desc", "rx_q0_unknown_error", "tx_q0_bad_req_id",
        "tx_q0_prepare_ctx_err")),
    ("removed", "the card was removed"),
    ("not-recovered", "the driver could not recover the card from an error"),
])
def test_a_node_with_a_dead_card_ends_to_be_restarted(start, netns, fault, tmp_path, event, reason):  # noqa: F811
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(tmp_path / "notify"))
        manager.settimeout(5)
        node = start("--interfaces", "e0", CARD_FAULT=str(fault), NOTIFY_SOCKET=str(tmp_path / "notify")).ready()
        assert node.get("/healthz")["status"] == "ok"
        fault.write_text(event)
        log = node.process.communicate(timeout=10)[1]
        assert node.process.returncode == 5, log
        assert f" ERROR n1 interface e0: {reason};" in log
        assert f"STATUS=interface e0: {reason}" in (manager.recv(1000).decode() for _ in range(10))
    assert xdp_of(netns) is None


def test_counters_that_the_driver_lacks_do_not_hide_the_others(start, fault):  # noqa: F811
    node = start("--interfaces", "e0", CARD_FAULT=str(fault), CARD_OF_22_11="yes").ready()
    fault.write_text("tx_q0_prepare_ctx_err")
    assert "a reset after a bad descriptor" in node.process.communicate(timeout=10)[1]


def test_a_node_is_unready_while_the_driver_recovers_its_card(start, fault):  # noqa: F811
    node = start("--interfaces", "e0", CARD_FAULT=str(fault)).ready()
    fault.write_text("recovering")
    wait_for(lambda: node.get("/readyz")["reasons"] == ["interface e0: link down"], 5, "an unready node")
    fault.write_text("recovered")
    wait_for(lambda: node.get("/readyz")["status"] == "ready", 5, "a ready node")
    assert node.stop() == 0


def test_a_reset_that_configuring_the_card_causes_is_no_failure(start, fault):  # noqa: F811
    node = start("--interfaces", "e0", CARD_FAULT=str(fault), CARD_RESETS_FOR_QUEUES="yes").ready()
    assert node.get("/readyz")["status"] == "ready"
    assert node.stop() == 0
