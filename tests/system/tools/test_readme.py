"""The first commands of the README and the library's Python example work for an ordinary user, without a card."""
import os
import pathlib
import re
import shlex

from nodes import BUILD, ROOT
from test_sockets_start import as_user

# Without root, the Makefile builds, and then calls scripts/local-nodes in these ways.
MAKE = """set -e
make() {
    case $* in
    run) local-nodes up ;;
    "cluster NODES=3") local-nodes up 3 3 ;;
    stop) local-nodes down ;;
    *) return 1 ;;
    esac >/dev/null
}
mkdir build; ln -s ../bin build/release
"""


def block(page, language):
    return re.search(f"^```{language}\n(.*?)^```", pathlib.Path(ROOT, page).read_text(), re.M | re.S)[1]


def test_the_first_commands():
    output = as_user(MAKE + block("README.md", "sh") + "! redis-cli ping 2>/dev/null; echo stopped")
    assert output.split() == "OK VALUE greeting 0 5 hello END helloOK green stopped".split(), output


def test_the_python_example():
    library = os.path.abspath(f"{BUILD}/libslipring.so.0")
    output = as_user(f"{MAKE}make run; PYTHONPATH=/mnt SLIPRING_LIBRARY=/mnt/libslipring.so.0 /usr/bin/python3 -B -c "
                     + shlex.quote(block("doc/use/LIBRARY.md", "python")),
                     f"mount -t tmpfs none /mnt; cp -r {library} {ROOT}/lib/client/python/slipring /mnt\n")
    assert output.startswith("b'hello, world' ") and "Error" not in output, output
