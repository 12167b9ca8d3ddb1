# Tests of alerts.yml, for "promtool test rules". A check without exp_alerts expects no alert.
rule_files: [alerts.yml]
tests:
  - name: one member that serves metrics is enough, and none is an outage
    interval: 1m
    input_series:
      - { series: 'fleet_problems{job="fleet",instance="a",kind="failed"}', values: 0x15 stale }
      - { series: 'up{job="fleet",instance="a"}', values: 1x15 0x10 }
      - { series: 'up{job="fleet",instance="b"}', values: 0x25 }
    alert_rule_test:
      - { eval_time: 15m, alertname: FleetClusterUnreachable }
      - { eval_time: 5m, alertname: FleetMemberUnreachable }
      - eval_time: 15m
        alertname: FleetMemberUnreachable
        exp_alerts:
          - exp_labels: { job: fleet, severity: warning, instance: b }
            exp_annotations:
              summary: 'b serves no metrics.'
              description: Run "fleetctl status" on a member.
      - eval_time: 19m
        alertname: FleetClusterUnreachable
        exp_alerts:
          - exp_labels: { job: fleet, severity: critical }
            exp_annotations:
              summary: 'No member serves metrics. The store may have lost its quorum.'
              description: Run "fleetctl status" on a member.

  - name: a store without failure tolerance raises an alert, unless it has one member
    interval: 1m
    input_series:
      - { series: 'fleet_store_failure_tolerance{job="fleet",instance="a"}', values: 0x20 }
      - { series: 'fleet_problems{job="fleet",instance="a",kind="store-tolerance"}', values: 0x10 1x10 }
    alert_rule_test:
      - { eval_time: 10m, alertname: FleetStoreNoFailureTolerance }
      - eval_time: 17m
        alertname: FleetStoreNoFailureTolerance
        exp_alerts:
          - exp_labels: { job: fleet, severity: critical }
            exp_annotations:
              summary: 'The store does not survive the failure of one more member.'
              description: Run "fleetctl status" on a member.

  - name: a member that cannot tell whether the store has a quorum raises the same alert
    interval: 1m
    input_series:
      - { series: 'fleet_problems{job="fleet",instance="a",kind="store-unknown"}', values: 1x10 }
    alert_rule_test:
      - eval_time: 7m
        alertname: FleetStoreNoFailureTolerance
        exp_alerts:
          - exp_labels: { job: fleet, severity: critical }
            exp_annotations:
              summary: 'The store does not survive the failure of one more member.'
              description: Run "fleetctl status" on a member.

  - name: a unit that changes between bad states raises one alert, and healthy units none
    interval: 1m
    input_series:
      - { series: 'fleet_units{job="fleet",instance="a",state="finished"}', values: 4x20 }
      - { series: 'fleet_units{job="fleet",instance="a",state="starting"}', values: 0x6 1 0 1 0 1 0 1 }
      - { series: 'fleet_units{job="fleet",instance="a",state="failed"}', values: 0x6 0 1 0 1 0 1 0 }
      - { series: 'fleet_units{job="fleet",instance="b",state="failed"}', values: 0x6 1x6 }
    alert_rule_test:
      - { eval_time: 6m, alertname: FleetUnitsNotRunning }
      - eval_time: 13m
        alertname: FleetUnitsNotRunning
        exp_alerts:
          - exp_labels: { job: fleet, severity: critical }
            exp_annotations:
              summary: 'Units that do not run as they should: 1.'
              description: Run "fleetctl status" on a member.

  - name: a restart loop raises an alert if it lasts
    interval: 1m
    input_series:
      - { series: 'fleet_units{job="fleet",instance="a",state="restarting"}', values: 1 1 0 3x5 }
    alert_rule_test:
      - { eval_time: 2m, alertname: FleetUnitsRestarting }
      - eval_time: 6m
        alertname: FleetUnitsRestarting
        exp_alerts:
          - exp_labels: { job: fleet, severity: warning }
            exp_annotations:
              summary: 'Units that keep restarting: 3.'
              description: Run "fleetctl status" on a member.

  - name: a reboot raises no alert, and a lost machine does
    interval: 1m
    input_series:
      - { series: 'fleet_machines{job="fleet",instance="a",state="shut-down"}', values: 1x3 0x30 }
      - { series: 'fleet_machines{job="fleet",instance="a",state="lost"}', values: 0x10 2x20 }
    alert_rule_test:
      - { eval_time: 12m, alertname: FleetMachinesDown }
      - eval_time: 22m
        alertname: FleetMachinesDown
        exp_alerts:
          - exp_labels: { job: fleet, severity: warning }
            exp_annotations:
              summary: 'Machines that are down: 2.'
              description: Run "fleetctl status" on a member.

  - name: a certificate raises an alert five days before its end
    interval: 1m
    input_series:
      - { series: 'fleet_certificate_expiry_timestamp_seconds{job="fleet",instance="a"}', values: 432900x30 }
    alert_rule_test:
      - { eval_time: 14m, alertname: FleetCertificateExpiresSoon }
      - eval_time: 27m
        alertname: FleetCertificateExpiresSoon
        exp_alerts:
          - exp_labels: { job: fleet, severity: critical }
            exp_annotations:
              summary: 'The certificate of a machine expires in less than five days.'
              description: Run "fleetctl status" on a member.

  - name: an old backup raises an alert once backups fail or are late
    interval: 1m
    input_series:
      - { series: 'fleet_data_backup_age_seconds{job="fleet",instance="a",application="shop"}', values: 200000x30 }
      - { series: 'fleet_data_backup_age_seconds{job="fleet",instance="a",application="blog"}', values: 600x30 }
      - { series: 'fleet_problems{job="fleet",instance="a",kind="data-backup"}', values: 0x14 1x15 }
    alert_rule_test:
      - { eval_time: 14m, alertname: FleetDataBackupOld }
      - eval_time: 27m
        alertname: FleetDataBackupOld
        exp_alerts:
          - exp_labels: { job: fleet, severity: critical, application: shop }
            exp_annotations:
              summary: The newest backup of shop is more than two days old.
              description: Run "fleetctl status" on a member.

  - name: a kind of problem without a rule of its own raises an alert
    interval: 1m
    input_series:
      - { series: 'fleet_problems{job="fleet",instance="a",kind="duplicate-id"}', values: 1x40 }
      - { series: 'fleet_problems{job="fleet",instance="a",kind="failed"}', values: 1x40 }
    alert_rule_test:
      - { eval_time: 29m, alertname: FleetProblem }
      - eval_time: 31m
        alertname: FleetProblem
        exp_alerts:
          - exp_labels: { job: fleet, severity: warning, kind: duplicate-id }
            exp_annotations:
              summary: 'The cluster has a problem of the kind "duplicate-id".'
              description: Run "fleetctl status" on a member.
