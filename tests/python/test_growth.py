"""Four times as many keys take about four times as long: mget once took 35 s for a million."""
import ctypes
import gc
import os
import time

import pytest

import slipring
from slipring import Op, Operation

RATIO_MAX = 7.5  # of CPU times; linear growth gives 4, quadratic growth 10 or more


class Item(ctypes.Structure):
    """struct slipring_item"""
    _fields_ = [("key", ctypes.c_char_p), ("key_len", ctypes.c_size_t), ("result", ctypes.c_uint64 * 8)]


def mget_of_the_library(cache, keys):
    library, size = ctypes.CDLL(os.environ["SLIPRING_LIBRARY"]), ctypes.c_size_t
    library.slipring_open.restype = ctypes.c_void_p
    handle = ctypes.c_void_p(library.slipring_open(f"{cache.host}:{cache.port}".encode(), None))
    items, buffer = (Item * len(keys))(*((key, len(key)) for key in keys)), ctypes.create_string_buffer(1 << 20)
    begin = time.process_time()
    status = library.slipring_mget(handle, items, size(len(items)), buffer, size(len(buffer)))
    took = time.process_time() - begin
    library.slipring_close(handle)
    assert status == 0
    return took


def timed(call):
    def run(cache, keys):
        gc.disable()  # a full collection would hit only the larger run
        try:
            begin = time.process_time()
            call(cache, keys)
            return time.process_time() - begin
        finally:
            gc.enable()
    return run


CALLS = {  # each with its smaller key count
    "mget": (timed(lambda cache, keys: cache.mget(keys)), 150_000),
    "mset": (timed(lambda cache, keys: cache.mset(dict.fromkeys(keys, b"v"))), 15_000),
    "run": (timed(lambda cache, keys: cache.run([Operation(Op.GET, key) for key in keys])), 15_000),
    "slipring_mget": (mget_of_the_library, 50_000),
}


@pytest.mark.timed
@pytest.mark.parametrize("name", CALLS)
def test_time_grows_with_the_number_of_keys(start, name):
    call, count = CALLS[name]
    keys = [b"grow:%d" % i for i in range(4 * count)]
    with slipring.Cache("127.0.0.1", start("--workers", 2, "--memory-mb", 128).port, timeout=30) as cache:
        few = many = float("inf")
        for _ in range(3):  # a busy machine can distort a measurement
            few = min(few, call(cache, keys[:count]))
            many = min(many, call(cache, keys))
            if many < RATIO_MAX * few:
                return
    pytest.fail(f"{count} keys took {few:.2f} s, {4 * count} took {many:.2f} s")
