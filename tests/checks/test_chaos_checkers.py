"""The checkers of scripts/chaos reject bad histories, and accept every history of a correct cache."""
import math
import os
import random
import sys

import pytest

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "../..", folder)
                for folder in ("scripts/chaoslib", "tests/system", "lib/client/python")]
from check_counter import check_counter  # noqa: E402
from check_feed import check_feed  # noqa: E402
from check_messages import check_messages  # noqa: E402
from check_queue import check_queue  # noqa: E402
from check_register import check_register  # noqa: E402
from check_rename import check_rename  # noqa: E402
from history import (REMOVALS, STORES, VALUE_MAX, BadReply, Entry, Kind, Op, Outcome, compose_value,  # noqa: E402
                     parse_value)
from workloads import Cold, HotHash, Leaderboard  # noqa: E402


def history(text):
    """Operations follow each other, 1 s apart. `set 1` stores value 1, `get 1` returns it, `incr 3` returns 3.

    `hit` and `miss` are replies, `?` an unknown outcome, `refused` a refusal, `ttl` a TTL of 1 s, `later` a pause of a
    minute, and `&` overlaps the operation before. `>a` is the new name of a RENAME, or the name that is used instead
    of the key.
    """
    ops, now = [], 0
    for name, *words in map(str.split, text.split(",")):
        now += 60 if "later" in words else 0 if "&" in words else 1
        op = Op(Kind[name.upper()], b"k", ttl_s=int("ttl" in words), start=now, end=now + 0.5, outcome=Outcome.DONE)
        op.target = next((word.encode() for word in words if word.startswith(">")), b"")
        op.hit = True if "hit" in words else False if "miss" in words else None
        if words and words[0].isdigit() and op.kind in STORES:
            op.serial = int(words[0])
        elif words and words[0].isdigit():
            op.result, op.hit = int(words[0]), True
        if "?" in words:
            op.outcome, op.end = Outcome.UNKNOWN, math.inf
        if "refused" in words:
            op.outcome = Outcome.REFUSED
        ops.append(op)
    return ops


@pytest.mark.parametrize("evicting", (False, True))
@pytest.mark.parametrize("text, complaint", [
    ("set 1, set 2, get 1", "overwritten"),
    ("set 1, set 2, get 2, get miss, get 1", "overwritten"),
    ("set 1, set 2 ?, get 2, get 1", "overwritten"),
    ("set 1, set 2 &, get 1, get 2", "overwritten"),
    ("set 1, delete hit, get 1", "returned after"),
    ("set 1, flush, get 1", "returned after"),
    ("set 1, flush, touch hit", "existed after"),
    ("set 1, replace 2 miss, get 1", "returned after"),
    ("set 1, expire_now miss, get 1", "returned after"),
    ("set 1, touch miss, get 1", "returned after"),
    ("set 1, delete hit, touch hit", "existed after"),
    ("add 1 hit", "existed after"),
    ("set 1 refused, get 1", "refused"),
    ("set 1, add 2 hit, get 2", "refused"),
    ("get 1, set 1", "not yet written"),
    ("set 1 ttl, get 1 later", "outlived"),
])
def test_a_wrong_value_is_found_with_and_without_eviction(text, complaint, evicting):
    assert complaint in check_register(history(text), evicting).text


@pytest.mark.parametrize("text", [
    "set 1, get miss",
    "set 1, get miss, get 1",
    "set 1, add 2 miss",
    "set 1, delete miss",
    "set 1 ?, get 1, get miss",
    "set 1, delete hit, set 2, get miss",
    "set 1, delete refused, get miss",
    "set 1, flush refused, get miss",
    "flush, set 1, get miss",
    "set 1 ttl, set 2, get miss",
])
def test_a_missing_key_is_a_loss_unless_the_cache_evicts(text):
    assert check_register(history(text), evicting=False)
    assert not check_register(history(text), evicting=True)


@pytest.mark.parametrize("kind, evictions", [(Cold, 3), (HotHash, 1), (Leaderboard, 1)])
def test_each_missing_key_needs_an_eviction_but_a_collection_only_one(kind, evictions):
    load = kind(1, 3)
    assert load.count_vanished() == 0
    for key in load.keys[:3]:
        for op in history("set 1, get miss"):
            op.key = key
            load.history.append(op)
    assert load.count_vanished() == evictions


@pytest.mark.parametrize("text, complaint", [
    ("incr 1, incr 3", "above"),
    ("incr 1, incr refused, count 2", "above"),
    ("incr 1, incr 2, count 1", "below"),
    ("incr ?, count 1, count 0", "went back"),
    ("incr 1, incr 1 &", "same number"),
    ("incr 1, count miss", "vanished"),
])
def test_a_wrong_count_is_found(text, complaint):
    assert complaint in check_counter(history(text), evicting=False).text
    assert bool(check_counter(history(text), evicting=True)) == (complaint == "above")


@pytest.mark.parametrize("text, complaint, even_if_evicting", [
    ("set 1, rename >a hit, rename >b hit &, get miss, get 1 >a, get 1 >b", "more RENAMEs", True),
    ("set 1, rename >a hit, get 1, get 1 >a", "still exists", True),
    ("set 1, rename >a hit, rename >b miss &, get miss, get 1 >a, get 1 >b", "failed RENAME", True),
    ("set 1, rename >a refused, get 1, get 1 >a", "failed RENAME", True),
    ("set 1, rename >a miss, get 1, get miss >a", "did not find", False),
    ("set 1, rename >a hit, rename >a miss &, get miss, get miss >a", "new key is missing", False),
    ("set 1, rename >a ?, get miss, get miss >a", "was lost", False),
    ("set 1, rename >a hit, set 2 &, get miss, get 1 >a", "was lost", False),
    ("set 1, rename >a hit, rename >b miss &, set 2 >b &, get miss, get 1 >a, get miss >b", "was lost", False),
])
def test_a_wrong_rename_is_found(text, complaint, even_if_evicting):
    assert complaint in check_rename(history(text), evicting=False).text
    assert bool(check_rename(history(text), evicting=True)) == even_if_evicting


@pytest.mark.parametrize("text", [
    "set 1, rename >a hit, rename >b miss &, get miss, get 1 >a, get miss >b",
    "set 1, rename >a ?, rename >b miss &, get miss, get 1 >a, get miss >b",
    "set 1, rename >a ?, get 1, get 1 >a",
    "set 1 ?, rename >a miss, get 1, get miss >a",
    "set 1, rename >a hit, set 2 &, get 2, get 1 >a",
    "set 1, rename >a hit, set 2 &, get miss, get 2 >a",
    "set 1, rename >a hit, rename >b hit &, set 2 &, get miss, get 1 >a, get 2 >b",
    "set 1, rename >a hit, set 2 >a &, get miss, get 1 >a",
    "set 1, rename >a hit, set 2 >a &, get miss, get 2 >a",
])
def test_a_correct_rename_raises_no_alarm(text):
    assert not check_rename(history(text), evicting=False)


@pytest.mark.parametrize("check, text", [
    (check_register, "set 1, set 2 ?, get 2, get 1"),
    (check_register, "set 1, delete ?, get miss, get 1"),
    (check_counter, "incr ?, count 1, count 0"),
    (check_register, "set 1, set 2, set 3 ?, get 1, get 2"),
    (check_register, "set 1, set 2 ?, get miss"),
    (check_counter, "incr 1, incr ?, count 0"),
])
def test_a_write_of_unknown_outcome_excuses_no_step_back(check, text):
    assert check(history(text), False)


def test_a_damaged_value_is_found():
    value = compose_value(b"k", 7, VALUE_MAX)
    assert len(value) == VALUE_MAX and parse_value(b"k", value) == 7
    mixed = value[:5000] + compose_value(b"k", 8, VALUE_MAX)[5000:]
    for damaged in (b"", value[:-1], value + b"x", mixed, compose_value(b"j", 7, 100)):
        with pytest.raises(BadReply):
            parse_value(b"k", damaged)


def run_correctly(seed, kinds, apply):
    """Returns a history of overlapping operations. `apply` executes each at some moment within its interval."""
    dice, ops = random.Random(seed), []
    for now in range(60):
        op = Op(dice.choice(kinds), b"k", start=now - dice.expovariate(0.5), end=now + dice.expovariate(0.5))
        fate = dice.choices(("done", "refused", "request lost", "reply lost"), (20, 1, 1, 1))[0]
        if fate in ("done", "reply lost"):
            apply(op, dice)
        if fate != "done":
            op.hit, op.result = None, None
            op.outcome, op.end = (Outcome.REFUSED, op.end) if fate == "refused" else (Outcome.UNKNOWN, math.inf)
        ops.append(op)
    return ops


@pytest.mark.parametrize("evicting", (False, True))
def test_a_correct_register_raises_no_alarm(evicting):
    def apply(op, dice):
        nonlocal stored
        if stored and (evicting or stored.ttl_s) and dice.random() < 0.2:
            stored = None
        if op.kind in STORES:
            op.ttl_s = dice.choice((0, 0, 100))
            op.complete_store(op.kind is Kind.SET or bool(stored) == (op.kind is Kind.REPLACE))
            stored = op if op.may_have_stored() else stored
        elif op.kind is Kind.GET:
            op.complete_value(stored and stored.value())
        else:
            op.complete(bool(stored))
            stored = None if op.kind in REMOVALS else stored

    for seed in range(200):
        stored = None
        ops = run_correctly(seed, [*sorted(STORES | REMOVALS, key=str), Kind.TOUCH] + [Kind.GET] * 5, apply)
        assert not check_register(ops, evicting), seed


def test_a_correct_counter_raises_no_alarm():
    def apply(op, _):
        nonlocal count
        count += op.kind is Kind.INCR
        op.complete_value(b"%d" % count)

    for seed in range(100):
        count = 0
        assert not check_counter(run_correctly(seed, [Kind.INCR, Kind.COUNT], apply), evicting=False), seed


@pytest.mark.parametrize("text, complaint", [
    ("push 1, push 2, pop 1, list 2", None), ("push 1 ?, pop miss", None), ("push 1, pop ?", None),
    ("push 1, pop 1, list 1", "2 times"), ("push 1 refused, pop 1", "never pushed"), ("pop 1", "never pushed"),
    ("push 1, pop refused", "lost"), ("push 1, push 2, pop ?", "lost")])
def test_a_queue_accounts_for_each_element(text, complaint):
    ops = history(text)
    for op in ops:
        if op.kind is Kind.PUSH:
            op.serial = op.result
        elif op.hit:
            op.elements = (op.result,)
    violation = check_queue(ops, evicting=False)
    assert complaint in repr(violation) if complaint else violation is None


@pytest.mark.parametrize("text, stored, still_open, complaint", [
    ("append 1, append 2, consume 1, ack 1", (1, 2), (2,), None), ("append 1 ?", (), (), None),
    ("append 2, append 1 &", (1, 2), (1, 2), None), ("append 1, consume 1, ack 1 ?", (1,), (), None),
    ("append 1, append 2", (2,), (2,), "lost"), ("append 1 ?, consume 1", (), (), "lost"),
    ("append 1 refused", (1,), (1,), "never added"), ("append 1, consume 1, consume 1", (1,), (1,), "2 times"),
    ("append 2, append 1", (1, 2), (1, 2), "given out after"), ("append 1, append 2", (2, 1), (1, 2), "do not ascend"),
    ("append 1, consume 1", (1,), (), "neither"), ("append 1, consume 1, ack 1", (1,), (1,), "after its XACK")])
def test_a_stream_keeps_its_entries_in_order_and_a_group_accounts_for_each(text, stored, still_open, complaint):
    ops = history(text + ", audit")
    for op in ops[:-1]:
        op.serial, op.entries = op.result, (Entry((op.result, 0), op.result),)
    ops[-1].entries = tuple(Entry((number, 0), number, number in still_open) for number in stored)
    violations = list(check_feed(ops, evicting=False))
    assert [complaint in violation.text for violation in violations] == [True] * (complaint is not None)


@pytest.mark.parametrize("heard, complaint", [
    ((2, 4, 5), None), ((1, 2, 5), None), ((2,), None), ((), None), ((2, 2), "twice"), ((2, 5, 4), "out of order"),
    ((2, 3), "refused"), ((5,), "missed"), ((1, 4), "missed")])
def test_a_subscriber_gets_each_message_once_and_in_order(heard, complaint):
    """Message 1 is older than the subscription, 3 was refused, and 4 is in doubt."""
    outcomes = {3: Outcome.REFUSED, 4: Outcome.UNKNOWN}
    ops = [Op(Kind.PUBLISH, b"k", serial=serial, start=serial, connection=1, outcome=outcomes.get(serial, Outcome.DONE))
           for serial in range(1, 6)]
    violations = list(check_messages([*ops, Op(Kind.LISTEN, b"k", start=1.5, connection=2, elements=heard)]))
    assert [complaint in violation.text for violation in violations] == [True] * (complaint is not None)
