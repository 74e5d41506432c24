"""Hosts as people keep them: hardened, busy, and with a past.

A new host has Debian's defaults and almost nothing on it, which hides faults. A test that is marked
@layer.needs("lived-in") can call boot() instead of labs.boot(). Its hosts then have all SETTINGS, also after a reboot.
setup/test_lived_in.py shows the effect of each. run.py gives all other tests the settings in FREE.

Host.run() does not log in, so it keeps the umask of the test. Commands get the host's umask through sudo or a login.
"""
DOMAIN = "rack12.frankfurt.production.example-corp.internal"
FIREWALL = "/etc/nftables.conf"

# Each is a script for root. $NAME is the short name of the host, and $NUMBER the last part of its address.
# at_boot UNIT COMMAND runs the command now, and early in each boot.
SETTINGS = {
    "umask": r"""
        sed -i '/^UMASK/d' /etc/login.defs
        echo 'UMASK 077' >>/etc/login.defs
        echo 'umask 077' >/etc/profile.d/umask.sh
        echo 'Defaults umask=0077' | install -m 440 /dev/stdin /etc/sudoers.d/umask
    """,
    "hidepid": "at_boot hidepid 'mount -o remount,hidepid=2 /proc'",
    "noexec": "at_boot noexec 'mount -o remount,bind,noexec,nosuid,nodev /tmp'",
    # As on an installed Debian, the host's own name leads to loopback.
    "full name": rf"""
        echo "$NAME.{DOMAIN}" >/etc/hostname
        hostname --file /etc/hostname
        sed -i -E 's/^(10\.\S+) (\S+)$/\1 \2.{DOMAIN} \2/' /etc/hosts
        sed -i -E "s/^\S+ ($NAME\.)/127.0.1.1 \1/" /etc/hosts
    """,
    "many processes": r"""
        printf '[Service]\nExecStart=sh -c "seq 70 | xargs -P 70 -I N sleep infinity"\n[Install]\nWantedBy=multi-user.target\n' \
            >/etc/systemd/system/idle.service
        systemctl -q enable --now idle
    """,
    # This applies to the accounts that are added later. See let_months_pass().
    "expiring passwords": r"""
        sed -i 's/^PASS_MAX_DAYS.*/PASS_MAX_DAYS 60/' /etc/login.defs
        useradd -D --inactive 30
    """,
    # New system users get the highest free uid, so dlock's users differ between the hosts too.
    "other uids": r"""
        usermod --uid $((2000 + NUMBER)) alice
        usermod --uid $((3000 + NUMBER)) bob
        for each in $(seq $NUMBER); do useradd --system agent$each; done
    """,
    # The site has no name, like Debian's example.
    "https site": r"""
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=$NAME -addext subjectAltName=DNS:$NAME \
            -keyout /etc/nginx/shop.key -out /etc/nginx/shop.crt
        echo 'server { listen 443 ssl; ssl_certificate shop.crt; ssl_certificate_key shop.key; return 200 shop; }' \
            >/etc/nginx/sites-enabled/shop
        systemctl -q enable --now nginx
    """,
    # Port 7402 is the only one that dlock-concepts(7) asks for. The others are for ssh and the site.
    "firewall": rf"""
        echo 'flush ruleset
            table inet site {{
                chain input {{
                    type filter hook input priority 0; policy drop
                    iif lo accept
                    ct state established,related accept
                    tcp dport {{ 22, 443, 7402 }} accept
                }}
            }}' >{FIREWALL}
        systemctl -q enable --now nftables ssh
    """,
}

# These need no package and no change of a test, and take no noticeable time.
FREE = ("noexec", "expiring passwords", "other uids")

AT_BOOT = r"""
at_boot() {
        printf '%s\n' '[Unit]' DefaultDependencies=no After=local-fs.target Before=sysinit.target \
            '[Service]' Type=oneshot RemainAfterExit=yes "ExecStart=$2" \
            '[Install]' WantedBy=sysinit.target >"/etc/systemd/system/$1.service"
        systemctl -q enable --now "$1"
}
"""


def apply(host, names=FREE):
    variables = f"NAME={host.name} NUMBER={host.address.rpartition('.')[2]}"
    host.run(["sh", "-ec", "\n".join([variables, AT_BOOT, *(SETTINGS[name] for name in names), "sync --file-system /"])], bound=300)


def move_in(host):
    """Gives a host that has the free settings all others."""
    apply(host, [name for name in SETTINGS if name not in FREE])


def boot(labs, *names):
    lab = labs.boot(*names)
    lab.each(move_in)
    return lab


def open_port(host, port):
    host.run(f"sed -i 's/dport {{/& {port},/' {FIREWALL} && systemctl reload nftables")


def let_months_pass(host):
    """Makes each password 100 days older. A test cannot set the clock of a host."""
    host.run(r"""awk -F: -v OFS=: '$3 > 100 { $3 -= 100 } 1' /etc/shadow >/run/shadow && cat /run/shadow >/etc/shadow && rm /run/shadow""")
