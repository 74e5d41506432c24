#!/bin/sh
# make tarball: follows dlock-programming(7) in a fresh Debian without systemd. An ordinary user installs dlock from
# a tarball of the last commit, and passes the pytest example twice. SUITE=sid has the newest compiler.
# Needs root, git, debootstrap and the package archive that this machine's own apt uses.
set -eu
cd "$(dirname "$0")/.."
[ "$(id -u)" = 0 ] || { echo "tarball: must be root, to debootstrap"; exit 1; }
root=$(mktemp -d "${TMPDIR:-/var/tmp}/dlock-tarball-XXXXXX")
chmod 755 "$root"
trap 'rm -rf --one-file-system "$root"' EXIT
trap 'exit 130' INT TERM

tests/debian.sh "$root"
git archive --prefix='dlock source/' HEAD | tar -x -C "$root/srv"
PYTHONPATH=tests python3 - "$root/srv" <<'END'
import pathlib, sys
from guides import CONTAINER, examples, for_programmers
srv = pathlib.Path(sys.argv[1])
as_root, as_user = examples("dlock-programming", CONTAINER)
(srv / "test_locks.py").write_text(for_programmers("PYTEST"))
(srv / "root.sh").write_text(f"""cd '/srv/dlock source'
{as_root.text}
test ! -e /lib/systemd/systemd
useradd --create-home ann
chown -R ann .
su ann -c 'sh -ex /srv/user.sh'
""")
(srv / "user.sh").write_text(f"""{as_user.text}
cd
cp /srv/test_locks.py .
python3 -m pytest
python3 -m pytest
""")
END
# shellcheck disable=SC2016 # The inner shell expands $0.
env -u WERROR -u BUILD -u TMPDIR -u PYTHONNOUSERSITE -u XDG_STATE_HOME DEBIAN_FRONTEND=noninteractive MAKEFLAGS="-j$(nproc)" \
        unshare --mount --pid --fork --kill-child sh -ec '
                mount --bind "$0" "$0"
                mount -t proc proc "$0/proc"
                mount --rbind /dev "$0/dev"
                exec chroot "$0" /bin/sh -ex /srv/root.sh' "$root" </dev/null
echo "tarball: 1 passed, 0 failed"
