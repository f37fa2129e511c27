"""The first commands of the README and the library's examples work for an ordinary user, without a card."""
import os
import pathlib
import re
import shlex

from nodes import BUILD, ROOT
from test_sockets_start import as_user
from transcript import block

# Without root, the Makefile builds, and then calls scripts/local-nodes in these ways.
MAKE = """set -e
make() {
    case $* in
    run) local-nodes up ;;
    cluster\\ *) (export NODES=5 RF=3 WRITERS= "${@:2}"; local-nodes up $NODES $RF $WRITERS) ;;
    stop) local-nodes down ;;
    *) return 1 ;;
    esac >/dev/null
}
mkdir build; ln -s ../bin build/release
"""


def test_the_first_commands():
    output = as_user(MAKE + block("README.md", "sh") + "! redis-cli ping 2>/dev/null; echo stopped")
    assert output.split() == "OK VALUE greeting 0 5 hello END helloOK green stopped".split(), output


def test_the_examples_of_the_library():
    """A comment behind a call that prints is its output."""
    page = pathlib.Path(ROOT, "doc/use/LIBRARY.md").read_text()
    examples, program = re.findall("^```python\n(.*?)^```", page, re.M | re.S), block("doc/use/LIBRARY.md", "c")
    expected = re.findall(r"^ *print\(.*\) +# (.*)", "".join(examples), re.M)
    expected += re.findall(r"printf.*/\* (.*) \*/", program)
    output = as_user(f"""{MAKE}umask 077; openssl rand -hex 32 >native.key
        export SLIPRING_NATIVE__SHARED_KEY_FILE=$PWD/native.key SLIPRING_AUTH__OPEN=resp,native
        make cluster NODES=3
        slipring -K native.key status --wait --timeout=60s >/dev/null
        export PYTHONPATH=/mnt LD_LIBRARY_PATH=/mnt
        """ + "".join(f"/usr/bin/python3 -B -c {shlex.quote(example)}\n" for example in examples) +
                     f"gcc -xc -I/mnt - -xnone /mnt/libslipring.so.0 <<<{shlex.quote(program)}; ./a.out",
                     f"mount -t tmpfs none /mnt; cp -r {os.path.abspath(BUILD)}/libslipring.so.0 "
                     f"{ROOT}/lib/client/slipring.h {ROOT}/lib/client/python/slipring /mnt\n"
                     f"cp {os.path.abspath(BUILD)}/_native.abi3.so /mnt/slipring\n")
    assert len(examples) >= 9 and output.splitlines() == expected, output
