"""The check of what subscribers have got."""
from collections import defaultdict
from collections.abc import Iterator

from history import Kind, Op, Outcome, Violation


def by_connection(ops: list[Op], kind: Kind) -> dict[int, list[Op]]:
    found = defaultdict(list)
    for op in ops:
        if op.kind is kind:
            found[op.connection].append(op)
    return found


def check_subscriber(listens: list[Op], publishers: dict[int, list[Op]]) -> Violation | None:
    heard = [serial for op in listens for serial in op.elements]
    for posts in publishers.values():
        own = {post.serial: post for post in posts}
        got = [own[serial] for serial in heard if serial in own]
        for earlier, later in zip(got, got[1:]):
            if earlier.serial >= later.serial:
                return Violation("a subscriber got a message twice, or out of order", [listens[0], earlier, later])
        if refused := [post for post in got if post.outcome is Outcome.REFUSED]:
            return Violation("a subscriber got a message that was refused", [listens[0], refused[0]])
        if got and (missed := [post for post in owed(listens, posts) if post.serial < got[-1].serial]):
            return Violation("a subscriber missed a message, and got a later one", [listens[0], missed[0], got[-1]])
    return None


def owed(listens: list[Op], posts: list[Op]) -> list[Op]:
    """The acknowledged messages that were sent after the subscription, and have not arrived."""
    heard = {serial for op in listens for serial in op.elements}
    return [post for post in posts if post.kind is Kind.PUBLISH and post.outcome is Outcome.DONE
            and post.start > listens[0].start and post.serial not in heard]


def check_messages(ops: list[Op]) -> Iterator[Violation]:
    """A subscriber gets the messages of each publisher's connection once, in order and without a gap."""
    publishers = by_connection(ops, Kind.PUBLISH)
    return filter(None, (check_subscriber(listens, publishers) for listens in by_connection(ops, Kind.LISTEN).values()))
