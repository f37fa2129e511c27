"""The build backend (PEP 517) of the Python package, which has nothing to compile: a wheel is its files in a zip.

Run as a program, it writes only the metadata into the given folder, so that pip recognizes the Debian package.
"""
from __future__ import annotations

import base64
import hashlib
import io
import re
import sys
import tarfile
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
Requires-External: libslipring0
""".encode()
WHEEL = b"""Wheel-Version: 1.0
Generator: slipring
Root-Is-Purelib: true
Tag: py3-none-any
"""


def package_files() -> list[Path]:
    return sorted(path for path in (SOURCE / "slipring").iterdir() if path.suffix in (".py", ".typed"))


def record_line(name: str, data: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
    return f"{name},sha256={digest},{len(data)}\n"


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: str | None = None) -> str:
    files = {str(path.relative_to(SOURCE)): path.read_bytes() for path in package_files()}
    files.update({f"{INFO}/METADATA": METADATA, f"{INFO}/WHEEL": WHEEL,
                  f"{INFO}/LICENSE": (ROOT / "LICENSE").read_bytes()})
    files[f"{INFO}/RECORD"] = ("".join(record_line(*file) for file in files.items()) + f"{INFO}/RECORD,,\n").encode()
    wheel = f"{NAME}-py3-none-any.whl"
    with zipfile.ZipFile(Path(wheel_directory, wheel), "w") as archive:
        for name, data in files.items():
            entry = zipfile.ZipInfo(name)  # has a fixed date: the same source gives the same wheel
            entry.external_attr = 0o100644 << 16
            archive.writestr(entry, data, zipfile.ZIP_DEFLATED)
    return wheel


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    sdist = f"{NAME}.tar.gz"
    with tarfile.open(Path(sdist_directory, sdist), "w:gz") as archive:
        for path in (ROOT / "pyproject.toml", ROOT / "LICENSE", Path(__file__).resolve(), *package_files()):
            archive.add(path, f"{NAME}/{path.relative_to(ROOT)}")
        entry = tarfile.TarInfo(f"{NAME}/PKG-INFO")
        entry.size = len(METADATA)
        archive.addfile(entry, io.BytesIO(METADATA))
    return sdist


if __name__ == "__main__":
    Path(sys.argv[1], INFO).mkdir()
    Path(sys.argv[1], INFO, "METADATA").write_bytes(METADATA)
