"""The build backend (PEP 517) of the Python package: a wheel is its files in a zip, with libslipring among them.

Without a C compiler or libsodium's headers, the wheel lacks the library, and the package then looks for it elsewhere.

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
# No -march, because a wheel must run on every processor of its platform. The other flags are as in the Makefile.
# The compiler is that of an application's machine, which may not know C23.
CFLAGS = ["-std=gnu11", "-O3", "-fPIC", "-fsigned-char", "-fno-strict-aliasing", "-fno-semantic-interposition",
          "-ffp-contract=off", "-D_GNU_SOURCE", "-Ilib"]
PROBE = b"#include <sodium.h>\n#include <sys/epoll.h>\nint main(void) { return sodium_init(); }"


def package_files() -> list[Path]:
    return sorted(path for path in (SOURCE / "slipring").iterdir() if path.suffix in (".py", ".typed"))


def c_sources() -> list[Path]:
    shared = [ROOT / line for line in (CLIENT / "SHARED").read_text().splitlines() if line.startswith("lib/")]
    return sorted(CLIENT.glob("*.c")) + shared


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


def compile_library() -> bytes | None:
    """Returns None if a tool is missing. Any other failure is an error."""
    compiler = [*words_of("CC", "cc"), *CFLAGS, *words_of("CFLAGS")]
    libraries = [*words_of("LDFLAGS"), "-lsodium", "-lpthread"]
    with tempfile.TemporaryDirectory() as folder:
        output = f"{folder}/libslipring.so.0"
        if not can_link(compiler, libraries, output):
            print("slipring: found no C compiler for Linux with libsodium's headers, so the package will need "
                  "libslipring.so.0 from elsewhere", file=sys.stderr)
            return None
        if can_link([*compiler, "-flto=auto"], libraries, output):
            compiler.append("-flto=auto")
        subprocess.run([*compiler, "-shared", "-Wl,-z,defs,-soname,libslipring.so.0", "-o", output,
                        "-Wl,--version-script=lib/client/slipring.map",
                        *(source.relative_to(ROOT) for source in c_sources()), *libraries], cwd=ROOT, check=True)
        return Path(output).read_bytes()


def record_line(name: str, data: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
    return f"{name},sha256={digest},{len(data)}\n"


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: str | None = None) -> str:
    files = {str(path.relative_to(SOURCE)): path.read_bytes() for path in package_files()}
    library, tag = compile_library(), "py3-none-any"
    if library:
        files["slipring/libslipring.so.0"] = library
        tag = "py3-none-" + re.sub(r"[-.]", "_", sysconfig.get_platform())
    about = f"Wheel-Version: 1.0\nGenerator: slipring\nRoot-Is-Purelib: {str(not library).lower()}\nTag: {tag}\n"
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
                     CLIENT / "SHARED", CLIENT / "slipring.map", *with_includes(c_sources())):
            archive.add(path, f"{NAME}/{path.relative_to(ROOT)}")
        entry = tarfile.TarInfo(f"{NAME}/PKG-INFO")
        entry.size = len(METADATA)
        archive.addfile(entry, io.BytesIO(METADATA))
    return sdist


if __name__ == "__main__":
    Path(sys.argv[1], INFO).mkdir()
    Path(sys.argv[1], INFO, "METADATA").write_bytes(METADATA)
