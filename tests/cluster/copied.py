"""Finds the examples that people copy into their programs, and runs them with a node and both gateways.

An example ends too quickly for a second copy to meet it. So each copy pauses when it has got a lock, or before it
releases one: it creates the file $COPY.holds, and goes on when $COPY.go exists.
"""
import contextlib
import json
import re
import socket
import subprocess
from typing import NamedTuple

from dev_nodes import Programmer
from gateways import DEBIAN_PYTHON, node_modules
from guides import BLOCK
from nodes import BUILD, PATIENCE, ROOT, Port, wait_until
from programs import FOR_PYTHON

NO_PROGRAMS = {"text", "mail", "picture", "ini", "crontab", "sudoers", "nginx", "haproxy", "yaml", "yml", "json", "dockerfile"}
PAUSE = '#!/bin/sh\ntouch $COPY.holds\nuntil [ -e $COPY.go ]; do sleep 0.02; done\n'
# It pauses only with the lock $LOCK, because an example may take several in turn.
PYTHON = """
import os, subprocess, dlock

# Only Python needs the library of the sanitizer. curl hangs at its start if it inherits that.
os.environ.pop("LD_PRELOAD", None)

def after(owner, method, is_wanted):
    real = getattr(owner, method)
    def wrapper(*words, **options):
        result = real(*words, **options)
        if is_wanted(words[0], result):
            os.system("./pause")
        return result
    setattr(owner, method, wrapper)

async def enter(self, real=dlock.Lock.__aenter__):
    held = await real(self)
    os.system("./pause")
    return held

LOCK = os.environ["LOCK"]
dlock.Lock.__aenter__ = enter
for method in "acquire", "__enter__":
    after(dlock.Lock, method, lambda _, held: getattr(dlock.check(LOCK), "token", None) == held.token)
after(subprocess, "run", lambda words, done: words[-1].endswith(LOCK) and '"expires_ms"' in done.stdout)
"""
# redis-py waits in no queue, but asks again and again. So a file shows that it waits.
REDIS_PY = """
import redis
after(redis.lock.Lock, "acquire", lambda lock, got: got and lock.name == LOCK)
after(redis.lock.Lock, "do_acquire", lambda _, got: not got and open("refused", "w").close())
"""
C = """#include <dlock.h>
#include <stdlib.h>
#define work(token)
#define pause_and_release(...) (system("./pause"), dlock_release_token(__VA_ARGS__))
"""
REDLOCK = """const Redis = require("ioredis"), Redlock = require("redlock5").default;
EXAMPLE
redlock.acquire(["report"], 600000, { retryCount: 0 }).then(() => {
  require("child_process").execSync("./pause");
  process.exit(0);
});
"""
LARAVEL = r"""require 'Illuminate/Redis/autoload.php';
require 'Illuminate/Cache/autoload.php';
$redis = new Illuminate\Redis\RedisManager(null, 'phpredis', [EXAMPLE]);
$store = (new Illuminate\Cache\RedisStore($redis))->setLockConnection('dlock');
$store->lock('report', 600)->get(fn () => system('./pause') !== false) or print('held by another');
"""


class Example(NamedTuple):
    place: str
    language: str
    text: str


def all_blocks():
    for path in sorted(ROOT.glob("packaging/examples/*")):
        yield Example(path.name, path.suffix[1:], path.read_text(encoding="utf-8"))
    for path in ROOT / "README.md", *sorted(ROOT.glob("packaging/man/[!.]*")):
        text, heading = path.read_text(encoding="utf-8"), ""
        for block in BLOCK.finditer(text):
            heading = block["heading"] or heading
            if block["text"]:
                yield Example(f"{path.name}: {heading}", block["language"], block["text"])
        if path.suffix == ".md":
            yield from (Example(path.name, "sh", block) for block in re.findall(r"(?:^ {4}.*\n)+", BLOCK.sub("", text), re.M))
        for block in re.findall(r"^\.Bd [^\n]*\n(.*?)^\.Ed$", text, re.M | re.S):
            yield Example(path.name, "c" if "dlock_new" in block else "sh", block.replace(r"\&", "").replace(r"\e", "\\"))


def programs() -> list[Example]:
    """A block in an unknown language counts. Lines for a shell count if they lock through a gateway, or for their script."""
    def is_program(example):
        if example.language == "sh":
            return re.search(r"\bPUT\b|redis-cli|--hold-for", example.text)
        return example.language not in NO_PROGRAMS
    return list(filter(is_program, all_blocks()))


def locks_of(example: Example) -> list[str]:
    """Returns the exclusive locks of a program in Python. The other examples have one lock, whose name does not matter."""
    if example.language != "python":
        return [""]
    return sorted(set(re.findall(r'(?:\.lock\("|/v1/locks/)([^"]+)"(?!, (?:shared|slots)=)', example.text)))


class Laptop(Programmer):
    def start_dlock(self) -> None:
        self.ports = {"web": Port(), "redis": Port()}
        self.start_node()
        self.web = self.start_gateway("web")
        self.start_gateway("redis")
        (self.home / "pause").write_text(PAUSE)
        (self.home / "pause").chmod(0o755)

    def start_gateway(self, name: str) -> subprocess.Popen:
        def listens():
            with contextlib.suppress(ConnectionRefusedError), socket.create_connection(("127.0.0.1", port)):
                return True

        port = self.ports[name].number
        gateway = self.start(f"dlock-{name}", "--listen", f"{self.home}/{name}.sock,127.0.0.1:{port}")
        wait_until(listens, f"dlock-{name}")
        return gateway

    def localize(self, text: str) -> str:
        web, redis = (self.ports[name].number for name in ("web", "redis"))
        text = re.sub(r"/run/dlock-(\w+)/\w+\.sock", r"HOME/\1.sock", text).replace("docker exec dlock ", "")
        text = text.replace("https://web1:7443", "http://127.0.0.1:7480")
        return re.sub(r"\b74(79|80)\b", lambda port: str(web if port[0] == "7480" else redis), text).replace("HOME/", f"{self.home}/")

    def command_for(self, example: Example) -> list[str]:
        text = self.localize(example.text)
        match example.language:
            case "sh" if "--hold-for" in text:
                return ["sh", "-c", re.sub(r"(?m)^echo .*", "./pause", text)]
            case "sh":
                return ["sh", "-c", f"{{\n{text}\n}} >$COPY.answer; cat $COPY.answer; grep -q '\"ttl_ms\"' $COPY.answer && ./pause"]
            case "python":
                # The example of dlock-redis(8) only makes the object.
                use = "with lock: pass" if text.startswith("lock = ") else ""
                program = PYTHON + (REDIS_PY if "redis" in text else "") + text + use
                return [*(f"{name}={value}" for name, value in FOR_PYTHON.items()), DEBIAN_PYTHON, "-c", program]
            case "mjs":
                text = text.replace("../..", str(ROOT))
                pause = "await new Promise((done) => exec('./pause', done));"
                return ["node", "--input-type=module", "-e", "import { exec } from 'node:child_process';\n" + re.sub(r"await sleep\(1000.*", pause, text)]
            case "js":
                return [f"NODE_PATH={node_modules()}", "node", "-e", REDLOCK.replace("EXAMPLE", text)]
            case "php":
                return ["php", "-r", LARAVEL.replace("EXAMPLE", text)]
            case "c":
                text = text if "main(" in text else f"int main(void) {{ {text} }}"
                (self.home / "example.c").write_text(C + text.replace("dlock_release_token", "pause_and_release"))
                self.run("cc", "-o", "example", "example.c", f"-I{ROOT}/include", f"{BUILD}/libdlock.so.0")
                return [f"LD_LIBRARY_PATH={BUILD}", "ASAN_OPTIONS=verify_asan_link_order=0:detect_leaks=0", "./example"]
        raise AssertionError(f"{example.place}: no test can run {example.language}")

    def holds(self) -> list[dict]:
        output = subprocess.check_output(["dlockctl", "list", "--json"], env=self.variables, text=True, timeout=PATIENCE)
        return [json.loads(line) for line in output.splitlines()]

    def has_waiter(self) -> bool:
        return (self.home / "refused").exists() or any(hold["waiting"] for hold in self.holds())


class Copy:
    """One run of an example."""

    def __init__(self, laptop: Laptop, name: str, command: list[str], lock: str):
        self.path = laptop.home / name
        self.process = laptop.start("env", f"COPY={name}", f"LOCK={lock}", *command)

    def has_got_lock(self) -> bool:
        return self.path.with_suffix(".holds").exists()

    def wait_for(self, event) -> None:
        """Also returns if this copy gets the lock, or ends."""
        wait_until(lambda: self.has_got_lock() or self.process.poll() is not None or event(), f"the {self.path.name} copy")

    def wait_for_lock(self) -> None:
        self.wait_for(lambda: False)
        assert self.has_got_lock(), self.process.stdout.read()

    def go_on(self) -> None:
        self.path.with_suffix(".go").touch()
