"""Celery, RQ, BullMQ and Sidekiq carry, retry and return large attachments, with their default settings."""
import os
import signal
import subprocess

import pytest

import clients
from test_one_leader import OneLeader
from test_persistence import start

SOFTWARE = {"celery": ("large_jobs.py", "py:celery"), "rq": ("large_jobs.py", f"{clients.RQ}/rq"),
            "bullmq": ("large_jobs.js", "npm:bullmq"), "sidekiq": ("large_jobs.rb", "sidekiq")}
LONG = pytest.mark.long


@pytest.mark.parametrize("software", SOFTWARE)
@pytest.mark.parametrize("is_cluster, sizes", [
    pytest.param(False, [2_000_000], id="small"), pytest.param(False, [30_000_000], id="node", marks=LONG),
    pytest.param(True, [2_000_000, 30_000_000], id="one-leader", marks=LONG)])
def test_a_job_fails_once_and_returns_its_attachment(machine, software, is_cluster, sizes):
    program, package = SOFTWARE[software]
    clients.have(package)
    if is_cluster:
        cluster = OneLeader(machine, memory="1G")
        cluster.found()
    else:
        start(machine, "off", "--memory=1G")
    node = cluster.owners()[1] if is_cluster else 1
    command = [*clients.runner(program), machine.address, str(6378 + node), software]
    how = {"cwd": machine.dir, "env": {**os.environ, "PYTHONPATH": clients.RQ}, "text": True}
    with open(f"{machine.dir}/worker.log", "w+") as log:
        worker = subprocess.Popen(command, stdout=log, stderr=log, start_new_session=True, **how)
        try:
            result = subprocess.run([*command, *map(str, sizes)], capture_output=True, timeout=150, **how)
        finally:
            os.killpg(worker.pid, signal.SIGKILL)
            worker.wait()
        log.seek(0)
        assert result.stdout.splitlines() == [f"{size} True" for size in sizes], (result.stderr[-999:], log.read(3000))
