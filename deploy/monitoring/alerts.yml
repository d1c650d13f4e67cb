# Alerts for Millrace. Adjust the thresholds to your workload.
groups:
  - name: millrace-cluster
    rules:
      - alert: MillraceDown
        expr: up{job=~"millrace.*"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            Prometheus cannot scrape {{ $labels.instance }}.
          remedy: >-
            Check the host and the service, and read its log with journalctl -u millrace or journalctl -u
            millrace-worker.

      - alert: MillraceNoSingleController
        expr: sum by (cluster) (millrace_controller_active) != 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: >-
            The cluster has {{ $value }} active controllers instead of 1.
          remedy: >-
            Run millrace quorum describe. A majority of the voters must be running and connected.

      - alert: MillraceOfflinePartitions
        expr: millrace_controller_offline_partitions > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $value }} partitions have no leader.
          remedy: >-
            Run millrace cluster health, and start the nodes that have their replicas.

      - alert: MillraceBelowMinimumISR
        expr: millrace_replication_below_minimum_partitions > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $value }} partitions led by {{ $labels.instance }} reject writes with acks=all.
          remedy: >-
            Run millrace cluster health, and restore the replicas that are out of sync.

      - alert: MillraceUnderReplicatedPartitions
        expr: millrace_replication_under_replicated_partitions > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $value }} partitions led by {{ $labels.instance }} have a replica out of sync.
          remedy: >-
            Run millrace cluster health, and restore the replicas before another failure stops writes.

      - alert: MillraceUncleanElection
        expr: increase(millrace_controller_elections_total{kind="unclean"}[15m]) > 0
        labels:
          severity: critical
        annotations:
          summary: >-
            An unclean leader election may have lost committed records.
          remedy: >-
            Search the node logs for the code replica.lost, which names the partitions. Produce the lost
            records again.

      - alert: MillraceFollowerLagging
        expr: millrace_replication_follower_lag_records > 100000
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Node {{ $labels.follower }} is {{ $value | humanize }} records behind {{ $labels.instance }}.
          remedy: >-
            Check the follower's disk and its network link to the leader.

      - alert: MillraceQuorumLagging
        expr: millrace_quorum_lag_records > 1000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            Node {{ $labels.node }} is {{ $value | humanize }} records behind in the metadata log.
          remedy: >-
            Run millrace quorum describe. Check the node's disk and its network link to the active controller.

      - alert: MillraceMetadataApplyLagging
        expr: millrace_metadata_apply_lag_records > 1000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} has not applied {{ $value | humanize }} metadata records.
          remedy: >-
            Check the node's CPU and disk load, and read its log.

      - alert: MillraceCertificateExpiring
        expr: (millrace_net_certificate_expiry_timestamp_seconds - time()) / 86400 < 30
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            The certificate of listener {{ $labels.listener }} on {{ $labels.instance }} has less than 30 days
            left.
          remedy: >-
            Renew the certificates as described in docs/cluster/security.md#renew-certificates.

      - alert: MillraceMetricsOmitted
        expr: millrace_metrics_omitted_series > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} omits {{ $value }} series of the kind {{ $labels.kind }}.
          remedy: >-
            For partitions, list fewer topics in millrace.metrics.topics. For offsets, delete unused groups
            and topics, and keep group ids within 255 bytes. Until then, use millrace group describe for lag.

  - name: millrace-storage
    rules:
      - alert: MillraceStorageOffline
        expr: millrace_storage_offline == 1
        labels:
          severity: critical
        annotations:
          summary: >-
            The data directory of {{ $labels.instance }} is offline.
          remedy: >-
            Find the cause under the log code storage.offline. Free space or replace the disk, then restart
            the node.

      - alert: MillraceRemoteStorageFailing
        expr: millrace_remote_failing > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Tiered storage is failing on {{ $labels.instance }}.
          remedy: >-
            Run millrace cluster health for the cause. Local data grows until uploads resume.

      - alert: MillraceDiskLow
        expr: millrace_storage_disk_free_bytes / millrace_storage_disk_size_bytes < 0.15
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} has {{ $value | humanizePercentage }} of its disk free.
          remedy: >-
            Enlarge the disk, or lower retention.ms or retention.bytes of the largest topics.

      - alert: MillraceDiskAlmostFull
        expr: millrace_storage_disk_free_bytes / millrace_storage_disk_size_bytes < 0.05
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $labels.instance }} has {{ $value | humanizePercentage }} of its disk free.
          remedy: >-
            Free space now, for example by deleting a topic. A full disk takes the data directory offline.

  - name: millrace-consumers
    rules:
      # The comparison with an earlier end offset works at any throughput. The threshold allows for
      # transaction markers, which can leave an idle group one offset short of the end.
      - alert: MillraceConsumerGroupBehind
        expr: |
          sum by (cluster, group, topic) (clamp_min(
              max by (cluster, topic, partition) (millrace_leader_end_offset offset 5m)
            - on (cluster, topic, partition) group_right
              max by (cluster, group, topic, partition) (millrace_group_committed_offset),
            0)) > 100
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Group {{ $labels.group }} has not consumed {{ $value | humanize }} records of {{ $labels.topic }}
            that are older than 5 minutes.
          remedy: >-
            Run millrace group describe. Restart or add consumers, or delete the group if it is no longer
            used.

  - name: millrace-quotas
    rules:
      # The value is the share of the time for which the client's connections were throttled.
      - alert: MillraceClientThrottled
        expr: rate(millrace_quota_throttle_milliseconds_total[5m]) / 1000 > 0.5
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: >-
            The quota {{ $labels.quota }} keeps throttling {{ $labels.user }} {{ $labels.client_id }}{{ $labels.address }}
            on {{ $labels.instance }}.
          remedy: >-
            Run millrace quota list. Raise the quota with millrace quota set, or reduce the client's load.

  - name: millrace-jobs
    rules:
      - alert: MillraceLaneStopped
        expr: millrace_lane_stopped == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            An error has stopped lane {{ $labels.lane }} of job {{ $labels.job_name }}.
          remedy: >-
            Run millrace job progress {{ $labels.job_name }} for the cause, and fix the input or the job.

      - alert: MillraceJobBehind
        expr: millrace_lane_lag_seconds > 300
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Lane {{ $labels.lane }} of job {{ $labels.job_name }} is {{ $value | humanizeDuration }} behind
            its input.
          remedy: >-
            Run millrace job progress {{ $labels.job_name }}. If the lag keeps growing, add processes with
            millrace job scale.

      - alert: MillraceJobCommitsBlocked
        expr: millrace_lane_blocked_seconds > 30 or millrace_lane_report_age_seconds > 30
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            Lane {{ $labels.lane }} of job {{ $labels.job_name }} cannot commit or report its progress.
          remedy: >-
            Run millrace job describe {{ $labels.job_name }} and millrace cluster health for the cause.

      - alert: MillraceJobDropsLateRows
        expr: delta(millrace_lane_late_records[5m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Lane {{ $labels.lane }} of job {{ $labels.job_name }} keeps dropping late rows.
          remedy: >-
            Run millrace job describe {{ $labels.job_name }}. Raise the watermark's delay, or fix the event times.

      - alert: MillraceJobWatermarkInFuture
        expr: millrace_lane_future_watermark == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            The watermark of job {{ $labels.job_name }} is in the future, so current rows are late.
          remedy: >-
            Filter the wrong event times, and run millrace job upgrade with --reset-watermark.

      - alert: MillraceJobSignatureExpiring
        expr: (millrace_worker_job_signature_expiry_seconds - time()) / 86400 < 30
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: >-
            The signature of job {{ $labels.job_name }} expires within 30 days.
          remedy: >-
            Run millrace cert renew, which signs the jobs again.

      - alert: MillraceJobCrashing
        expr: increase(millrace_worker_job_restarts[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            A process of job {{ $labels.job_name }} exited unexpectedly on {{ $labels.instance }}.
          remedy: >-
            Run millrace job list and millrace job logs {{ $labels.job_name }} for the cause.

      - alert: MillraceJobRefused
        expr: millrace_worker_job_refused == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            Worker {{ $labels.instance }} rejects job {{ $labels.job_name }}.
          remedy: >-
            Run millrace job describe {{ $labels.job_name }} for the cause. If it is the signature, submit the
            job with a certificate that the worker trusts.

      - alert: MillraceConnectorFailing
        expr: millrace_connector_failing == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            The {{ $labels.direction }} {{ $labels.connector }} of job {{ $labels.job_name }} keeps failing.
          remedy: >-
            Run millrace job describe {{ $labels.job_name }} for the cause, and restore the external system or
            its credentials.

      - alert: MillraceConnectorBacklogGrowing
        expr: |
          min_over_time(millrace_connector_backlog_records[5m])
            - min_over_time(millrace_connector_backlog_records[5m] offset 5m) > 1000
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            The backlog of the {{ $labels.direction }} {{ $labels.connector }} of job {{ $labels.job_name }}
            keeps growing.
          remedy: >-
            For a sink, check the capacity of the external system. For a source, add processes with millrace
            job scale.
