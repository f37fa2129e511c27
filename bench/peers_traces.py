"""Request traces for the hit ratios of `bench/run peers`: read from files, or generated from a fixed seed.

Two file formats are known, and the content of a file shows which one it has:
  ARC     text. Each line has four numbers: the first block, the number of blocks, and two that are ignored.
  Scarab  binary. Each request is a key of eight bytes, big-endian.
"""
from __future__ import annotations

import itertools
import os
import random
import struct
from collections.abc import Iterator
from typing import BinaryIO, NamedTuple

from harness import BenchError

FILE_REQUESTS = 1500000  # the rest of a longer file is ignored
GENERATED_REQUESTS = 300000
VALUE_LEN, VALUE_LEN_MAX = 400, 10000
OBJECTS = 1000000
ARCHIVES = (b"\x1f\x8b\x08", b"\xfd7zXZ", b"\x28\xb5\x2f\xfd", b"PK\x03\x04", b"BZh9")  # gzip, xz, zstd, zip, bzip2


class Trace(NamedTuple):
    name: str
    value_len: int
    keys: list[int]


def arc_keys(file: BinaryIO) -> Iterator[int]:
    for number, line in enumerate(file, 1):
        words = line.split()
        if not words:
            continue
        if len(words) != 4 or not all(word.isdigit() and len(word) <= 20 for word in words):
            raise BenchError(f"{file.name}:{number}: a line of an ARC trace has four numbers, "
                             f"but this one is {line.strip()[:40].decode(errors='replace')!r}")
        yield from range(int(words[0]), int(words[0]) + int(words[1]))


def scarab_keys(file: BinaryIO) -> Iterator[int]:
    while chunk := file.read(1 << 16):
        if len(chunk) % 8:
            raise BenchError(f"{file.name} is neither text (ARC) nor a whole number of 8-byte keys (Scarab)")
        yield from (key for key, in struct.iter_unpack(">Q", chunk))


def from_file(argument: str, scale: float) -> Trace:
    """Reads the trace that `--trace PATH[:BYTES]` names."""
    path, _, size = argument.rpartition(":")
    if not path or not size.isdecimal():
        path, size = argument, str(VALUE_LEN)
    if not 1 <= int(size) <= VALUE_LEN_MAX:
        raise BenchError(f"--trace {argument}: a value has 1 to {VALUE_LEN_MAX} bytes")
    try:
        with open(path, "rb") as file:
            head = file.peek(4096)[:4096]
            if head.startswith(ARCHIVES):
                raise BenchError(f"{path} is compressed: unpack it first")
            reader = arc_keys if head.isascii() and b"\0" not in head else scarab_keys
            keys = list(itertools.islice(reader(file), max(1, int(FILE_REQUESTS * scale))))
    except OSError as error:
        raise BenchError(f"cannot read the trace {path}: {error.strerror}") from None
    if not keys:
        raise BenchError(f"{path} has no requests")
    return Trace(os.path.basename(path), int(size), keys)


def zipf(count: int, exponent: float) -> list[int]:
    """Ranks from 1 to OBJECTS, drawn by inverting the continuous distribution."""
    uniform, power = random.Random(1).random, 1 - exponent
    span = OBJECTS ** power - 1
    return [int((span * uniform() + 1) ** (1 / power)) for _ in range(count)]


def generated(scale: float) -> list[Trace]:
    """Three patterns: stable popularity, scans that push popular keys out of an LRU cache, and changing popularity."""
    count = max(100, int(GENERATED_REQUESTS * scale))
    ranks, period = zipf(count, 0.9), count // 5
    scans = [OBJECTS + i if i % period >= 0.7 * period else rank for i, rank in enumerate(ranks)]
    shifts = [rank + i // period * OBJECTS for i, rank in enumerate(ranks)]
    return [Trace("Zipf 0.99", 1000, zipf(count, 0.99)), Trace("Zipf 0.9 with scans", 400, scans),
            Trace("Zipf 0.9 with changing keys", 1000, shifts)]
