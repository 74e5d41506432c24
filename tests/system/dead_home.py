"""A host whose /home is on a dead file server. A FUSE mount that never answers stands in for NFS."""
from lab import wait_until

MOUNT = "mount -i -c -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0,allow_other nas:/home /home"


def kill_file_server(host):
    """The process that keeps the mount is in no unit, so the mount stays silent until the host is off."""
    host.run("[ -e /dev/fuse ] || mknod /dev/fuse c 10 229")
    host.run(f"setsid sh -c 'exec 3<>/dev/fuse && {MOUNT} && exec sleep infinity' </dev/null >/dev/null 2>&1 &")
    wait_until(lambda: host.ok("grep -q ^nas: /proc/mounts"), "the mount")
    assert host.run("timeout -s KILL 0.5 stat /home", check=False).returncode == 137
