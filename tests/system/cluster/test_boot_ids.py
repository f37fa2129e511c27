"""A write names a boot id. A leader executes it only if it knows all that was executed under that name."""
import shutil
import struct

import native
from rack import wait_for
from test_cluster_persistence import ALL, PATIENCE, Cluster

OK, BUSY, STALE_EPOCH, STALE_BOOT, OWNER_TIMEOUT = 0, 10, 14, 18, 22
KEYS = [b"key%d" % i for i in range(24)]  # each node leads some


def boot_of(machine, node):
    client = machine.client(native.PORT + node - 1)
    client.call(native.PING)
    return client.cookie >> 48


def increments(machine, boot, client_id):
    """The statuses and the sums of one increment of each key. The same id repeats the same writes."""
    def attempt(key, sequence):
        client.sequence = sequence
        result = client.call(native.INCR, key, extras=struct.pack("<QQQ", 1, 1, 0), flags=native.CREATE, boot=boot,
                             window=sequence - 1)
        return result.status not in (BUSY, STALE_EPOCH, OWNER_TIMEOUT) and result

    client = machine.client(timeout=5)
    client.id = client_id
    results = [wait_for(lambda: attempt(key, sequence), PATIENCE, "an answer") for sequence, key in enumerate(KEYS, 1)]
    return {(result.status, int.from_bytes(result.extras, "little")) for result in results}


def test_earlier_boots_count_until_their_outcomes_are_lost(machine):
    cluster = Cluster(machine)
    cluster.seeds = ALL
    cluster.start(*ALL)
    cluster.settle()
    first = boot_of(machine, 2)
    assert increments(machine, first, client_id=1) == {(OK, 1)}  # also where n2 is only a replica
    assert increments(machine, first ^ 0x4000, client_id=2) == {(STALE_BOOT, 0)}

    cluster.terminate(2)
    cluster.start(2)
    cluster.settle()
    second = boot_of(machine, 2)
    assert second != first
    assert increments(machine, first, client_id=1) == {(OK, 1)}  # retries
    assert increments(machine, first, client_id=3) == {(OK, 2)}
    assert increments(machine, second, client_id=4) == {(OK, 3)}

    # The logs have the sums, but not the outcomes. A resync from such a node has none to pass on.
    cluster.kill()
    shutil.rmtree(f"{machine.dir}/n3.data")
    cluster.start(*ALL)
    cluster.settle()
    assert increments(machine, first, client_id=3) == increments(machine, second, client_id=4) == {(STALE_BOOT, 0)}
    assert increments(machine, boot_of(machine, 1), client_id=5) == {(OK, 4)}
