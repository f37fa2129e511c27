"""The Python package and <slipring.h> have the same names and values."""
import os
import re
import subprocess

import pytest
from conftest import ROOT
from slipring import _library as c

import slipring

HEADER = os.path.join(ROOT, "lib/client/slipring.h")
with open(HEADER) as f:
    TEXT = re.sub(r"/\*.*?\*/", "", f.read(), flags=re.S)

ENUMS = {"slipring_status": c.Status, "slipring_op": c.Op, "slipring_mode": c.Mode, "slipring_level": c.Level}


def enums():
    """{name, "" for one without: {constant: value text or None}}"""
    for name, body in re.findall(r"enum\s*(\w*)\s*\{(.*?)\}", TEXT, re.S):
        yield name, dict(re.findall(r"(SLIPRING_\w+)(?:\s*=\s*([^,]+))?", body))


def value_of(text):
    """C's "1 << 20", "100ull * 365", "UINT64_MAX"."""
    return eval(re.sub(r"(?<=\d)ull\b", "", text.replace("UINT64_MAX", str((1 << 64) - 1))), {})


def test_every_enum_value():
    assert {*ENUMS, ""} <= {name for name, _ in enums()}
    for name, constants in enums():
        values = {re.sub("^SLIPRING_(OP_|LEVEL_)?", "", constant): value_of(text) for constant, text in constants.items()}
        if name in ENUMS:
            bound = {one.name: one.value for one in ENUMS[name]}
            if name == "slipring_op":
                bound |= {constant: getattr(c, constant, None) for constant in values.keys() - bound.keys()}
            assert bound == values
        elif not name:
            assert {constant: getattr(slipring, constant, None) for constant in values} == values


def test_every_shape():
    with open(os.path.join(ROOT, "lib/client/python/extension/native.h")) as header:
        shapes = re.findall(r"^\tSHAPE_(\w+),", header.read(), re.M)
    bound = {name[3:]: number for name, number in vars(c).items() if name.startswith("AS_")}
    assert bound and bound == {name: shapes.index(name) for name in bound}


def test_every_macro():
    macros = dict(re.findall(r"^#define SLIPRING_(\w+) (.+)$", TEXT, re.M))
    assert {"VERSION_MAJOR", "TTL_MS_MAX", "TTL_NEVER"} <= set(macros)
    assert {name: getattr(c, name, None) for name in macros} == {name: value_of(text) for name, text in macros.items()}


@pytest.mark.parametrize("file", ["libslipring.so.0", "_native.abi3.so"])
def test_only_the_interface_is_exported(file):
    folder = os.path.dirname(os.environ["SLIPRING_LIBRARY"])
    out = subprocess.run(["nm", "-D", "--defined-only", os.path.join(folder, file)], text=True, capture_output=True,
                         check=True).stdout
    declared = set(re.findall(r"\b(slipring_\w+)\(", TEXT)) if file.startswith("lib") else {"PyInit__native"}
    assert set(re.findall(r" T (\w+)", out)) == declared


def test_every_status_has_an_exception():
    for status in c.Status:
        error = slipring.error_of(status)
        assert error.status == status and str(error) == slipring.status_text(status)
        assert type(error) is not slipring.Error
        assert slipring.status_name(status) == status.name.lower()
    assert isinstance(slipring.error_of(9999), slipring.Refused)


def test_what_is_public_is_documented():
    for name in slipring.__all__:
        one = getattr(slipring, name)
        if isinstance(one, type) or callable(one):
            assert one.__doc__, name
    for name, method in vars(slipring.Cache).items():
        if callable(method) and name not in ("__init__", "__enter__", "__exit__", "__del__", "__repr__") \
                and (not name.startswith("_") or name.startswith("__")):
            assert method.__doc__, name
