"""An RQ worker and its results: rq_jobs.py HOST PORT FOLDER, where FOLDER has RQ 2."""
import importlib
import os
import subprocess
import sys
import zlib

import redis

from checks import Checks

host, port, folder = sys.argv[1:4]
sys.path.insert(0, folder)
rq = importlib.import_module("rq")
checks = Checks("rq", rq.VERSION)
queue = rq.Queue(f"jobs-{os.getpid()}", connection=redis.Redis(host, int(port)))


def result_of(job):
    """Waits in XREAD BLOCK."""
    return job.latest_result(timeout=60)


early = queue.enqueue("operator.add", 1, 2)
worker = subprocess.Popen([sys.executable, "-B", "-c", "import rq.cli; rq.cli.main()", "worker", "--quiet", "--url",
                           f"redis://{host}:{port}", queue.name], env={**os.environ, "PYTHONPATH": folder},
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
try:
    with checks("a job that was queued before the worker started"):
        assert result_of(early).return_value == 3
    with checks("many jobs"):
        jobs = [queue.enqueue("operator.mul", i, i, result_ttl=600) for i in range(20)]
        assert [result_of(job).return_value for job in jobs] == [i * i for i in range(20)]
        assert 0 < queue.connection.ttl(f"rq:results:{jobs[0].id}") <= 600
    with checks("a job of 5 MB"):
        data = os.urandom(5_000_000)  # RQ compresses it
        assert result_of(queue.enqueue("zlib.crc32", data)).return_value == zlib.crc32(data)
    with checks("a job that depends on another"):
        first = queue.enqueue("time.sleep", 0.1)
        second = queue.enqueue("operator.neg", 5, depends_on=first)
        assert result_of(second).return_value == -5 and first.get_status() == "finished"
    with checks("a job that fails, and is run again"):
        job = queue.enqueue("operator.truediv", 1, 0)
        assert "ZeroDivisionError" in result_of(job).exc_string
        queue.failed_job_registry.requeue(job)
        assert result_of(queue.enqueue("operator.add", 0, 0)) and len(job.results()) == 2
finally:
    worker.terminate()
    worker.wait()
sys.exit(checks.failed)
