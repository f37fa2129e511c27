"""`bench/run peers` measures every row, reads trace files, and refuses bad ones. No figure is judged here."""
import glob
import gzip
import re
import shutil
import struct
import subprocess
import sys

import pytest

from nodes import BUILD
from rack import ROOT, need_root

PEERS = [*["valkey"] * bool(shutil.which("valkey-server")), "redis", "memcached"]


def peers(*arguments):
    process = subprocess.Popen([f"{ROOT}/bench/run", "peers", "--smoke", *map(str, arguments)], text=True,
                               stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    out, err = process.communicate(timeout=240)
    assert not glob.glob(f"/run/netns/t{process.pid}[pc]*"), "a lab is left"
    return process.returncode, out, err


def lines_of(text):
    """{label: {column: cell}}, without the empty cells."""
    header, *rows = (cells for line in text.splitlines() if len(cells := re.split(r"\s{2,}", line.strip())) > 2)
    return {row[0]: {name: float(cell) for name, cell in zip(header[1:], row[1:]) if cell != "-"} for row in rows}


def test_every_row_is_measured_beside_every_peer(tmp_path):
    """Nothing is evicted, so only the first request for each key misses."""
    need_root()
    (tmp_path / "arc").write_text("1000 400 0 0\n\n1000 400 0 1\n1200 200 0 2\n")
    (tmp_path / "scarab").write_bytes(struct.pack(">800Q", *[2**63 + i % 200 for i in range(800)]))
    status, out, err = peers("--trace", f"{tmp_path}/arc:100", "--trace", tmp_path / "scarab")
    assert status == 0, err
    lines = lines_of(out)
    for label, percent in (("arc, 100 B", 60), ("scarab, 400 B", 75)):
        line = lines.pop(f"% hits in 32 MiB, {label}")
        assert [line[name] for name in ("slipring", *PEERS)] == [percent] * (1 + len(PEERS)), label
    # single servers in two protocols, large strings, scripts, pub/sub, three copies, WAIT, resync, memory
    assert len(lines) == 2 * 5 + 4 + 2 + 4 + 8 + 5 + 4 + 4
    for label, line in lines.items():
        compared = PEERS if "resident" in label else PEERS[-1:] if "memcached text" in label else PEERS[:-1]
        assert [name for name in PEERS if name in line] == compared, label
        assert ("valkey-tls" in line) == ("three copies" in label and "valkey" in PEERS), label
        for name in compared:
            if min(line["slipring"], line[name]) >= 50:  # smaller figures are rounded too much
                assert line[f"to {name}"] == pytest.approx(line["slipring"] / line[name], rel=0.03, abs=0.01), label


@pytest.mark.parametrize("content, suffix, message", [
    (None, "", "cannot read the trace"), (b"", "", "has no requests"),
    (b"1 1 0 0\n2 x 0 0\n", "", "trace:2: a line of an ARC trace has four numbers"),
    (bytes(range(250, 255)), "", "neither text (ARC) nor a whole number of 8-byte keys"),
    (gzip.compress(b"1 1 0 0\n"), "", "is compressed"), (b"1 1 0 0\n", ":0", "a value has 1 to")],
    ids=["missing", "empty", "bad line", "truncated", "compressed", "bad size"])
def test_a_bad_trace_is_refused(tmp_path, content, suffix, message):
    if content is not None:
        (tmp_path / "trace").write_bytes(content)
    status, _, err = peers("--rows", "hits", "--trace", f"{tmp_path}/trace{suffix}")
    assert status == 1 and message in err and "Traceback" not in err, err


def test_a_profile_divides_all_samples():
    need_root()
    if not shutil.which("perf") or subprocess.run(["perf", "record", "-qNBa", "-e", "cpu-clock", "-o", "-", "true"],
                                                  capture_output=True).returncode:
        pytest.skip("needs a perf that can sample all CPUs")
    status, out, err = peers("--profile", "--rows", "set-1m")
    assert status == 0, err
    lines = lines_of(out[out.index("  % of the samples"):])
    assert sorted(lines) == sorted(f"SET/s of 1 MB: {name}" for name in ("slipring", *PEERS[:-1]))
    for line in lines.values():
        assert sum(line.values()) - line["of all: XDP"] == pytest.approx(100, abs=4)


def test_a_profile_needs_perf():
    done = subprocess.run([sys.executable, "-B", "-c", "import peers_profile; peers_profile.Profiles()"],
                          cwd=f"{ROOT}/bench", env={"PATH": "/nonexistent"}, text=True, capture_output=True)
    assert "BenchError: --profile needs perf on PATH: install Debian's linux-perf" in done.stderr


@pytest.mark.parametrize("cable", ["jumbo", "offload"])
def test_copies_can_use_other_cables_beside_another_build(cable, tmp_path):
    need_root()
    for name in ("slipringd", "slipring"):
        (tmp_path / name).symlink_to(f"{BUILD}/{name}")
    status, out, err = peers("--rows", "copies-16k", "--sockets", "--cable", cable, "--beside", tmp_path)
    assert status == 0, err
    (line,) = lines_of(out).values()
    assert min(line["slipring"], line["beside"], line["redis"]) > 0


def test_another_cable_needs_sockets():
    status, _, err = peers("--rows", "copies-16k", "--cable", "jumbo")
    assert status == 1 and "--cable jumbo needs --sockets" in err


def test_an_unknown_row_is_refused():
    status, _, err = peers("--rows", "memory,nonsense")
    assert status == 2 and "no row 'nonsense'" in err and "copies-64" in err


def test_generated_traces_are_repeatable_and_differ():
    code = ("import peers_traces as t; a = t.generated(0.01); assert a == t.generated(0.01)\n"
            "print(len({tuple(each.keys) for each in a}), all(len(set(each.keys)) < len(each.keys) for each in a))")
    done = subprocess.run([sys.executable, "-B", "-c", code], cwd=f"{ROOT}/bench", text=True, capture_output=True)
    assert done.stdout == "3 True\n", done.stderr


def test_the_single_node_can_be_on_vhost():
    need_root()
    status, out, err = peers("--vhost", "--rows", "get-100k,set-1m")
    assert status == 0, err
    assert [line["slipring"] > 0 for line in lines_of(out).values()] == [True] * 4
