"""Options of the differential tests: what is compared, and how much of it."""
import os


def pytest_addoption(parser):
    group = parser.getgroup("differential")
    group.addoption("--target", metavar="HOST", help="a node that runs already, with the usual ports and "
                    "resp.non_atomic: all; default: the programs of this folder, "
                    "with one worker, with several, and two or three nodes")
    group.addoption("--seed", type=int, default=os.environ["TEST_SEED"], help="seed of the random conversations")
    group.addoption("--conversations", type=int, default=80, help="random conversations (about 100 commands each)")


def pytest_configure(config):
    config.addinivalue_line("markers", "of_a_node: not for a cluster")
