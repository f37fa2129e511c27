"""Celery or RQ with default settings: large_jobs.py HOST PORT celery|rq [SIZE...]

With sizes it queues a job of each, which fails once and then returns its attachment. Otherwise it is a worker.
"""
import os
import sys
import time


def echo(mark, text):
    if not os.path.exists(mark):
        open(mark, "w").close()
        raise ConnectionError("the first try fails")
    return text


def use_celery(url):
    import celery
    app = celery.Celery("jobs", broker=url, backend=url)
    task = app.task(name="echo", autoretry_for=(ConnectionError,), default_retry_delay=0)(echo)
    return lambda *job: task.delay(*job).get(timeout=120), lambda: app.worker_main(["worker"])


def use_rq(url):
    import redis
    import rq.cli

    def call(*arguments):
        job = rq.Queue(connection=redis.Redis.from_url(url)).enqueue("large_jobs.echo", *arguments, retry=rq.Retry(1))
        while job.get_status() not in ("finished", "failed"):
            time.sleep(0.05)
        return job.return_value()

    return call, lambda: rq.cli.main(["worker", "--url", url])


def main(host, port, software, *sizes):
    call, work = (use_rq if software == "rq" else use_celery)(f"redis://{host}:{port}/0")
    if not sizes:
        work()
    for size in map(int, sizes):
        text = os.urandom(size // 2).hex()
        print(size, call(f"tried-{size}", text) == text and os.path.exists(f"tried-{size}"), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
