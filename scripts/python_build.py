"""The build backend (PEP 517) of the Python package: a wheel is its files in a zip, with its module in C among them.

Run as a program, it writes only the metadata into the given folder, so that pip recognizes the Debian package.
"""
from __future__ import annotations

import base64
import hashlib
import io
import os
import re
import shlex
import subprocess
import sys
import sysconfig
import tarfile
import tempfile
import zipfile
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
SOURCE = ROOT / "lib/client/python"
LIBRARY = (SOURCE / "slipring/_library.py").read_text()
VERSION = ".".join(re.findall(r"^VERSION_MAJOR, VERSION_MINOR = (\d+), (\d+)", LIBRARY, re.M)[0])
NAME = f"slipring-{VERSION}"
INFO = f"{NAME}.dist-info"
METADATA = f"""Metadata-Version: 2.1
Name: slipring
Version: {VERSION}
Summary: Client of the Slipring in-memory cache
License: Apache-2.0
Requires-Python: >=3.8
Requires-External: libsodium
""".encode()
CLIENT = ROOT / "lib/client"
EXPORTS = "lib/client/python/extension/native.map"
# No -march, because a wheel must run on every processor of its platform. The other flags are as in the Makefile.
# The compiler is that of an application's machine, which may not know C23.
CFLAGS = ["-std=gnu11", "-O3", "-fPIC", "-fsigned-char", "-fno-strict-aliasing", "-fno-semantic-interposition",
          "-ffp-contract=off", "-D_GNU_SOURCE", "-Ilib"]
PROBE = b"#include <Python.h>\n#include <sodium.h>\n#include <sys/epoll.h>\nint main(void) { return sodium_init(); }"
LACKS = """slipring: this needs Linux, a C compiler, and the headers of libsodium and of Python. On Debian:
    apt-get install gcc libsodium-dev libpython3-dev
For a machine without them, build a wheel elsewhere with `pip wheel`, or install the Debian package python3-slipring."""


def package_files() -> list[Path]:
    return sorted(path for path in (SOURCE / "slipring").iterdir() if path.suffix in (".py", ".typed"))


def c_sources() -> list[Path]:
    shared = [ROOT / line for line in (CLIENT / "SHARED").read_text().splitlines() if line.startswith("lib/")]
    return sorted([*CLIENT.glob("*.c"), *SOURCE.glob("extension/*.c")]) + shared


def with_includes(sources: list[Path]) -> list[Path]:
    found = list(sources)
    for path in found:
        for name in re.findall(r'^#include "(.+)"', path.read_text(), re.M):
            if ROOT / "lib" / name not in found:
                found.append(ROOT / "lib" / name)
    return found


def words_of(variable: str, default: str = "") -> list[str]:
    return shlex.split(os.environ.get(variable, default))


def can_link(compiler: list[str], libraries: list[str], output: str) -> bool:
    try:
        subprocess.run([*compiler, "-xc", "-", "-o", output, *libraries], input=PROBE, check=True, capture_output=True)
    except (OSError, subprocess.CalledProcessError):
        return False
    return True


def compile_module() -> bytes:
    headers = [f"-I{sysconfig.get_path(name)}" for name in ("include", "platinclude")]
    compiler = [*words_of("CC", "cc"), *CFLAGS, *headers, *words_of("CFLAGS")]
    libraries = [*words_of("LDFLAGS"), "-lsodium", "-lpthread"]
    with tempfile.TemporaryDirectory() as folder:
        output = f"{folder}/native.so"
        if not can_link(compiler, libraries, output):
            sys.exit(LACKS)
        if can_link([*compiler, "-flto=auto"], libraries, output):
            compiler.append("-flto=auto")
        subprocess.run([*compiler, "-shared", "-o", output, f"-Wl,--version-script={EXPORTS}",
                        *(source.relative_to(ROOT) for source in c_sources()), *libraries], cwd=ROOT, check=True)
        return Path(output).read_bytes()


def module_suffix_and_tag() -> tuple[str, str]:
    """The module serves all versions of Python where native.h chooses the stable ABI, and else only this one."""
    platform = re.sub(r"[-.]", "_", sysconfig.get_platform())
    if sys.implementation.name != "cpython":
        sys.exit(f"slipring: this needs CPython, not {sys.implementation.name}")
    if sys.version_info >= (3, 10) and not sysconfig.get_config_var("Py_GIL_DISABLED"):
        return ".abi3.so", f"cp38-abi3-{platform}"
    python = "cp%d%d" % sys.version_info[:2]
    return sysconfig.get_config_var("EXT_SUFFIX"), f"{python}-{python}{sys.abiflags}-{platform}"


def record_line(name: str, data: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
    return f"{name},sha256={digest},{len(data)}\n"


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: str | None = None) -> str:
    files = {str(path.relative_to(SOURCE)): path.read_bytes() for path in package_files()}
    suffix, tag = module_suffix_and_tag()
    files[f"slipring/_native{suffix}"] = compile_module()
    about = f"Wheel-Version: 1.0\nGenerator: slipring\nRoot-Is-Purelib: false\nTag: {tag}\n"
    files.update({f"{INFO}/METADATA": METADATA, f"{INFO}/WHEEL": about.encode(),
                  f"{INFO}/LICENSE": (ROOT / "LICENSE").read_bytes()})
    files[f"{INFO}/RECORD"] = ("".join(record_line(*file) for file in files.items()) + f"{INFO}/RECORD,,\n").encode()
    wheel = f"{NAME}-{tag}.whl"
    with zipfile.ZipFile(Path(wheel_directory, wheel), "w") as archive:
        for name, data in files.items():
            entry = zipfile.ZipInfo(name)  # has a fixed date: the same source gives the same wheel
            entry.external_attr = 0o100644 << 16
            archive.writestr(entry, data, zipfile.ZIP_DEFLATED)
    return wheel


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    sdist = f"{NAME}.tar.gz"
    with tarfile.open(Path(sdist_directory, sdist), "w:gz") as archive:
        for path in (ROOT / "pyproject.toml", ROOT / "LICENSE", Path(__file__).resolve(), *package_files(),
                     CLIENT / "SHARED", ROOT / EXPORTS, *with_includes(c_sources())):
            archive.add(path, f"{NAME}/{path.relative_to(ROOT)}")
        entry = tarfile.TarInfo(f"{NAME}/PKG-INFO")
        entry.size = len(METADATA)
        archive.addfile(entry, io.BytesIO(METADATA))
    return sdist


if __name__ == "__main__":
    Path(sys.argv[1], INFO).mkdir()
    Path(sys.argv[1], INFO, "METADATA").write_bytes(METADATA)
