"""A running cluster moves between the versions of its table, and loses no key."""
import cluster
from rack import wait_for

KEYS = [f"key-{i}" for i in range(300)]


def ranges_of(lab):
    rows = list(zip(*lab.get("n1", "/cluster/ring?slots=true")["slots"]))
    return 1 + sum(a != b for a, b in zip(rows, rows[1:]))


def await_version(lab, version):
    """`status --wait` must not succeed before the move is over."""
    lab.cli("status", "--wait", "--timeout", "50s", "-H", "n4")
    assert lab.get("n4", "/cluster/ring")["table_version"] == version
    assert lab.status("n4")["copies"]["table_changing"] is False
    wait_for(lab.settled, cluster.WHOLE, "one table")


def restart(lab, version):
    lab("kill", "n4")
    lab("start", "n4", "--set", f"cluster.table_version={version}")


def expect_keys(lab):
    for key in KEYS:
        status, _, body = lab.http("n2", "GET", f"/v1/cache/{key}")
        assert (status, body) == (200, key.encode()), key
    assert all(lab.status(node)["copies"]["slots_emptied"] == 0 for node in lab.nodes())


def forwarded_by_library_reads(lab):
    def forwarded():
        return sum(lab.counters(node)["forward_sent"] for node in lab.nodes())

    before = forwarded()
    lab.cli("mget", *KEYS)
    return forwarded() - before


def test_one_setting_moves_the_cluster_to_version_1_and_back():
    """Uses one copy of each key, so that no replica can hide a key that was not moved."""
    with cluster.cluster("tv", nodes=4) as lab:
        await_version(lab, 2)
        assert ranges_of(lab) <= 1024
        for key in KEYS:
            assert lab.http("n1", "PUT", f"/v1/cache/{key}", key.encode())[0] == 200
        for version in (1, 2):
            restart(lab, version)
            await_version(lab, version)
            assert (ranges_of(lab) <= 1024) == (version == 2)
            expect_keys(lab)
            # The library goes round a node that stalls for 35 ms. With a wrong table it would forward every time.
            wait_for(lambda: forwarded_by_library_reads(lab) == 0, 5, "reads that go straight to their owners")
