"""A new user's first commands in an empty Debian 13. Each test continues from what the previous one has built."""
import shlex
import shutil

import pytest

import rack
from clients import have
from debian_root import Root

AS_USER = "runuser -u user -- env HOME=/home/user"


@pytest.fixture(scope="module")
def root(tmp_path_factory):
    rack.need_root("a chroot")
    have("mmdebstrap", "micromamba")
    root = Root(tmp_path_factory.mktemp("debian") / "root", "trixie")
    try:
        shutil.copytree(rack.ROOT, root / "src", symlinks=True, ignore=shutil.ignore_patterns("build", ".*"))
        assert "GCC 16 or later is needed" in root.run("! /src/scripts/deps build")
        shutil.copy(shutil.which("micromamba"), root / "usr/local/bin")
        (root / "etc/ssl/certs").mkdir(parents=True, exist_ok=True)
        shutil.copy("/etc/ssl/certs/ca-certificates.crt", root / "etc/ssl/certs")
        root.run("/src/scripts/deps build; useradd --create-home user; chown -R user /src")
        yield root
    finally:
        shutil.rmtree(root.folder)


def isolated(root, script, user=""):
    """Runs a script in the checkout, with a network of its own. All its processes end with it."""
    inner = f"ip link set lo up; cd /src; {user} bash -ec {shlex.quote(script)}"
    return root.run(f"unshare --net --pid --fork --mount-proc --kill-child sh -ec {shlex.quote(inner)}")


def test_the_packages_of_all_groups_exist(root):
    assert "Inst clang-22 " in root.run("apt-get install -s $(/src/scripts/deps --list test drills containers)")


@pytest.mark.parametrize("user, cli", [(AS_USER, "build/release/slipring"), ("", "scripts/lab exec slipring")],
                         ids=["sockets", "cards"])
def test_make_run_and_make_cluster_serve(root, user, cli):
    for goal in ("run", "cluster NODES=3"):
        output = isolated(root, f"make {goal}; {cli} set key value; echo got $({cli} get key); make stop", user)
        assert "got value\n" in output, output


def test_make_run_as_root_installs_the_client_that_it_suggests(root):
    assert "After you have installed redis-cli" in isolated(root, "make run; make stop")  # without a network
    root.run("/src/scripts/deps redis-cli")
    output = isolated(root, "make run; scripts/lab exec redis-cli -h n1 ping; make stop")
    assert "PONG" in output and "After you have installed" not in output, output


def test_a_node_serves_with_the_pool_of_a_real_card(root):
    output = isolated(root, """gcc -shared -fPIC -o /tmp/bus_address.so tests/system/bus_address.c
        LD_PRELOAD=/tmp/bus_address.so scripts/lab up; scripts/lab exec slipring set key value
        echo got $(scripts/lab exec slipring get key); scripts/lab logs n1; make stop""")
    assert "got value\n" in output and "e0 has a bus address" in output, output


def test_the_tests_of_dpdk_pass(root):
    root.run("apt-get install -y --no-install-recommends libcmocka-dev")
    assert " passed, 0 failed, " in isolated(root, "make dpdk; chown -R user build")


def test_a_user_installs_at_home(root):
    output = isolated(root, """make install PREFIX=$HOME/p; cd; PATH=$HOME/p/bin:$HOME/p/sbin:$PATH
        echo 'node_id: mine' >>p/etc/slipring/slipring.yaml
        slipringd & slipring status --wait --timeout 60s --json
        make -C /src uninstall PREFIX=$HOME/p; echo left: $(find p ! -type d)""", AS_USER)
    assert "toolchain" not in root.run("readelf -d /src/build/tuned/slipringd /src/build/tuned/libslipring.so.0")
    assert '"mine"' in output and output.endswith("left: p/etc/slipring/slipring.yaml\n"), output


def test_another_system_builds_with_the_libraries_that_pkg_config_finds(root):
    """This ruins the Debian, so it comes last. DPDK and liblzf move to a prefix, as if they were built from source."""
    root.run("""rm /etc/debian_version /usr/bin/dpkg-query /etc/os-release; echo ID=other >/etc/os-release
        lib=/usr/lib/$(gcc -dumpmachine); mkdir -p /opt/own/lib/pkgconfig /opt/own/include
        mv $lib/librte_*.a $lib/liblzf.* /opt/own/lib; mv /usr/include/liblzf /opt/own/include; ldconfig
        for name in libdpdk libdpdk-libs liblzf; do
            sed 's|^libdir=.*|libdir=/opt/own/lib|' $lib/pkgconfig/$name.pc >/opt/own/lib/pkgconfig/$name.pc
            rm $lib/pkgconfig/$name.pc
        done
        sed -i 's|^Cflags:.*|Cflags: -I/opt/own/include|; s|^Libs:.*|Libs: -L/opt/own/lib -llzf|' \\
            /opt/own/lib/pkgconfig/liblzf.pc
        cd /src; touch $(grep -rl liblzf/lzf.h lib app)""")
    output = isolated(root, "make run || echo refused", AS_USER)
    assert "finds no libdpdk\n  pkg-config finds no liblzf\n" in output and output.endswith("refused\n"), output
    output = isolated(root, """PKG_CONFIG_PATH=/opt/own/lib/pkgconfig make run
        build/release/slipring set key value; echo got $(build/release/slipring get key); make stop""", AS_USER)
    assert "got value\n" in output, output
