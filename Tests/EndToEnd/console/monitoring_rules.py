"""Unit tests of the rules in deploy/monitoring, run by `promtool test rules`."""
import json
import pathlib
import re
import subprocess

MONITORING = pathlib.Path(__file__).resolve().parents[3] / "deploy/monitoring"
DISK = 'millrace_storage_disk_free_bytes{instance="a"}'
COMMITTED = 'millrace_group_committed_offset{instance="a",group="g",topic="t",partition="0"}'

# These have the same values in every case. Values use promtool's notation: START+STEPxCOUNT, one per minute.
BACKGROUND = {
    'millrace_storage_disk_size_bytes{instance="a"}': "100+0x30",
    'millrace_controller_active{instance="b"}': "0+0x30",
    'millrace_leader_end_offset{instance="b",topic="t",partition="0"}': "9000000+1000000x30",
}

# Alert: a series, its values in a healthy cluster, and values that fire the alert.
CASES = {
    "Down": ('up{job="millrace-worker"}', "1+0x30", "0+0x30"),
    "NoSingleController": ('millrace_controller_active{instance="a"}', "1+0x30", "0+0x30"),
    "OfflinePartitions": ("millrace_controller_offline_partitions", "0+0x30", "1+0x30"),
    "BelowMinimumISR": ("millrace_replication_below_minimum_partitions", "0+0x30", "1+0x30"),
    "UnderReplicatedPartitions": ("millrace_replication_under_replicated_partitions", "0+0x27 1 1 1", "1+0x30"),
    "UncleanElection": ('millrace_controller_elections_total{kind="unclean"}', "1+0x30", "0+0x27 1 1 1"),
    "FollowerLagging": ("millrace_replication_follower_lag_records", "500+0x30", "0+10000x30"),
    "QuorumLagging": ("millrace_quorum_lag_records", "2+0x30", "0+100x30"),
    "MetadataApplyLagging": ("millrace_metadata_apply_lag_records", "2+0x30", "0+100x30"),
    "CertificateExpiring": ("millrace_net_certificate_expiry_timestamp_seconds", f"{31 * 86400}+0x30", f"{29 * 86400}+0x30"),
    "MetricsOmitted": ("millrace_metrics_omitted_series", "0+0x30", "5+0x30"),
    "StorageOffline": ("millrace_storage_offline", "0+0x30", "1+0x30"),
    "RemoteStorageFailing": ("millrace_remote_failing", "0+0x27 1 1 1", "1+0x30"),
    "DiskLow": (DISK, "16+0x30", "14+0x30"),
    "DiskAlmostFull": (DISK, "16+0x30", "16+0x27 4 4 4"),
    # The healthy group lags by millions of records, but only by two minutes.
    "ConsumerGroupBehind": (COMMITTED, "7000000+1000000x30", "7000000+0x30"),
    "ClientThrottled": ("millrace_quota_throttle_milliseconds_total", "0+6000x30", "0+50000x30"),
    "LaneStopped": ("millrace_lane_stopped", "0+0x30", "1+0x30"),
    "JobBehind": ("millrace_lane_lag_seconds", "20+0x30", "0+60x30"),
    "JobCommitsBlocked": ("millrace_lane_blocked_seconds", "0+0x28 8 0", "0+60x30"),
    "JobDropsLateRows": ("millrace_lane_late_records", "0+0x26 5 5 5 5", "0+10x30"),
    "JobWatermarkInFuture": ("millrace_lane_future_watermark", "0+0x30", "1+0x30"),
    "JobSignatureExpiring": ("millrace_worker_job_signature_expiry_seconds", f"{31 * 86400}+0x30", f"{29 * 86400}+0x30"),
    "JobCrashing": ("millrace_worker_job_restarts", "3+0x27 0 0 0", "3+0x27 4 4 4"),
    "JobRefused": ("millrace_worker_job_refused", "0+0x30", "1+0x30"),
    "ConnectorFailing": ("millrace_connector_failing", "0+0x27 1 1 1", "1+0x30"),
    "ConnectorBacklogGrowing": ("millrace_connector_backlog_records", "90000-1000x30", "0+1000x30"),
}


def case(name, series, expression, samples):
    return {
        "name": name, "interval": "1m",
        "input_series": [{"series": key, "values": values} for key, values in series.items()],
        "promql_expr_test": [{"expr": expression, "eval_time": "30m",
                              "exp_samples": [{"labels": labels, "value": value} for labels, value in samples]}],
    }


def lag_case():
    """Two nodes report partition 0 and its group during a move. Partition 1 was scraped before its commit."""
    series = {
        'millrace_leader_end_offset{instance="a",topic="t",partition="0"}': "90+0x30",
        'millrace_leader_end_offset{instance="b",topic="t",partition="0"}': "100+0x30",
        'millrace_leader_end_offset{instance="b",topic="t",partition="1"}': "50+0x30",
        COMMITTED: "60+0x30",
        'millrace_group_committed_offset{instance="c",group="g",topic="t",partition="0"}': "70+0x30",
        'millrace_group_committed_offset{instance="c",group="g",topic="t",partition="1"}': "55+0x30",
        'millrace_leader_end_offset{cluster="other",topic="t",partition="0"}': "999+0x30",
    }
    record = "topic:millrace_group_lag_records:sum"
    return case("lag", series, record, [(record + '{group="g",topic="t"}', 30)])


def check_rules(directory):
    """No alert fires in a healthy cluster, and each fault fires exactly its own alert."""
    defined = re.findall(r"- alert: Millrace(\w+)", (MONITORING / "alerts.yml").read_text())
    assert sorted(defined) == sorted(CASES), f"alerts and cases differ: {set(defined) ^ set(CASES)}"
    healthy = BACKGROUND | {series: values for series, values, _ in CASES.values()}
    firing = 'count by (alertname) (ALERTS{alertstate="firing"})'
    tests = [lag_case(), case("healthy", healthy, firing, [])]
    for name, (series, _, faulty) in CASES.items():
        tests.append(case(name, healthy | {series: faulty}, firing, [(f'{{alertname="Millrace{name}"}}', 1)]))
    path = directory / "rule-tests.yml"
    rule_files = [str(MONITORING / name) for name in ("recording-rules.yml", "alerts.yml")]
    path.write_text(json.dumps({"rule_files": rule_files, "evaluation_interval": "1m", "tests": tests}))
    subprocess.run(["promtool", "check", "config", MONITORING / "prometheus.yml"], check=True, timeout=60)
    subprocess.run(["promtool", "test", "rules", path], check=True, timeout=60)
