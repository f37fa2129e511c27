"""The manual's examples print what their pages show, for an ordinary user without a card."""
import re
import shlex

import pytest

import transcript
from test_readme import MAKE
from test_sockets_start import as_user

# The tour needs root, and has a test of its own.
PAGES = sorted(str(path.relative_to(transcript.ROOT)) for path in transcript.ROOT.glob("doc/*/*.md")
               if "```console" in path.read_text() and path.name != "TOUR.md")
MARK = "-- end of a step --"
# On a terminal, redis-cli formats its replies as the pages show them.
SHELL = MAKE + 'set +e; redis-cli() { command redis-cli --no-raw "$@"; }\n'


def outputs(commands):
    """Runs the commands in one shell, and returns the output of each."""
    output = as_user(SHELL + "".join(f"{command}\nprintf '\\n%s\\n' '{MARK}'\n" for command in commands))
    parts = output.split(f"\n{MARK}\n")[:-1]
    assert len(parts) == len(commands), output
    return parts


@pytest.mark.parametrize("page", PAGES)
def test_the_examples_of_a_page(page):
    steps = transcript.steps(page)
    assert len(steps) > 1
    for step, output in zip(steps, outputs([step.command for step in steps])):
        transcript.check(step, output)


@pytest.mark.parametrize("start, column", [("run", 1), ("cluster NODES=3 WRITERS=one", 1), ("cluster NODES=3", 2)])
@pytest.mark.parametrize("setting", ["default", "none"])
def test_the_table_of_atomic_transactions(start, column, setting):
    """A request is atomic if it still runs when `resp.non_atomic: none` refuses all that are not."""
    page = (transcript.ROOT / "doc/use/TRANSACTIONS.md").read_text().partition("## Commands without keys")[0]
    rows = re.findall(r"^\| (`.*`) \| (.*) \| (.*) \|$", page, re.M)
    assert len(rows) >= 5
    requests = ["redis-cli <<<" + shlex.quote("\n".join(re.findall("`(.*?)`", row[0]))) for row in rows]
    environment = "" if setting == "default" else f"SLIPRING_RESP__NON_ATOMIC={setting} "
    _, *replies = outputs([f"{environment}make {start}", *requests])
    for row, reply in zip(rows, replies):
        runs = {"atomic": True, "**key by key**": setting == "default", "refused": False}[row[column]]
        last = reply.splitlines()[-1]  # the result of EXEC, or of the only command
        if runs:
            assert "(error)" not in reply and re.fullmatch(r"(\d\) )?\(integer\) \d+|OK", last), (row, reply)
        else:
            assert "CROSSSLOT" in last, (row, reply)


def test_the_rolling_upgrade_keeps_keys_that_are_only_in_memory():
    """Functions stand in for apt and systemd. `make drill-upgrade` replaces the programs of an earlier release."""
    upgrade = transcript.block("doc/operate/UPGRADING.md", "sh")
    output = as_user(f"""set -e
        start() {{
            slipringd --join localhost --cluster.replication-factor 3 --port-offset $((node - 1)) 2>>log &
            pids[node]=$!
        }}
        apt() {{ :; }}
        systemctl() {{ [ "$*" = "restart slipring" ]; kill ${{pids[node]}}; wait ${{pids[node]}}; start; }}
        slipring() {{ command slipring -H n$node "$@" >/dev/null; }}
        for node in 1 2 3; do start; done
        slipring status --wait
        seq 1000 | sed 's/.*/SET key& &/' | redis-cli >/dev/null
        for node in 1 2 3; do {upgrade} done
        redis-cli dbsize; grep -c ' ready: ' log""")
    assert output.split()[-2:] == ["1000", "6"], output


def test_a_transcript_becomes_commands_and_their_output():
    text = "$ cat <<END\n> a\n> END\na\n$ redis-cli\n127.0.0.1:6379> MULTI\nOK\n127.0.0.1:6379(TX)> EXEC\n…\n"
    assert list(transcript.console_steps("page", 10, text)) == [
        ("page:10", "cat <<END\na\nEND", ["a"]), ("page:14", "redis-cli <<<'MULTI\nEXEC'", ["OK", "…"])]


@pytest.mark.parametrize("shown, output, matches", [
    (["{", '  "epoch": …,', "…", "}"], '{\n  "epoch": 17,\n  "a": 1,\n  "b": 2\n}\n', True),
    (["{", '  "epoch": …,', "…", "}"], '{\n  "epoch": 17,\n}\n', True),
    (["{", '  "epoch": …,', "…", "}"], '{\n  "epoch": 17\n}\n', False),
    (["{", '  "epoch": …,', "…", "}"], '{\n  "epoch": 17,\n}\nmore\n', False),
    (["world"], "wor.d\n", False),
    ([], "surprise\n", False)])
def test_neither_another_word_nor_another_line_passes(shown, output, matches):
    assert bool(re.fullmatch(transcript.pattern(shown), output)) == matches
