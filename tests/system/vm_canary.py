"""Runs on a host, and only reports a SIGTERM. Its memory is locked, so it works on when memory is short.

vm_canary.py ADDRESS NAME   sends NAME to the observer of vm.py, twenty times a second
vm_canary.py ADDRESS leak   takes memory until the kernel has dropped nearly all code, and then sends "leak"
"""
import ctypes
import mmap
import os
import signal
import socket
import sys
import time

PORT = 7999
MCL_CURRENT_AND_FUTURE = 3
LEAK_S = 45
# With less, the OOM killer would end the shortage.
CACHE_KB_MIN = 1500


def say(word):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        sender.sendto(word.encode(), (sys.argv[1], PORT))


def leak():
    kept, end, memory = [], None, os.open("/proc/meminfo", os.O_RDONLY)
    while not end or time.monotonic() < end:
        cache_kb = sum(int(line.split()[1]) for line in os.pread(memory, 4096, 0).splitlines() if b"(file)" in line)
        if cache_kb > CACHE_KB_MIN:
            kept.append(mmap.mmap(-1, max(cache_kb // 32, 64) << 10, flags=mmap.MAP_PRIVATE))
        if cache_kb < 3 * CACHE_KB_MIN or end:
            end = end or time.monotonic() + LEAK_S
            say("leak")
        time.sleep(0.05)


def main():
    # This loads all that the function needs.
    say("begins")
    # A container may not lock so much, and need not.
    assert ctypes.CDLL(None).mlockall(MCL_CURRENT_AND_FUTURE) == 0 or socket.gethostname() != "vm"
    signal.signal(signal.SIGTERM, lambda *_: say(f"SIGTERM for {sys.argv[2]}"))
    if sys.argv[2] == "leak":
        leak()
        return
    while True:
        say(sys.argv[2])
        time.sleep(0.05)


if __name__ == "__main__":
    main()
