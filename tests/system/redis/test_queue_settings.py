"""The settings that doc/use/QUEUES.md gives for each job queue work in a cluster with slots."""
import shlex

import clients
from test_readme import MAKE
from test_sockets_start import as_user
from transcript import block

PAGE = "doc/use/QUEUES.md"
AWAIT = 'until_true() { for _ in $(seq 600); do eval "$1" && return; sleep 0.1; done; cat log; return 1; }\n'


def run(files, script, setup=""):
    """Writes the files, starts three nodes with the page's settings, and returns the script's output."""
    files["slipring.yaml"] = block(PAGE, "yaml")
    written = "".join(f"printf %s {shlex.quote(text)} >{name}\n" for name, text in files.items())
    return as_user(f"""{MAKE}{AWAIT}{written}
        for offset in 0 1 2; do
            slipringd --config slipring.yaml --state-dir . --join localhost --cluster.replication-factor 3 \\
                --port-offset $offset 2>n$offset.log &
        done
        slipring status --wait >/dev/null
        {script}""", setup)


def test_celery_puts_its_prefetched_jobs_back():
    clients.have("py:celery")
    jobs = block(PAGE, "python") + """
import os, time

@app.task
def work(number):
    open("begun", "w").close()
    while not os.path.exists("go"):
        time.sleep(0.1)
    return number
"""
    output = run({"jobs.py": jobs}, """
        worker() { exec /usr/bin/python3 -B -m celery -A jobs worker --concurrency 1 >>log 2>&1; }
        /usr/bin/python3 -B -c 'import jobs; print(*(jobs.work.delay(i).id for i in range(5)))' >ids
        worker & first=$!
        until_true '[ -e begun ] && [ $(redis-cli hlen {celery}:unacked) = 4 ]'
        sleep 2; kill $first; sleep 1; touch go; wait $first
        worker &
        /usr/bin/python3 -B -c 'import jobs; print([jobs.app.AsyncResult(i).get(60) for i in input().split()])' <ids
        """)
    assert output == "[0, 1, 2, 3, 4]\n", output


def test_sidekiq_runs_a_job():
    clients.have("sidekiq")
    jobs = block(PAGE, "ruby") + """
class Note
  include Sidekiq::Worker
  def perform(text) = File.write("done", text)
end
"""
    output = run({"jobs.rb": jobs}, """
        sidekiq -r ./jobs.rb >log 2>&1 &
        ruby -r ./jobs.rb -e 'Note.perform_async("hello")' >>log 2>&1
        until_true '[ -s done ]'; cat done""")
    assert output == "hello", output


def test_bullmq_runs_a_job():
    clients.have("npm:bullmq")
    jobs = block(PAGE, "js") + """
worker.on('completed', (job, result) => { console.log(result); process.exit(0); });
queue.add('welcome', { to: 'ada' });
"""
    output = run({"jobs.js": jobs}, "NODE_PATH=/mnt timeout 60 node jobs.js", f"mount --bind {clients.MODULES} /mnt\n")
    assert output.endswith("sent to ada\n"), output
