# Consumer lag. A group's coordinator reports the committed offsets, and each partition's leader
# reports the end offset. The dashboard requires these rules.
groups:
  - name: millrace-consumer-lag
    rules:
      # "max" merges the series of the old and the new node while a leader or a coordinator moves.
      # Nodes are scraped at different times, so the difference can be negative.
      # A position below the log start offset counts as that offset, so deleted records are no lag.
      - record: partition:millrace_group_lag_records:max
        expr: |
          clamp_min(
              max by (cluster, topic, partition) (millrace_leader_end_offset)
            - on (cluster, topic, partition) group_right
              max by (cluster, group, topic, partition) (
                  millrace_group_committed_offset
                or
                  label_replace(
                      max by (cluster, topic, partition) (millrace_leader_start_offset)
                    + on (cluster, topic, partition) group_right
                      0 * max by (cluster, group, topic, partition) (millrace_group_committed_offset),
                    "bound", "start", "", "")),
            0)

      - record: topic:millrace_group_lag_records:sum
        expr: sum by (cluster, group, topic) (partition:millrace_group_lag_records:max)
