"""Where benchmarks run: a node on a vhost port with our generator at its other end, and a lab of one node."""
import os
import re
import subprocess
import time

from cpu_guard import stopped, undisturbed
from harness import BUILD, ROOT, BenchError, end, output, program, read, run_json, start, take_huge_pages, wait_for

SERVER_CPU, CLIENT_CPU = 0, 1
HUGE_PAGES = 160  # a server of KEYS keys takes 60, the generator 30; asked for anew at each start
GENERATOR_PAGES = HUGE_PAGES // 4
KEYS, VALUE = 1000000, 64
EAL = ["--no-pci", "--no-telemetry", "--in-memory", "--iova-mode=va"]


def with_tries(generate):
    """Calls what runs a generator, up to three times: on a busy machine the other end may listen before it is ready to negotiate."""
    for tries in range(3):
        try:
            return generate()
        except BenchError as error:
            if "port does not start" not in str(error) or tries == 2:
                raise
            time.sleep(1)


class Vhost:
    """A server on a vhost port, and our generator on the virtio_user port at its other end."""

    def __init__(self, folder):
        self.folder, self.socket = folder, f"{folder}/port"

    def generator(self, *options):
        return [program("bench/bench_generator"), "--lcores", f"0@{CLIENT_CPU}", *EAL, "--single-file-segments",
                "--log-level=error", "--vdev", f"net_virtio_user0,path={self.socket},queues=1,queue_size=1024",
                "--", *options]

    def generate(self, *options):
        def once():
            take_huge_pages(GENERATOR_PAGES)
            return run_json(self.generator(*options))[0]

        return with_tries(once)

    def measure(self, node, *options):
        """Like generate(), but fails if the process `node` did not have its CPU to itself."""
        return undisturbed("slipring", [node.pid], {SERVER_CPU}, lambda: self.generate(*options))

    def await_socket(self):
        wait_for(lambda: os.path.exists(self.socket), 10, "the vhost socket")
        time.sleep(0.3)

    def forget_socket(self):
        if os.path.exists(self.socket):
            os.unlink(self.socket)


SERVER_YAML = """node_id: bench
profile: vhost
interfaces: [{socket}]
ipv4: 10.9.0.1/24
workers: 1
worker_cpus: [{cpu}]
control_cpu: {control}
idle: busy
memory: 512M
items_max: {items}
expected_item_size: 80
huge_pages: "yes"
echo:
  port: 7
run_dir: {folder}
native:
  shared_key_file: {key}
"""


def write_shared_key(folder):
    """Returns the path of the key with which the benchmarks seal frames."""
    with open(os.open(f"{folder}/native.key", os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
        file.write("42" * 32)
    return f"{folder}/native.key"


def start_slipring(vhost, build=BUILD, settings="", arguments=()):
    """settings: more lines for its configuration; arguments go before all of these."""
    take_huge_pages(HUGE_PAGES)
    vhost.forget_socket()
    config, log = f"{vhost.folder}/slipringd.yaml", f"{vhost.folder}/slipringd.log"
    with open(config, "w") as f:
        f.write(SERVER_YAML.format(socket=vhost.socket, cpu=SERVER_CPU, control=CLIENT_CPU,
                                   items=int(KEYS * 1.2), folder=vhost.folder, key=write_shared_key(vhost.folder))
                + settings)
    # Only some rows use the key. A build without this setting ignores it in the environment, and has these ports open.
    process = start([program("slipringd", build), "--config", config, *arguments], log, limit=300,
                    env=dict(os.environ, SLIPRING_AUTH__OPEN="resp,memcached,memcached_udp,native"))
    try:
        wait_for(lambda: re.search(r"\bready\b", read(log)) or process.poll() is not None, 15, "slipringd")
        vhost.await_socket()
    except BenchError as error:
        raise BenchError(f"{error}\n{read(log)[-800:]}") from None
    return process


LOADS = {
    "echo service": ["--mode", "echo", "--echo-port", "7", "--checksums"],
    "GET": ["--checksums"],
    "GET, no request checksum": [],
    "GET, Zipf 0.99": ["--checksums", "--zipf", "0.99"],
    "GET, 16 a frame": ["--checksums", "--ops", "16"],
    "SET": ["--checksums", "--set", "100"],
    "10 % SET, Zipf 0.99": ["--checksums", "--zipf", "0.99", "--set", "10"],
}
SEALED = ("GET", "GET, 16 a frame", "SET")  # the loads that `bench/run transport` repeats with --sealed


def udp_loads(args, names=tuple(LOADS)):
    """The generator's options for each load."""
    return {name: ["--window", args.window, "--keys", KEYS, "--value", VALUE, *LOADS[name]] for name in names}


def describe_counters(vhost):
    """The node's counters of TCP and of dropped frames that are not zero."""
    done = subprocess.run(["curl", "-fsSm5", "--unix-socket", f"{vhost.folder}/bench.sock", "http://n/metrics"],
                          text=True, capture_output=True)
    if done.returncode:
        return f"the node's counters cannot be read: {done.stderr.strip()}"
    raised = re.findall(r"^slipring_(\w*(?:tcp|drop).* [1-9]\S*)$", done.stdout, re.MULTILINE)
    return f"the node's counters of TCP and drops: {', '.join(raised) or 'all zero'}"


def slipring_loads(vhost, loads, stores, args):
    """Figures of each load, one after the other, by one node; the one that `stores` names puts the keys in."""
    process, results = start_slipring(vhost), {}
    try:
        for name, options in loads.items():
            loaded = ["--loaded"] if stores in results else []
            results[name] = vhost.measure(process, *options, "--seconds", args.seconds, *loaded)
    except BenchError as error:
        raise BenchError(f"{error}\n{describe_counters(vhost)}") from None
    finally:
        end(process)
    return results


class Lab:
    """A node of ours at .1 and empty namespaces from .2 on for the kernel's stack or a generator, on one switch."""

    def __init__(self, *settings, empty=1):
        self.settings, self.empty = LAB_SETTINGS + settings, range(2, 2 + empty)
        self.environment = dict(os.environ, SLIPRING_LAB="slbench", SLIPRING_LAB_SUBNET="10.19", SLIPRING_BUILD=BUILD)
        self.pids, self.peers = {}, []  # the pid of each server by name; the processes that serve() started

    def call(self, *command, check=True):
        done = subprocess.run([f"{ROOT}/scripts/lab", *map(str, command)], text=True, capture_output=True,
                              env=self.environment)
        if check and done.returncode:
            raise BenchError(f"scripts/lab {' '.join(map(str, command))}: {(done.stderr or done.stdout).strip()}")
        return done.stdout

    def __enter__(self):
        self.call("down", "--wipe", check=False)
        self.call("up", "--empty", self.empty[-1])
        for i in self.empty:
            self.call("in", f"n{i}", "ip", "addr", "add", f"10.19.0.{i}/24", "dev", "e0")
        self.call("start", "n1", *[w for s in self.settings for w in ("--set", s)])
        self.pids["slipring"] = self.pid_of("slipringd", "n1")
        return self

    def __exit__(self, *_):
        for process in self.peers:
            end(process)
        self.call("down", "--wipe", check=False)

    def client(self, *command, limit=120):
        return run_json([f"{ROOT}/scripts/lab", "exec", "taskset", "-c", CLIENT_CPU, *command], limit=limit,
                        env=self.environment)

    def pid_of(self, name, node):
        pids = output("ip", "netns", "pids", f"{self.environment['SLIPRING_LAB']}-{node}").split()
        return next((int(pid) for pid in pids if read(f"/proc/{pid}/comm").strip() == name), None)

    def serve(self, name, *options, port, node="n2"):
        """Starts Redis or memcached on the servers' CPU, and waits until it listens on the TCP port."""
        command = [f"{ROOT}/scripts/lab", "in", node, "taskset", "-c", SERVER_CPU, name, *options]
        self.peers.append(start(command, "/dev/null", env=self.environment))
        wait_for(lambda: self.call("in", node, "ss", "-Hltn", f"sport = :{port}"), 15, f"{name} on port {port}")
        self.pids[name] = self.pid_of(name, node)

    def measure(self, server, run):
        """Calls `run` while the other servers are stopped. Fails if anything but `server` used the servers' CPU."""
        with stopped([pid for name, pid in self.pids.items() if name != server]):
            return undisturbed(server, [self.pids[server]], {SERVER_CPU}, run)

    def generate(self, *options, server="10.19.0.1"):
        return run_json([f"{ROOT}/scripts/lab", "in", "n2", program("bench/bench_generator"), "--lcores",
                         f"0@{CLIENT_CPU}", *EAL, "--log-level=error", "--vdev", "net_af_xdp0,iface=e0,busy_budget=0",
                         "--", "--server", server, "--client", "10.19.0.2", "--checksums", *options],
                        env=self.environment)[0]


LAB_SETTINGS = ("idle=busy", "float_lcores=false", f"worker_cpus=[{SERVER_CPU}]", f"control_cpu={CLIENT_CPU}",
                "memory=256M", "memcached.udp=true", "memcached.allow=[10.19.0.0/24]", "echo.port=7")
