"""The chart against a real API server, and its pods' commands and probes in containers of the image."""
import base64
import json
import os
import secrets
import signal
import subprocess

import pytest
import redis

from sandbox import NET, run, wait_for
from validators import CHART, VARIANTS, find, helm, pod_environment, pod_spec, render, tool


@pytest.fixture(scope="class")
def kubeconfig(private_network, tmp_path_factory):
    """An API server without nodes, whose default namespace warns of pods that are not restricted."""
    folder, token = tmp_path_factory.mktemp("kubernetes"), secrets.token_hex(16)
    (folder / "tokens.csv").write_text(f"{token},admin,1,system:masters\n")
    (folder / "config").write_text(json.dumps({
        "current-context": "test", "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        "users": [{"name": "test", "user": {"token": token}}],
        "clusters": [{"name": "test", "cluster": {"server": "https://127.0.0.1:6443", "tls-server-name": "kubernetes",
                                                  "certificate-authority": f"{folder}/certs/apiserver.crt"}}]}))
    run("openssl", "genrsa", "-out", folder / "key", "2048")
    run("ip", "address", "add", "10.55.9.1/32", "dev", "lo")  # the server refuses to advertise a loopback address
    commands = [[find("etcd"), "--data-dir=etcd"], [
        find("kube-apiserver"), "--etcd-servers=http://127.0.0.1:2379", "--bind-address=127.0.0.1",
        "--advertise-address=10.55.9.1", "--cert-dir=certs", "--token-auth-file=tokens.csv",
        "--service-account-key-file=key", "--service-account-signing-key-file=key",
        "--service-account-issuer=https://localhost", "--service-cluster-ip-range=10.55.10.0/24"]]
    with open(folder / "log", "w") as log:
        servers = [subprocess.Popen(command, cwd=folder, stdout=log, stderr=log) for command in commands]
    try:
        label = ("kubectl", "label", "namespace", "default", "pod-security.kubernetes.io/warn=restricted")
        wait_for(lambda: tool(*label, kubeconfig=folder / "config", check=False).returncode == 0, "the API server")
        yield folder / "config"
    finally:
        for server in servers:
            server.kill()
            server.wait()


class TestApiServer:
    @pytest.mark.parametrize("variant", VARIANTS)
    def test_objects_are_valid_and_restricted_without_sriov(self, kubeconfig, variant):
        text = helm("template", "dry", CHART, values=VARIANTS[variant]).stdout
        done = tool("kubectl", "apply", "--dry-run=server", "--validate=strict", "-f", "-", stdin=text,
                    kubeconfig=kubeconfig)
        if variant == "sriov":
            assert done.stderr.startswith("Warning: would violate PodSecurity") and done.stderr.count("\n") == 1
        else:
            assert not done.stderr

    def test_an_upgrade_keeps_the_generated_secrets(self, kubeconfig):
        def upgrade(values):
            helm("upgrade", "--install", "cache", CHART, values=values, kubeconfig=kubeconfig)
            done = tool("kubectl", "get", "secret,statefulset", "cache-slipring", "-o", "json", kubeconfig=kubeconfig)
            secret, statefulset = json.loads(done.stdout)["items"]
            return secret["data"], statefulset["spec"]["template"]

        data, template = upgrade({})
        assert upgrade({"replicas": 5}) == (data, template)  # scaling restarts no pod
        for values in ({"memory": "128M"}, {"auth": {"password": "new"}}):
            new_data, new_template = upgrade(values)
            assert new_template != template and new_data["cluster.key"] == data["cluster.key"]
        assert base64.b64decode(new_data["redis-password"]) == b"new"


class StatefulSet:
    """Acts as the kubelet: provides volumes, variables, a new address for each pod, and probes."""

    def __init__(self, sandbox, values, given=None):
        self.given = given or {}  # the files of Secrets that the chart does not make, by name
        self.sandbox, self.objects, self.started = sandbox, render({"memory": "64M", **values}), 0
        self.spec = pod_spec(self.objects)
        self.container = self.spec["containers"][0]
        self.readiness = self.container["readinessProbe"]["exec"]["command"]
        self.secrets = {name: base64.b64decode(data) for name, data in self.objects["Secret"]["data"].items()}

    def volume(self, pod, mount):
        source = next((it for it in self.spec["volumes"] if it["name"] == mount["name"]), None)  # None: the claim
        folder = self.sandbox.folder / f"{pod}-{mount['name']}-{self.started if source else 'claim'}"
        folder.mkdir(exist_ok=True)
        files, mode = {}, 0o644
        if source and "secret" in source:
            files, mode = self.given.get(source["secret"]["secretName"], self.secrets), source["secret"]["defaultMode"]
        elif source and "configMap" in source:
            files = {name: text.encode() for name, text in self.objects["ConfigMap"]["data"].items()}
        for name, data in files.items():
            (folder / name).write_bytes(data)
            (folder / name).chmod(mode)
        folder.chmod(0o2777 if source else 0o2775)
        for path in (folder, *(folder / name for name in files)):
            os.chown(path, 0, self.spec["securityContext"]["fsGroup"])
        return f"{folder}:{mount['mountPath']}" + ":ro" * mount.get("readOnly", False)

    def start(self, ordinal, revision):
        self.started += 1
        statefulset = self.objects["StatefulSet"]
        name = f"{statefulset['metadata']['name']}-{ordinal}"
        volumes = [self.volume(name, mount) for mount in self.container["volumeMounts"]]
        # The root file system is read-only, and /tmp is where the user could write otherwise.
        volumes.append(self.volume(name, {"name": "tmp", "mountPath": "/tmp", "readOnly": True}))
        environment = pod_environment(self.objects, name, f"{NET}.{self.started}", revision)
        return self.sandbox.container(name, self.started, entrypoint=self.container["command"], volumes=volumes,
                                      environment=environment,
                                      alias=f"{name}.{statefulset['spec']['serviceName']}").start(late_name=True)

    def start_all(self, revision):
        pods = [self.start(ordinal, revision) for ordinal in range(self.objects["StatefulSet"]["spec"]["replicas"])]
        return [pod.wait_until(*self.readiness) for pod in pods]

    def client(self, pod, port=6379):
        return redis.Redis(pod.spec["address"], port, password=self.secrets["redis-password"], decode_responses=True)


def test_users_come_from_a_secret(sandbox):
    chart = StatefulSet(sandbox, {"replicas": 1, "replicationFactor": 1, "auth": {"usersSecret": "teams"}},
                        {"teams": {"users.acl": b"user app on >secret ~app:* +@all\n"}})
    pod, = chart.start_all("first")
    with redis.Redis.from_url(f"redis://app:secret@{pod.spec['address']}") as app, chart.client(pod) as default:
        assert app.set("app:key", "v") and default.get("app:key") == "v"
        with pytest.raises(redis.exceptions.NoPermissionError):
            app.get("other")
    with pytest.raises(redis.AuthenticationError):
        redis.Redis(pod.spec["address"]).get("app:key")


def test_a_rolling_update_and_scaling_keep_all_keys(sandbox):
    chart = StatefulSet(sandbox, {})
    pods = chart.start_all("first")
    assert pods[0].execute(*chart.container["livenessProbe"]["exec"]["command"]).returncode == 0
    with pytest.raises(redis.AuthenticationError):
        redis.Redis(pods[0].spec["address"]).get("key")
    items = {f"key{i}": f"{i:01000}" for i in range(5000)}
    with chart.client(pods[0]) as client, client.pipeline(transaction=False) as pipeline:
        for key, value in items.items():
            pipeline.set(key, value)
        pipeline.execute()
    for ordinal in (2, 1, 0):
        assert pods[ordinal].stop() == 0
        pods[ordinal] = chart.start(ordinal, "second").wait_until(*chart.readiness)
    fourth = chart.start(3, "second").wait_until(*chart.readiness)
    assert fourth.execute("slipring", "leave").returncode == 0
    pods[0].wait_until("slipring", "status", "--wait", "--timeout", "1s")
    assert fourth.stop() == 0
    with chart.client(pods[1]) as client, client.pipeline(transaction=False) as pipeline:
        for key in items:
            pipeline.get(key)
        assert pipeline.execute() == list(items.values())


def test_only_an_updated_pod_waits_for_full_replication(sandbox):
    chart = StatefulSet(sandbox, {"replicas": 5, "config": {"cluster": {"dead_node_removal_enabled": False}}})
    pods = chart.start_all("first")
    pods[0].stop(signal.SIGKILL)
    pods[4].stop()
    updated = chart.start(4, "second").wait_until("slipring-health", "readyz")
    done = updated.execute(*chart.readiness)
    assert done.returncode == 1 and "timed out" in done.stdout

    # Pods that run, or that restart in their revision, stay in the Service meanwhile.
    pods[1].wait_until(*chart.readiness)
    pods[3].stop(signal.SIGKILL)
    chart.start(3, "first").wait_until(*chart.readiness)

    chart.start(0, "first")
    updated.wait_until(*chart.readiness)


def test_a_single_pod_serves_http(sandbox):
    chart = StatefulSet(sandbox, {**VARIANTS["single"], "http": {"enabled": True, "insecure": True}})
    pod, = chart.start_all("first")
    assert chart.client(pod, 6000).set("key", "value")
    token = chart.secrets["tokens"].split()[2].decode()
    assert run("curl", "-sS", "-H", f"Authorization: Bearer {token}", "-H", "Host: cache-slipring.default.svc",
               f"http://{pod.spec['address']}:7480/v1/cache/key") == "value"
