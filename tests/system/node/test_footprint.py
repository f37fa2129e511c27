"""A socket node is a small process that answers soon after its start. These tests need no root."""
import os
import sys

import pytest

from nodes import DAEMON, ROOT

sys.path.append(os.path.join(ROOT, "bench"))
from footprint_nodes import running  # noqa: E402


@pytest.mark.parametrize("count", (1, 3))
def test_an_idle_node_is_resident_with_at_most_40_mb(count):
    with running(DAEMON, count) as nodes:
        for node in nodes:
            node.start_ms()
            if count > 1:
                node.wait_for_replication()
        assert max(node.megabytes() for node in nodes) <= 40


@pytest.mark.timed
def test_a_node_answers_soon_after_its_start():
    """Excluding run queue time, the best start may add 100 ms to the 100 ms in which EAL measures the clock."""
    times_ms = []
    for _ in range(30):
        with running(DAEMON, 1) as (node,):
            times_ms.append(node.start_ms() - node.queued_ms())
        if times_ms[-1] < 200:
            return
    pytest.fail(f"ms from exec to the first PONG: {times_ms}")
