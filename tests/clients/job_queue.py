"""Celery or RQ with default settings: job_queue.py HOST PORT celery|celery-sentinel|rq FILE [FIRST END]

With two numbers it queues these jobs, and prints each one that was acknowledged. Otherwise it is a worker. A job
appends its number to FILE. While FILE.hold exists, a job writes to that file and waits.
"""
import contextlib
import sys
import time


def record(path, number):
    time.sleep(0.02)
    with contextlib.suppress(FileNotFoundError):
        while True:
            with open(f"{path}.hold", "r+") as hold:
                hold.write("held")
            time.sleep(0.02)
    with open(path, "a") as file:
        file.write(f"{number}\n")


def use_celery(url):
    import celery
    app = celery.Celery("jobs", broker=url)
    if url.startswith("sentinel:"):
        app.conf.broker_transport_options = {"master_name": "mymaster"}
    return app.task(name="record")(record).delay, lambda: app.worker_main(["worker"])


def use_rq(url):
    import redis
    import rq.cli
    queue = rq.Queue(connection=redis.Redis.from_url(url))
    return lambda *job: queue.enqueue("job_queue.record", *job), lambda: rq.cli.main(["worker", "--url", url])


def main(host, port, software, path, *numbers):
    url = f"redis://{host}:{port}/0"
    if software == "celery-sentinel":  # the Sentinel ports of three nodes on one address
        url = ";".join(f"sentinel://{host}:{26379 + i}/0" for i in range(3))
    enqueue, work = (use_rq if software == "rq" else use_celery)(url)
    if not numbers:
        work()
        return
    for number in range(*map(int, numbers)):
        try:
            enqueue(path, number)
            print(number, flush=True)
        except Exception as error:  # as a web server does, which fails one request and serves the next
            print(f"job {number} was not queued: {error}", file=sys.stderr)
        time.sleep(0.01)


if __name__ == "__main__":
    main(*sys.argv[1:])
