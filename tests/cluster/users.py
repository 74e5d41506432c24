"""Acts as another user."""
import contextlib
import os

NOBODY = 65534


def become(uid):
    os.setgroups([])
    os.setresgid(uid, uid, uid)
    os.setresuid(uid, uid, uid)


def as_user(uid, action):
    """What action() returns as this user, as text."""
    read, write = os.pipe()
    child = os.fork()
    if child == 0:
        os.close(read)
        try:
            become(uid)
            os.write(write, str(action()).encode())
            os._exit(0)
        finally:
            os._exit(1)
    os.close(write)
    with os.fdopen(read) as answer:
        text = answer.read()
    assert os.waitpid(child, 0)[1] == 0, "the other user's part failed"
    return text


@contextlib.contextmanager
def acting_as(user):
    """Who connects meanwhile is this user to the node."""
    os.seteuid(user)
    try:
        yield
    finally:
        os.seteuid(0)
