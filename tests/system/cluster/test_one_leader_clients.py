"""The software of test_clients_redis.py at a replica of a cluster with `writers: one`."""
import subprocess

import pytest

import clients
import local
from test_clients_redis import CLIENTS
from test_cluster_persistence import PATIENCE
from test_one_leader import OneLeader

PROGRAMS = {**CLIENTS,
            "first-words": ("connects.py", ["standalone"], []),
            "laravel-limiters": ("laravel_limiters.php", ["untagged"], CLIENTS["laravel-limiters"][2]),
            "symfony-tags": ("symfony_tags.php", [], ["php", "/usr/share/php/Symfony/Component/Cache"]),
            "redis-py-cache": ("redis_py_cache.py", [clients.REDIS_PY], [f"{clients.REDIS_PY}/redis"]),
            "rq": ("rq_jobs.py", [clients.RQ], [f"{clients.RQ}/rq"])}


@pytest.fixture(scope="module")
def cluster():
    with local.machine() as machine:
        made = OneLeader(machine, eviction="none", memory="128M", **{"cluster.gossip-interval": "500ms"})
        made.found()
        yield made


@pytest.mark.parametrize("name", PROGRAMS)
def test_client(cluster, name):
    program, arguments, wanted = PROGRAMS[name]
    clients.have(*wanted)
    cluster.ask("FLUSHALL")
    port = str(6378 + cluster.roles("replica")[0])
    done = subprocess.run([*clients.runner(program), cluster.machine.address, port, *arguments], text=True,
                          capture_output=True, timeout=PATIENCE)
    assert done.returncode == 0 and "ok " in done.stdout and "not ok" not in done.stdout, done.stdout + done.stderr
