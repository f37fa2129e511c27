"""The software of test_clients_redis.py in a cluster with slots, and with scripts off, as SOFTWARE.md describes it."""
import contextlib

import pytest

import clients
import loopback
from test_clients_redis import CLIENTS, SPAN_SLOTS

PROGRAMS = {name: entry for name, entry in CLIENTS.items() if name not in ("first-words", "200-connections")}
# These have scripts that no node knows.
OWN_SCRIPTS = {"bullmq", "fastify-limiter", "laravel-limiters", "laravel-queue", "redis-py", "redis-py-hiredis",
               "symfony-lock"}


@contextlib.contextmanager
def three_nodes(**settings):
    with loopback.nodes(3, clients.settings(**{"resp.cluster": "off", **settings})) as lab:
        yield clients.End(lab, "node", lab.address())


@pytest.fixture(scope="module")
def default():
    with three_nodes() as end:
        yield end


@pytest.fixture(scope="module")
def plain_without_scripts():
    with three_nodes(**{"resp.non_atomic": "plain", "resp.scripts": "off"}) as end:
        yield end


def run(end, name):
    program, arguments, wanted = PROGRAMS[name]
    clients.have(*wanted)
    end.run("redis-cli", "-h", "H", "-p", "R", "flushall")
    end.program(program, "resp", *arguments)


@pytest.mark.parametrize("name", sorted({*PROGRAMS} - SPAN_SLOTS))
def test_with_default_settings(default, name):
    run(default, name)


@pytest.mark.parametrize("name", sorted({*PROGRAMS} - OWN_SCRIPTS))
def test_with_plain_transactions_and_scripts_off(plain_without_scripts, name):
    run(plain_without_scripts, name)
