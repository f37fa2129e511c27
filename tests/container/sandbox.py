"""Runs the image without a container engine: `buildah run` in network namespaces on a bridge.

A container has the image's user, environment and entry point, no capabilities, and Buildah's seccomp profile. A hosts
file replaces DNS and lists only running containers. All state is in a folder, so any process can act on it.
scripts/container/check provides the image and a private network.
"""
import contextlib
import json
import os
import pathlib
import signal
import subprocess
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
IMAGE = os.environ.get("SLIPRING_IMAGE")
NET = "10.55.0"


def run(*command):
    done = subprocess.run(command, text=True, capture_output=True, timeout=120)
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout.strip()


def wait_for(condition, what, seconds=60):
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, f"not within {seconds} s: {what}"
        time.sleep(0.1)


def image_config():
    return json.loads(run("buildah", "inspect", "--type", "image", IMAGE))["Docker"]["config"]


class Container:
    def __init__(self, folder, name):
        self.folder, self.name = pathlib.Path(folder), name
        self.spec_file, self.log_file = self.folder / f"{name}.json", self.folder / f"{name}.log"
        self.process = None

    @property
    def spec(self):
        return json.loads(self.spec_file.read_text())

    def create(self, address, command=(), environment=None, volumes=(), entrypoint=None, alias=None):
        """`volumes` are FOLDER:TARGET[:ro]; `alias` is the name by which others find the container."""
        entrypoint = entrypoint or image_config()["Entrypoint"]
        self.spec_file.write_text(json.dumps({
            "id": run("buildah", "from", "--pull-never", IMAGE), "address": address, "alias": alias or self.name,
            "command": [*entrypoint, *command], "environment": environment or {}, "volumes": list(volumes)}))
        return self

    def command(self, command, network=True):
        spec = self.spec
        options = [f"--env={name}={value}" for name, value in spec["environment"].items()]
        options += [f"--volume={it}" for it in (*spec["volumes"], f"{self.folder}/hosts:/etc/hosts:ro")]
        enter = ["nsenter", f"--net=/run/netns/{self.name}"] if network else ["unshare", "--net"]
        return [*enter, "buildah", "run", "--network=host", "--no-hosts", "--cap-drop=all", f"--hostname={self.name}",
                *options, spec["id"], "--", *command]

    def execute(self, *command, network=True):
        return subprocess.run(self.command(command, network), stdin=subprocess.DEVNULL, text=True, timeout=60,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def start(self, late_name=False):
        """With `late_name` the container's name has no address until the daemon runs, as is usual for a pod."""
        address = self.spec["address"]
        port = "port" + address.split(".")[-1]
        run("ip", "netns", "add", self.name)
        run("ip", "link", "add", port, "up", "master", "bridge0", "type", "veth", "peer", "eth0", "netns", self.name)
        run("ip", "-n", self.name, "address", "add", f"{address}/24", "dev", "eth0")
        for device in ("lo", "eth0"):
            run("ip", "-n", self.name, "link", "set", device, "up")
        if not late_name:
            write_hosts(self.folder)
        with open(self.log_file, "w") as log:
            self.process = subprocess.Popen(self.command(self.spec["command"]), stdin=subprocess.DEVNULL, stdout=log,
                                            stderr=log)
        if late_name:
            self.wait_until("slipring-health", "healthz")
            write_hosts(self.folder)
        return self

    def is_running(self):
        return os.path.exists(f"/run/netns/{self.name}")

    def pids(self):
        return [int(pid) for pid in run("ip", "netns", "pids", self.name).split()]

    def daemon(self):
        for pid in self.pids():
            with contextlib.suppress(OSError):
                if pathlib.Path(f"/proc/{pid}/comm").read_text() == "slipringd\n":
                    return pid
        return None

    def stop(self, number=signal.SIGTERM):
        """Signals the daemon and waits for its end. Returns the exit status if this object started it."""
        if pid := self.daemon():
            os.kill(pid, number)
        wait_for(lambda: not self.pids(), f"the end of {self.name}")
        run("ip", "-n", self.name, "link", "delete", "eth0")
        run("ip", "netns", "delete", self.name)
        write_hosts(self.folder)
        return self.process.wait(60) if self.process else None

    def wait_until(self, *probe):
        def passes():
            assert self.process.poll() is None, self.log_file.read_text()
            return self.execute(*probe).returncode == 0

        wait_for(passes, f"{probe} in {self.name}")
        return self

    def wait_healthy(self):
        kind, *probe = image_config()["Healthcheck"]["Test"]
        assert kind == "CMD"
        return self.wait_until(*probe)


def running(folder):
    found = (Container(folder, path.stem) for path in sorted(folder.glob("*.json")))
    return [container for container in found if container.is_running()]


def write_hosts(folder):
    """Rewrites the file in place and at a fixed size, because containers have it mounted and may be reading it."""
    lines = ["127.0.0.1 localhost", *(f"{it.spec['address']} {it.spec['alias']} {it.name}" for it in running(folder))]
    with open(folder / "hosts", "r+") as hosts:
        hosts.write(("\n".join(lines) + "\n").ljust(1024, "\n"))


class Sandbox:
    """The bridge and the published ports. The caller's network namespace is the containers' host."""

    def __init__(self, folder):
        self.folder, self.relays = folder, []
        (folder / "hosts").touch()
        write_hosts(folder)
        run("ip", "link", "add", "bridge0", "up", "type", "bridge")
        run("ip", "address", "add", f"{NET}.254/24", "dev", "bridge0")
        run("ip", "netns", "attach", "host", str(os.getpid()))

    def container(self, name, number, **spec):
        return Container(self.folder, name).create(f"{NET}.{number}", **spec)

    def volume(self, name, target):
        """A named volume. As in Docker, a new one gets the owner and the mode of the image's directory."""
        folder = self.folder / f"volume-{name}"
        if not folder.exists():
            run("cp", "-a", run("buildah", "mount", run("buildah", "from", "--pull-never", IMAGE)) + target, folder)
        return f"{folder}:{target}"

    def publish(self, container, ports):
        """`ports` are pairs of a port on 127.0.0.1 and a port of the container."""
        ways = [f"{outer}:{container.spec['address']}:{inner}" for outer, inner in ports]
        self.relays.append(subprocess.Popen([ROOT / "scripts/lab-ports", "host", *ways], stdout=subprocess.PIPE))
        assert b"relaying" in self.relays[-1].stdout.readline()

    def close(self):
        for container in running(self.folder):
            container.stop(signal.SIGKILL)
        for relay in self.relays:
            relay.terminate()
            relay.communicate()
        run("ip", "netns", "delete", "host")
        run("ip", "link", "delete", "bridge0")
