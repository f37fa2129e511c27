"""The archive of `make dist`, in minimal systems that have none of its libraries.

The root "bare" has no C library and no shell, and so stands for the distributions that cannot be installed here.
"""
import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess

import pytest

import rack
from clients import have
from debian_root import ENTER, ENVIRONMENT, Root
from test_packages import CONFIG, OLDER_CPU, build_packages, run

ODD = "/home/user/a folder: with $ORIGIN"  # characters that have a meaning for the loader
DEBIANS = ("bookworm", "trixie")
USER, HOSTS = 1000, ("one.test", "two.test", "three.test")


@pytest.fixture(scope="module")
def archive():
    build_packages()
    path, = pathlib.Path(rack.ROOT, "build/dist").glob("*.tar.gz")
    return path


def unpack(archive, folder):
    folder.mkdir(parents=True)
    run("tar", "-xf", archive, "-C", folder, "--strip-components=1")


class System:
    """A root in which an ordinary user has unpacked the archive. Its programs run in the network of a lab's client."""

    def __init__(self, folder, release, archive, lab):
        self.folder, self.lab = folder, lab
        self.debian = Root(folder, release) if release != "bare" else None
        for name in ("dev", "proc", "sys", "etc", "tmp"):
            (folder / name).mkdir(parents=True, exist_ok=True)
        folder.chmod(0o755)
        (folder / "tmp").chmod(0o1777)
        with open(folder / "etc/hosts", "a") as hosts:
            hosts.writelines(f"127.0.0.{n} {host}\n" for n, host in enumerate(HOSTS, 11))
        unpack(archive, self / ODD)
        run("chown", "-R", str(USER), self / "home/user")

    def __truediv__(self, path):
        return self.folder / path.lstrip("/")

    def command(self, program, *arguments):
        enter = ENTER.replace("exec chroot", f"exec chroot --userspec={USER}:{USER}")
        return [*self.lab.in_client, "unshare", "--mount", "sh", "-ec", enter, self.folder, f"{ODD}/bin/{program}",
                *map(str, arguments)]

    def cli(self, *arguments, status=0, **environment):
        done = subprocess.run(self.command("slipring", *arguments), text=True, capture_output=True, timeout=90,
                              env={**ENVIRONMENT, "HOME": "/home/user", **environment})
        assert done.returncode == status, done.stdout + done.stderr
        return done.stdout + done.stderr

    @contextlib.contextmanager
    def node(self, *arguments, **environment):
        with subprocess.Popen(self.command("slipringd", *arguments),
                              env={**ENVIRONMENT, "HOME": "/home/user", **environment}) as process:
            try:
                yield process
            finally:
                process.kill()


@pytest.fixture(scope="module")
def wire():
    with rack.lab("dist", empty=1) as lab:
        yield lab


@pytest.fixture(scope="module", params=[*DEBIANS, "bare"])
def system(request, archive, wire, tmp_path_factory):
    have("mmdebstrap")
    folder = tmp_path_factory.mktemp("dist")
    try:
        it = System(folder, request.param, archive, wire)
        assert not list(folder.glob("usr/lib/*/libjemalloc*")) and not list(folder.glob("usr/lib/*/libsodium*"))
        yield it
    finally:
        shutil.rmtree(folder)


with_a_shell = pytest.mark.parametrize("system", DEBIANS, indirect=True, scope="module")


@pytest.mark.parametrize("cpu", [{}, OLDER_CPU], ids=["this", "older"])
def test_a_user_runs_a_node_from_any_folder(system, cpu):
    with system.node(**cpu) as node:
        system.cli("status", "--wait", "--timeout", "60s")
        assert system.lab.exec("redis-cli", "set", "greeting", "hello").stdout == "OK\n"
        assert system.cli("get", "greeting") == "hello"
        process = pathlib.Path(f"/proc/{node.pid}")
        files = set(re.findall(r" (/.*\.so[.\d]*|/.*/slipringd)$", (process / "maps").read_text(), re.M))
        assert len(files) > 20 and all(f"{ODD}/lib" in file for file in files), files
        level = "v2" if cpu or "x86-64-v3 (supported" not in run("/usr/bin/ld.so", "--help") else "v3"
        assert any(file.endswith(f"x86-64-{level}/slipringd") for file in files)
        assert (process / "comm").read_text() == "slipringd\n" and process.stat().st_uid == USER
        assert system.cli("stop") == f"stopped process {node.pid}\n" and node.wait(10) == 0


def test_a_production_cluster_serves_with_tls_and_host_names(system):
    system.cli("setup", "/home/user/cluster", *HOSTS)
    clients = "/home/user/cluster/clients"
    control = ("--token-file", f"{clients}/admin.token", "-H", "two.test")
    with contextlib.ExitStack() as nodes:
        for n, host in enumerate(HOSTS, 11):
            folder = f"/home/user/cluster/nodes/{host}"
            file = system / f"{folder}/slipring.yaml"
            file.write_text(file.read_text().replace("/etc/slipring", folder).replace("0.0.0.0", f"127.0.0.{n}"))
            nodes.enter_context(system.node("--config", f"{folder}/slipring.yaml", "--memory", "64M"))
        system.cli("status", "--wait", "--timeout", "60s", "--ca", f"{clients}/ca.pem", *control)
        password = (system / f"{clients}/app.password").read_text().strip()
        assert system.lab.exec("redis-cli", "--tls", "--cacert", system / f"{clients}/ca.pem", "-h", "127.0.0.11",
                               "--user", "app", "--pass", password, "set", "k", "v").stdout == "OK\n"
        assert system.cli("-H", "three.test", "-K", f"{clients}/app.key", "get", "k") == "v"

        # The command line finds the authorities where RHEL keeps them, for both of its TLS libraries.
        export = ("export", "--rdb", "--node", f"rediss://app:{password}@one.test:6379", "/tmp/keys.rdb")
        assert "certificate" in system.cli("status", *control, status=2)
        assert "certificate" in system.cli(*export, status=4)
        (system / "etc/pki/tls/certs").mkdir(parents=True)
        shutil.copy(system / f"{clients}/ca.pem", system / "etc/pki/tls/certs/ca-bundle.crt")
        (system / "etc/pki/tls/certs/ca-bundle.crt").chmod(0o644)
        assert json.loads(system.cli("status", "--json", *control))["node_count"] == 3
        assert system.cli(*export).startswith("1 exported")


@with_a_shell
def test_the_hosts_own_modules_for_names_do_no_harm(system):
    """Debian 13's module needs a newer C library than the archive has. The next source in the list must answer."""
    debian = system.debian
    debian.run("""apt-get install -y --no-install-recommends libnss-myhostname
        echo 'hosts: myhostname files dns' >/etc/nsswitch.conf""")
    with system.node("--bind", "127.0.0.11"):
        system.cli("status", "--wait", "--timeout", "60s")
        system.cli("-H", "one.test", "set", "k", "v")


@with_a_shell
def test_programs_use_the_library(system, tmp_path):
    debian, top = system.debian, system / "opt/library"
    shutil.copytree(system / ODD, top, symlinks=True)
    flags = subprocess.check_output(["pkg-config", "--cflags", "--libs", top / "lib/pkgconfig/slipring.pc"], text=True)
    run("gcc", "-o", system / "tmp/hello", top / "share/doc/slipring/doc/examples/hello.c", *flags.split())
    debian.run("apt-get install -y --no-install-recommends python3")
    script = """/tmp/hello one.test
        unset LD_LIBRARY_PATH; python3 -c 'import slipring; print(slipring.Cache("one.test").get("greeting"))'"""
    with system.node("--bind", "127.0.0.11"):
        system.cli("status", "--wait", "--timeout", "60s")
        for cpu in ({}, OLDER_CPU):
            assert "b'hello" in debian.run(script, f"{system.lab.name}-client", LD_LIBRARY_PATH="/opt/library/lib",
                                           PYTHONPATH="/opt/library/lib/python3/dist-packages", **cpu)


@with_a_shell
def test_root_installs_the_service_and_it_takes_a_card(system, archive):
    debian, lab = system.debian, system.lab
    assert "a unit cannot name" in debian.run(f"'{ODD}/install.sh'", check=False)
    for name in ("old", "new"):
        unpack(archive, system / f"opt/{name}")
    os.chown(system / "opt/old/lib/slipring", USER, USER)
    assert "others can change /opt/old/lib/slipring" in debian.run("/opt/old/install.sh", check=False)
    debian.run(f"""chown -R root: /opt/old; /opt/old/install.sh
        sed -i 's|^#ipv4: .*|ipv4: {lab.address()}/24|; s|^#interfaces: .*|interfaces: [e0]|' {CONFIG}
        echo 'sockets.insecure: true' >>{CONFIG}
        /opt/new/install.sh""")
    assert "is not the installed" in debian.run("/opt/old/install.sh --remove", check=False)
    shutil.rmtree(system / "opt/old")
    with debian.service("/etc/systemd/system/slipring.service", f"{lab.name}-n1", SLIPRING_HUGE_PAGES="no"):
        assert lab.exec("redis-cli", "-h", "n1", "set", "k", "on the card").stdout == "OK\n"
        assert system.cli("-H", lab.address(), "get", "k") == "on the card"
        assert "configuration: node n1" in debian.run("slipring doctor", f"{lab.name}-n1", check=False)
    assert "profile af_xdp" in (system / "tmp/service.log").read_text()
    assert debian.run("zcat /usr/local/share/man/man8/slipringd.8.gz").count("slipringd") > 1
    debian.run("/opt/new/install.sh --remove")
    assert not [path for path in debian.paths("slipring") if path.startswith(("/usr/", "/etc/systemd"))]
    assert (system / "etc/slipring/slipring.yaml").exists()


def test_each_bundled_library_has_its_license(archive, tmp_path):
    unpack(archive, top := tmp_path / "top")
    licenses = top / "share/doc/slipring/licenses"
    packages = re.findall(r"^([a-z0-9]\S+) \S+=\S+$", (licenses / "README").read_text(), re.M)
    owned = {os.path.basename(path) for path in run("dpkg", "-L", *packages).split()}
    assert {path.name for path in (top / "lib/slipring").glob("*.so*")} <= owned and "librte_eal.a" in owned
    assert all((licenses / package).stat().st_size > 0 for package in packages)
    assert (licenses / "common-licenses/LGPL-2.1").is_file() and (top / "LICENSE").is_file()


def test_the_library_needs_the_c_library_that_the_manual_names(archive, tmp_path):
    unpack(archive, top := tmp_path / "top")
    needed = run("objdump", "-T", *top.glob("lib/**/libslipring.so.0"), *top.glob("lib/sodium/*"),
                 *top.glob("lib/python3/**/*.so"))
    newest = max(map(int, re.findall(r"GLIBC_2\.(\d+)", needed)))
    assert f"glibc 2.{newest} or later" in pathlib.Path(rack.ROOT, "doc/reference/BUILDING.md").read_text()


def test_a_copied_command_says_what_is_wrong(archive, tmp_path):
    unpack(archive, tmp_path / "top")
    done = subprocess.run([shutil.copy(tmp_path / "top/bin/slipring", tmp_path), "-v"], text=True, capture_output=True)
    assert done.returncode == 3 and "link to it instead of copying it" in done.stderr
    (tmp_path / "link").symlink_to("top/bin/slipring")
    assert run(tmp_path / "link", "-v").startswith("slipring 0.")
