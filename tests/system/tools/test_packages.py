"""`make deb`, and its packages in an empty Debian: install, the README's tutorial, upgrade, remove, purge.

The tests share one Debian, and each continues from the state that the previous one left. With SLIPRING_KEEP_DEBS=1 they
use the existing packages in build/deb, which saves a few minutes.
"""
import functools
import glob
import os
import pathlib
import re
import shlex
import shutil
import subprocess

import pytest

import rack
from clients import have
from debian_root import Root

DEBS = pathlib.Path(rack.ROOT, "build/deb")
PACKAGES = "slipring libslipring0 libslipring-dev python3-slipring"
LIBDIR = "/usr/lib/x86_64-linux-gnu"
UNIT = "/lib/systemd/system/slipring.service"
CONFIG = "/etc/slipring/slipring.yaml"
OLDER_CPU = {"GLIBC_TUNABLES": "glibc.cpu.hwcaps=-AVX2"}
LOADED = "python3 -c 'import ctypes; ctypes.CDLL(\"libslipring.so.0\"); print(open(\"/proc/self/maps\").read())'"


def run(*command):
    done = subprocess.run(command, cwd=rack.ROOT, text=True, capture_output=True, timeout=2400)
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-3000:]
    return done.stdout


@functools.cache
def build_packages():
    """Builds the packages and the archive that is made of them, once for all tests."""
    have("dpkg-buildpackage", "dh", "dh_python3", "patchelf")
    run("make", "-s", "dist", *(["--assume-old=deb"] if os.environ.get("SLIPRING_KEEP_DEBS") else []))


@pytest.fixture(scope="module")
def debs():
    build_packages()
    return DEBS


@pytest.fixture(scope="module")
def root(debs, tmp_path_factory):
    """A Debian with the packages installed, without the packages that they only recommend."""
    have("mmdebstrap")
    rack.need_root("an empty Debian in a chroot")
    folder = tmp_path_factory.mktemp("debian")
    try:
        it = Root(folder)
        shutil.copytree(debs, it / "tmp/deb", symlinks=True)
        it.said = it.run("cd /tmp/deb; apt-get install -y --no-install-recommends ./slipring_*.deb")
        yield it
    finally:
        shutil.rmtree(folder)


@pytest.fixture(scope="module")
def wire():
    """A lab network with an empty namespace for a node."""
    with rack.lab("deb", empty=1) as lab:
        yield lab


def configure(root, wire):
    """Fills in the settings that the shipped configuration file asks for."""
    root.run(f"sed -i 's|^#ipv4: .*|ipv4: {wire.address()}/24|; s|^#interfaces: .*|interfaces: [e0]|' {CONFIG}")
    root.run(f"sed -i 's|^#sockets|sockets|' {CONFIG}")
    root.run(f"echo {wire.address()} n1 >>/etc/hosts")


def node(root, wire, unit=UNIT, **environment):
    """Runs the node without huge pages, because other tests count them."""
    return root.service(unit, f"{wire.name}-n1", SLIPRING_HUGE_PAGES="no", **environment)


def client(root, wire, script, **environment):
    return root.run(script, f"{wire.name}-client", SLIPRING_HOST="n1", **environment)


def first_minutes():
    """Returns {language: its first block} for the tour's start, and for the library's page with the lab's node."""
    text = pathlib.Path(rack.ROOT, "doc/start/TOUR.md").read_text().split("## One node")[1].split("\n## ")[0]
    text += pathlib.Path(rack.ROOT, "doc/use/LIBRARY.md").read_text().replace('"localhost"', '"n1"')
    blocks = {}
    for language, code in re.findall(r"^```(\w*)\n(.*?)^```", text, re.M | re.S):
        blocks.setdefault(language, code)  # of programs, only the first needs no other package
    return blocks


def walk_the_first_minutes(root, wire, tmp_path, prefix, libdir):
    blocks = first_minutes()
    commands = re.findall(r"^\$ scripts/lab exec (.*?)(?: +#.*)?$", blocks["console"], re.M)
    assert len(commands) > 10
    outputs = {}
    for command in commands:  # third-party clients run from this machine, not from the chroot
        ours = command.startswith("slipring ")
        outputs[command] = client(root, wire, command) if ours else wire.exec("bash", "-ec", command).stdout
    assert outputs["slipring get greeting"] == "hello"
    assert 0 < int(outputs["redis-cli -h n1 ttl greeting"]) <= 600
    (tmp_path / "first.c").write_text(blocks["c"])
    run("gcc", "-o", root / "tmp/first", tmp_path / "first.c", "-idirafter", root / f"{prefix}/include",
        root / f"{libdir}/libslipring.so")
    script = "slipring del greeting >/dev/null; /tmp/first; slipring get greeting"
    assert client(root, wire, script).split() == ["hello"] * 2
    assert "b'hello, world'" in client(root, wire, f"python3 -c {shlex.quote(blocks['python'])}")


def test_lintian_finds_nothing(debs):
    have("lintian")
    run("lintian", "--allow-root", "--fail-on", "error,warning", *glob.glob(f"{debs}/*.changes"))


def test_debians_flags_reach_every_compiler_and_linker(debs):
    lines = [line for line in (debs / "build.log").read_text().replace("\\\n", " ").splitlines()
             if line.startswith("gcc ")]
    compiled = [line for line in lines if re.search(r"\.c\b", line)]
    linked = [line for line in lines if " -c " not in line]
    assert len(compiled) > 500 and linked
    assert not [line for line in compiled
                if "-D_FORTIFY_SOURCE=2" not in line or "-fstack-protector-strong" not in line]
    assert not [line for line in linked if "-Wl,-z,now" not in line]


def test_scripts_deps_lists_all_build_dependencies():
    wanted = re.search(r"^Build-Depends:(.*?)\n\w", pathlib.Path(rack.ROOT, "scripts/debian/control").read_text(),
                       re.M | re.S)[1]
    names = {part.split()[0] for part in wanted.split(",")} - {"debhelper-compat", "dh-sequence-python3"}
    assert names and names <= set(run("scripts/deps", "--list", "deb").split())


def test_files_are_in_their_usual_places(root):
    assert root.run(f"dpkg-query -W -f='${{db:Status-Status}} ' {PACKAGES}").split() == ["installed"] * 4
    for path in (CONFIG, UNIT, "/lib/systemd/system/slipring-nic.service",
                 "/lib/systemd/system/slipring-witness.service",
                 "/etc/logrotate.d/slipring", "/usr/include/slipring.h", f"{LIBDIR}/libslipring.a",
                 "/usr/share/slipring/witness.yaml", "/usr/share/man/man1/slipring.1.gz",
                 "/usr/share/man/man3/libslipring.3.gz",
                 "/usr/share/man/man5/slipring.yaml.5.gz", "/usr/share/man/man8/slipringd.8.gz",
                 "/usr/share/bash-completion/completions/slipring",
                 "/usr/share/zsh/vendor-completions/_slipring", "/usr/share/doc/slipring/doc/README.md",
                 "/usr/share/doc/slipring/doc/operate/RUNBOOK.md"):
        assert (root / path).is_file(), path
    assert not (root / "usr/share/doc/slipring/doc/internals").exists()
    assert run("pkg-config", "--variable=libdir", root / f"{LIBDIR}/pkgconfig/slipring.pc").strip() == LIBDIR
    root.run("python3 -c 'import importlib.metadata as m, slipring; "
             "assert m.version(\"slipring\") == slipring.__version__'")


def test_the_service_is_not_enabled_and_would_serve_only_this_machine(root):
    assert "systemctl enable --now slipring" in root.said
    assert not [path for path in root.paths("slipring") if path.startswith("/etc/systemd")]
    assert "127.0.0.1" in root.run(f"slipringd --print-config --config {CONFIG} | grep bind:")


def test_the_first_minutes_of_the_readme(root, wire, tmp_path):
    configure(root, wire)
    with node(root, wire):
        walk_the_first_minutes(root, wire, tmp_path, "/usr", LIBDIR)
        assert "configuration: node n1" in root.run("slipring doctor", f"{wire.name}-n1", check=False)


def test_the_node_answers_as_memcached_and_redis(root, wire):
    """Debian's flags add checks to the data path that no other build has."""
    # The comparisons expect the default of resp.cluster, and the shipped file says off.
    with node(root, wire, SLIPRING_MEMCACHED__UDP="true", SLIPRING_MEMCACHED__ALLOW=f"{wire.net}.0.0/24",
              SLIPRING_RESP__CLUSTER="forward", SLIPRING_RESP__NON_ATOMIC="plain"):
        done = wire.exec("/usr/bin/python3", "-B", "-m", "pytest", "-q", "-p", "no:cacheprovider", "tests/differential",
                         f"--target={wire.address()}", "--conversations=10", cwd=rack.ROOT, timeout=300, check=False)
    assert done.returncode == 0, done.stdout[-8000:]


@pytest.mark.parametrize("level", ("x86-64-v3", "x86-64-v2"))
def test_the_cpu_decides_which_build_runs(root, wire, level):
    if f"{level} (supported" not in run("/usr/bin/ld.so", "--help"):
        pytest.skip(f"this CPU is not {level}")
    cpu = OLDER_CPU if level == "x86-64-v2" else {}
    with node(root, wire, **cpu) as process:
        assert os.readlink(f"/proc/{process.pid}/exe").endswith(f"/usr/libexec/slipring/{level}/slipringd")
        assert client(root, wire, "slipring set k v >/dev/null; slipring get k", **cpu) == "v"
    assert ("glibc-hwcaps/x86-64-v3/libslipring" in root.run(LOADED, **cpu)) == (level == "x86-64-v3")


def test_an_emulated_cpu_without_avx_runs_them(root, wire):
    """The emulator has no AF_XDP, so the daemon only reads its configuration there."""
    have("qemu-x86_64")

    def emulated(cpu, program, *arguments):
        return wire.exec("env", f"SLIPRING_PROFILES={root / 'usr/share/slipring/drivers-config'}",
                         "qemu-x86_64", "-cpu", *cpu.split(), root / program, *arguments, check=False)
    assert "x86-64-v2/slipringd" in emulated("Nehalem -strace", "usr/sbin/slipringd", "--version").stderr
    checked = emulated("Nehalem", "usr/libexec/slipring/x86-64-v2/slipringd", "--check-config", "--config",
                       root / CONFIG)
    assert checked.stdout == "the configuration is valid\n", checked
    with node(root, wire):
        assert emulated("Nehalem", "usr/bin/slipring", "set", "k", "old").returncode == 0
        assert emulated("Nehalem", "usr/bin/slipring", "get", "k").stdout == "old"
    refused = emulated("core2duo", "usr/sbin/slipringd", "--version")
    assert refused.returncode == 3 and "older than x86-64-v2" in refused.stderr


def test_an_upgrade_keeps_the_configuration_and_the_node(root, wire):
    mine = (root / CONFIG).read_text()
    root.run("cd /tmp; dpkg-deb -R deb/slipring_[0-9]*.deb next; sed -i 's/^Version: .*/&+next/' next/DEBIAN/control;"
             "dpkg-deb -Znone -b next next.deb; rm -r next")
    with node(root, wire):
        client(root, wire, "slipring set kept yes")
        assert "until you restart it" in root.run("apt-get install -y --no-install-recommends /tmp/next.deb")
        assert client(root, wire, "slipring get kept") == "yes"
    assert root.run("dpkg-query -W slipring").endswith("+next\n") and (root / CONFIG).read_text() == mine


def test_removing_leaves_only_what_purging_removes(root):
    # Files that an operator, systemd and a node add over time.
    root.run(f"""mkdir -p /var/lib/slipring /var/log/slipring /etc/systemd/system/multi-user.target.wants
        touch /etc/slipring/cluster.key /var/lib/slipring/n1.epoch /var/log/slipring/n1.log
        ln -s {UNIT} /etc/systemd/system/multi-user.target.wants/""")
    mine = (root / CONFIG).read_text()
    root.run(f"apt-get remove -y {PACKAGES}")
    assert not [path for path in root.paths("slipring") if path.startswith("/usr/")]
    assert (root / CONFIG).read_text() == mine and (root / "var/lib/slipring/n1.epoch").exists()
    root.run("apt-get purge -y slipring")
    assert not [path for path in root.paths("slipring") if not path.startswith(("/tmp/", "/run/"))]


def test_make_install_works_without_the_checkout(root, wire, tmp_path):
    """The chroot has no checkout. It still has the libraries that the packages depended on."""
    run("make", "-s", "install", f"DESTDIR={root.folder}")
    root.run("ldconfig")
    configure(root, wire)
    with node(root, wire, "/etc/systemd/system/slipring.service") as process:
        assert os.readlink(f"/proc/{process.pid}/exe").endswith("/usr/local/sbin/slipringd")
        walk_the_first_minutes(root, wire, tmp_path, "/usr/local", "/usr/local/lib")
