"""Options of the differential tests: what is compared, and how much of it."""
import os
import zlib

import pytest

import conversations
import resp_ends


def pytest_addoption(parser):
    group = parser.getgroup("differential")
    group.addoption("--target", metavar="HOST", help="a node that runs already, with the usual ports and "
                    "resp.non_atomic: plain; default: the programs of this folder, "
                    "with one worker, with several, and two or three nodes")
    group.addoption("--replicas", type=int, default=0, help="the target belongs to a cluster with one leader and this "
                    "many replicas, and does not lead")
    group.addoption("--seed", type=int, default=os.environ["TEST_SEED"], help="seed of the random conversations")
    group.addoption("--conversations", type=int, default=12 if os.environ.get("TEST_LONG") == "no" else 80,
                    help="random conversations (about 100 commands each)")
    group.addoption("--database", type=int, help="the database of Redis connections; default: 0 or 1 for each file, "
                    "by the seed")


def pytest_itemcollected(item):
    """Input in small portions is slow, and the unit tests divide theirs too. second_node resembles first_node."""
    if {"portions_of_7", "small_portions", "first_node"} & set(item.name.partition("[")[2].rstrip("]").split("-")):
        item.add_marker(pytest.mark.long)


def pytest_runtest_setup(item):
    if resp_ends.TINY_PAGES and item.get_closest_marker("flat"):
        pytest.skip("is about collections without pages")
    if item.get_closest_marker("redis_7_4") and resp_ends.redis_program()[1] != (7, 4):
        pytest.skip("needs Redis 7.4, which scripts/deps test installs with micromamba")
    chosen = item.config.getoption("--database")
    by_seed = (zlib.crc32(item.path.name.encode()) + item.config.getoption("--seed")) % 2
    resp_ends.database = by_seed if chosen is None else chosen


def pytest_configure(config):
    resp_ends.replicas = config.getoption("--replicas")
    conversations.at_replica = resp_ends.replicas > 0
    config.addinivalue_line("markers", "of_a_node: not for a cluster")
    config.addinivalue_line("markers", "redis_7_4: Redis 7.0 answers otherwise")
    config.addinivalue_line("markers", "flat: not with SLIPRING_TEST_PAGE_SIZE")
