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
            "bullmq": ("job_queue.js", "npm:bullmq"), "celery-sentinel": ("job_queue.py", "py:celery")}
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


def unacknowledged(cluster, node):
    """A Celery worker forgets its prefetched jobs when its connection breaks. They run after the visibility timeout."""
    jobs = cluster.ask("HVALS", "unacked", node=node)
    return {int(re.search(rb'"argsrepr": "[^"]*, (\d+)\)"', job)[1]) for job in jobs}


@pytest.mark.parametrize("software", SOFTWARE)
def test_every_job_runs_while_a_worker_restarts_and_the_leader_is_killed(machine, software):
    clients.have(SOFTWARE[software][1])
    cluster = OneLeader(machine, eviction="none", **{"resp.cluster": "sentinel" if "sentinel" in software else "off"})
    cluster.found()
    leader, first, second = cluster.owners()
    with contextlib.closing(Queue(machine, software)) as queue:
        jobs = acknowledged(queue.produce(first, 0))
        assert len(jobs) == BATCH, queue.messages()
        worker = queue.start(first)
        queue.await_progress()
        queue.stop_while_busy(worker)  # Celery puts its prefetched jobs back, with WATCH and keys of several slots
        assert "celery" not in software or re.search(r"Restoring \d+ unacknowledged", queue.messages())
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
            if software == "celery-sentinel":  # its workers were at the leader, so each may have lost one pop
                return cluster.ask("LLEN", "celery", node=first) == 0 and len(missing()) <= len(workers)
            return len(missing()) <= len(LOST_POP.findall(queue.messages()))

        def missing():
            return jobs - set(queue.done()) - (unacknowledged(cluster, first) if "sentinel" in software else set())
        try:
            wait_for(is_drained, PATIENCE, "the last jobs")
        except AssertionError:
            pytest.fail(f"{sorted(missing())} have not run:\n{queue.messages()[-5000:]}")
        time.sleep(2)  # for the jobs that are still running
        done = queue.done()
        print(f"{software}: {len(jobs)} jobs acknowledged, {len(missing())} excused, "
              f"{len(jobs - set(done) - missing())} not yet run, {len(done) - len(set(done))} run twice, "
              f"{len(queue.processes) - 5} workers crashed")
