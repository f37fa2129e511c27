"""The files of scripts/container agree with the daemon and pass their validators. No image or network is needed."""
import os
import re
import subprocess

import pytest
import yaml

from validators import (CHART, FILES, ROOT, SRIOV, VARIANTS, WITH_SENTINEL, compose_services, helm, pod_environment,
                        pod_spec, render)

DAEMON = ROOT / os.environ.get("SLIPRING_BUILD", "build/release") / "slipringd"


@pytest.fixture
def settings_of(tmp_path):
    """Runs a container's command with a slipringd that prints its settings instead of starting."""
    (tmp_path / "slipringd").write_text(f'#!/bin/sh\nexec "{DAEMON}" --print-config "$@"\n')
    (tmp_path / "slipringd").chmod(0o755)
    (tmp_path / "empty.yaml").write_text("log_level: info\n")  # instead of this machine's /etc/slipring/slipring.yaml
    image = {"PATH": f"{tmp_path}:{FILES}:/usr/bin:/bin", "SLIPRING_RUN_DIR": "/run/slipring",
             "SLIPRING_STATE_DIR": str(tmp_path), "SLIPRING_CONFIG": str(tmp_path / "empty.yaml")}

    def run(*command, **environment):
        done = subprocess.run(command, env={**image, **environment}, text=True, capture_output=True, timeout=60)
        assert done.returncode == 0 and "is not a setting" not in done.stderr, done.stderr
        return yaml.load(done.stdout, yaml.BaseLoader)

    return run


def test_the_entry_point_generates_a_password_once(settings_of, tmp_path):
    settings, file = settings_of("slipring-entrypoint"), tmp_path / "password"
    assert settings["sockets"]["bind"] == ["0.0.0.0"] and settings["sockets"]["insecure"] == "false"
    assert settings["resp"]["password_file"] == str(file) and file.stat().st_mode & 0o777 == 0o600
    password = file.read_text()
    file.chmod(0o660)  # as a mount with fsGroup does
    settings_of("slipring-entrypoint", "slipringd")
    assert file.stat().st_mode & 0o777 == 0o600
    assert re.fullmatch("[0-9a-f]{32}", password) and file.read_text() == password


def test_the_entry_point_takes_a_password_from_the_environment(settings_of, tmp_path_factory):
    folder = tmp_path_factory.mktemp("run")
    settings = settings_of("slipring-entrypoint", SLIPRING_PASSWORD="a $b", SLIPRING_RUN_DIR=str(folder))
    assert settings["resp"]["password_file"] == f"{folder}/password" and (folder / "password").read_text() == "a $b\n"


@pytest.mark.parametrize("given, bind, password_file", [
    ("sockets: {insecure: true}", ["0.0.0.0"], ""),
    ("resp: {password_file: /mine}", ["0.0.0.0"], "/mine"),
    ("sockets: {bind: [127.0.0.1]}", ["127.0.0.1"], ""),
    ("auth: {open: [resp]}", ["0.0.0.0"], ""),
    ("interfaces: [eth1]\nipv4: 192.0.2.1/24\nsockets.insecure: true", [], "")])
def test_the_entry_point_keeps_what_a_file_sets(settings_of, tmp_path, given, bind, password_file):
    (tmp_path / "given.yaml").write_text(given + "\ntcp: {stop_timeout: 20s}\n")
    settings = settings_of("slipring-entrypoint", "--config", tmp_path / "given.yaml")
    assert (settings["sockets"]["bind"], settings["resp"]["password_file"]) == (bind, password_file)
    assert settings["tcp"]["stop_timeout"] == "20s" and not (tmp_path / "password").exists()


def test_as_redis_the_entry_point_keeps_the_data_in_its_volume_unless_the_node_has_older_data(settings_of, tmp_path):
    script = (FILES / "slipring-entrypoint").read_text().replace("/var/lib/slipring", str(tmp_path))

    def state_dir(*command, **environment):
        return settings_of("sh", "-c", script, "entrypoint", *command, **environment)["state_dir"]

    assert state_dir("redis-server") == state_dir("valkey-server", "--appendonly", "yes") == "/data"
    assert state_dir("--save", "60", "1") == "/data" and state_dir("redis-server", "--dir", "/mine") == "/mine"
    assert state_dir("slipringd") == state_dir("--persistence.mode", "batch") == str(tmp_path)
    assert state_dir("redis-server", SLIPRING_STATE_DIR=f"{tmp_path}/") == f"{tmp_path}/"
    (tmp_path / "n1.data").mkdir()
    (tmp_path / "n1.data/manifest").touch()
    assert state_dir("redis-server", "--appendonly", "yes") == str(tmp_path)
    assert state_dir("redis-server", "--node-id", "n2") == "/data"


def test_compose_publishes_the_ports_that_its_nodes_listen_on(settings_of):
    services = yaml.safe_load((FILES / "compose.yaml").read_text())["services"]
    for i in range(1, 6):
        service = services[f"n{i}"]
        environment = {name: re.sub(r"\$\{\w+-(.*)\}", r"\1", value) for name, value in service["environment"].items()}
        settings = settings_of("slipring-entrypoint", **environment)
        assert settings["node_id"] == settings["cluster"]["gossip_addr"] == service["hostname"] == f"n{i}"
        assert settings["persistence"]["mode"] == "batch" and f"n{i}:/var/lib/slipring" in service["volumes"]
        http, resp = settings["control"]["listen"].split(":")[1], settings["resp"]
        assert service["ports"] == [f"{settings['cluster']['client_host']}:{pair}" for pair in (
            f"808{i}:{http}", f"908{i}:{http}", f"{resp['port']}:{resp['port']}",
            f"{resp['cluster_port']}:{resp['cluster_port']}", f"1121{i}:{settings['memcached']['port']}")]


def test_one_variable_gives_compose_one_leader(settings_of):
    for name, service in yaml.safe_load((FILES / "compose.yaml").read_text())["services"].items():
        if name != "setup":
            given = {"WRITERS": "one"}
            environment = {key: re.sub(r"\$\{(\w+)-(.*)\}", lambda found: given.get(*found.groups()), value)
                           for key, value in service["environment"].items()}
            settings = settings_of("slipring-entrypoint", **environment)
            assert (settings["writers"], settings["resp"]["cluster"]) == ("one", "off")


def test_compose_publishes_the_addresses_that_sentinel_names(settings_of):
    for name, service in compose_services(*WITH_SENTINEL).items():
        if name != "setup":
            settings = settings_of("slipring-entrypoint", **service["environment"])
            resp, host = settings["resp"], settings["cluster"]["client_host"]
            published = {(port["host_ip"], port["published"], str(port["target"])) for port in service["ports"]}
            assert (settings["writers"], resp["cluster"]) == ("one", "sentinel")
            assert {(host, port, port) for port in (resp["port"], resp["cluster_port"])} <= published


def test_compose_accepts_the_file_from_the_top_of_the_checkout():
    services = compose_services()
    assert sorted(services) == ["n1", "n2", "n3", "n4", "n5", "setup"]
    build = services["setup"]["build"]
    assert build["context"] == str(ROOT) and (ROOT / build["dockerfile"]).is_file()
    assert {port["host_ip"] for service in services.values() for port in service.get("ports", ())} == {"127.0.0.1"}


@pytest.mark.parametrize("engine", ("docker", "podman", "buildah"))
def test_make_image_builds_the_image_that_the_chart_names(engine):
    environment = {"PATH": os.environ["PATH"]}
    command = subprocess.run(["make", "-n", "image", f"ENGINE={engine}"], cwd=ROOT, env=environment, text=True,
                             capture_output=True, check=True).stdout
    name = yaml.safe_load((CHART / "values.yaml").read_text())["image"]["repository"]
    version = yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"]
    assert command.startswith(f"{engine} build ") and f"-t {name}:{version} " in command
    assert ("--format docker" in command) == (engine != "docker")


@pytest.mark.parametrize("variant", VARIANTS)
def test_the_chart_passes_lint_and_the_daemon_accepts_its_settings(variant, settings_of, tmp_path):
    helm("lint", "--strict", CHART, values=VARIANTS[variant])
    objects = render(VARIANTS[variant], release="a-release-whose-name-is-as-long-as-helm-allows-it-now")
    (tmp_path / "chart.yaml").write_text(objects["ConfigMap"]["data"]["slipring.yaml"])
    name = objects["StatefulSet"]["metadata"]["name"] + "-2"
    environment = {**pod_environment(objects, name, "192.0.2.7", "1", zone="z" * 63),
                   "SLIPRING_CONFIG": str(tmp_path / "chart.yaml"), "PCIDEVICE_EXAMPLE_ORG_SRIOV_VFIO": "0000:03:02.1"}
    settings = settings_of(*pod_spec(objects)["containers"][0]["command"], **environment)
    assert settings["node_id"] == name and settings["sockets"]["bind"] == ["192.0.2.7", "127.0.0.1"]
    assert (settings["writers"], settings["resp"]["cluster"]) == {
        "one_leader": ("one", "off"), "sentinel": ("one", "sentinel")}.get(variant, ("auto", "forward"))
    assert settings["cluster"]["rack"] == {"zone_label": "z" * 63, "zone_list": "007"}.get(variant, "")
    if variant == "sentinel":
        ports = {port["name"]: str(port["containerPort"]) for port in pod_spec(objects)["containers"][0]["ports"]}
        assert [ports["sentinel"], ports["sentinel-tls"], "jobs"] == [
            settings["resp"][key] for key in ("cluster_port", "tls_cluster_port", "sentinel_name")]
    assert settings["persistence"]["mode"] == ("batch" if variant == "durable" else "off")
    if variant == "durable":  # lowering `replicas` must not leave keys a copy short for long
        assert settings["cluster"]["restart_delay"] == settings["cluster"]["dead_delay"] == "10s"
    assert pod_spec(objects)["containers"][0]["lifecycle"]["preStop"]["exec"]["command"] == ["sleep", "10"]
    if variant == "tls":
        mounts = {mount["name"]: mount["mountPath"] for mount in pod_spec(objects)["containers"][0]["volumeMounts"]}
        folder, = (mounts[volume["name"]] for volume in pod_spec(objects)["volumes"]
                   if volume.get("secret", {}).get("secretName") == "for-clients")
        assert [settings["tls"][key] for key in ("cert", "key", "client_ca", "watch", "only")] == [
            f"{folder}/tls.crt", f"{folder}/tls.key", f"{folder}/ca.crt", "true", "true"]
        assert settings["cluster"]["client_host"] == f"{name}.{objects['Service']['metadata']['name']}.default.svc"
        assert {str(port["containerPort"]) for port in pod_spec(objects)["containers"][0]["ports"]} == {
            settings["resp"]["tls_port"], settings["memcached"]["tls_port"], "7480"}
    if variant == "sriov":
        assert (settings["ipv4"], settings["interfaces"]) == ("10.56.0.3/24", ["0000:03:02.1"])
        assert settings["cluster"]["seed_nodes"] == ["10.56.0.1", "10.56.0.2", "10.56.0.3"]


def test_a_pod_without_its_zone_label_does_not_start():
    objects = render(VARIANTS["zone_label"])
    done = subprocess.run(pod_spec(objects)["containers"][0]["command"], text=True, capture_output=True,
                          env=pod_environment(objects, "cache-slipring-0", "192.0.2.7", "1"))
    assert done.returncode == 2 and "name the zones in racks.list" in done.stderr
    assert not {"Role", "ClusterRole", "ServiceAccount"} & set(objects)


@pytest.mark.parametrize("values, message", [
    ({"racks": {"list": ["a", "b"]}}, "a zone for each of the 3 replicas"),
    ({"racks": {"list": ["a", "b", "c'; reboot"]}}, "racks"),
    ({"racks": {"fromZoneLabel": True, "list": ["a", "b", "c"]}}, "set only one of racks"),
    ({"racks": {"fromZoneLabel": True}, "config": {"cluster": {"rack": "a"}}}, "set only one of racks"),
    ({"replicas": 2, "replicationFactor": 2}, "needs at least 3 replicas"),
    ({"sentinel": {"enabled": True}}, "needs writers=one"),
    ({"http": {"enabled": True}}, "http.enabled needs http.tlsSecret"),
    ({"tls": {"clientCertificates": True}}, "needs tls.secret"),
    ({"auth": {"password": "a", "existingSecret": "b"}}, "set only one"),
    ({**SRIOV, "replicas": 4}, "an address for each of the 4 replicas"),
    ({"persistence": {"mode": "sometimes"}}, "mode"),
    ({"replicaCount": 5}, "replicaCount")])
def test_the_chart_explains_wrong_values(values, message):
    done = helm("template", CHART, values=values, check=False)
    assert done.returncode == 1 and message in done.stderr
