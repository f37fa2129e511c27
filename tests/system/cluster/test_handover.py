"""With one leader, the lead moves only when the leader fails or stops, or by an order. Clients work meanwhile."""
import contextlib
import json
import select
import subprocess
import threading
import time

import pytest
import redis

import local
from rack import wait_for
from test_cluster_persistence import ALL, PATIENCE, Cluster
from test_one_leader import OneLeader, transfers
from test_sentinel import DATA, SENTINEL, Sentinels
from users import Link


@contextlib.contextmanager
def working(*jobs):
    """Repeats each job in a thread of its own. Yields a function that waits until all have run 20 more times."""
    def repeat(index, job):
        try:
            while not done.is_set():
                job()
                counts[index] += 1
        except BaseException as error:
            failures.append(error)

    def await_progress():
        wanted = [count + 20 for count in counts]
        wait_for(lambda: failures or all(map(int.__gt__, counts, wanted)), PATIENCE, "progress")
        assert not failures

    done, counts, failures = threading.Event(), [0] * len(jobs), []
    threads = [threading.Thread(target=repeat, args=pair) for pair in enumerate(jobs)]
    for thread in threads:
        thread.start()
    try:
        await_progress()
        yield await_progress
        await_progress()
    finally:
        done.set()
        for thread in threads:
            thread.join()
    assert not failures


def master_client(cluster):
    return redis.Sentinel([(cluster.machine.address, SENTINEL + n - 1) for n in ALL]).master_for("mymaster")


def counter(cluster, key, depth):
    """The client has its defaults. A value that is skipped would be an increment that ran without a reply."""
    client, last = master_client(cluster), 0

    def increment():
        nonlocal last
        with contextlib.suppress(redis.ConnectionError):
            assert client.incr(key) == last + 1
            last += 1

    def increment_in_a_pipeline():
        nonlocal last
        connection = None
        with contextlib.suppress(redis.ConnectionError):
            connection = client.connection_pool.get_connection("INCR")
            connection.send_packed_command(connection.pack_commands([("INCR", key)] * depth))
            for _ in range(depth):
                assert connection.read_response() == last + 1
                last += 1
        if connection:
            client.connection_pool.release(connection)
    return increment if depth == 1 else increment_in_a_pipeline


def queue(cluster):
    """Returns a producer and a consumer that mostly waits. A job must be neither lost nor repeated."""
    pushing, popping, pushed, popped = master_client(cluster), master_client(cluster), 0, 0

    def push():
        nonlocal pushed
        with contextlib.suppress(redis.ConnectionError):
            pushing.rpush("jobs", pushed + 1)
            pushed += 1
        time.sleep(0.002)

    def pop():
        nonlocal popped
        with contextlib.suppress(redis.ConnectionError):
            if job := popping.blpop("jobs", 1):
                assert int(job[1]) == popped + 1
                popped += 1
    return push, pop


def busy_clients(cluster):
    return working(counter(cluster, "single", 1), counter(cluster, "pipelined", 50), *queue(cluster))


def await_other_master(cluster, former, node):
    return wait_for(lambda: (master := cluster.master(node)) != former and master, PATIENCE, "another master")


# --- orders -----------------------------------------------------------------------------------------------------------

def test_no_command_is_lost_or_unanswered_in_handovers(machine):
    cluster = Sentinels(machine)
    cluster.found()
    with busy_clients(cluster) as await_progress:
        for turn in range(12):
            leader, _, last = cluster.owners()
            node = ALL[turn % 3]
            if turn % 2:
                assert cluster.tell(node, "failover", "mymaster") == "OK"
                await_other_master(cluster, leader, node)
            else:
                assert json.loads(cluster.cli("failover", f"n{last}", "--json", node=node).stdout) == {
                    "leader": f"n{last}", "former_leader": f"n{leader}"}
            await_progress()
            cluster.settle()


@pytest.mark.timed
@pytest.mark.parametrize("stops", (False, True))
def test_a_handover_reaches_the_clients_in_the_order_that_they_need(machine, stops):
    """serve/notify/sentinel.h names the clients. Two nodes keep copies, so that the heir is known."""
    cluster = Sentinels(machine, **{"cluster.replication-factor": 2})
    cluster.found()
    leader, heir = cluster.owners()
    at_heir, at_leader, listener = cluster.link(heir, DATA), cluster.link(leader, DATA), cluster.link(leader)
    assert at_heir.ask("PING") == at_leader.ask("PING") == "PONG" and listener.ask("SUBSCRIBE", "+switch-master")
    if stops:
        cluster.nodes[leader].process.terminate()
    else:
        assert cluster.tell(heir, "failover", "mymaster") == "OK"
    links, order = {at_heir.socket: "heir", at_leader.socket: "leader", listener.socket: "event"}, []
    while links:
        first, = select.select(links, [], [], PATIENCE)[0]
        order.append(links.pop(first))
        if order[-1] == "leader":
            assert cluster.link(leader, DATA).ask("ROLE")[:3] == ["slave", machine.address, DATA + heir - 1]
    assert order == ["heir", "leader", "event"]


def test_a_connection_that_was_ended_does_not_count_while_its_client_is_idle(machine):
    def counts(n):
        info = cluster.ask("INFO", node=n)
        return info["connected_clients"], info["pubsub_clients"], info["blocked_clients"]
    cluster = Sentinels(machine)
    cluster.found()
    leader, heir, _ = cluster.owners()
    links = [cluster.link(n, DATA) for n in (leader, heir) for _ in range(30)]
    for link, words in zip(links, [["PING"], ["SUBSCRIBE", "news"], ["BLPOP", "jobs", 0]] * 20):
        link.send(words)
    wait_for(lambda: counts(leader) == counts(heir) == (31, 10, 10), PATIENCE, "all clients")
    cluster.cli("failover", f"n{heir}")
    wait_for(lambda: counts(leader) == counts(heir) == (1, 0, 0), 20, "no other client")
    assert cluster.ask("PUBLISH", "news", 1, node=heir) == 0 and all(link.is_closed() for link in links)
    links = [cluster.link(heir, DATA) for _ in range(5)]
    wait_for(lambda: counts(heir) == (6, 0, 0), 20, "the new clients")


def test_without_sentinel_a_handover_ends_no_connection(machine):
    cluster = OneLeader(machine)
    cluster.found()
    clients = [redis.Redis(machine.address, DATA + n - 1, single_connection_client=True) for n in ALL]
    ids, former = [client.client_id() for client in clients], cluster.owners()[0]
    with transfers(cluster):
        assert f"has taken over from n{former}" in cluster.cli("failover").stdout
    assert [client.client_id() for client in clients] == ids


def test_an_order_that_cannot_be_carried_out_says_why(machine):
    def refusal(*heir):
        done = cluster.cli("failover", *heir, node=leader)
        assert done.returncode != 0 and cluster.roles("leader", leader) == [leader]
        return done.stderr
    cluster = Sentinels(machine)
    cluster.start(4)
    cluster.found()
    (leader, *replicas), (spare,) = cluster.owners(), cluster.roles("spare")
    assert cluster.cli("failover", f"n{leader}").stdout == f"n{leader} is the leader already\n"
    assert "no member" in refusal("n9") and "has no copy" in refusal(f"n{spare}")
    cluster.cli("pause", node=leader)
    for n in replicas:
        cluster.terminate(n)
        cluster.start(n)
        wait_for(lambda: f"n{n} (not in sync)" in cluster.cli("status", node=leader).stdout, PATIENCE, "its return")
    assert "not in sync" in refusal(f"n{replicas[0]}") and "no replica is in sync" in refusal()
    assert cluster.tell(leader, "failover", "mymaster").startswith("NOGOODSLAVE")


@pytest.mark.parametrize("settings, advice", (({"cluster.min-feature-level": 10}, "cluster.min_feature_level: 11"),
                                              ({"cluster.replication-factor": 1}, "slipring drain"),
                                              ({"writers": "all"}, "writers: one")))
def test_a_cluster_without_handovers_says_what_to_do(machine, settings, advice):
    cluster = Cluster(machine)
    cluster.settings |= {"writers": "one", **settings}
    cluster.start(*ALL)
    wait_for(lambda: advice in cluster.cli("failover").stderr, PATIENCE, "the advice")


def test_an_import_outlasts_the_ends_of_its_connections(machine):
    cluster = Sentinels(machine, memory="256M")
    cluster.found()
    path, numbers = f"{machine.dir}/keys.rdb", list(range(1000))
    for first in range(0, 200000, 1000):
        cluster.ask("MSET", *(word for i in numbers for word in (f"k{first + i}", i)))
        cluster.ask("RPUSH", f"list{first // 50000}", *numbers)
    count = cluster.ask("DBSIZE")

    def run_during_handovers(*arguments):
        command = [f"{local.BUILD}/slipring", *arguments, "--node", f"redis://{machine.address}"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
            for heir in 2, 1, 3, 1:
                assert cluster.cli("failover", f"n{heir}").returncode == 0
            output = process.communicate(timeout=PATIENCE)[0]
        return process.returncode, output
    assert run_during_handovers("export", "--rdb", path)[0] == 0
    cluster.ask("FLUSHALL")
    status, output = run_during_handovers("import", path)
    if status != 0:  # it takes every new epoch for a possible loss
        assert "Repeat with --add" in output
        assert cluster.cli("import", path, "--add", "--node", f"redis://{machine.address}").returncode == 0
    assert cluster.ask("DBSIZE") == count
    assert all(list(map(int, cluster.ask("LRANGE", f"list{i}", 0, -1))) == numbers * 50 for i in range(4))


# --- restarts and new nodes -------------------------------------------------------------------------------------------

@pytest.mark.parametrize("mode", ("off", "batch"))
def test_a_rolling_restart_changes_the_leader_at_most_twice(machine, mode):
    """The leader is restarted next whenever it has not been yet, which is the worst order."""
    cluster = Sentinels(machine, **{"persistence.mode": mode, "tcp.stop-timeout": "1s"})
    cluster.found()
    waiting, heirs = set(ALL), set()
    with busy_clients(cluster) as await_progress:
        while waiting:
            leader = cluster.owners()[0]
            victim = leader if leader in waiting else min(waiting)
            waiting.remove(victim)
            cluster.terminate(victim)
            await_progress()
            heir = cluster.owners()[0]
            cluster.start(victim)
            cluster.settle()
            await_progress()
            assert cluster.owners()[0] == heir and (heir != leader) == (victim == leader)
            heirs.add(heir)
    assert len(heirs) == 2 and victim != heir


@pytest.mark.parametrize("factor, copies", ((1, 1), ("auto", 3)))
def test_nodes_that_join_do_not_take_the_lead(machine, factor, copies):
    """The heavy nodes would all rank before the first one."""
    cluster = OneLeader(machine, workers=1, **{"cluster.replication-factor": factor, "persistence.mode": "off"})
    cluster.seeds = (1,)
    cluster.start(1)
    cluster.ask("SET", "key", 1)
    cluster.settings["cluster.virtual-nodes"] = 4096
    for n in 2, 3, 4, 5:
        cluster.start(n)
        wait_for(lambda: len(cluster.status()["roles"]) == n, PATIENCE, "a table with it")
        if n > 2:
            cluster.settle()
    assert cluster.roles("leader") == [1] and len(cluster.owners()) == copies and cluster.ask("GET", "key") == b"1"
    assert "another leader" not in (done := cluster.cli("rehearse", "kill", "n2", "--seeds=2")).stdout and done.stdout


def test_the_chosen_leader_outlasts_a_stop_of_the_cluster(machine):
    cluster = OneLeader(machine)
    cluster.found()
    heir = cluster.owners()[2]
    assert cluster.cli("failover", f"n{heir}").returncode == 0
    cluster.stop()
    cluster.start(*ALL)
    cluster.settle()
    cluster.check_items()
    assert cluster.roles("leader") == [heir] and cluster.losses() == (0, 0)


def test_a_new_node_is_announced_as_a_sentinel(machine):
    cluster = Sentinels(machine)
    cluster.found()
    listener = cluster.link(1)
    listener.ask("SUBSCRIBE", "+sentinel")
    cluster.start(4)
    assert listener.read()[2].startswith(f"sentinel {machine.address}:{SENTINEL + 3} {cluster.address(4, SENTINEL)} @ ")


def test_cluster_clients_are_told_of_a_dead_node_too(machine):
    cluster = Cluster(machine)
    cluster.found()
    cluster.nodes[3].kill()
    link = Link((machine.address, DATA))
    wait_for(lambda: "cluster_nodes_dead:1" in link.ask("CLUSTER", "INFO"), PATIENCE, "the death")
    assert [",fail " in line for line in link.ask("CLUSTER", "NODES").splitlines()].count(True) == 1
    assert link.ask("WAIT", 2, 0) == 1
