"""Each program of the tree tells what it is for and every option it has."""
import os
import re
import subprocess

import pytest

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))


@pytest.mark.parametrize("program", ("scripts/lab", "scripts/drill", "scripts/soak", "scripts/chaos", "bench/run",
                                     "scripts/drills/guest"))
def test_help_names_every_option(program):
    told = subprocess.run([os.path.join(ROOT, program), "--help"], text=True, capture_output=True, timeout=60)
    assert told.returncode == 0 and not told.stderr, told.stderr
    with open(os.path.join(ROOT, program)) as f:
        source = f.read()
    assert source.split('"""')[1].split("\n")[0] in told.stdout
    for command, options in commands(source).items():
        line = re.search(rf"^  lab {command}\b.*$", told.stdout, re.M)[0] if command else told.stdout
        for option in options:
            assert re.search(rf"{option}\b", line if command not in ("up",) else told.stdout), f"{program} {command}: {option}"


def commands(source):
    """{command: its options}; "" for a program that has no commands."""
    found, command = {}, ""
    for line in source.splitlines():
        match = re.search(r'add_parser\("(\w+)"', line)
        command = match[1] if match else command
        for option in re.findall(r'add_argument\("(-[\w-]+)"', line):
            found.setdefault(command, []).append(option)
    return found
