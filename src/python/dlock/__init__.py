"""Locks of a dlock cluster. dlock-python(7) is the manual.

>>> import dlock
>>> with dlock.lock("backup", ttl=30) as held:
...     print("this host makes the backup")
this host makes the backup

If another client holds the lock, this raises `dlock.Held`. With `wait=True` it waits instead.

The servers are the same as for dlockctl(1): the nodes of this host, unless `DLOCK_SERVER` or /etc/dlock/client.ini names others. The first use
starts a thread, which renews the locks of this process. It goes on while the program stands at a breakpoint of debugpy.

After fork(2), locks belong to the parent. In the child, `held.lost` is true, and the end of the block releases nothing.
The child can acquire its own locks. Python 3.12 and later warn about a fork while there are threads; `multiprocessing`
with the start method `spawn` or `forkserver` avoids this.

The module works in uWSGI, and with eventlet and gevent. Under those two, the thread that renews is a green thread. So a
call that blocks the whole process also stops the renewals: choose a `ttl` well above the longest such call.

If the program closes all descriptors, as daemons do, its locks are lost, and it can acquire new ones.
"""
from ._engine import Hold, use
from ._errors import Cancelled, Error, Held, Lost, Refused, Skipped, Unknown, Unreachable
from ._locks import Lock, fence
from ._reports import Change, Holder, Status, Watch, check, locks, status

__all__ = [
    "Cancelled", "Change", "Error", "Held", "Hold", "Holder", "Lock", "Lost", "Refused", "Skipped", "Status",
    "Unknown", "Unreachable", "Watch", "check", "fence", "lock", "locks", "status", "use", "watch",
]

lock = Lock
watch = Watch

# As users name them, in tracebacks and help().
for _each in (Cancelled, Change, Error, Held, Hold, Holder, Lock, Lost, Refused, Skipped, Status, Unknown, Unreachable, Watch,
              check, fence, locks, status, use):
    _each.__module__ = __name__
