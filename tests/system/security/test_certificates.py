"""Runs the commands of doc/operate/CERTIFICATES.md as written, on a test machine with its own network and /etc.

That machine has no systemd. A fake systemctl prints its arguments, and the test does what the unit would do.
"""
import json
import os
import pathlib
import re
import signal
import subprocess

import pytest

from browser import TIMEOUT, chromium, needs_chromium
from clients import have
from nodes import BUILD, ROOT, ip
from rack import wait_for

HOST = "cache1.example.net"
URL = f"https://{HOST}:7480"
CALLS = "curl and the command line"
# Writes to /etc go to a tmpfs. The folders of an installed Slipring or Prometheus are hidden.
BOOT = f"""
mkdir layer; mount -t tmpfs none layer; mkdir layer/upper layer/work
mount -t overlay none -o lowerdir=/etc,upperdir=layer/upper,workdir=layer/work /etc
for folder in /etc/slipring /etc/prometheus; do mkdir -p $folder; mount -t tmpfs none $folder; done
echo '127.0.0.1 localhost {HOST}' >hosts; mount --bind hosts /etc/hosts
{{ cat '{ROOT}/scripts/slipring.yaml'
  echo 'ipv4: 10.9.0.1/24'; echo 'interfaces: [e0]'
  echo 'sockets.insecure: true'; }} >/etc/slipring/slipring.yaml
echo up; read -r
"""


def recipe():
    """{heading: its code blocks}"""
    sections = pathlib.Path(ROOT, "doc/operate/CERTIFICATES.md").read_text().split("\n## ")[1:]
    return {section.split("\n")[0]: re.findall(r"^```\w*\n(.*?)^```", section, re.M | re.S) for section in sections}


class Machine:
    def __init__(self, pid, home, start):
        self.home, self.start, self.node = home, start, None
        self.enter = ["nsenter", f"--target={pid}", "--mount", "--net", "--wd"]

    def run(self, script):
        done = subprocess.run([*self.enter, "sh", "-ec", 'systemctl() { echo "systemctl $*"; }\n' + script], text=True,
                              capture_output=True, stdin=subprocess.DEVNULL, timeout=TIMEOUT,
                              env={"PATH": f"{os.path.abspath(BUILD)}:{os.environ['PATH']}", "HOME": str(self.home)})
        assert done.returncode == 0, script + done.stdout + done.stderr
        if "systemctl restart slipring\n" in done.stdout:
            self.node = self.start("--config", "/etc/slipring/slipring.yaml", wrap=self.enter).ready()
        if "systemctl reload slipring\n" in done.stdout:
            self.node.process.send_signal(signal.SIGHUP)
        return done.stdout

    def follow(self, heading):
        return [self.run(block) for block in recipe()[heading]]

    def me(self, options):
        return json.loads(self.run(f"curl -sS --cacert ca.pem {options} {URL}/v1/me"))


@pytest.fixture
def machine(netns, start, tmp_path):
    have("openssl", "curl")
    ip("-n", netns, "link", "set", "lo", "up")
    with subprocess.Popen(["ip", "netns", "exec", netns, "unshare", "--mount", "bash", "-ec", BOOT], cwd=tmp_path,
                          text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout.readline() == "up\n"
        it = Machine(holder.pid, tmp_path, start)
        it.follow("Make the certificates")
        it.follow("Set up the node")
        yield it
        assert it.node.stop() == 0


def test_no_section_is_left_out():
    assert list(recipe()) == ["Make the certificates", "Set up the node", CALLS, "Prometheus", "A browser", "Renew",
                              "Withdraw"]


def test_certificates_are_accepted_renewed_and_withdrawn(machine):
    accepted, refused = machine.follow(CALLS)
    me, end = json.JSONDecoder().raw_decode(accepted)
    assert me == {"name": "oncall", "by": "certificate", "scope": "read"} and "n1" in accepted[end:]
    assert json.loads(refused)["code"] == "no_certificate"
    # a node's certificate is not a client certificate
    assert machine.me(f"--cert {HOST}.pem --key {HOST}.key")["code"] == "no_certificate"

    former = (machine.home / f"{HOST}.pem").read_text()
    machine.run("echo 'script read a-valid-token' >>/etc/slipring/tokens")
    machine.follow("Renew")
    renewed = (machine.home / f"{HOST}.pem").read_text()
    assert renewed != former
    wait_for(lambda: renewed in machine.run(f"openssl s_client -connect {HOST}:7480"), TIMEOUT, "the new certificate")
    assert machine.me("--cert oncall.pem --key oncall.key") == me
    assert machine.me("--oauth2-bearer a-valid-token")["code"] == "no_certificate"

    machine.follow("Withdraw")
    wait_for(lambda: machine.me("--cert oncall.pem --key oncall.key").get("code") == "forbidden", TIMEOUT,
             "the refusal")
    assert machine.me("--cert prometheus.pem --key prometheus.key")["name"] == "prometheus"


def test_prometheus_scrapes(machine):
    have("prometheus")
    install, job = recipe()["Prometheus"]
    machine.run(install)
    machine.run(f"cat >/etc/prometheus/prometheus.yml <<END\nglobal: {{scrape_interval: 2s}}\n{job}END")
    query = "sleep 0.3; curl -s 'http://127.0.0.1:9090/api/v1/query?query=slipring_build_info' || true"
    with subprocess.Popen([*machine.enter, "setpriv", "--reuid=prometheus", "--regid=prometheus", "--clear-groups",
                           "env", "-C", "/", "prometheus", "--config.file=/etc/prometheus/prometheus.yml",
                           "--storage.tsdb.path=/etc/prometheus/data",
                           "--web.listen-address=127.0.0.1:9090"]) as prometheus:
        try:
            wait_for(lambda: '"node":"n1"' in machine.run(query), TIMEOUT, "a scrape")
        finally:
            prometheus.kill()


@needs_chromium
def test_a_browser_needs_the_certificate_and_no_token(machine, netns):
    have("certutil", "pk12util")
    machine.follow("A browser")
    # No user can choose the certificate, so the profile selects it.
    choice = {"auto_select_certificate": {f"{URL},*": {"setting": {"filters": [{}]}}}}
    (machine.home / "profile/Default").mkdir(parents=True)
    (machine.home / "profile/Default/Preferences").write_text(
        json.dumps({"profile": {"content_settings": {"exceptions": choice}}}))
    with chromium(netns, machine.home, HOST) as tab:
        tab.open(URL)
        tab.sees("#nodes", "n1 this node")
        assert not tab.text("#login, #forget") and not tab.errors()
    machine.run('certutil -d "sql:$HOME/.pki/nssdb" -D -n oncall')
    with chromium(netns, machine.home, HOST) as tab:
        tab.open(URL)
        tab.sees("#login", "needs a client certificate")
