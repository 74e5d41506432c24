"""Builds and runs the programs in programs/. Each uses the client for its language, and all three behave alike.

A program takes words such as "ttl=6000". These are the options of its lock: server, lock, wait (or "forever"), ttl, delay,
slots (or "shared") and note. The word "work" says what it does under the lock:

    (none)  It works until its input ends. If it is told to stop, it prints "stopped WALL-MS KIND", and fails when its input ends.
            The line "cancel" cancels its context or signal, or interrupts its thread.
    deaf    It blocks until its input ends, and prints "held true" or "held false". Then it succeeds in any case.
    none    It succeeds at once.
    fail    It panics or throws.
    count   Several "workers" each add 1 to a "file" in several "rounds". The file also has the last token.
    steps   Only in Node.js: it blocks for two leases, in steps of a twentieth of the lease.

In Java, the word "inner" names a second lock. The program holds it until the line "leave", and ignores its errors.

It prints "working TOKEN" when its work begins, and "done KIND MESSAGE" at the end.
KIND is ok, held, lost, no-answer, refused, cancelled or failed.
"""
import fcntl
import hashlib
import os
import pathlib
import queue
import shutil
import subprocess
import threading
from typing import NamedTuple

from nodes import BUILD, PATIENCE, ROOT

SOURCE = ROOT / "src/webclients"
PROGRAMS = pathlib.Path(__file__).resolve().parent / "programs"
# With these, Go fetches nothing, and needs no C compiler.
FOR_GO = {"GOCACHE": str(BUILD / "go"), "GOPROXY": "off", "GOFLAGS": "-buildvcs=false", "CGO_ENABLED": "0"}
# With these, the JVM starts with less processor time.
FOR_JAVA = "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"


class Language(NamedTuple):
    name: str
    client: str  # its file, below the folder of this language
    program: str
    build: str  # for a shell, in a directory with the program, and with a copy of that folder as "client"
    command: tuple[str, ...]
    bug: tuple[str, str] | None = None  # a text of the client, and what replaces it

    def source(self):
        text = (SOURCE / self.name / self.client).read_text(encoding="utf-8")
        assert not self.bug or text.count(self.bug[0]) == 1, f"{self.client} must have this text once: {self.bug[0]}"
        return text.replace(*self.bug) if self.bug else text

    def built(self):
        """Returns the directory. It is built once for each text of the client and the program."""
        digest = hashlib.sha256((self.source() + (PROGRAMS / self.program).read_text(encoding="utf-8")).encode()).hexdigest()
        home = BUILD / "webclients" / f"{self.name}-{digest[:16]}"
        home.mkdir(parents=True, exist_ok=True)
        with open(home / "lock", "wb") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not (home / "built").exists():
                shutil.copytree(SOURCE / self.name, home / "client", dirs_exist_ok=True)
                (home / "client" / self.client).write_text(self.source(), encoding="utf-8")
                shutil.copy(PROGRAMS / self.program, home)
                subprocess.run(["sh", "-ec", self.build], cwd=home, env=os.environ | FOR_GO, check=True)
                (home / "built").touch()
        return home

    def address_of(self, web):
        """Java cannot use the Unix socket."""
        return url_of(web) if self.name == "java" else web.socket


GO = Language("go", "dlock.go", "main.go", "printf 'module main\\ngo 1.19\\nrequire dlock v0.0.0\\nreplace dlock => ./client\\n' >go.mod; go build",
              ("./main",))
JAVA = Language("java", "dlock/Dlock.java", "Main.java", "javac -d . Main.java client/dlock/Dlock.java", ("java", *FOR_JAVA, "Main"))
NODE = Language("node", "dlock.mjs", "main.mjs", "mkdir -p node_modules; ln -sfn ../client node_modules/dlock-client", ("node", "main.mjs"))
LANGUAGES = GO, JAVA, NODE


def url_of(server):
    return f"http://127.0.0.1:{server.port}"


class Program:
    """One run of a program. It is killed at the end of the stack. Its lock is named after its language, unless a word says otherwise."""

    def __init__(self, stack, language, server, **words):
        words = {"server": server, "lock": language.name} | words
        self.name, self.lock, self.lines = language.name, words["lock"], queue.Queue()
        self.process = stack.enter_context(subprocess.Popen(
            [*language.command, *(f"{name}={value}" for name, value in words.items())], cwd=language.built(), encoding="utf-8",
            env=os.environ | {"LC_ALL": "C.UTF-8"}, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        reader = threading.Thread(target=self.read)
        reader.start()
        stack.callback(reader.join)
        stack.callback(self.process.kill)

    def read(self):
        for line in self.process.stdout:
            self.lines.put(line)
        self.lines.put("(the end of its output)")

    def expect(self, event, bound=2 * PATIENCE):
        """Returns the other words of the next line."""
        try:
            line = self.lines.get(timeout=bound)
        except queue.Empty:
            line = "(nothing)"
        assert line.split()[:1] == [event], f'{self.name} should say "{event}", and says: {line}'
        return line.split()[1:]

    def wait_for_lock(self):
        """Returns the token."""
        return int(self.expect("working")[0])

    def wait_for_stop(self, kind, bound=2 * PATIENCE):
        """Returns the time of the wall clock, in milliseconds."""
        wall_ms, seen = self.expect("stopped", bound)
        assert seen == kind, (self.name, seen)
        return int(wall_ms)

    def is_silent(self):
        return self.lines.empty()

    def send(self, line):
        self.process.stdin.write(f"{line}\n")
        self.process.stdin.flush()

    def cancel(self):
        self.send("cancel")

    def finish_work(self):
        self.process.stdin.close()

    def ends_with(self, kind):
        """Returns the message. The client must leave nothing that keeps the process alive."""
        seen, *message = self.expect("done")
        assert seen == kind, f"{self.name} should end with {kind}: {seen} {' '.join(message)}"
        assert self.process.wait(10) == 0
        return " ".join(message)
