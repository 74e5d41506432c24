"""A headless Chromium, driven by its DevTools protocol: https://chromedevtools.github.io/devtools-protocol/

It reads commands from descriptor 3 and writes answers and events to descriptor 4, each as JSON with a zero byte behind it.
"""
import base64
import fcntl
import functools
import json
import multiprocessing.util
import os
import pathlib
import select
import shutil
import signal
import subprocess
import tempfile
import time

from nodes import PATIENCE, wait_until

PROGRAMS = ("chromium", "chromium-browser", "google-chrome")
KEYS = {"Tab": (9, ""), "Enter": (13, "\r"), "Escape": (27, ""), " ": (32, " ")}
SHIFT = 8


class Chromium:
    """The program. It starts once for all tests of a process, because that takes seconds."""

    def __init__(self):
        self.home = tempfile.mkdtemp(prefix="dlock-browser-")
        # Unlike atexit, this also runs at the end of a worker of multiprocessing.
        multiprocessing.util.Finalize(None, self.stop, exitpriority=1)
        self.reader, writer = os.pipe()
        reader, self.writer = os.pipe()
        program = next(filter(None, map(shutil.which, PROGRAMS)), None)
        assert program, "Chromium is missing: apt-get install chromium"
        command = [program, "--headless=new", "--remote-debugging-pipe", f"--user-data-dir={self.home}", "--no-sandbox", "--no-first-run", "--disable-gpu",
                   "--disable-dev-shm-usage", "--disable-background-networking", "--disable-component-update", "--lang=en", "--hide-scrollbars",
                   "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "about:blank"]
        with open(f"{self.home}/log", "wb") as log:
            # The shell puts the pipes where the browser looks for them. Their own numbers must be others.
            ends = [fcntl.fcntl(end, fcntl.F_DUPFD, 10) for end in (reader, writer)]
            self.process = subprocess.Popen(["bash", "-c", f'exec "$@" 3<&{ends[0]} 4>&{ends[1]}', "bash", *command], pass_fds=ends, stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log, env={**os.environ, "HOME": self.home}, start_new_session=True)
        for end in (reader, writer, *ends):
            os.close(end)
        self.buffer, self.number = b"", 0

    def stop(self):
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        shutil.rmtree(self.home, ignore_errors=True)

    def ask(self, method, parameters, session, hear):
        """The result. hear gets the events that come before it."""
        self.number += 1
        message = {"id": self.number, "method": method, "params": parameters, **({"sessionId": session} if session else {})}
        os.write(self.writer, json.dumps(message).encode() + b"\0")
        end = time.monotonic() + PATIENCE
        while True:
            answer = self.receive(end - time.monotonic(), method)
            if answer.get("id") == self.number:
                assert "error" not in answer, f"{method}: {answer['error']}"
                return answer["result"]
            hear(answer)

    def receive(self, seconds, what):
        while b"\0" not in self.buffer:
            assert select.select([self.reader], [], [], max(0, seconds))[0], f"the browser does not answer {what}"
            piece = os.read(self.reader, 1 << 20)
            assert piece, f"the browser ended: {pathlib.Path(self.home, 'log').read_text(errors='replace')[-2000:]}"
            self.buffer += piece
        message, self.buffer = self.buffer.split(b"\0", 1)
        return json.loads(message)


chromium = functools.cache(Chromium)


class Browser:
    """A window of its own; use as a context manager. What the page reports as an error fails the test at the end."""

    def __init__(self, width=1280, height=900, dark=False):
        self.session, self.errors = None, []
        self.profile = self.ask("Target.createBrowserContext")["browserContextId"]
        target = self.ask("Target.createTarget", url="about:blank", browserContextId=self.profile)["targetId"]
        self.session = self.ask("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        for domain in ("Page", "Runtime", "Log"):
            self.ask(f"{domain}.enable")
        self.resize(width, height)
        self.ask("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        self.session = None
        self.ask("Target.disposeBrowserContext", browserContextId=self.profile)
        assert kind or not self.errors, f"the page reported: {self.errors}"

    def ask(self, method, **parameters):
        return chromium().ask(method, parameters, self.session, self.hear)

    def hear(self, event):
        """Exceptions, and what the content security policy refused. A server that is gone is no error of the page."""
        if event.get("method") == "Runtime.exceptionThrown":
            self.errors.append(event["params"]["exceptionDetails"].get("exception", {}).get("description", event["params"]["exceptionDetails"]["text"]))
        if event.get("method") == "Log.entryAdded" and event["params"]["entry"]["source"] != "network":
            self.errors.append(event["params"]["entry"]["text"])

    def resize(self, width, height=900):
        self.ask("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)

    def open(self, url):
        self.ask("Page.navigate", url=url)

    def run(self, script):
        """The value of a JavaScript expression."""
        answer = self.ask("Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True)
        assert "exceptionDetails" not in answer, f"{script}: {answer['exceptionDetails']}"
        return answer["result"].get("value")

    def text(self, selector="body"):
        """What a reader sees there; "": there is nothing."""
        return self.run(f"[...document.querySelectorAll({json.dumps(selector)})].map((each) => each.innerText).join('\\n')")

    def wait_for(self, selector, text):
        """Until the text is to be seen there."""
        wait_until(lambda: text in self.text(selector), lambda: f"{selector} has {text!r}, but it has {self.text(selector)!r}")

    def wait_without(self, selector, text):
        wait_until(lambda: text not in self.text(selector), lambda: f"{selector} has no {text!r}, but it has {self.text(selector)!r}")

    def press(self, key, shift=False):
        code, text = KEYS[key]
        more = {"key": key, "code": "Space" if key == " " else key, "windowsVirtualKeyCode": code, "modifiers": SHIFT if shift else 0}
        self.ask("Input.dispatchKeyEvent", type="keyDown" if text else "rawKeyDown", **({"text": text} if text else {}), **more)
        self.ask("Input.dispatchKeyEvent", type="keyUp", **more)

    def write(self, text):
        self.ask("Input.insertText", text=text)

    def focused(self):
        """What the element with the focus is called."""
        return self.run("((e) => (e.labels?.[0] ?? e).innerText.trim())(document.activeElement)")

    def tab_to(self, name):
        """Moves the focus by the Tab key until it is there."""
        passed = []
        while self.focused() != name:
            assert len(passed) < 100, f"the Tab key does not reach {name!r}, only {passed}"
            self.press("Tab")
            passed.append(self.focused())

    def picture(self, path):
        """What the window shows, as PNG."""
        with open(path, "wb") as file:
            file.write(base64.b64decode(self.ask("Page.captureScreenshot")["data"]))
