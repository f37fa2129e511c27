"""A Celery worker with its broker and its results at the server: celery_jobs.py HOST PORT"""
import os
import sys
import zlib

import celery
from celery.contrib.testing.worker import start_worker

from checks import Checks

host, port = sys.argv[1:3]
checks = Checks("celery", celery.__version__)
app = celery.Celery("jobs", broker=f"redis://{host}:{port}/0", backend=f"redis://{host}:{port}/0")


@app.task(name="add")
def add(a, b):
    return a + b


@app.task(name="checksum")
def checksum(text):
    return zlib.crc32(text.encode())


@app.task(name="flaky", bind=True)
def flaky(task):
    if task.request.retries < 2:
        raise task.retry(countdown=0)
    return task.request.retries


early = add.delay(1, 2)
with start_worker(app, perform_ping_check=False, shutdown_timeout=60):
    with checks("a job that was queued before the worker started"):
        assert early.get(timeout=60) == 3
    with checks("many jobs"):
        results = [add.apply_async((i, i), priority=i % 10) for i in range(50)]
        assert [result.get(timeout=60) for result in results] == list(range(0, 100, 2))
    with checks("a job of 5 MB"):
        text = os.urandom(2_500_000).hex()
        assert checksum.delay(text).get(timeout=60) == checksum(text)
    with checks("a chain, and retries"):
        assert (add.s(1, 1) | add.s(3))().get(timeout=60) == 5 and flaky.delay().get(timeout=60) == 2
sys.exit(checks.failed)
