"""The image by itself, and the five nodes of compose.yaml."""
import os
import pathlib
import signal
import socket
import subprocess
import sys

import pytest
import redis

from sandbox import ROOT, image_config, wait_for
from validators import WITH_SENTINEL, compose_services


def start_single(sandbox, **spec):
    """Like `docker run -p 6379:6379 IMAGE`."""
    node = sandbox.container("single", 1, **spec).start()
    sandbox.publish(node, [(6379, 6379)])
    return node.wait_healthy()


def test_a_plain_run_needs_the_password_that_it_generated(sandbox):
    node = start_single(sandbox)
    hint = next(line.split() for line in node.log_file.read_text().splitlines() if "docker exec single" in line)
    password = node.execute(*hint[3:]).stdout
    assert len(password) == 32 and password not in node.log_file.read_text()
    with pytest.raises(redis.AuthenticationError):
        redis.Redis("127.0.0.1").get("key")
    assert redis.Redis("127.0.0.1", password=password).set("key", "value")
    for port in (11211, 7480):
        with pytest.raises(redis.ConnectionError, match="refused"):
            redis.Redis(node.spec["address"], port).ping()
    assert node.execute("slipring", "stats").returncode == 0

    assert node.stop() == 0
    assert node.execute(*image_config()["Healthcheck"]["Test"][1:], network=False).returncode == 1
    node.start().wait_healthy()
    assert redis.Redis("127.0.0.1", password=password).ping()


def test_the_command_line_of_redis_works(sandbox):
    node = start_single(sandbox, command=["redis-server", "--requirepass", "given", "--appendonly", "yes",
                                          "--maxmemory", "64mb"])
    assert "docker exec" not in node.log_file.read_text()
    assert redis.Redis("127.0.0.1", password="given").set("key", "value")
    assert node.execute("slipring", "export", "--rdb", "--node", "redis://:given@127.0.0.1",
                        "/data/out.rdb").stdout.startswith("1 exported")
    assert "manifest" in node.execute("ls", "/data/n1.data").stdout


def test_the_image_trusts_public_authorities(sandbox):
    """`slipring migrate rediss://` needs them for a provider's server."""
    done = sandbox.container("idle", 1).execute("grep", "-c", "BEGIN CERTIFICATE", "/etc/ssl/certs/ca-certificates.crt",
                                                network=False)
    assert int(done.stdout) > 100


def test_the_daemon_has_no_privileges(sandbox):
    status = pathlib.Path(f"/proc/{start_single(sandbox).daemon()}/status").read_text()
    for line in ("Uid:\t10001\t10001", "CapEff:\t0000000000000000", "CapPrm:\t0000000000000000", "Seccomp:\t2"):
        assert line in status


def start_compose(sandbox, *options):
    """Like `docker compose up -d --wait`."""
    def create(name, number, service):
        volumes = [sandbox.volume(it["source"], it["target"]) + ":ro" * it.get("read_only", False)
                   for it in service["volumes"]]
        return sandbox.container(name, number, command=service["command"] or (), entrypoint=service["entrypoint"],
                                 environment=service.get("environment"), volumes=volumes)

    services = compose_services(*options)
    setup = create("setup", 100, services.pop("setup"))
    done = setup.execute(*setup.spec["command"], network=False)
    assert done.returncode == 0, done.stdout
    nodes = [create(name, number, service) for number, (name, service) in enumerate(services.items(), 1)]
    for node in nodes:
        sandbox.publish(node.start(), [(it["published"], it["target"]) for it in services[node.name]["ports"]])
    for node in nodes:
        node.wait_healthy()
    nodes[0].wait_until("slipring", "status", "--wait", "--timeout", "1s")
    return nodes


def test_the_compose_cluster_passes_the_scripts_of_test_cluster(sandbox):
    start_compose(sandbox)
    compose = f"{sys.executable} -B {ROOT}/tests/container/compose_command.py {sandbox.folder}"
    environment = {name: os.environ[name] for name in ("PATH", "CONTAINERS_STORAGE_CONF", "BUILDAH_ISOLATION")}
    for script in ("10-cluster-api.sh", "20-cluster-resilience.sh"):
        print(f"\n== {script}", flush=True)
        subprocess.run([ROOT / "scripts/tests" / script], env={**environment, "COMPOSE": compose},
                       check=True, timeout=300)


def test_a_client_on_the_host_follows_the_sentinels_of_compose(sandbox):
    nodes = start_compose(sandbox, *WITH_SENTINEL)
    sentinels = redis.Sentinel([("127.0.0.1", 26379 + i) for i in range(5)], socket_timeout=2)
    master = sentinels.master_for("mymaster")
    assert master.set("key", "kept")
    former = sentinels.discover_master("mymaster")
    nodes[former[1] - 6379].stop(signal.SIGKILL)
    wait_for(lambda: sentinels.discover_master("mymaster") != former, "a failover", 30)
    assert sentinels.master_for("mymaster").get("key") == b"kept"


def test_clients_on_the_host_reach_the_compose_cluster(sandbox):
    nodes = start_compose(sandbox)
    cluster = redis.RedisCluster("127.0.0.1", 6379)
    published = {("127.0.0.1", first + i) for first in (6379, 7379) for i in range(5)}
    assert {(it.host, it.port) for it in cluster.get_nodes()} <= published
    assert {it.port for it in cluster.get_primaries()} == set(range(7379, 7384))
    keys = [f"key{i}" for i in range(100)]
    for key in keys:
        assert cluster.set(key, key)
    for i in range(5):
        assert redis.Redis("127.0.0.1", 6379 + i, decode_responses=True).mget(keys) == keys
        with socket.create_connection(("127.0.0.1", 11211 + i), 10) as memcached:
            memcached.sendall(b"get key7\r\n")
            assert memcached.makefile("rb").readline() == b"VALUE key7 0 4\r\n"
    assert nodes[0].execute("slipring", "-H", "n3", "get", "key7").stdout.strip() == "key7"

    # `docker compose down` and `up`: all nodes stop at once, and start again with their volumes.
    for node in nodes:
        os.kill(node.daemon(), signal.SIGTERM)
    wait_for(lambda: all(node.process.poll() is not None for node in nodes), "the end within stop_grace_period", 30)
    assert [node.stop() for node in nodes] == [0] * 5
    for node in nodes:
        node.start()
    for node in nodes:
        node.wait_healthy()
    assert redis.Redis("127.0.0.1", decode_responses=True).mget(keys) == keys
    assert redis.Redis("127.0.0.1").set("key", "value")
