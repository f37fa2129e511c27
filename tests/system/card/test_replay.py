"""dpdk-testpmd replays the frames of `slipring bench --pcap` to a node, unchanged."""
import contextlib
import json
import re
import shutil
import struct
import subprocess

import pytest

import frames
import native
import rack

STORED, ASKED = 400, 1000  # keys; only the first STORED of the requested keys exist
COUNT = 900                # frames; fewer than a ring holds, so that none is lost if the receiver wakes up late
EAL = ["--no-pci", "--no-telemetry", "--no-huge", "--no-shconf", "-m", "128", "--iova-mode=va", "--lcores",
       "0@(0-1),1@(0-1)"]


def mac(octets):
    return ":".join(f"{octet:02x}" for octet in octets)


def payloads(path, port_at):
    """{UDP port of the generator: payload} of a pcap's frames."""
    with open(path, "rb") as f:
        data = f.read()
    found, at = {}, 24
    while at < len(data):
        length = struct.unpack_from("<I", data, at + 8)[0]
        frame, at = data[at + 16:at + 16 + length], at + 16 + length
        if frame[12:14] == b"\x08\x00" and frame[23] == 17:  # the node's ARP is in the file of answers, too
            port, udp_len = struct.unpack_from("!H", frame, port_at)[0], struct.unpack_from("!H", frame, 38)[0]
            assert port not in found
            found[port] = frame[42:34 + udp_len]
    return found


def counters(lab):
    """Reads the counters through the control socket, because testpmd holds the client's port."""
    out = subprocess.run(["curl", "-sS", "--unix-socket", f"/run/slipring-lab/{lab.name}/n1.sock", "http://n1/stats"],
                         check=True, text=True, capture_output=True, timeout=10).stdout
    return json.loads(out)["counters"]


def generator_seconds(lab):
    """Returns the CPU time that testpmd has used."""
    for pid in subprocess.run(["ip", "netns", "pids", f"{lab.name}-client"], text=True,
                              capture_output=True).stdout.split():
        with contextlib.suppress(OSError), open(f"/proc/{pid}/comm") as f:
            if f.read().strip() == "dpdk-testpmd":
                return rack.cpu_seconds(pid)
    return 0


def replay(lab, folder, *bench):
    """Writes frames, sends each once, and returns (requests, answers) by the generator's port."""
    sent, got = f"{folder}/sent.pcap", f"{folder}/got.pcap"
    lab.cli("bench", "--pcap", sent, "--batch=1", f"--flows={COUNT}", "--to", f"{lab.address()},{mac(frames.NODE_MAC)}",
            "--sources", f"{lab.net}.0.128/25,{mac(frames.CLIENT_MAC)}", *bench)
    requests, before = payloads(sent, 34), counters(lab)["tx_frames"]
    process = subprocess.Popen(
        [rack.LAB, "exec", "timeout", "-k", "2", "40", "dpdk-testpmd", *EAL, "--vdev",
         f"net_pcap0,rx_pcap={sent},tx_pcap={got}", "--vdev", "net_af_xdp0,iface=e0,busy_budget=0", "--",
         "--no-mlockall", "--no-flush-rx", "--total-num-mbufs=8192", "--forward-mode=io", "--auto-start"],
        env=lab.env, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    try:
        rack.wait_for(lambda: process.poll() is not None or counters(lab)["tx_frames"] >= before + len(requests), 30,
                      "the answers")
        # testpmd polls constantly, so after 0.1 s more CPU time it has written every answer to the file.
        spent = generator_seconds(lab)
        rack.wait_for(lambda: process.poll() is not None or generator_seconds(lab) > spent + 0.1, 20, "the generator")
    finally:
        output = process.communicate("\n", timeout=15)[0]  # a newline makes testpmd exit
    assert process.returncode == 0, output
    return requests, payloads(got, 36)


@pytest.fixture(autouse=True)
def testpmd():
    if not shutil.which("dpdk-testpmd"):
        pytest.skip("needs dpdk-testpmd, Debian's package dpdk")


def test_every_replayed_get_is_answered_and_hits_what_is_stored(fresh, tmp_path):
    lab = fresh(settings={"native.test_networks": f"[{rack.Lab('').net}.0.0/24]"})
    requests, answers = replay(lab, tmp_path, "--part=fill", f"--keys={STORED}")
    assert len(requests) == STORED and answers.keys() == requests.keys()
    before = counters(lab)
    requests, answers = replay(lab, tmp_path, "--part=mix", "--reads=100", f"--keys={ASKED}", f"--frames={COUNT}",
                               "--zipf=0.5")
    assert len(requests) == COUNT and answers.keys() == requests.keys()
    hits = 0
    for port, request in requests.items():
        stored = int(re.search(rb"bench:(\d{10})$", request)[1]) < STORED
        result, = native.Answer(answers[port]).results
        assert (result.status, result.value) == ((native.OK, b"v" * 64) if stored else (native.NOT_FOUND, b""))
        hits += stored
    assert 0 < hits < COUNT
    after = counters(lab)
    assert (after["cmd_get"] - before["cmd_get"], after["get_hits"] - before["get_hits"]) == (COUNT, hits)


def test_by_default_replayed_frames_get_only_a_challenge(fresh, tmp_path):
    lab = fresh()
    requests, answers = replay(lab, tmp_path, "--part=mix", f"--frames={COUNT}")
    assert answers.keys() == requests.keys()
    for port, answer in answers.items():
        assert native.Answer(answer).error == native.UNPROVEN and \
            len(answer) == native.HEADER.size < len(requests[port])
    assert counters(lab)["cmd_get"] == counters(lab)["cmd_set"] == 0
