# Alerts for a dlock cluster. Adapt the limits to your disks and your locks.
#
# Prometheus gets the numbers from dlock-web on each host, with these settings in prometheus.yml:
#
#     rule_files:
#       - dlock-alerts.yml
#     scrape_configs:
#       - job_name: dlock
#         static_configs:
#           - targets: ["web1:7480", "web2:7480", "web3:7480"]
#
# dlock-web(8) tells how to let other hosts read them. If your job has another name, change it in DlockHostDown.
#
# The alarm of dlock-alarms(7) needs none of these rules. The comment of each names the problem that tells of the same fault.
groups:
  - name: dlock
    rules:
      # The list of "dlockctl status --problems".
      - alert: DlockProblem
        expr: max by (kind, subject) (dlock_problem{may_heal="false"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "dlock needs a person: {{ $labels.kind }}, {{ $labels.subject }}"
          action: "Read what is wrong, and the command that helps: dlockctl status --problems"

      # A host that is down reports nothing, so no other rule sees it.
      # Problem: voter-away or member-away, and host-trouble for dlock-web.
      - alert: DlockHostDown
        expr: up{job="dlock"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus cannot read dlock-web at {{ $labels.instance }}"
          action: "Check that the host is up and can be reached, and then run there: systemctl status dlock-web.socket dlock-web"

      # Problem: voter-away or member-away.
      - alert: DlockNodeDown
        expr: dlock_up == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The node at {{ $labels.server }} on {{ $labels.instance }} does not answer"
          action: "Look at its journal: journalctl -u 'dlock-*'"

      # Problem: no-majority.
      - alert: DlockNoMajority
        expr: dlock_has_leader == 0 unless ignoring (role) dlock_node_role{role=~"joining|removed"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.node }} on {{ $labels.instance }} knows no leader with a majority, so its clients cannot acquire or release locks"
          action: "Start the nodes that are down, or repair the network between them: dlockctl members"

      # Problem: voter-away, disk-hung or map-damaged.
      - alert: DlockNoSpareVoter
        expr: dlock_voters_connected == dlock_voters_needed and dlock_voters > 2
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.node }} on {{ $labels.instance }} is connected to just enough voters: if one more fails, no lock can be acquired"
          action: "Start the nodes that are down, and look for a disk that hangs: dlockctl status"

      # Problem: voters-apart, voter-away or member-away. A node without a vote needs only its link to the leader.
      - alert: DlockPeerDisconnected
        expr: dlock_peer_connected == 0 and dlock_peer_stopped == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.node }} on {{ $labels.instance }} is not connected to {{ $labels.peer }}"
          action: "Look at the node, and at port 7402 between the two hosts"

      # No problem: each election ends within seconds, and planned reboots cause several.
      - alert: DlockUnstableLeader
        expr: changes(dlock_term[30m]) > 3
        labels:
          severity: warning
        annotations:
          summary: "The cluster of {{ $labels.node }} on {{ $labels.instance }} has elected several leaders within half an hour"
          action: "Look for a slow disk, an overloaded host or a bad network"

      # Problem: host-trouble, if the node does not catch up within a minute.
      - alert: DlockNodeBehind
        expr: dlock_peer_lag_entries > 10000 and dlock_peer_connected == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.peer }} is {{ $value }} log entries behind the leader {{ $labels.node }}"
          action: "Look for a slow disk or network at {{ $labels.peer }}"

      # No problem while locks are only slower. Then disk-hung follows.
      - alert: DlockSlowDisk
        expr: histogram_quantile(0.99, rate(dlock_sync_seconds_bucket[5m])) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.node }} on {{ $labels.instance }} takes more than 0.1 s for one write in a hundred"
          action: "Find out what keeps the disk busy, or move the state directory to another disk"

      # Problem: limit-near.
      - alert: DlockLimitReached
        expr: increase(dlock_refusals_total{reason="limit"}[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.node }} on {{ $labels.instance }} refuses requests, because a user or the cluster has too many locks, sessions or requests"
          action: "Find the user who has them: dlockctl list"

      # Problem: host-trouble, from 90% on.
      - alert: DlockManyConnections
        expr: dlock_client_connections > 0.8 * dlock_client_connections_max
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.node }} on {{ $labels.instance }} has {{ $value }} connections of clients, and will soon refuse more"
          action: "Find programs that do not close their connections: ss -x or ss -t"

      # No problem while the disk has room. Then disk-full follows.
      - alert: DlockWalGrows
        expr: dlock_wal_bytes > 256 * 1024 * 1024
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The write-ahead log of {{ $labels.node }} on {{ $labels.instance }} has {{ $value | humanize1024 }}B"
          action: "End the program that keeps the database open, such as sqlite3"

      # Problem: job-failed, job-lost, job-missed or job-late.
      - alert: DlockJobLate
        expr: max by (lock) (dlock_job_late) == 1
        labels:
          severity: warning
        annotations:
          summary: "The job {{ $labels.lock }} has failed, hangs, or has had no run or success in time"
          action: "See how its last runs ended: dlockctl jobs"

      # No problem: the next client gets such a lock.
      - alert: DlockLocksLost
        expr: increase(dlock_lock_changes_total{change="expired"}[10m]) > 10
        labels:
          severity: info
        annotations:
          summary: "More than 10 locks were lost within 10 minutes, because their holders did not renew them"
          action: "Find the holders that ended or stood still: dlockctl history"

      # For locks with a prefix in the list [metrics] locks of /etc/dlock/web.ini.
      # Problem: lock-abandoned, if its host is gone and somebody waits.
      - alert: DlockLockHeldLong
        expr: dlock_lock_held_seconds > 24 * 3600
        labels:
          severity: info
        annotations:
          summary: "The lock {{ $labels.lock }} has been held for more than a day"
          action: "See who holds it: dlockctl show"
