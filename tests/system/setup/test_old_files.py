"""The package upgrades the jobs and services that earlier releases have installed (tests/formats/installed)."""
import contextlib
import sys

import layer
from dlock import ROOT, debs, one_host
from lab import wait_until
from services import UNITS, settle, wait_for_state, write_units
from shared_disk import DISK, shared_disk
from watcher import Service

sys.path.append(str(ROOT / "tests"))
import installed

APP = Service("app", mount="/srv/app")
SLEEPS = "[Service]\nExecStart=sleep infinity\n"
# The name of each job, and what its command writes into a file.
JOBS = {"add": ("backup", "/var/tmp/backup", "secret 100% a\b"), "apply": ("tidy-up/cache", "/var/tmp/tidy-up", "/srv/a b 100%"),
        "table": ("shop::send-mail/now", "/var/tmp/send-mail", "/srv/c d 100%"), "with": ("dump", "/var/tmp/dump", "dumped")}


def plant(host, sample):
    for path, file in sample.files.items():
        if file.mode is None:
            host.run(["ln", "-sfn", file.text, path])
        else:
            host.write(path, file.text, file.mode)
    host.run("systemctl daemon-reload")


def install_job(host, sample):
    # This gives the cluster its record of the job. Only the files are then replaced.
    host.run(installed.TYPED[sample.kind])
    host.run(f"find {UNITS} -maxdepth 1 -name 'dlock-job-*' -type f -delete")
    plant(host, sample)


def upgrade_from(host, version):
    """dpkg is told that this version is installed. No step of the upgrade may ask for a person."""
    host.run(["sed", "-Ei", f"/^Package: dlockctl$/,/^$/ s/^Version: .*/Version: {version}/", "/var/lib/dpkg/status"])
    host.push(*debs(names=["dlockctl"]), "/var/tmp/new.deb")
    done = host.run("dpkg -i /var/tmp/new.deb", bound=300)
    assert f"over ({version})" in done.stdout and "dlock: " not in done.stderr, done


def output_of_run(host, kind):
    """Returns "" if the command has not run."""
    name, file, _ = JOBS[kind]
    return host.out(f"rm -f {file}; dlockctl job run {name} >&2; cat {file}", check=False)


def fail_with_status_203(host, unit):
    drop_in = f"/run/systemd/system/{unit}.d/fail.conf"
    host.write(drop_in, "[Service]\nExecStart=\nExecStart=-sh -c 'exit 203'\n")
    host.run(f"systemctl daemon-reload && systemctl start {unit}")
    wait_until(lambda: host.unit(unit, "ExecMainStatus") == "203" and not host.is_active(unit), "the unit to fail")
    host.run(f"rm {drop_in} && systemctl daemon-reload")


def test_the_jobs_of_each_release_run_after_an_upgrade(labs):
    host = one_host(labs)
    for sample in installed.samples("add", "apply", "table"):
        # The package settles the status of a unit only for a version before 1.5.0.
        has_unclear_status = sample.kind == "add" and sample.version in ("1.2.0", "1.3.0")
        install_job(host, sample)
        if has_unclear_status:
            fail_with_status_203(host, "dlock-job-backup.service")
        upgrade_from(host, sample.version)

        if has_unclear_status:
            wait_until(lambda: host.unit("dlock-job-backup.service", "ExecMainStatus") == "0" and not host.is_active("dlock-job-backup"),
                       "another start to replace the status")
        if sample.kind == "add":
            assert "secret" not in host.out(f"cat {UNITS}/dlock-job-*", user="nobody", check=False), sample.version
        assert output_of_run(host, sample.kind) == JOBS[sample.kind][2], sample
        if sample.kind == "apply":
            host.run(f"rm {UNITS}/dlock-job-tidy-up*.env")
            assert output_of_run(host, sample.kind) == "", f"a job of {sample.version} has run without its variables"


def test_the_job_of_each_release_follows_its_service_after_an_upgrade(labs):
    host = one_host(labs)
    write_units([host], app=SLEEPS)
    host.run("dlockctl service add app", bound=180)
    for sample in installed.samples("with"):
        install_job(host, sample)
        upgrade_from(host, sample.version)

        # The upgrade has restarted the supervisor, and the job cannot run before that has seen the service.
        wait_until(lambda: output_of_run(host, "with") == JOBS["with"][2], "the job to run beside its service")
        host.run("dlockctl service stop app", bound=180)
        assert output_of_run(host, "with") == "", f"a job of {sample.version} has run without its service"
        host.run("dlockctl service start app", bound=180)


@contextlib.contextmanager
def host_with_app(labs):
    """The service is enabled, and has a part, and a disk with a helper. dlock does not know it yet."""
    host = one_host(labs)
    with shared_disk(host.lab):
        host.write("/etc/fstab", f"{DISK} {APP.mount} ext4 noauto,nofail,x-systemd.requires=helper.service 0 0\n")
        write_units([host], part=f"[Unit]\nPartOf=app.service\n{SLEEPS}", helper="[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=true\n",
                    app=f"[Unit]\nWants=part.service\nRequiresMountsFor={APP.mount}\n{SLEEPS}[Install]\nWantedBy=multi-user.target\n")
        host.run(f"mkfs.ext4 -q {DISK} && systemctl -q enable app")
        yield host
        host.run("systemctl stop app srv-app.mount helper")


def setup_of(host):
    """The drop-ins of dlock, and what starts at boot."""
    return host.out(f"cd {UNITS} && tail -n +1 */dlock.* && stat -c '%a %n' */dlock.* && ls multi-user.target.wants")


def expect_running_app(host):
    settle([host], APP)
    wait_for_state(host, APP, "running")
    assert host.is_active("app", "part", "helper", "srv-app.mount") and " 10.77.0.100/" in host.out("ip -o address")


def upgrade_a_stopped_service_of_1_1(host, sample):
    """That version has moved the link that starts the service, and has let its check write into the supervisor's directory."""
    host.run(f"dlockctl service remove app && systemctl stop app srv-app.mount helper && rm {UNITS}/multi-user.target.wants/app.service")
    plant(host, sample)
    host.write("/etc/secret", "the secret\n", 0o600)
    host.run("mkdir -p /run/dlock-check && ln -sf /etc/secret /run/dlock-check/app.state && chown -hR nobody /run/dlock-check")
    upgrade_from(host, sample.version)
    expect_running_app(host)
    assert host.read("/etc/secret") == "the secret\n" and host.out("stat -c %U /run/dlock-check") == "root"


def upgrade_a_running_service(host, sample):
    def invocations():
        return [host.unit(unit, "InvocationID") for unit in ("app", "part", "srv-app.mount", "dlock-address@app")]

    before = invocations()
    host.run(f"rm {UNITS}/*/dlock.check")
    plant(host, sample)
    upgrade_from(host, sample.version)
    expect_running_app(host)
    assert all(before) and invocations() == before, f"the upgrade from {sample.version} has restarted a unit"


@layer.needs("disks")
def test_the_service_of_each_release_gets_the_files_of_today(labs):
    first, *later = installed.samples("service")
    with host_with_app(labs) as host:
        host.run(installed.TYPED["service"], bound=180)
        today = setup_of(host)
        drop_ins = {path: file.text for path, file in later[-1].files.items() if file.mode is not None}
        assert {path: host.read(path) for path in host.out(f"ls {UNITS}/*/dlock.*").split()} == drop_ins, "services need a new sample"
        upgrade_a_stopped_service_of_1_1(host, first)
        assert setup_of(host) == today
        for sample in later:
            upgrade_a_running_service(host, sample)
            assert setup_of(host) == today, sample.version
        host.run("dlockctl service remove app")
        assert host.unit("app", "UnitFileState") == "enabled"
