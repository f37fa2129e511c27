"""Celery, RQ and BullMQ with their default settings, in a cluster with `writers: one`."""
import contextlib
import os
import pathlib
import re
import signal
import subprocess
import time

import pytest

import clients
from rack import wait_for
from test_cluster_persistence import PATIENCE
from test_one_leader import OneLeader

SOFTWARE = {"celery": ("job_queue.py", "py:celery"), "rq": ("job_queue.py", f"{clients.RQ}/rq"),
            "bullmq": ("job_queue.js", "npm:bullmq")}
BATCH = 150
LOST_POP = re.compile(r"a write may have happened|Connection (closed|reset)|ECONNRESET")


class Queue:
    def __init__(self, machine, software):
        self.machine, self.software, self.path = machine, software, f"{machine.dir}/done"
        self.processes, self.log = [], open(f"{machine.dir}/workers.log", "w+")
        open(self.path, "w").close()

    def start(self, node, *numbers, **how):
        command = [*clients.runner(SOFTWARE[self.software][0]), self.machine.address, 6378 + node, self.software,
                   self.path, *numbers]
        self.processes.append(subprocess.Popen(
            list(map(str, command)), text=True, stderr=self.log, start_new_session=True,
            env={**os.environ, "PYTHONPATH": clients.RQ}, **{"stdout": self.log, **how}))
        return self.processes[-1]

    def produce(self, node, first):
        return self.start(node, first, first + BATCH, stdout=subprocess.PIPE)

    def done(self):
        with open(self.path) as file:
            return list(map(int, file.read().split()))

    def await_progress(self):
        count = len(self.done()) + 20
        wait_for(lambda: len(self.done()) >= count, PATIENCE, "more jobs")

    def stop_while_busy(self, worker):
        """Celery's signal handler raises wherever its loop is, and can drop a job there. So the loop must be idle."""
        hold = pathlib.Path(f"{self.path}.hold")
        hold.touch()
        wait_for(lambda: hold.stat().st_size > 0, PATIENCE, "a job that waits")
        time.sleep(2)
        worker.terminate()
        time.sleep(0.5)
        hold.unlink()
        worker.wait(PATIENCE)

    def messages(self):
        with open(self.log.name) as file:
            return file.read()

    def close(self):
        for process in self.processes:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.communicate()
        self.log.close()


def acknowledged(producer):
    return set(map(int, producer.communicate(timeout=PATIENCE)[0].split()))


@pytest.mark.parametrize("software", SOFTWARE)
def test_every_job_runs_while_a_worker_restarts_and_the_leader_is_killed(machine, software):
    clients.have(SOFTWARE[software][1])
    cluster = OneLeader(machine, eviction="none")
    cluster.found()
    leader, first, second = cluster.owners()
    with contextlib.closing(Queue(machine, software)) as queue:
        jobs = acknowledged(queue.produce(first, 0))
        assert len(jobs) == BATCH, queue.messages()
        worker = queue.start(first)
        queue.await_progress()
        queue.stop_while_busy(worker)  # Celery puts its prefetched jobs back, with WATCH and keys of several slots
        assert software != "celery" or re.search(r"Restoring \d+ unacknowledged", queue.messages())
        assert len(queue.done()) < BATCH
        workers = {node: queue.start(node) for node in (first, second)}
        producer = queue.produce(second, BATCH)
        queue.await_progress()
        cluster.nodes[leader].kill()
        jobs |= acknowledged(producer)
        assert not jobs <= set(range(BATCH))
        cluster.start(leader)

        def is_drained():
            for node, process in workers.items():  # as a service manager does
                workers[node] = process if process.poll() is None else queue.start(node)
            return len(jobs - set(queue.done())) <= len(LOST_POP.findall(queue.messages()))
        try:
            wait_for(is_drained, PATIENCE, "the last jobs")
        except AssertionError:
            pytest.fail(f"{sorted(jobs - set(queue.done()))} have not run:\n{queue.messages()[-5000:]}")
        done = queue.done()
        print(f"{software}: {len(jobs)} jobs acknowledged, {len(jobs - set(done))} excused, "
              f"{len(done) - len(set(done))} run twice, {len(queue.processes) - 5} workers crashed")
