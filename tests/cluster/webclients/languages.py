"""Builds and runs the programs in programs/. Each uses the client for its language, and all three behave alike.

A program takes words such as "ttl=6000". These are the options of its lock: server, lock, wait (or "forever"), ttl, delay,
slots (or "shared"), note and every. With "warm", it first holds that many other locks at once. The word "work" says what it does under the lock:

    (none)  It works until its input ends. If it is told to stop, it prints "stopped WALL-MS KIND", and fails when its input ends.
            The line "cancel" cancels its context or signal, or interrupts its thread.
    deaf    It blocks until its input ends, and prints "held true" or "held false". Then it succeeds in any case.
    none    It succeeds at once.
    fail    It panics or throws.
    count   Several "workers" each add 1 to a "file" in several "rounds". The file also has the last token.
    steps   Only in Node.js: it blocks for two leases, in steps of a twentieth of the lease.

With these words for "work", it does something else:

    holder  It prints "leader TOKEN HOST NOTE", or "nobody".
    follow  It prints that or "unknown" at each change, until its input ends.
    crowd   The line "gather" starts "workers" that ask for as many different "locks", and keep them until the input ends.
            It prints "gathered" at once, or with "hold" when all have their locks.
            A line such as "db 4" lets four more workers take turns at that lock for two seconds, and prints "turns COUNT".

In Java, "pool" lets a pool acquire the lock for the main thread. With "glutton", the work first exhausts the heap for a moment.
With "stuck", another thread holds the lock of that name, and hangs in a write. It prints "stuck" when it is interrupted.
The word "inner" names a second lock. The program holds it until the line "leave", and ignores its errors.

It prints "working TOKEN" when its work begins, and "done KIND MESSAGE" at the end. The message of a client's error begins
with its cause, and with "temporary" or "lasting". KIND is ok, held, skipped, lost, no-answer, refused, cancelled or failed.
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
    build: str  # for a shell, in a directory with the programs, and with a copy of that folder as "client"
    command: tuple[str, ...]
    bug: tuple[str, str] | None = None  # a text of the client, and what replaces it

    def source(self):
        text = (SOURCE / self.name / self.client).read_text(encoding="utf-8")
        assert not self.bug or text.count(self.bug[0]) == 1, f"{self.client} must have this text once: {self.bug[0]}"
        return text.replace(*self.bug) if self.bug else text

    def built(self):
        """Returns the directory. It is built once for each text of the client and the programs, and for each compiler."""
        programs = b"".join(path.read_bytes() for path in sorted(PROGRAMS.iterdir()))
        digest = hashlib.sha256(f"{shutil.which(self.name)} {self.source()}".encode() + programs).hexdigest()
        home = BUILD / "webclients" / f"{self.name}-{digest[:16]}"
        home.mkdir(parents=True, exist_ok=True)
        with open(home / "lock", "wb") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not (home / "built").exists():
                shutil.copytree(SOURCE / self.name, home / "client", dirs_exist_ok=True)
                (home / "client" / self.client).write_text(self.source(), encoding="utf-8")
                shutil.copytree(PROGRAMS, home, dirs_exist_ok=True)
                subprocess.run(["sh", "-ec", self.build], cwd=home, env=os.environ | FOR_GO, check=True)
                (home / "built").touch()
        return home


# A program in Go reads its clocks without the C library, so clocks.go stands in for clocks.c.
BUILD_GO = """printf 'module main\\ngo 1.19\\nrequire dlock v0.0.0\\nreplace dlock => ./client\\n' >go.mod
sed -i 's/^func readClocks/func readTrueClocks/' client/dlock.go; mv clocks.go client; go build main.go"""
BUILD_CLOCKS = "cc -shared -fPIC -o clocks.so clocks.c"
GO = Language("go", "dlock.go", f"{BUILD_CLOCKS}; {BUILD_GO}", ("./main",))
JAVA = Language("java", "dlock/Dlock.java", f"{BUILD_CLOCKS}; javac {' '.join(f'-J{each}' for each in FOR_JAVA)} -d . Main.java client/dlock/Dlock.java",
                ("java", *FOR_JAVA, "Main"))
NODE = Language("node", "dlock.cjs", f"{BUILD_CLOCKS}; mkdir -p node_modules; ln -sfn ../client node_modules/dlock-client", ("node", "main.mjs"))
LANGUAGES = GO, JAVA, NODE


def url_of(server):
    return f"http://127.0.0.1:{server.port}"


class Program:
    """One run of a program. It is killed at the end of the stack. Its lock is named after its language, unless a word says otherwise."""

    def __init__(self, stack, language, server, variables=None, **words):
        words = {"server": server, "lock": language.name} | words
        self.name, self.lock, self.lines = language.name, words["lock"], queue.Queue()
        self.process = stack.enter_context(subprocess.Popen(
            [*language.command, *(f"{name}={value}" for name, value in words.items())], cwd=language.built(), encoding="utf-8",
            env=os.environ | {"LC_ALL": "C.UTF-8"} | (variables or {}),
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        reader = threading.Thread(target=self.read)
        reader.start()
        stack.callback(reader.join)
        stack.callback(self.process.kill)

    def read(self):
        for line in self.process.stdout:
            if not line.startswith("Picked up JAVA_TOOL_OPTIONS"):
                self.lines.put(line)
        self.lines.put("(the end of its output)")

    def expect(self, event, bound=2 * PATIENCE, skipping=()):
        """Returns the other words of the next line. It passes over lines with the events in "skipping"."""
        try:
            while (line := self.lines.get(timeout=bound)).startswith(skipping):
                pass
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

    def count_in_proc(self, folder):
        """Counts its descriptors in "fd", or its threads in "task"."""
        return len(os.listdir(f"/proc/{self.process.pid}/{folder}"))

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
