"""Tests the Pktgen scripts without Pktgen: their syntax, the rate search on a model node, and error messages."""
import glob
import os
import shutil
import subprocess

import pytest

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
FOLDER = f"{ROOT}/bench/pktgen"

# A node that answers `capacity` percent of the link's speed, behind a generator that reaches `most` percent.
SEARCH = """
local search, capacity, most, trials = dofile(arg[1] .. "/throughput.lua"), tonumber(arg[2]), tonumber(arg[3]), 0
local best = search(function(rate)
  trials = trials + 1
  local reached = math.min(rate, most)
  local sent = math.floor(reached * 10000)
  return { sent = sent, lost = math.max(0, sent - math.floor(capacity * 10000)), reached = reached }
end, tonumber(arg[4]), 0)
print(best and best.reached or "none", best and tostring(best.limited), trials)
"""


def program(name):
    if not shutil.which(name):
        pytest.skip(f"needs {name}, Debian's package lua5.4")
    return name


def test_the_scripts_are_lua():
    scripts = glob.glob(f"{FOLDER}/*.lua")
    assert len(scripts) > 4
    for script in scripts:  # luac 5.4.4 crashes on several at once
        subprocess.run([program("luac5.4"), "-p", script], check=True)


def search(tmp_path, capacity, most=100, resolution=1):
    (tmp_path / "search.lua").write_text(SEARCH)
    done = subprocess.run([program("lua5.4"), tmp_path / "search.lua", FOLDER, str(capacity), str(most),
                           str(resolution)], check=True,
                          text=True, capture_output=True, timeout=10)
    best, limited, trials = done.stdout.split()
    return best if best == "none" else float(best), limited, int(trials)


@pytest.mark.parametrize("capacity", (0.3, 7.77, 50, 99.9))
def test_the_search_finds_the_highest_rate_without_loss(tmp_path, capacity):
    best, limited, trials = search(tmp_path, capacity)
    assert capacity * 0.99 <= best <= capacity and limited == "false" and trials <= 18


def test_the_search_ends_where_the_generator_or_the_link_does(tmp_path):
    assert search(tmp_path, 100) == (100, "true", 1)
    assert search(tmp_path, 30, most=20) == (20, "true", 1)
    best, limited, _ = search(tmp_path, 10, most=20)
    assert 9.9 <= best <= 10 and limited == "false"


def test_a_node_that_always_loses_ends_the_search(tmp_path):
    best, _, trials = search(tmp_path, 0)
    assert best == "none" and trials < 20


def run(*arguments, **environment):
    return subprocess.run([f"{FOLDER}/run", "--no-history", *arguments], text=True, capture_output=True, timeout=60,
                          env={**os.environ, **environment})


def test_without_pktgen_its_home_page_is_named():
    done = run("--pktgen", "no-such-program")
    assert done.returncode == 1 and "https://github.com/pktgen/Pktgen-DPDK" in done.stderr and \
        "Traceback" not in done.stderr


def test_wrong_arguments_are_refused_before_anything_starts():
    for wrong, reason in ((["--trial-seconds", "0"], "0.1 to 3600"),
                          (["--device", "0000:03:00.0"], "--device needs --node"),
                          (["--device", "0000:03:00.0", "--node", "10.0.0.1", "--sources", "10.0.0.0/8"],
                           "--device needs --node"),
                          (["--node", "10.0.0.1,02:00:00:00:00:01"], "for a node elsewhere"),
                          (["--keys", "1000001"], "--keys is 1 to 1000000"),
                          (["--resolution", "x"], "invalid float")):
        done = run(*wrong)
        assert done.returncode == 2 and reason in done.stderr
