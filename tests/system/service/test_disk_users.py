"""The guard ends the processes that keep the disk of a stopped service busy, and no others (V19, V34)."""
import contextlib
import subprocess
import time

import layer
from disk_hosts import APP, DATA, app_on, guard_log, has_visitor, move, start, start_sleeper, wait_for_heir
from lab import wait_until
from services import (
    add,
    holds_for,
    listed,
    moved,
    play,
    problems,
    service_hosts,
    settle,
    wait_for_no_problem,
    wait_for_problem,
    within,
    write_units,
)
from shared_disk import DISK, is_in_use, local_disks
from watcher import Service, has_processes, is_mounted

# It needs the disk to stop, and for longer than the guard waits after SIGTERM.
SLOW_STOP = f"[Service]\nWorkingDirectory={DATA}\nExecStop=sh -c 'sleep 5 && touch /run/stopped-cleanly'\n"
STUBBORN = "[Service]\nKillSignal=SIGCONT\n"
WAYS = ("cwd", "root", "file", "mapping", "thread", "container", "nobody", "socket")


def visit(host, *ways):
    """Starts a user of the disk for each way. Returns their process ids."""
    host.run("rm -rf /run/users && mkdir -m 777 /run/users")
    pids = [start(host, f"visitor-{way}", f"python3 /srv/disk_user.py {way} {DATA}") for way in ways]
    wait_until(lambda: host.ok(f"cd /run/users && ls {' '.join(ways)}"), "the visitors to be ready")
    return pids


@contextlib.contextmanager
def changed_unit(host, text):
    host.write("/run/systemd/system/app.service.d/test.conf", text)
    host.run("systemctl daemon-reload")
    yield
    host.run("rm /run/systemd/system/app.service.d/test.conf && systemctl daemon-reload")


def start_crowd(host, count):
    script = f"for n in $(seq {count}); do sleep infinity & done; exec sleep infinity"
    return start_sleeper(host, "bystander-crowd", f"-p TasksMax=infinity sh -c '{script}'")


def start_bystanders(host):
    """Returns their process ids, and that of a FUSE server which no longer answers."""
    host.run("mknod /dev/fuse c 10 229; mkdir -p /srv/hung /srv/app-old /srv/plain && touch /srv/plain/file")
    server = start(host, "bystander-server", "bindfs -f -o attr_timeout=0,entry_timeout=0 /srv/plain /srv/hung")
    wait_until(lambda: host.ok("test -e /srv/hung/file"), "the FUSE mount")
    pids = [start_sleeper(host, f"bystander-{name}", command) for name, command in {
        "hung": "sh -c 'cd /srv/hung && exec sleep infinity <file'",
        "beside": "sh -c 'cd /srv/app-old && exec sleep infinity'",
        "sandbox": "-p ProtectSystem=strict -p PrivateTmp=yes sleep infinity",
        "socket": "python3 -c 'import os, socket; s = socket.socket(socket.AF_UNIX); s.bind(\"/srv/app-old/socket\"); "
                  "s.set_inheritable(True); os.execlp(\"sleep\", \"sleep\", \"infinity\")'",
        "device": f"sh -c 'exec sleep infinity <{DISK}'",
        "same-path": f"unshare -m sh -c 'umount {APP.mount} && mount -t tmpfs none {APP.mount} && mkdir {DATA} && "
                     f"cd {DATA} && exec sleep infinity'",
    }.items()]
    pids.append(start_crowd(host, 2000))
    host.run(["kill", "-STOP", server])
    return pids, server


def a_move_ends_each_user_and_no_bystander(_, hosts):
    holder = settle(hosts, APP)[0]
    bystanders, server = start_bystanders(holder)
    holder.run(f"cp /bin/sleep {DATA}")
    program = start_sleeper(holder, "visitor-program", f"sh -c 'exec {DATA}/sleep infinity'")
    pids = visit(holder, *WAYS)
    within("the move", move(hosts, holder), 8)
    log = guard_log(holder)
    for way, pid in zip(WAYS, pids):
        assert not has_visitor(holder, way) and holder.ok(f"test -e /run/users/{way}.term"), way
        for name in ("SIGTERM", "SIGKILL"):
            assert log.count(f"sent {name} to visitor-{way}.service (process {pid}, python3)") == 1, log
    assert f"SIGTERM to visitor-program.service (process {program}, sleep)" in log, log
    assert "SIGKILL to visitor-program" not in log and "bystander" not in log, log
    holder.run(["kill", "-CONT", server, *bystanders])
    holder.run("systemctl stop 'bystander-*'; umount /srv/hung; true")
    wait_for_no_problem(hosts)


def a_file_system_that_gets_the_numbers_of_the_disk_is_not_taken_for_it(_, hosts):
    """After an unmount, the kernel gives the number of a btrfs and the id of its mount to the next new mount."""
    for _ in range(2):
        holder = settle(hosts, APP)[0]
        start_crowd(holder, 2000)
        visit(holder, "cwd")
        holder.write("/srv/mounter", "until [ -e /run/users/cwd.term ]; do sleep 0.1; done; sleep 2\n"
                                     "for n in $(seq 100); do mkdir -p /srv/new/$n; mount -t tmpfs none /srv/new/$n\n"
                                     "(cd /srv/new/$n && exec sleep infinity) & sleep 0.03; done; wait\n")
        start(holder, "bystander-new", "sh /srv/mounter")
        move(hosts, holder)
        assert "bystander" not in guard_log(holder)
        holder.run("systemctl stop 'bystander-*' && umount -q /srv/new/*; true")


def a_user_that_systemd_restarts_delays_no_move(_, hosts):
    holder = settle(hosts, APP)[0]
    start_sleeper(holder, "visitor-again", "-p Restart=always -p RestartSec=0.5 -p StartLimitIntervalSec=0 "
                                           f"sh -c 'trap \"\" TERM; cd {DATA} && exec sleep infinity'")
    within("the move", move(hosts, holder), 10)
    holder.run("systemctl stop visitor-again")


def nothing_is_ended_before_the_service_has_stopped(_, hosts):
    holder = settle(hosts, APP)[0]
    visit(holder, "cwd")
    holder.run("systemctl stop --no-block dlock-disk@app")
    holds_for(4, lambda: has_visitor(holder), "a stop of the guard by hand ends nothing")
    with changed_unit(holder, SLOW_STOP):
        move(hosts, holder)
    assert holder.ok("test -e /run/stopped-cleanly -a ! /run/users/cwd.term -ot /run/stopped-cleanly")
    assert holder.ok("test -e /run/users/cwd.term")


def a_cut_frees_the_disk_before_another_host_starts(watcher, hosts):
    """Also if the service has to be killed, and also without a supervisor."""
    for text, supervisor in (("", "start"), (STUBBORN, "start"), ("", "stop")):
        holder = settle(hosts, APP)[0]
        visit(holder, "cwd")
        with changed_unit(holder, text):
            holder.run(["systemctl", supervisor, APP.supervisor])
            begin = time.time()
            holder.lab.cut(holder)
            wait_for_heir(hosts, holder)
            moved(watcher, APP, begin, holder)
        assert text or holder.ok("test -e /run/users/cwd.term")
        holder.lab.heal()
        holder.run(["systemctl", "start", APP.supervisor])


def a_break_frees_the_disk_before_the_lock_delay_ends(watcher, hosts):
    holder, _, other = settle(hosts, APP)
    visit(holder, "cwd")
    begin = time.time()
    other.run("dlockctl break --now --reason test app")
    wait_for_heir(hosts, holder)
    moved(watcher, APP, begin, holder)


def a_late_stop_command_is_spared_but_saves_no_other_user(watcher, hosts):
    holder, *others = settle(hosts, APP)
    visit(holder, "cwd")
    holder.run("touch /run/late")
    # The disk stays mounted here, so no other host may mount it.
    for host in others:
        host.run(["systemctl", "stop", APP.supervisor])
    holder.lab.cut(holder)
    wait_until(lambda: holder.unit("late", "ActiveState") == "deactivating", "the stop to begin")
    within("from the stop to SIGKILL", seconds_until(lambda: not has_visitor(holder), "the visitor to end"), 2.5)
    holds_for(2, lambda: has_processes(holder, "late.service") and is_mounted(holder, APP), "the stop command goes on")
    holder.run("rm /run/late")
    wait_until(lambda: not is_in_use(holder), "the disk to be free")
    holder.lab.heal()
    for host in others:
        host.run(["systemctl", "start", APP.supervisor])
    assert "late.service" not in guard_log(holder)


def seconds_until(event, what):
    begin = time.time()
    wait_until(event, what)
    return time.time() - begin


def mount_by_hand(host):
    host.run(f"mkdir -p {DATA}/below && mount --bind {DATA} /mnt && mount -t tmpfs none {DATA}/below")


def mounts_by_hand_delay_no_move(_, hosts):
    holder = settle(hosts, APP)[0]
    mount_by_hand(holder)
    start_sleeper(holder, "visitor-bound", "sh -c 'cd /mnt && exec sleep infinity'")
    # It makes the first unmount fail.
    visit(holder, "cwd")
    within("the move", move(hosts, holder), 8)
    assert not has_visitor(holder) and not has_visitor(holder, "bound") and not holder.ok("mountpoint /mnt")


def mounts_by_hand_delay_no_reboot(watcher, hosts):
    holder = settle(hosts, APP)[0]
    mount_by_hand(holder)
    visit(holder, "cwd")
    begin = time.time()
    holder.reboot()
    within("the move", moved(watcher, APP, begin, holder)[0] - begin, 6)
    assert "ordering cycle" not in holder.out("journalctl -q -o cat")


def advice_names_no_unit_that_does_not_keep_the_disk_busy(_, hosts):
    """A descriptor that waits in a socket keeps it busy, which /proc does not show. Hundreds of processes see the mount of the host."""
    holder, _, other = settle(hosts, APP)
    start_crowd(holder, 300)
    start_sleeper(holder, "bystander-sandbox", "-p ProtectSystem=strict sleep infinity")
    start_sleeper(holder, "listener", "python3 -c 'import os, socket; a, b = socket.socketpair(); "
                                      f"socket.send_fds(a, [b\"x\"], [os.open(\"{DATA}\", os.O_RDONLY)]); "
                                      "b.set_inheritable(True); os.execlp(\"sleep\", \"sleep\", \"infinity\")'")
    moving = other.start("dlockctl service move app", bound=180)
    problem = wait_for_problem(other, "service-not-stopped", f"On {holder.name}, the disk ")
    assert ".service" not in problem["text"] + problem["command"] and "no process has a file" in problem["text"], problem
    assert holder.is_active("bystander-crowd", "bystander-sandbox", "listener")
    holder.run("systemctl stop listener 'bystander-*'")
    assert " has it after " in moving.communicate()[0]
    wait_for_no_problem(hosts)


def a_copy_of_the_mount_is_a_problem_and_is_not_ended(_, hosts):
    holder, _, other = settle(hosts, APP)
    pid = start_sleeper(holder, "bystander-copy", "unshare --mount sleep infinity")
    visit(holder, "cwd", "container")
    moving = other.start("dlockctl service move app", bound=180)
    problem = wait_for_problem(other, "service-not-stopped", f"bystander-copy.service (process {pid}, sleep) has a mount")
    assert not has_visitor(holder) and not has_visitor(holder, "container") and holder.is_active("bystander-copy")
    assert is_in_use(holder) and listed(other, APP)["host"] == holder.name
    holder.run(problem["command"])
    assert " has it after " in moving.communicate()[0]
    wait_for_no_problem(hosts)


def the_last_remove_ends_nothing(_, hosts):
    holder, *others = settle(hosts, APP)
    visit(holder, "cwd")
    for host in (*others, holder):
        host.run("dlockctl service remove app")
    assert holder.is_active("app", "visitor-cwd") and not holder.is_active("dlock-disk@app")
    assert not holder.ok("test -e /run/users/cwd.term")
    add([holder, *others], APP)


@layer.needs("disks")
def test_users_of_xfs(labs):
    with app_on(labs, "xfs") as (hosts, watcher):
        play(watcher, [
            a_move_ends_each_user_and_no_bystander,
            a_user_that_systemd_restarts_delays_no_move,
            nothing_is_ended_before_the_service_has_stopped,
            a_cut_frees_the_disk_before_another_host_starts,
            a_break_frees_the_disk_before_the_lock_delay_ends,
            a_late_stop_command_is_spared_but_saves_no_other_user,
            advice_names_no_unit_that_does_not_keep_the_disk_busy,
            a_copy_of_the_mount_is_a_problem_and_is_not_ended,
            mounts_by_hand_delay_no_move,
            mounts_by_hand_delay_no_reboot,
            the_last_remove_ends_nothing,
        ], hosts)


test_users_of_xfs.takes_long = True


@layer.needs("disks")
def test_users_of_btrfs(labs):
    with app_on(labs, "btrfs") as (hosts, watcher):
        play(watcher, [
            a_file_system_that_gets_the_numbers_of_the_disk_is_not_taken_for_it,
            a_move_ends_each_user_and_no_bystander,
            a_copy_of_the_mount_is_a_problem_and_is_not_ended,
        ], hosts)


# Both time a move in which the guard searches 2,000 processes. That search takes seconds unless a core is free.
test_users_of_xfs.runs_alone = True
test_users_of_btrfs.runs_alone = True


@layer.needs("disks")
def test_users_of_the_hosts_own_disks_are_not_ended(labs):
    """The host has mounted one disk at boot, and the other by hand. The service has a directory of each."""
    lab, hosts = service_hosts(labs)
    a, b, _ = hosts
    app = Service("app")
    write_units([a, b], app="[Unit]\nRequiresMountsFor=/srv/one /srv/two\n[Service]\nExecStart=sleep infinity\n")
    with local_disks(lab, [a, b], 2) as devices:
        for host in (a, b):
            pool, plain = devices[host]
            subprocess.run(["mkfs.btrfs", "-q", pool], capture_output=True, check=True)
            host.write("/etc/fstab", f"{pool} /pool btrfs defaults\n{pool} /srv/one btrfs subvol=one,noauto,nofail\n"
                                     "/data/two /srv/two none bind,noauto,nofail\n")
            host.run("systemctl daemon-reload && systemctl start pool.mount && btrfs subvolume create /pool/one")
            host.run(f"mkfs.ext4 -q {plain} && mkdir /data && mount {plain} /data && mkdir /data/two")
        add([a, b], app)
        places = ("pool", "data", "srv/one", "srv/two")
        pids = [start_sleeper(a, f"shell-{place[-3:]}", f"sh -c 'cd /{place} && exec sleep infinity'") for place in places]
        moving = b.start("dlockctl service move app", bound=180)
        problem = wait_for_problem(b, "service-not-stopped", "because the host also has it as data.mount")
        a.run(["kill", "-0", *pids])
        a.run("systemctl stop shell-one shell-two")
        assert " has it after " in moving.communicate()[0], (problem, problems(b))
        a.run(["kill", "-0", *pids[:2]])
        a.run("mountpoint /pool && mountpoint /data")
