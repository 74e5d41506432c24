"""Stands in for systemctl on a host of machines.py. A unit is a process, and its sockets are its own.

Beside the verbs that dlockctl uses, "boot" starts the enabled nodes.
"""
import os
import pathlib
import re
import select
import signal
import subprocess
import sys

CONFIG = pathlib.Path(os.environ["DLOCK_CONFIG_DIR"])
WANTS = CONFIG.parent / "systemd/system/multi-user.target.wants"
RUN = pathlib.Path("/run")


def process_of(unit):
    """A descriptor of its process; None: it does not run."""
    try:
        process = os.pidfd_open(int((RUN / f"{unit}.pid").read_text()))
    except (FileNotFoundError, ProcessLookupError):
        return None
    return None if select.select([process], [], [], 0)[0] else process


def start(unit):
    if process_of(unit) is not None:
        return
    words = unit.removeprefix("dlock-").split("@")
    directory = pathlib.Path(os.environ["DLOCK_STATE_DIR"], "-".join(words))
    directory.mkdir(parents=True, exist_ok=True)
    environment = {**os.environ, "STATE_DIRECTORY": str(directory), "NOTIFY_SOCKET": str(RUN / "notify")}
    with open(RUN / f"{unit}.log", "ab") as log:
        node = subprocess.Popen([os.environ["DLOCK_DLOCKD"], "--config-dir", CONFIG, *words], env=environment,
                                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
    (RUN / f"{unit}.pid").write_text(str(node.pid))


def stop(unit, number=signal.SIGTERM):
    process = process_of(unit)
    if process is not None:
        signal.pidfd_send_signal(process, number)
        select.select([process], [], [])
    (RUN / f"{unit}.pid").unlink(missing_ok=True)


def interrupt_caller():
    """The file "interrupt" counts the orders of dlockctl down. At 0, the caller is killed before its order is carried out."""
    file = RUN / "interrupt"
    left = int(file.read_text()) if file.exists() else None
    if left == 0:
        file.unlink()
        os.kill(os.getppid(), signal.SIGKILL)
        sys.exit(1)
    if left:
        file.write_text(str(left - 1))


def main():
    verb, *names = [word for word in sys.argv[1:] if not word.startswith("-")]
    units = [re.sub(r"-peer|\.socket|\.service", "", name) for name in names]
    now = "--now" in sys.argv
    WANTS.mkdir(parents=True, exist_ok=True)
    if "--quiet" in sys.argv and verb not in ("is-active", "show"):
        interrupt_caller()
    if verb == "is-active":
        return 3 if process_of(units[0]) is None else 0
    if verb == "show":
        print((RUN / "status").read_text() if (RUN / "status").exists() else "")
    for unit in sorted(path.stem for path in WANTS.iterdir()) if verb == "boot" else units:
        if verb == "enable":
            (WANTS / f"{unit}.service").touch()
        if verb == "disable":
            (WANTS / (unit if unit.endswith(".timer") else f"{unit}.service")).unlink(missing_ok=True)
        if verb in ("start", "boot") or (verb == "enable" and now):
            start(unit)
        if verb == "kill":
            stop(unit, signal.SIGALRM if "--signal=SIGALRM" in sys.argv else signal.SIGKILL)
        if (verb == "stop" and not all(name.endswith(".socket") for name in names)) or (verb == "disable" and now):
            for each in [path.stem for path in RUN.glob(f"{unit}.pid")]:
                stop(each)
    return 0


if __name__ == "__main__":
    sys.exit(main())
