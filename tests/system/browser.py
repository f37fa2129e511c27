"""Headless Chromium, driven by the DevTools protocol over a pipe, in a network namespace without internet access."""
import base64
import contextlib
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import time

import pytest

TIMEOUT = 60  # seconds; generous, because the nodes, the browser and other suites share the cores
FLAGS = ["--headless", "--remote-debugging-pipe", "--disable-gpu", "--disable-quic", "--no-first-run",
         "--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-extensions",
         "--disable-dev-shm-usage", "--no-proxy-server", "--password-store=basic", "--hide-scrollbars"]
KEYS = {"Tab": (9, ""), "Enter": (13, "\r")}

needs_chromium = pytest.mark.skipif(not shutil.which("chromium"), reason="chromium is not installed: scripts/deps test")


class Tab:
    def __init__(self, pipe):
        self.pipe, self.received, self.number, self.events, self.address = pipe, b"", 0, [], {}
        target = self.call("Target.createTarget", url="about:blank")
        self.address = self.call("Target.attachToTarget", flatten=True, **target)
        for domain in ("Page", "Runtime", "Log", "Network"):
            self.call(f"{domain}.enable")
        self.call("Emulation.setFocusEmulationEnabled", enabled=True)
        self.screen()

    def receive(self):
        while b"\0" not in self.received:
            more = self.pipe.recv(1 << 20)
            assert more, "Chromium has exited"
            self.received += more
        message, _, self.received = self.received.partition(b"\0")
        return json.loads(message)

    def call(self, method, **params):
        self.number += 1
        request = {"id": self.number, "method": method, "params": params, **self.address}
        self.pipe.sendall(json.dumps(request).encode() + b"\0")
        end = time.monotonic() + TIMEOUT
        while (message := self.receive()).get("id") != self.number:
            self.events.append(message)
            assert time.monotonic() < end, f"no answer to {method}"
        if "error" in message:
            raise RuntimeError(f"{method}: {message['error']}")
        return message["result"]

    def open(self, url):
        answer = self.call("Page.navigate", url=url)
        assert "errorText" not in answer, answer

    def run(self, script):
        """Returns the value of the script's last expression. The script may use await."""
        answer = self.call("Runtime.evaluate", expression=script, returnByValue=True, replMode=True)
        assert "exceptionDetails" not in answer, answer
        return answer["result"].get("value")

    def text(self, selector):
        """Returns the visible text of these elements, with whitespace collapsed."""
        return " ".join(self.run(f"[...document.querySelectorAll({selector!r})].filter(e => e.checkVisibility())"
                                 ".map(e => e.innerText ?? e.textContent).join(' ')").split())

    def until(self, condition, what):
        end = time.monotonic() + TIMEOUT
        while time.monotonic() < end:
            with contextlib.suppress(RuntimeError):  # the page is reloading
                if value := condition():
                    return value
            time.sleep(0.2)
        raise AssertionError(f"{what}: not within {TIMEOUT} s. The page says: {self.text('body')}\n{self.errors()}")

    def sees(self, selector, pattern):
        return self.until(lambda: re.search(pattern, self.text(selector)), f"{pattern} in {selector}")

    def press(self, key):
        code, text = KEYS[key]
        self.call("Input.dispatchKeyEvent", type="keyDown", key=key, windowsVirtualKeyCode=code, text=text)
        self.call("Input.dispatchKeyEvent", type="keyUp", key=key, windowsVirtualKeyCode=code)

    def enter(self, text):
        """Types the text into the focused element and presses Enter."""
        self.call("Input.insertText", text=text)
        self.press("Enter")

    def screen(self, width=1200, height=900, scheme="light"):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1,
                  mobile=width < 600)
        self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])

    def screenshot(self, name):
        """Saves a screenshot of the whole page in the folder SLIPRING_SCREENSHOTS, if that is set."""
        if folder := os.environ.get("SLIPRING_SCREENSHOTS"):
            whole = {**self.call("Page.getLayoutMetrics")["cssContentSize"], "scale": 1}
            os.makedirs(folder, exist_ok=True)
            with open(os.path.join(folder, f"{name}.png"), "wb") as f:
                f.write(base64.b64decode(self.call("Page.captureScreenshot", clip=whole,
                                                   captureBeyondViewport=True)["data"]))

    def events_of(self, method):
        return [event["params"] for event in self.events if event.get("method") == method]

    def errors(self):
        """Returns uncaught exceptions and content security policy violations, but not failed requests."""
        entries = [event["entry"] for event in self.events_of("Log.entryAdded")]
        logged = [e for e in entries if e["level"] == "error" and e["source"] != "network"]
        return self.events_of("Runtime.exceptionThrown") + logged


@contextlib.contextmanager
def chromium(netns, home, host="127.0.0.1"):
    """Yields a tab of a new browser with the profile home/profile. It resolves only `host`, to 127.0.0.1."""
    flags = [*FLAGS, f"--user-data-dir={home}/profile", f"--host-resolver-rules=MAP {host} 127.0.0.1, MAP * ~NOTFOUND"]
    flags += ["--no-sandbox"] if os.geteuid() == 0 else []
    ours, theirs = socket.socketpair()
    ours.settimeout(TIMEOUT)
    with theirs:  # Chromium reads commands from descriptor 3 and answers on 4
        process = subprocess.Popen(["ip", "netns", "exec", netns, "sh", "-c", 'exec chromium "$@" 3<&0 4<&0 </dev/null',
                                    "sh", *flags],
                                   stdin=theirs, env={"PATH": os.environ["PATH"], "HOME": str(home)},
                                   start_new_session=True)
    try:
        yield Tab(ours)
    finally:
        ours.close()  # Chromium exits when the pipe closes
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(10)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()
