"""Runs on a host, and keeps a file system busy in one way: disk_user.py WAY DIRECTORY.

It writes its process id to /run/users/WAY when it is ready. It notes SIGTERM in /run/users/WAY.term, and goes on.
"""
import ctypes
import mmap
import os
import signal
import socket
import sys
import threading
import time

CLONE_FS, CLONE_NEWNS, MS_REC, MS_PRIVATE, NOBODY = 0x200, 0x20000, 0x4000, 0x40000, 65534
libc = ctypes.CDLL(None)
way, directory = sys.argv[1:]
notes = os.open("/run/users", os.O_RDONLY)


def note(name):
    file = os.open(name, os.O_WRONLY | os.O_CREAT, 0o644, dir_fd=notes)
    os.write(file, b"%d" % os.getpid())
    os.close(file)


def stay():
    note(way)
    time.sleep(3600)


def stay_in_a_thread():
    assert libc.unshare(CLONE_FS) == 0
    os.chdir(directory)
    stay()


signal.signal(signal.SIGTERM, lambda *_: note(f"{way}.term"))
if way == "container":
    assert libc.unshare(CLONE_NEWNS) == 0 and libc.mount(None, b"/", None, ctypes.c_ulong(MS_REC | MS_PRIVATE), None) == 0
if way in ("cwd", "container", "nobody"):
    os.chdir(directory)
if way == "nobody":
    os.setuid(NOBODY)
if way == "root":
    os.chroot(directory)
if way in ("file", "mapping"):
    opened = os.open(f"{directory}/{way}", os.O_RDWR | os.O_CREAT)
    os.ftruncate(opened, mmap.PAGESIZE)
    os.unlink(f"{directory}/{way}")
if way == "mapping":
    # Python's own mmap would keep a descriptor.
    assert libc.mmap(None, ctypes.c_size_t(1), mmap.PROT_READ, mmap.MAP_SHARED, opened, ctypes.c_long(0)) != -1
    os.close(opened)
if way == "socket":
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(f"{directory}/socket-{time.time_ns()}")
    listener.listen()
if way == "thread":
    threading.Thread(target=stay_in_a_thread).start()
    time.sleep(3600)
stay()
