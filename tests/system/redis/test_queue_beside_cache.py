"""Sidekiq and Django's cache share a node with default settings. The cache overfills it, and no job is lost."""
import pathlib
import subprocess
import sys

import redis

import clients
from rack import wait_for

JOBS, MEMORY = 10_000, 256 << 20
WORKER = """require "sidekiq"
class Note
  include Sidekiq::Worker
  def perform(number) = File.open("done", "a") { |file| file.write("#{number}\\n") }
end
"""
CACHE = """import sys
from django.conf import settings
settings.configure(CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": sys.argv[1]}})
from django.core.cache import cache
for first in range(0, int(sys.argv[2]) // 50_000, 20):
    keys = [f"page{i}" for i in range(first, first + 20)]
    cache.set_many(dict.fromkeys(keys, bytes(50_000)))
    assert len(cache.get_many(keys)) == len(cache.get_many(keys)) == 20
"""


def test_all_jobs_run_after_the_cache_has_overfilled_the_node_five_times(machine):
    clients.have("sidekiq", "py:django_redis")
    machine.start("--memory", MEMORY).ready()
    url, done = f"redis://{machine.address}", pathlib.Path(machine.dir, "done")
    pathlib.Path(machine.dir, "jobs.rb").write_text(WORKER)
    how = {"cwd": machine.dir, "env": {"REDIS_URL": url, "PATH": clients.PATH}}
    subprocess.run(["ruby", "-r", "./jobs.rb", "-e", f"{JOBS}.times {{ |i| Note.perform_async(i) }}"], check=True,
                   capture_output=True, timeout=120, **how)
    subprocess.run([sys.executable, "-c", CACHE, url, str(5 * MEMORY)], check=True, timeout=300)
    assert redis.Redis(machine.address).info()["evicted_keys"] > 4 * MEMORY // 50_000
    done.touch()
    with subprocess.Popen(["sidekiq", "-r", "./jobs.rb"], stdout=subprocess.DEVNULL, **how) as worker:
        try:
            wait_for(lambda: len(done.read_text().split()) >= JOBS, 180, "all jobs")
        finally:
            worker.kill()
    assert sorted(map(int, done.read_text().split())) == list(range(JOBS))
