# Each alert fires for what it is about, and not for a healthy cluster. promtool reads this: tests/web/test_metrics.py.
rule_files:
  - ../../packaging/examples/dlock-alerts.yml

evaluation_interval: 1m

tests:
  - name: a healthy cluster with one follower that was stopped on purpose
    interval: 1m
    input_series:
      - series: 'up{job="dlock",instance="web1:7480"}'
        values: '1x50 0x3 1x7'
      - series: 'up{job="other",instance="web1:9100"}'
        values: '0x60'
      - series: 'dlock_has_leader{node="follower-9"}'
        values: '0x60'
      - series: 'dlock_node_role{node="follower-9",role="removed"}'
        values: '1x60'
      - series: 'dlock_up{server="/run/dlock/leader.sock"}'
        values: '1x60'
      - series: 'dlock_has_leader{node="leader"}'
        values: '1x60'
      - series: 'dlock_voters{node="leader"}'
        values: '3x60'
      - series: 'dlock_voters_needed{node="leader"}'
        values: '2x60'
      - series: 'dlock_voters_connected{node="leader"}'
        values: '3x60'
      - series: 'dlock_peer_connected{node="leader",peer="follower-1"}'
        values: '0x60'
      - series: 'dlock_peer_stopped{node="leader",peer="follower-1"}'
        values: '1x60'
      - series: 'dlock_peer_lag_entries{node="leader",peer="follower-1"}'
        values: '0+1000x60'
      - series: 'dlock_term{node="leader"}'
        values: '4x30 5x30'
      - series: 'dlock_sync_seconds_bucket{node="leader",le="0.005"}'
        values: '0+600x60'
      - series: 'dlock_sync_seconds_bucket{node="leader",le="+Inf"}'
        values: '0+600x60'
      - series: 'dlock_refusals_total{node="leader",reason="held"}'
        values: '0+100x60'
      - series: 'dlock_refusals_total{node="leader",reason="limit"}'
        values: '7x60'
      - series: 'dlock_client_connections{node="leader"}'
        values: '40x60'
      - series: 'dlock_client_connections_max{node="leader"}'
        values: '20000x60'
      - series: 'dlock_wal_bytes{node="leader"}'
        values: '4000000x60'
      - series: 'dlock_lock_changes_total{node="leader",change="expired"}'
        values: '3x60'
      - series: 'dlock_lock_held_seconds{lock="backup"}'
        values: '0+60x60'
      - series: 'dlock_job_late{lock="backup"}'
        values: '0x60'
      - series: 'dlock_problem{kind="job-failed",subject="backup",may_heal="true"}'
        values: '1x60'
    promql_expr_test:
      - expr: count(ALERTS) or vector(0)
        eval_time: 1h
        exp_samples:
          - labels: '{}'
            value: 0

  - name: everything that can go wrong
    interval: 1m
    input_series:
      - series: 'up{job="dlock",instance="web2:7480"}'
        values: '0x60'
      - series: 'dlock_node_role{node="leader",role="removed"}'
        values: '0x60'
      - series: 'dlock_up{server="/run/dlock/follower-1.sock"}'
        values: '0x60'
      - series: 'dlock_has_leader{node="leader"}'
        values: '0x60'
      - series: 'dlock_voters{node="leader"}'
        values: '3x60'
      - series: 'dlock_voters_needed{node="leader"}'
        values: '2x60'
      - series: 'dlock_voters_connected{node="leader"}'
        values: '2x60'
      - series: 'dlock_peer_connected{node="leader",peer="follower-1"}'
        values: '0x60'
      - series: 'dlock_peer_stopped{node="leader",peer="follower-1"}'
        values: '0x60'
      - series: 'dlock_peer_connected{node="leader",peer="follower-2"}'
        values: '1x60'
      - series: 'dlock_peer_stopped{node="leader",peer="follower-2"}'
        values: '0x60'
      - series: 'dlock_peer_lag_entries{node="leader",peer="follower-2"}'
        values: '20000x60'
      - series: 'dlock_term{node="leader"}'
        values: '1+1x60'
      - series: 'dlock_sync_seconds_bucket{node="leader",le="0.1"}'
        values: '0+90x60'
      - series: 'dlock_sync_seconds_bucket{node="leader",le="0.25"}'
        values: '0+100x60'
      - series: 'dlock_sync_seconds_bucket{node="leader",le="+Inf"}'
        values: '0+100x60'
      - series: 'dlock_refusals_total{node="leader",reason="limit"}'
        values: '0+1x60'
      - series: 'dlock_client_connections{node="leader"}'
        values: '18000x60'
      - series: 'dlock_client_connections_max{node="leader"}'
        values: '20000x60'
      - series: 'dlock_wal_bytes{node="leader"}'
        values: '500000000x60'
      - series: 'dlock_lock_changes_total{node="leader",change="expired"}'
        values: '0+5x60'
      - series: 'dlock_lock_held_seconds{lock="backup"}'
        values: '90000+60x60'
      - series: 'dlock_job_late{lock="backup"}'
        values: '1x60'
      - series: 'dlock_problem{kind="job-failed",subject="backup",may_heal="false"}'
        values: '1x60'
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - labels: '{alertname="DlockHostDown", severity="warning"}'
            value: 1
          - labels: '{alertname="DlockNodeDown", severity="warning"}'
            value: 1
          - labels: '{alertname="DlockNoMajority", severity="critical"}'
            value: 1
          - labels: '{alertname="DlockNoSpareVoter", severity="warning"}'
            value: 1
          - labels: '{alertname="DlockPeerDisconnected", severity="warning"}'
            value: 1
          - labels: '{alertname="DlockUnstableLeader", severity="warning"}'
            value: 1
          - labels: '{alertname="DlockNodeBehind", severity="warning"}'
            value: 1
          - labels: '{alertname="DlockSlowDisk", severity="warning"}'
            value: 1
          - labels: '{alertname="DlockLimitReached", severity="warning"}'
            value: 1
          - labels: '{alertname="DlockManyConnections", severity="warning"}'
            value: 1
          - labels: '{alertname="DlockWalGrows", severity="warning"}'
            value: 1
          - labels: '{alertname="DlockProblem", severity="critical"}'
            value: 1
          - labels: '{alertname="DlockJobLate", severity="warning"}'
            value: 1
          - labels: '{alertname="DlockLocksLost", severity="info"}'
            value: 1
          - labels: '{alertname="DlockLockHeldLong", severity="info"}'
            value: 1

  - name: the text names the node and the lock
    interval: 1m
    input_series:
      - series: 'dlock_has_leader{node="follower-1",instance="web1:7480"}'
        values: '0x5'
    alert_rule_test:
      - eval_time: 5m
        alertname: DlockNoMajority
        exp_alerts:
          - exp_labels:
              severity: critical
              node: follower-1
              instance: web1:7480
            exp_annotations:
              summary: "follower-1 on web1:7480 knows no leader with a majority, so its clients cannot acquire or release locks"
              action: "Start the nodes that are down, or repair the network between them: dlockctl members"
