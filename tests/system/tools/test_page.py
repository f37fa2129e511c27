"""The live page in Chromium, against real nodes. SLIPRING_SCREENSHOTS=FOLDER saves screenshots."""
import contextlib
import json
import os
import pathlib
import re
import socket
import threading

import pytest

import native
import rack
from browser import chromium, needs_chromium
from cluster import Cluster
from rack import ROOT
from test_host_ports import ask, free_ports
from test_passwords import secret

URL = "http://127.0.0.1:7480/"  # in n1's namespace, where the browser runs
TOKEN = "dev-reader-token"
FILES = sorted(pathlib.Path(ROOT, "app/slipringd/page").iterdir())


@contextlib.contextmanager
def lab_with_ports(name, *arguments):
    lab, first = Cluster(f"t{os.getpid()}{name}"), free_ports(12)
    lab.env.update(SLIPRING_LAB_PORTS=f"{first},{first + 6}", SLIPRING_LAB_TIMEOUT="90")
    try:
        lab.said = lab("up", "--no-huge", *arguments, timeout=240).stdout
        yield lab
    finally:
        for maker in lab.makers.values():
            maker.end()
        lab("down", "--wipe", check=False)


@contextlib.contextmanager
def load(lab):
    """Sends requests to n1 for at most five minutes. Three of four reads are hits."""
    client, done = lab.client(), threading.Event()

    def work():
        for i in range(30000):
            key = b"key%d" % i
            with contextlib.suppress(TimeoutError, AssertionError):  # nodes are killed meanwhile
                client.set(key, b"v" * 1000)
                for wanted in (key, key, key, b"no" + key):
                    client.call(native.GET, wanted)
            if done.wait(0.01):
                return
    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def log_in(tab):
    tab.sees("#login", "Token")
    tab.enter(TOKEN)
    tab.sees("#nodes", "n1 this node")


def check_phone(tab, name):
    for width in (320, 390):
        tab.screen(width, 2200)  # tall, because a screenshot leaves out lists that scroll below the screen
        assert tab.run("document.documentElement.scrollWidth") <= width
    tab.screenshot(name)
    tab.screen()


@pytest.fixture(scope="class")
def single():
    with lab_with_ports("page") as lab:
        yield lab


@pytest.fixture(scope="class")
def browser(single, tmp_path_factory):
    with chromium(f"{single.name}-n1", tmp_path_factory.mktemp("browser")) as tab:
        yield tab


@pytest.fixture
def tab(browser):
    browser.open(URL)
    yield browser
    browser.run("sessionStorage.clear()")
    errors = browser.errors()
    browser.open("about:blank")
    browser.events.clear()
    assert not errors


# Rewrites the node's answers before the page sees them, because a lab cannot have 300 nodes or names like these.
MANY_NODES = """
const names = Array.from({ length: 300 }, (_, i) => i == 250 ? "<img src=x>" : `cache-with-a-long-name-in-rack-${i}`);
const many = (one) => names.map((node_id, i) =>
  ({ ...one, node_id, self: false, share: 1 / 300, status: i == 250 ? "Dead" : "Alive" }));
const ranks = [0, 1, 2].map((rank) =>
  Array.from({ length: 16384 }, (_, slot) => (slot + rank * (1 + slot % 97)) % 300));
const event = { sequence: 1, time_ms: Date.now(), event: "state", node_id: names[250], status: "Dead" };
const real = fetch;
fetch = async (path, options) => {
  if (path.includes("events"))
    return new Response(path.endsWith("=0") ? `event: state\\ndata: ${JSON.stringify(event)}\\n\\n` : "");
  if (!path.startsWith("cluster/")) return real(path, options);
  const body = await (await real(path, options)).json();
  const table = body.slots && { slots: ranks, in_sync: body.in_sync.fill(7) };
  return Response.json({ ...body, ...table, members: many(body.members?.[0]),
    epoch: 7, copied: true, interval_ms: 50 });
};
"""

# A single node sends nothing without a link, whereas a cluster node goes on sending heartbeats.
TX_FULL_GROWS = """
const plain = fetch;
fetch = async (path, options) => {
  const response = await plain(path, options);
  if (path !== "metrics" || !response.ok) return response;
  return new Response(`${await response.text()}slipring_dropped_frames_total{reason="tx_full"} ${Date.now()}\\n`);
};
"""


class TestOneNode:
    def test_only_the_files_need_no_token(self, single):
        port = int(re.search(r"live page: http://127\.0\.0\.1:(\d+)/ ", single.said)[1])
        for file in FILES:
            assert ask(port, "GET", "/" if file.name == "index.html" else f"/page/{file.name}", {}) == \
                (200, file.read_bytes())
        for path in ("/page/", "/page/nothing.js", "/page/../stats", "/page/..%2fstats"):
            assert ask(port, "GET", path, {})[0] == 404
        for path in ("/metrics", "/cluster/status", "/cluster/members", "/cluster/ring", "/cluster/heartbeat",
                     "/cluster/events"):
            assert ask(port, "GET", path, {})[0] == 401
        assert json.loads(ask(port, "GET", "/", {"Accept": "application/json"})[1])["code"] == "unknown_path"
        policy = single.http("n1", "HEAD", "/")[1]["Content-Security-Policy"]
        assert "default-src 'none'" in policy and "require-trusted-types-for 'script'" in policy and \
            "unsafe" not in policy

    @needs_chromium
    def test_the_token_with_the_keyboard_only(self, tab):
        tab.sees("#login", "Token")
        assert not tab.text("#figures, #login-error")
        for wrong in ("not-the-token", "not ASCII: €"):
            tab.enter(wrong)
            tab.sees("#login-error", "does not know that token")
        tab.screenshot("wrong-token")
        log_in(tab)
        tab.sees("#slow", "No command")
        for part in ("Nodes", "Resync", "Events, newest first", "Slow commands", "Dropped frames"):
            tab.press("Tab")
            assert tab.run("document.activeElement.ariaLabel") == part
        tab.open(URL)
        tab.sees("#nodes", "n1")  # the tab has kept the token
        tab.press("Tab")
        tab.press("Enter")  # Forget token
        tab.sees("#login", "Token")
        assert tab.run("sessionStorage.length + localStorage.length + document.cookie.length") == 0
        urls = [event["request"]["url"] for event in tab.events_of("Network.requestWillBeSent")]
        assert urls and all(url.startswith(URL) and "-token" not in url for url in urls)

    @needs_chromium
    def test_figures(self, single, tab):
        log_in(tab)
        with load(single), single.udp(9) as nobody:
            nobody.send(b"to a port where nothing listens")
            tab.sees("#verdict", "All is well.*runs by itself")
            tab.sees("#operations .value", "^[1-9]")
            tab.sees("#hits .value", r"^7[4-6]\.\d%")
            tab.sees("#latency .value", r"^≤ [\d.]+ [µm]s")
            tab.sees("#commands", "get ≤")
            tab.sees("#drops", r"udp_port \S+ 1\b")
            tab.sees("#ring text", "n1")
            tab.screenshot("single")
        tab.sees("#memory", f"of 64 MiB.* {single.get('n1', '/stats')['store']['items']:,} items")
        check_phone(tab, "single-phone")
        for scheme in ("dark", "light"):
            tab.screen(scheme=scheme)
            background = tab.run("getComputedStyle(document.body).backgroundColor")
            assert all((int(part) < 64) == (scheme == "dark") for part in re.findall(r"\d+", background))

    @needs_chromium
    def test_hot_keys_slow_commands_and_clients(self, single, tab):
        log_in(tab)
        with single.socket(kind=socket.SOCK_STREAM) as link, link.makefile("rb") as replies:
            link.settimeout(60)
            link.connect((single.address("n1"), 6379))
            link.sendall(b"*3\r\n$3\r\nSET\r\n$13\r\nuser:7:avatar\r\n$900000\r\n%s\r\n" % bytes(900_000))
            link.sendall(b"CLIENT SETNAME <b>report</b>\r\n" + b'GET "<img src=x>\\xff\\n"\r\n' * 2000 +
                         b'EVAL "for i = 1, 9000000 do end" 0 "<img src=y>"\r\n')
            assert len([replies.readline() for _ in range(2003)]) == 2003
            tab.sees("#hot-keys tbody tr:first-child", r"<img src=x>\\xff\\x0a")
            tab.sees("#big-keys tbody tr:first-child", "user:7:avatar")
            tab.sees("#slow", r'EVAL .*<img src=y>')
            tab.sees("#connections tbody tr:first-child", "<b>report</b>")
            assert tab.run("document.querySelectorAll('#insight img, #insight b').length") == 0
            assert not re.search(r"upload_|NaN|undefined", tab.text("#figures"))
            tab.screen(1280, 1500)
            tab.screenshot("insight")
            check_phone(tab, "insight-phone")

    @needs_chromium
    def test_a_node_that_hangs_dies_and_returns(self, single, tab):
        log_in(tab)
        for there, back in ((["pause", "n1"], "resume"), (["kill", "n1", "-9"], "start")):
            single(*there)
            try:
                tab.sees(".stale #verdict", r"n1 does not answer.*are \d+ s old")
                assert tab.run("document.title").startswith("✕")
                tab.screenshot("stale")
                assert "restarted" not in tab.text("#events")
            finally:
                single(back, "n1")
            tab.sees("body:not(.stale) #verdict", "All is well")
        tab.sees("#events", "n1 has restarted")
        assert not re.search(r"NaN|undefined|Infinity|-\d", tab.text("#figures"))
        tab.sees("#operations .value", "^0$")

    @needs_chromium
    def test_a_link_that_is_down_is_no_overload(self, single, tab):
        tab.run(TX_FULL_GROWS)
        log_in(tab)
        tab.sees("#verdict", "overloaded")
        single("in", "n1", "ip", "link", "set", "e0", "down")
        try:
            tab.sees("#verdict", "^The link of n1 is down")
            assert "overloaded" not in tab.text("#verdict")
        finally:
            single("in", "n1", "ip", "link", "set", "e0", "up")
        tab.sees("#verdict", "^This node was overloaded")

    @needs_chromium
    def test_progress(self, single, tab):
        log_in(tab)
        report = {"id": 1, "task": "restore", "fraction": 0.25, "items": 1000}
        tab.until(lambda: single.post("n1", "/v1/progress", report) and
                  re.search(r"Restore\s*25.0%, 1,000 items", tab.text("#progress")), "the restore")
        tab.screenshot("restore")
        single.post("n1", "/v1/progress", {**report, "ended": True})
        tab.run("""fetch = async () => Response.json({ code: "loading", error: "loading", node_id: "n1",
                     progress: [{ task: "load", fraction: 0.5, items: 7 }] }, { status: 503 })""")
        tab.sees("#headline", "n1 is loading its data")
        tab.sees("#progress", r"Loading the data\s*50.0%, 7 items")

    @needs_chromium
    def test_rates_and_percentiles(self, tab):
        """10 reads at each of two workers in 2 s; 98 fast commands and 2 slow ones; then a restart."""
        tab.sees("#login", "Token")
        assert tab.run("""
            const { Metrics } = await import("/page/metrics.js"), { Rates } = await import("/page/rates.js");
            const rates = new Rates();
            const add = (at, start, reads, fast, all) => rates.add(new Metrics([`process_start_time_seconds ${start}`,
              `reads{worker="0"} ${reads}`, `reads{worker="1"} ${reads}`,
              `d_bucket{le="1e-06"} ${fast}`, `d_bucket{le="0.5"} ${all}`,
              `d_bucket{le="+Inf"} ${all}`].join("\\n"), at));
            const figures = () => [rates.perSecond("reads"), rates.quantile("d", 0.5), rates.quantile("d", 0.99)];
            [add(0, 1, 50, 0, 900), add(2, 1, 60, 98, 1000), figures(), add(3, 9, 70, 0, 0), figures()].join(" ")
        """) == "false false 10,0.000001,0.5 true NaN,NaN,NaN"

    @needs_chromium
    def test_many_nodes_and_names_that_look_like_markup(self, tab):
        log_in(tab)
        tab.run(MANY_NODES)
        for part in ("#headline", "#nodes tbody tr:first-child", "#events"):
            tab.sees(part, "<img src=x> .*[Dd]ead")
        tab.sees("#ring text", "epoch 7")
        assert tab.run("['#nodes tbody tr', 'main img'].map(what => document.querySelectorAll(what).length)") == \
            [300, 0]
        tab.screenshot("many")
        check_phone(tab, "many-phone")


def check_metric_names(lab, tab):
    """A renamed metric would read as zero, so record the names that the page uses and find each in /metrics."""
    tab.run("""const asked = new Set(), { prototype } = (await import("/page/metrics.js")).Metrics, sum = prototype.sum;
               prototype.sum = function (name, labels) { asked.add(name); return sum.call(this, name, labels); }""")
    tab.until(lambda: tab.run("asked.has('cmd_get_total')"), "a refresh")
    there = re.findall(r"^(?:slipring_)?(\w+)", lab.http("n1", "GET", "/metrics")[2].decode(), re.M)
    assert not set(tab.run("[...asked]")) - set(there)


@needs_chromium
def test_a_token_for_metrics_shows_the_ports_without_a_secret(tmp_path):
    password, tokens = secret(tmp_path / "password", "pw"), secret(tmp_path / "tokens", f"viewer metrics {TOKEN}")
    with rack.lab("open", settings={"resp.password_file": password, "control.tokens_file": tokens,
                                    "control.listen": "127.0.0.1:7480", "auth.open": "[native]"}) as lab, \
            chromium(f"{lab.name}-n1", tmp_path) as tab:
        tab.open(URL)
        log_in(tab)
        tab.sees("body", r"native\.port \(UDP 7411\) asks for no secret.*auth\.open")
        lab.client().set(b"a secret key", b"v")
        tab.sees("#insight-note", "read")
        assert "secret key" not in tab.text("body")


@needs_chromium
def test_one_leader_with_its_replicas_and_a_spare(tmp_path):
    with lab_with_ports("page1", "--cluster", "--nodes=4", "--rf=3", "--writers=one",
                        "--set=cluster.dead_delay=10m") as lab, chromium(f"{lab.name}-n1", tmp_path) as tab:
        lab.await_settled(90)
        *owners, spare = (member["node_id"] for member in lab.status("n1")["roles"])
        tab.open(URL)
        log_in(tab)
        tab.sees("#verdict", f"All is well.*{owners[0]} leads all keys")
        for node, cells in zip([*owners, spare], ("leader yes", "replica yes", "replica yes", "spare –")):
            tab.sees("#nodes", rf"{node} (this node )?\S+ Alive \S+ {cells}")
        tab.sees("#resync", "Copies of all keys 3 of 3")
        tab.screenshot("one-leader")
        victim = next(node for node in owners if node != "n1")
        lab("kill", victim, "-9")
        tab.sees("#nodes", rf"{victim} \S+ Dead \S+( \d+)? replica no")
        tab.sees("#resync", "Copies of all keys 2 of 3")
        assert "slot" not in tab.text("#verdict, #nodes, #nodes-note, #ring-note, #resync") and not tab.errors()


@needs_chromium
def test_five_nodes_of_which_one_is_killed(tmp_path):
    missing = "document.querySelectorAll('#ring .missing').length"
    # The dead node keeps its slots and the resync is paused, so each state lasts until the browser has seen it.
    with lab_with_ports("page5", "--cluster", "--rf=3", "--set=cluster.dead_delay=10m") as lab, \
            chromium(f"{lab.name}-n1", tmp_path) as tab:
        tab.open(URL)
        log_in(tab)
        tab.sees("#verdict", "All is well.*5 nodes are alive, and each key has 3 copies")
        with load(lab):
            tab.sees("#nodes", r"n3 \S+ Alive \d+\.\d [12]\d\.\d% 100%")
            tab.sees("#ring text", "n1 n2 n3 n4 n5 epoch")
            assert tab.run("document.querySelectorAll('#ring g').length") == 3
            tab.sees("#operations", r"second [1-9].*passed to other nodes")
            tab.screenshot("five")
        lab("kill", "n3", "-9")
        tab.sees("#verdict", "^n3 is dead.*Replicas are missing")
        tab.sees("#nodes tbody tr:first-child", r"n3 \S+ Dead")
        tab.sees("#events", "n3 is dead")
        tab.sees("#ring text", "n1 n2 n4 n5 epoch")
        assert tab.run(missing)
        check_phone(tab, "killed-phone")
        tab.screen(scheme="dark")
        tab.screenshot("killed-dark")
        tab.screen()

        lab.post("n1", "/cluster/pause")
        lab("start", "n3")
        tab.sees("#nodes", r"n3 \S+ Alive")
        tab.sees("#resync", r"n1 → n3, [\d,]+ slots paused")
        tab.sees("#verdict", "Resync is paused")
        tab.screenshot("refill")
        lab.post("n1", "/cluster/resume")
        tab.sees("#resync", "16,384 of 16,384.*resyncing no node")
        tab.until(lambda: not tab.run(missing), "a whole ring")

        lab("kill", "n4")
        tab.sees("#nodes", r"n4 \S+ Stopped")
        tab.sees("#events", "n4 was stopped")
        tab.screenshot("stopped")
        assert not re.search("n4 is (dead|suspected)", tab.text("#events, #verdict"))
        lab("start", "n4")
        tab.sees("#nodes", r"n4 \S+ Alive")

        lab("add", "n6", "--witness", "--set=cluster.dead_delay=10m", timeout=120)
        tab.sees("#nodes", r"n6 witness \S+ Alive \S+ – –")
        tab.sees("#verdict", "All is well")
        lab("partition", "n1", "n2,n3,n4,n5,n6")
        tab.sees("#headline", "n1 cannot answer for its keys")
        tab.screenshot("cut-off")
        assert not tab.errors()
        check_metric_names(lab, tab)


@needs_chromium
def test_the_mode_of_persistence_and_a_failed_disk_are_shown(tmp_path):
    with lab_with_ports("disk", "--set=persistence.mode=batch", f"--set=state_dir={tmp_path}") as lab, \
            chromium(f"{lab.name}-n1", tmp_path) as tab:
        tab.open(URL)
        log_in(tab)
        tab.sees("#about", "persistence: batch")
        (tmp_path / "n1.data/manifest.new").mkdir()
        (tmp_path / "n1.data/manifest").unlink()
        tab.sees("#verdict", "The disk cannot be written.*writes are refused")
        check_phone(tab, "disk-phone")
