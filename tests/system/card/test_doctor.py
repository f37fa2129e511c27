"""slipring doctor checks the lab's node from outside its network namespace, and checks configuration files."""
import json
import os
import subprocess

from nodes import BUILD

FINE, PROBLEMS, USAGE, UNREACHABLE = 0, 1, 2, 3


def doctor(*arguments, user=(), **environment):
    env = {k: v for k, v in os.environ.items() if not k.startswith("SLIPRING_")}
    done = subprocess.run([*user, os.path.join(BUILD, "slipring"), "doctor", "--json", *arguments], text=True,
                          capture_output=True, env={**env, **environment}, timeout=20)
    assert done.stdout, done.stderr
    return done.returncode, json.loads(done.stdout)


def found(report):
    return {check["check"]: check for check in report["checks"]}


def test_it_checks_the_running_node(lab):
    status, report = doctor(SLIPRING_RUN_DIR=f"/run/slipring-lab/{lab.name}")
    checks = found(report)
    assert (report["node"], report["running"]) == ("n1", True)
    assert status == (PROBLEMS if report["problems"] else FINE)
    assert (checks["link"]["device"], checks["link"]["result"]) == ("e0", "ok"), "must check e0 in the node's namespace"
    assert checks["port_drops"]["result"] in ("ok", "hint", "problem") and "frames" in checks["interface_drops"]["text"]
    assert "huge_pages" in checks


def test_without_root_it_names_what_root_would_see(lab):
    user = ("setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups")
    _, report = doctor(user=user, SLIPRING_RUN_DIR=f"/run/slipring-lab/{lab.name}")
    assert found(report)["port_drops"]["result"] == "unknown" and \
        "control socket" in found(report)["port_drops"]["text"]


def test_a_configuration_is_checked_before_its_node_runs(tmp_path):
    file = tmp_path / "n5.yaml"
    file.write_text(f"node_id: n5\nrun_dir: {tmp_path}\nipv4: 10.9.0.5/24\ninterfaces: [absent0]\n"
                    "memory: 50%\nexpected_item_size: 16\nsockets.insecure: true\n")
    status, report = doctor("--config", str(file))
    checks = found(report)
    assert status == PROBLEMS and (report["node"], report["running"]) == ("n5", False)
    assert (checks["link"]["device"], checks["link"]["result"]) == ("absent0", "problem")
    assert checks["huge_pages"]["result"] == "problem" and \
        checks["huge_pages"]["now"][0].startswith("sysctl -w vm.nr_hugepages=")


def test_a_configuration_error_is_reported_and_the_machine_is_still_checked(tmp_path):
    file = tmp_path / "bad.yaml"
    file.write_text("ipv4: 10.9.0.5/24\nworkerz: 2\n")
    status, report = doctor("--config", str(file))
    mistake = found(report)["configuration"]
    assert status == PROBLEMS and mistake["result"] == "problem" and "workerz" in mistake["text"]
    assert mistake["now"] == [f"slipringd --check-config --config {file}"]
    assert "huge_pages" in found(report)


def test_a_missing_file_or_node_is_an_error(tmp_path):
    status, answer = doctor("--config", str(tmp_path / "none.yaml"))
    assert status == USAGE and "none.yaml: No such file" in answer["error"]
    status, answer = doctor("-H", "n77", SLIPRING_RUN_DIR=str(tmp_path))
    assert status == UNREACHABLE and "n77.sock" in answer["error"]
