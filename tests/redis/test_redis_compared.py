"""Random commands get the same replies from two gateways and from Debian's redis-server. SEED=n picks other commands.

Redis does not get a command that a gateway refuses. So later replies differ if a refusal has changed anything.
Each refusal must be one of the manual, and Redis' own keys must show its reason.
"""
import collections
import concurrent.futures
import hashlib
import os
import random
import re
import time

from gateways import RELEASE, Client, Error, encode, redis_server, two_gateways
from kinds import needs_more_packages, takes_long
from nodes import ROOT

MANUAL = (ROOT / "packaging/man/dlock-redis.8.md").read_text(encoding="utf-8")
REFUSALS = re.findall(r"\| `([^`]*)` \|$", MANUAL.partition("### Refusals")[2].partition("###")[0], re.M)
SEED = int(os.environ.get("SEED") or 1)
# The gateways take turns, each with a pipeline of so many commands.
BATCH = 50
KEYS = [b"a", b"b", b"A", b"", b"%41", b"\xff\0\r\n", b"k" * 300, b"k" * 301, "schlüssel".encode()]
# Only these are acquired together, and their times are not compared: the manual says that they share one.
SHARED = [b"s1", b"s2", b"s3"]
VALUES = [b"v", b"v", b"v", b"w", b"", b"12", b"\x80\0%\r\n", b"x" * 255, b"y" * 256, b"%" * 86]
ODD_NUMBERS = [0, -1, -5000, "abc", "", "1.5", "+7000", "07000", " 7000", "-0", 2**63 - 1, 2**63, -(2**63), -(2**63) - 1]
SCRIPTS = [
    RELEASE,
    "return redis.call('set', KEYS[1], ARGV[1], 'nx', 'px', ARGV[2] * 4 / 2)",
    "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('pexpire', KEYS[1], ARGV[2]) end return false",
    "local left = redis.call('pttl', KEYS[1]) if left < 0 then return left end return redis.call('pexpire', KEYS[1], math.min(left + ARGV[2], 9e7))",
    "if redis.call('setnx', KEYS[1], ARGV[1]) == 1 then redis.call('expire', KEYS[1], 9000) return 'new' end return redis.call('get', KEYS[1])",
    "return {redis.call('mget', unpack(KEYS)), redis.call('exists', KEYS[1]), true, false, 3.99, -3.99, {ok='fine'}, {err='E bad'}, nil, 1}",
    "local t = {} for i, v in ipairs(ARGV) do table.insert(t, 1, v:sub(1, 2) .. string.len(v) .. type(tonumber(v))) end return t",
    "return redis.status_reply(tostring(math.floor(ARGV[2] / 7)) .. ' ' .. math.max(#KEYS, #ARGV))",
    "return redis.error_reply(#ARGV[1] == 1 and 'single' or 'CODE and text')",
    "return redis.call('getrange', KEYS[1], ARGV[1], -1)",
    "return {math.max(ARGV[2], '900'), math.min('900', ARGV[2], 1000), math.max('1.5', -2) .. ' ' .. math.min('7', 8)}",
    "return mistyped",
    "error('stop')",
    "return (",
]


def number(dice, unit_ms=1):
    """A time in which no key expires while the test runs."""
    return dice.choice(ODD_NUMBERS) if dice.random() < 0.15 else dice.randint(2, 20) * 3600000 // unit_ms


def command(dice):
    key, value, script = dice.choice(KEYS), dice.choice(VALUES), dice.choice(SCRIPTS)
    some = dice.choices(KEYS + SHARED, k=dice.choice([1, 1, 2, 3, 14]))
    options = [["NX"], ["nx"], ["XX"], ["EX", number(dice, 1000)], ["px", number(dice)], ["PX", number(dice)], ["EX"], ["nonsense"]]
    digest = hashlib.sha1(script.encode()).hexdigest()
    arguments = [dice.choice([1] * 20 + [-1, 9, "x"]), key, value, dice.randint(2, 9) * 3600000]
    words = dice.choice([
        *[["SET", key, value, *(word for option in dice.choices(options, k=dice.randrange(4)) for word in option)]] * 5,
        ["SETNX", key, value], ["SETEX", key, number(dice, 1000), value], ["PSETEX", key, number(dice), value],
        [dice.choice(["MSET", "MSETNX"]), key, value],
        [dice.choice(["MSET", "MSETNX"]), *(word for each in dice.choices(SHARED, k=dice.randint(2, 3)) for word in (each, dice.choice([b"v", value])))],
        ["EXPIRE", key, number(dice, 1000)], ["PEXPIRE", key, number(dice)], ["PERSIST", key], ["TTL", key], ["PTTL", key],
        ["DEL", *some], ["UNLINK", *some], ["GET", key], ["MGET", *some], ["EXISTS", *some],
        ["GETRANGE", key, *(dice.choice([dice.randint(-8, 8), number(dice)]) for _ in range(2))],
        ["EVAL", script, *arguments], ["EVAL", script, *arguments], ["EVALSHA", dice.choice([digest, digest.upper()]), *arguments],
        dice.choice([["SCRIPT", "LOAD", script], ["SCRIPT", "EXISTS", digest, "nonsense"], ["script", "flush"], ["PING"], ["PING", value],
                     ["ECHO", value], ["SELECT", dice.choice([0, 0, 1, 15, 16, -1, "x"])], ["HELLO", dice.choice([2, 3, 4])], ["FLUSHDB"]]),
    ])
    if dice.random() < 0.02 and words[0] in ("GET", "SET", "SETNX", "SETEX", "TTL", "DEL", "GETRANGE", "MSET", "MSETNX", "EXPIRE", "ECHO"):
        return words[: dice.randint(1, len(words))]
    return words


def is_justified(refusal, words, found):
    """found: the values in Redis of every second word."""
    values = words[2::2] if words[0].startswith("MSET") else words[4:5] if words[0].startswith("EVAL") else words[3:4] if "EX" in words[0] else words[2:3]
    held = dict(zip(words[1::2], found))
    return {
        "unknown command": lambda: words[0] == "FLUSHDB",
        "nobody overwrites a holder": lambda: any(held[key] not in (None, value) for key, value in dict(zip(words[1::2], values)).items()),
        "at most 255 bytes": lambda: any(len(value) + 2 * value.count(b"%") > 255 for value in values),
        "at most 8 keys": lambda: len(set(words[1:])) > 8,
        "must acquire all of its keys": lambda: None in held.values() and len(held) > 1 and (set(held.values()) != {None} or len(set(values)) > 1),
    }[refusal]()


def are_same(words, ours, theirs, slack_ms):
    if type(ours) is not type(theirs):
        return False
    if words[0] in ("TTL", "PTTL") and isinstance(ours, int) and min(ours, theirs) > 0:
        return abs(ours - theirs) <= (slack_ms if words[0] == "PTTL" else slack_ms / 1000 + 1)
    if words[0] == "HELLO" and not isinstance(ours, Error):
        return len(ours) == len(theirs)
    if isinstance(ours, Error) and "compiling" in ours:
        return ours.partition(" near ")[0] == theirs.partition(" near ")[0]
    return ours == theirs


def ask_all(client, commands):
    client.socket.sendall(b"".join(encode(*words) for words in commands))
    return [client.read() for _ in commands]


def refusal_in(reply):
    return isinstance(reply, Error) and next((each for each in REFUSALS if each in reply and each != "syntax error"), None)


def compare_batch(commands, gateway, other, redis):
    """(command, our reply, that of Redis). Redis answers a refused command with the values of its keys."""
    ours = ask_all(gateway, commands)
    # Each gateway has its own sessions and scripts. A script is remembered even if its change is refused.
    ask_all(other, [["SCRIPT", "LOAD", words[1]] if words[0] == "EVAL" else words
                    for words in commands if words[0].upper() in ("SELECT", "HELLO", "SCRIPT") or (words[0] == "EVAL" and words[2] == 1)])
    pairs = [[["SCRIPT", "LOAD", words[1]] if words[0] == "EVAL" else ["PING"], ["MGET", *words[1::2], ""]] if refusal_in(reply) else [["PING"], words]
             for words, reply in zip(commands, ours)]
    return zip(commands, ours, ask_all(redis, [words for pair in pairs for words in pair])[1::2])


def compare(count, seed):
    """How often each kind of reply came."""
    dice, seen, slowest_ms = random.Random(seed), collections.Counter(), 0
    with two_gateways(followers=1) as (_, first, second), redis_server() as port:
        redis, gateways = Client(port), [first.client(), second.client()]
        for _ in range(count // BATCH):
            begin = time.monotonic()
            gateways.reverse()
            replies = compare_batch([command(dice) for _ in range(BATCH)], *gateways, redis)
            slowest_ms = max(slowest_ms, 1000 * (time.monotonic() - begin))
            for words, ours, theirs in replies:
                refusal = refusal_in(ours)
                assert is_justified(refusal, words, theirs) if refusal else are_same(words, ours, theirs, 2 * slowest_ms + 100), \
                    f"seed {seed}, command {seen.total()}: {words}: {ours!r}, and Redis {theirs!r}"
                seen[refusal or type(ours).__name__] += 1
    assert seen["Error"] < count / 4 and all(seen[kind] for kind in ("Status", "int", "bytes", "list", "NoneType", "nobody overwrites a holder"))
    return seen


@needs_more_packages
def test_2000_random_commands():
    compare(2000, SEED)


@takes_long
def test_100000_random_commands():
    with concurrent.futures.ThreadPoolExecutor(5) as pool:
        seen = sum(pool.map(compare, [20000] * 5, range(SEED, SEED + 5)), collections.Counter())
    print(f"      replies: {dict(seen.most_common())}")
