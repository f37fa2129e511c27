"""Nodes of one machine that start together share its huge pages."""
import rack


def test_two_nodes_with_large_tables_start_together():
    """Regression test: both nodes planned with the same free pages, and the second had none left for its table."""
    with rack.lab("hp", nodes=2, settings={"memory": "1G", "expected_item_size": "64"}) as lab:
        for node in ("n1", "n2"):
            assert lab.cli("-H", node, "ping", check=False).returncode == 0, lab.log(node)
