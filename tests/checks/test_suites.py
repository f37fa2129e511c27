"""Which tests `make t`, `make test` and `make test-long` select, what they build, and which cases they draw."""
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]


def run(*command, cwd=ROOT, **variables):
    return subprocess.run(command, cwd=cwd, env={"PATH": os.environ["PATH"], **variables}, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=600)


def plan(*arguments, **variables):
    """The commands that make would run."""
    done = run("make", "-n", "V=1", "FLAVOUR=dev", *arguments, **variables)
    assert done.returncode == 0, done.stdout
    return done.stdout


def suites(*arguments):
    return re.split(r"[ ,+]+", plan(*arguments).rpartition("scripts/run-all ")[2].strip())


def test_the_parts_together_are_the_long_run():
    parts = [suite for part in range(4) for suite in suites("test-long", f"PART={part}")[1:]]
    assert parts == suites("test-long")[1:] and len(set(parts)) == len(parts)


def test_ci_has_the_sanitizers_and_the_essentials():
    assert {"asan-unit", "essentials"} <= set(suites("test"))


def test_the_help_fits_one_screen_and_the_rest_is_listed_too():
    short, full = (run("make", target).stdout.splitlines() for target in ("help", "help-all"))
    assert 10 < len(short) <= 23 and max(map(len, short)) <= 80
    assert set(short[:-2]) < set(full)


@pytest.mark.parametrize("arguments, command", [
    ("sim", "membership 7 -v"), ("sim KIND=power N=20", "power 7 20"),
])
def test_the_simulator_runs_by_its_target(arguments, command):
    assert plan("SEED=7", *arguments.split()).endswith(f"/sim {command}\n")


def test_the_long_run_has_each_file_of_system_tests_once(tmp_path):
    targets = [suite for suite in suites("test-long") if re.fullmatch(r"system-(short|\d)", suite)]
    named = [name for target in targets
             for name in set(re.findall(r"tests/system/[\w/]+\.py", plan(f"OUT={tmp_path}", target)))]
    present = [str(path.relative_to(ROOT)) for path in ROOT.glob("tests/system/**/test_*.py")]
    assert sorted(named) == sorted(present)


@pytest.mark.parametrize("goal, flavour", [
    ("all", "release"), ("install", "tuned"), ("bench-programs", "tuned"), ("system-short", "release"),
])
def test_only_what_is_installed_or_measured_is_tuned(tmp_path, goal, flavour):
    commands = run("make", "-n", "V=1", f"OUT={tmp_path}", "TRAIN=no", goal).stdout
    assert f" -o {tmp_path}/{flavour}/slipringd " in commands and (" -flto" in commands) == (flavour == "tuned")


@pytest.mark.parametrize("file, programs", [
    ("unit/test_wheel.c", {"test_wheel"}),
    ("differential/test_resp.py", {"resp_pipe", "memcached_pipe", "loopback_node", "slipringd", "slipring"}),
    ("system/test_cli.py", {"slipringd", "slipring"}),
    ("system/card/test_offload.py", {"slipringd", "slipring", "bench_tap"}),
])
def test_only_the_programs_of_a_test_are_linked(tmp_path, file, programs):
    commands = plan(f"OUT={tmp_path}", f"matching-{file.split('/')[0]}", MATCHING_FILES=f"tests/{file}")
    assert set(re.findall(r" -o \S+/(\w+) ", commands)) == programs


@pytest.mark.parametrize("arguments, message", [
    (["t"], "usage: make t T=PATTERN"), (["t", "T=no such ' test"], "no test matches 'no such ' test'"),
    (["test-long", "PART=4"], "use one of: 0 1 2 3"), (["all", "FLAVOUR=debug"], "use one of: release tuned dev"),
])
def test_a_wrong_choice_is_refused(arguments, message):
    done = run("make", *arguments)
    assert done.returncode == 2 and message in done.stdout


@pytest.mark.parametrize("pattern, tally", [
    ("apple", "3 passed, 1 failed"), ("python/*ple.py", "2 passed, 1 failed"), ("ripe", "3 passed, 0 failed"),
    ("apple::rotten", "0 passed, 1 failed"), ("tests/python/test_apple.py::test_ripe[a b]", "1 passed, 0 failed"),
])
def test_patterns_select_files_and_tests(tmp_path, pattern, tally):
    files = {
        "Makefile": f"BUILD := .\nPYTEST := {sys.executable} -m pytest\ninclude {ROOT}/scripts/needs.mk\n"
                    "FORCE slipring:\ntests/unit/test_apple:\n",
        "tests/conftest.py": (ROOT / "tests/conftest.py").read_text(),
        "tests/unit/test_apple.c": '#include <stdio.h>\nvoid\nis_ripe(void **state)\n{}\n'
                                   'int main(void) { puts("[       OK ] is_ripe"); }\n',
        "tests/python/test_apple.py": "import pytest\n@pytest.mark.parametrize('x', ['a b', 'c'])\n"
                                      "def test_ripe(x): assert x\ndef test_rotten(): assert False\n",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    (tmp_path / "scripts").symlink_to(ROOT / "scripts")
    done = run("make", "t", f"T={pattern}", cwd=tmp_path)
    assert (tmp_path / "build/tally").read_text() == f"{tally}, 0 skipped\n", done.stdout
    assert (done.returncode == 0) == tally.endswith(" 0 failed")


def test_cases_change_only_with_the_seed_and_marked_tests_can_be_left_out(tmp_path):
    shutil.copy(ROOT / "tests/conftest.py", tmp_path)
    (tmp_path / "test_a.py").write_text("import pytest, random\n"
                                        "@pytest.mark.timed\ndef test_b(): print('drew', random.random())\n"
                                        "@pytest.mark.long\ndef test_c(): print('drew', random.random())\n")

    def drawn(**variables):
        return re.findall(r"drew (\S+)", run(sys.executable, "-m", "pytest", "-s", cwd=tmp_path, **variables).stdout)

    timed, long = drawn()
    assert drawn(TEST_TIMED="no") == [long] and drawn(TEST_LONG="no") == [timed]
    assert len({timed, long, *drawn(TEST_SEED="2")}) == 4


def test_a_parallel_run_counts_each_test_once(tmp_path):
    shutil.copy(ROOT / "tests/conftest.py", tmp_path)
    (tmp_path / "test_a.py").write_text("def test_b(): assert 1\ndef test_c(): assert 0\n")
    run(sys.executable, "-m", "pytest", "-n", "2", cwd=tmp_path, SLIPRING_COUNTS="counts")
    assert (tmp_path / "counts").read_text() == "1 1 0 pytest\n"


@pytest.mark.parametrize("recipe, good, last", [
    ("echo 2 passed, 0 failed, 0 skipped | tee build/tally", True, "2 passed, 0 failed, 0 skipped"),
    ("echo 2 passed, 3 failed, 0 skipped | tee build/tally; false", False, "2 passed, 3 failed, 0 skipped"),
    ("true", False, "0 passed, 1 failed, 0 skipped"),
])
def test_ci_ends_with_the_tally_of_make_test(tmp_path, recipe, good, last):
    shutil.copytree(ROOT / ".ci", tmp_path / ".ci")
    (tmp_path / "Makefile").write_text(f"test:\n\t@mkdir build; {recipe}\n")
    done = run(tmp_path / ".ci/run")
    assert (done.returncode == 0, done.stdout.splitlines()[-1]) == (good, last)
