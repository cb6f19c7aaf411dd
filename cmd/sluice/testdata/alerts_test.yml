# For promtool test rules. Each alert has a series that fires it and one, often named ok, that must not.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: conditions that last
    interval: 1m
    input_series:
      - {series: 'up{job="s", instance="gone"}', values: 1x5 0x54}
      - {series: 'sluice_build_info{job="s", instance="gone"}', values: 1x5}
      - {series: 'up{job="s", instance="ok"}', values: 1x60}
      - {series: 'sluice_build_info{job="s", instance="ok"}', values: 1x60}
      - {series: 'up{job="not-sluice", instance="gone"}', values: 0x60}
      - {series: 'sluice_ready{node="n1"}', values: 0x60}
      - {series: 'sluice_ready{node="starting"}', values: 1x57 0 0 0}
      - {series: 'sluice_node_unhealthy{node="n1"}', values: 1x60}
      - {series: 'sluice_node_unhealthy{node="n2", cause="stalled"}', values: 1x60}
      - {series: 'sluice_node_unhealthy{node="just-now"}', values: _x60 1}
      - {series: 'sluice_share_archived_records_total{group="jobs", topic="t", reason="delivery_limit"}', values: 0x55 1x4}
      - {series: 'sluice_share_archived_records_total{group="ok", topic="t", reason="rejected"}', values: 0x55 1x4}
      - {series: 'sluice_streams_group_not_ready{node="n1", group="words", cause="missing_source_topics"}', values: 1x60}
      - {series: 'sluice_share_dead_letters_pending{group="jobs"}', values: 1x60}
      - {series: 'sluice_share_dead_letters_total{group="jobs"}', values: 5x60}
      - {series: 'sluice_share_dead_letters_pending{group="ok"}', values: 1x60}
      - {series: 'sluice_share_dead_letters_total{group="ok"}', values: 0+1x60}
      - {series: 'sluice_store_writable{node="n1"}', values: 1x59 0}
      - {series: 'sluice_store_writable{node="ok"}', values: 1x60}
      - {series: 'sluice_store_free_bytes{node="n1"}', values: 3000-10x60}
      - {series: 'sluice_store_free_bytes{node="slowly"}', values: 3000-1x60}
      - {series: 'sluice_peer_up{node="n1", peer="n2"}', values: 0x60}
      - {series: 'sluice_peer_up{node="n1", peer="ok"}', values: 1x60}
      - {series: 'sluice_topic_partition_leader{job="s", node="n1", topic="t", partition="0"}', values: -1x60}
      - {series: 'sluice_topic_partition_leader{job="s", node="n2", topic="t", partition="0"}', values: -1x60}
      - {series: 'sluice_topic_partition_leader{job="s", node="cut-off", topic="ok", partition="0"}', values: -1x60}
      - {series: 'sluice_topic_partition_leader{job="s", node="n2", topic="ok", partition="0"}', values: 2x60}
      - {series: 'sluice_topic_partition_replicas{job="s", node="n1", topic="t", partition="0"}', values: 3x60}
      - {series: 'sluice_topic_partition_in_sync_replicas{job="s", node="n1", topic="t", partition="0"}', values: 2x60}
      - {series: 'sluice_topic_partition_replicas{job="s", node="n1", topic="ok", partition="0"}', values: 1x60}
      - {series: 'sluice_topic_partition_in_sync_replicas{job="s", node="n1", topic="ok", partition="0"}', values: 1x60}
      - {series: 'sluice_topic_offline_partitions{job="s", node="n1", topic="t"}', values: 1x60}
      - {series: 'sluice_topic_offline_partitions{job="s", node="n1", topic="large"}', values: 4x60}
      - {series: 'sluice_topic_offline_partitions{job="s", node="cut-off", topic="ok"}', values: 1x60}
      - {series: 'sluice_topic_offline_partitions{job="s", node="n2", topic="ok"}', values: 0x60}
      - {series: 'sluice_topic_under_replicated_partitions{job="s", node="n1", topic="large"}', values: 4x60}
      - {series: 'sluice_topic_under_min_isr_partitions{job="s", node="n1", topic="t"}', values: 1x60}
      - {series: 'sluice_topic_under_min_isr_partitions{job="s", node="n1", topic="ok"}', values: 0x60}
      - {series: 'sluice_topic_refused_batches_total{job="s", node="n1", topic="t"}', values: 0+1x60}
      - {series: 'sluice_topic_refused_batches_total{job="s", node="n1", topic="once"}', values: 0x56 9x3}
      - {series: 'sluice_group_lag_seconds{job="s", node="n1", group="billing", topic="t", partition="0"}', values: 0+60x60}
      - {series: 'sluice_group_lag_seconds{job="s", node="n1", group="catching-up", topic="t", partition="0"}', values: 9000-60x60}
      - {series: 'sluice_group_lag_seconds{job="s", node="n1", group="close", topic="t", partition="0"}', values: 0+1x60}
      - {series: 'sluice_source_unread_bytes{component="r1"}', values: 20000000x60}
      - {series: 'sluice_source_unread_bytes{component="burst"}', values: 0x55 20000000x4}
      - {series: 'sluice_sink_table_stalled{table="orders"}', values: 1x60}
      - {series: 'sluice_sink_table_stalled{table="brief"}', values: 0x57 1x2}
      - {series: 'sluice_source_rejecting{component="r1"}', values: 1x60}
      - {series: 'sluice_source_rejecting{component="recovered"}', values: 1x55 0x4}
      - {series: 'sluice_channel_fill_ratio{component="c1"}', values: 0.9x60}
      - {series: 'sluice_channel_fill_ratio{component="ok"}', values: 0.7x60}
      - {series: 'sluice_dead_letter_queue_events{component="k1"}', values: 0x55 3x4}
      - {series: 'sluice_dead_letter_queue_events{component="redriven"}', values: 3x55 0x4}
      - {series: 'sluice_dead_letter_queue_full{component="k1"}', values: 0x59 1}
      - {series: 'sluice_dead_letter_queue_full{component="ok"}', values: 0x60}
      - {series: 'sluice_ledger_unaccounted_events{agent="a1", component=""}', values: -2x60}
      - {series: 'sluice_ledger_unaccounted_events{agent="ok", component=""}', values: 0x60}
      - {series: 'sluice_memory_refusals_total{node="n1",pool="groups"}', values: 0x55 1x4}
      - {series: 'sluice_memory_refusals_total{node="n1",pool="long-ago"}', values: 0x5 1x54}
      - {series: 'sluice_actor_restarts_total{kind="sink"}', values: 0x55 1x4}
      - {series: 'sluice_actor_restarts_total{kind="long-ago"}', values: 0x5 1x54}
      - {series: 'sluice_config_reload_success{topology="shop"}', values: 0x60}
      - {series: 'sluice_config_reload_success{topology="ok"}', values: 1x60}
      - {series: 'sluice_tls_certificate_expiry_timestamp_seconds{listener="SSL"}', values: 1000000x60}
      - {series: 'sluice_tls_certificate_expiry_timestamp_seconds{listener="ok"}', values: 2000000x60}
      - {series: 'sluice_fleet_hosts{job="s", state="silent"}', values: 1x60}
      - {series: 'sluice_fleet_hosts{job="ok", state="connected"}', values: 1x60}
      - {series: 'sluice_fleet_failing_hosts{job="s"}', values: 1x60}
      - {series: 'sluice_fleet_failing_hosts{job="ok"}', values: 0x60}
      - {series: 'sluice_audit_writable{node="n1"}', values: 0x60}
      - {series: 'sluice_audit_writable{node="ok"}', values: 1x60}
      - {series: 'sluice_link_problems{link="old"}', values: 1x60}
      - {series: 'sluice_link_problems{link="ok"}', values: 0x60}
      - {series: 'sluice_tier_failing{node="n1"}', values: 1x60}
      - {series: 'sluice_tier_upload_lag_seconds{node="ok"}', values: 300x60}
      - {series: 'sluice_topic_upload_lag_bytes{topic="t"}', values: 2000000000+60000000x60}
      - {series: 'sluice_topic_upload_lag_bytes{topic="ok"}', values: 2000000000x60}
      - {series: 'sluice_tier_restore_point_age_seconds{node="n1"}', values: 1800+60x60}
      - {series: 'sluice_tier_restore_point_age_seconds{node="ok"}', values: 300x60}
      - {series: 'sluice_tier_unreadable{node="n1"}', values: 1x60}
      - {series: 'sluice_disk_state{node="n1", dir="/a", state="offline"}', values: 1x60}
      - {series: 'sluice_disk_state{node="n1", dir="/b", state="slow"}', values: 1x60}
      - {series: 'sluice_disk_state{node="ok", dir="/a", state="ok"}', values: 1x60}
      - {series: 'sluice_disk_state{node="ok", dir="/a", state="offline"}', values: 0x60}
      - {series: 'sluice_scrub_damaged_ranges{node="n1"}', values: 1x60}
      - {series: 'sluice_scrub_damaged_ranges{node="repaired"}', values: 1x5 0x54}
    promql_expr_test:
      - expr: sum without (alertstate, severity, job) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - {value: 1, labels: '{alertname="SluiceNodeDown", instance="gone"}'}
          - {value: 1, labels: '{alertname="SluiceNodeNotReady", node="n1"}'}
          - {value: 1, labels: '{alertname="SluiceNodeUnhealthy", node="n1"}'}
          - {value: 1, labels: '{alertname="SluiceWorkStalled", node="n2", cause="stalled"}'}
          - {value: 1, labels: '{alertname="SluiceStreamsGroupNotReady", group="words", cause="missing_source_topics"}'}
          - {value: 1, labels: '{alertname="SluiceShareRecordsArchived", group="jobs", topic="t"}'}
          - {value: 1, labels: '{alertname="SluiceShareDeadLettersStuck", group="jobs"}'}
          - {value: 1, labels: '{alertname="SluiceTierUploadsStalled", node="n1"}'}
          - {value: 1, labels: '{alertname="SluiceTierFallingBehind", topic="t"}'}
          - {value: 1, labels: '{alertname="SluiceTierUnreadable", node="n1"}'}
          - {value: 1, labels: '{alertname="SluiceRestorePointOld", node="n1"}'}
          - {value: 1, labels: '{alertname="SluiceStoreNotWritable", node="n1"}'}
          - {value: 1, labels: '{alertname="SluiceDiskFillingUp", node="n1"}'}
          - {value: 1, labels: '{alertname="SluiceDiskOffline", node="n1", dir="/a", state="offline"}'}
          - {value: 1, labels: '{alertname="SluiceDiskDegraded", node="n1", dir="/b", state="slow"}'}
          - {value: 1, labels: '{alertname="SluiceDataDamaged", node="n1"}'}
          - {value: 1, labels: '{alertname="SluiceStateRefused", node="n1", pool="groups"}'}
          - {value: 1, labels: '{alertname="SluicePeerDown", node="n1", peer="n2"}'}
          - {value: 1, labels: '{alertname="SluicePartitionOffline", topic="t", partition="0"}'}
          - {value: 1, labels: '{alertname="SluicePartitionOffline", topic="large"}'}
          - {value: 1, labels: '{alertname="SluicePartitionUnderReplicated", topic="t"}'}
          - {value: 1, labels: '{alertname="SluicePartitionUnderReplicated", topic="large"}'}
          - {value: 1, labels: '{alertname="SluicePartitionUnderMinISR", topic="t"}'}
          - {value: 1, labels: '{alertname="SluiceRecordsRefused", topic="t"}'}
          - {value: 1, labels: '{alertname="SluiceGroupFallingBehind", group="billing", topic="t"}'}
          - {value: 1, labels: '{alertname="SluiceSourceBehind", component="r1"}'}
          - {value: 1, labels: '{alertname="SluiceEventsRejected", component="r1"}'}
          - {value: 1, labels: '{alertname="SluiceTableStalled", table="orders"}'}
          - {value: 1, labels: '{alertname="SluiceChannelFillingUp", component="c1"}'}
          - {value: 1, labels: '{alertname="SluiceDeadLetters", component="k1"}'}
          - {value: 1, labels: '{alertname="SluiceDeadLetterQueueFull", component="k1"}'}
          - {value: 1, labels: '{alertname="SluiceEventsUnaccounted", agent="a1"}'}
          - {value: 1, labels: '{alertname="SluiceActorRestarted", kind="sink"}'}
          - {value: 1, labels: '{alertname="SluiceHostSilent"}'}
          - {value: 1, labels: '{alertname="SluiceHostFailing"}'}
          - {value: 1, labels: '{alertname="SluiceLinkFailing", link="old"}'}
          - {value: 1, labels: '{alertname="SluiceReloadRejected", topology="shop"}'}
          - {value: 1, labels: '{alertname="SluiceCertificateExpiring", listener="SSL"}'}
          - {value: 1, labels: '{alertname="SluiceAuditLogFailing", node="n1"}'}
    alert_rule_test:
      - alertname: SluiceGroupFallingBehind
        eval_time: 60m
        exp_alerts:
          - exp_labels: {severity: warning, job: s, group: billing, topic: t}
            exp_annotations:
              summary: Group billing is over 5 minutes behind on t, and the lag grows.
              runbook: '`sluice group describe billing` shows its members. Start or add consumers before retention overtakes them (docs/operate/troubleshooting.md#lag-grows).'
  - name: edge hosts, of which every node tells
    interval: 1m
    input_series:
      - {series: 'sluice_fleet_hosts{job="ok", state="stopped"}', values: 3x180}
      - {series: 'sluice_fleet_hosts{job="ok", state="left"}', values: 3x180}
      - {series: 'sluice_fleet_refused_hosts{job="s"}', values: 1x180}
      - {series: 'sluice_fleet_refused_hosts{job="new-host"}', values: 0x164 1 0x14}
      - {series: 'sluice_fleet_refused_hosts{job="ok"}', values: 0x177 1x2}
      - {series: 'sluice_fleet_dead_letter_queue_events{job="s", instance="n1"}', values: 0x179 9}
      - {series: 'sluice_fleet_dead_letter_queue_events{job="s", instance="n2"}', values: 0x179 9}
      - {series: 'sluice_fleet_dead_letter_queue_events{job="ok"}', values: 9x170 0x9}
      - {series: 'sluice_fleet_problem_hosts{job="s", cause="events_rejected"}', values: 1x180}
      - {series: 'sluice_fleet_problem_hosts{job="s", cause="store_not_writable"}', values: 0x179 1}
      - {series: 'sluice_fleet_problem_hosts{job="s", cause="dead_letter_queue_full"}', values: 0x179 1}
      - {series: 'sluice_fleet_problem_hosts{job="s", cause="restarted"}', values: 0x174 1 0x4}
      - {series: 'sluice_fleet_problem_hosts{job="ok", cause="restarted"}', values: 1x100 0x79}
      - {series: 'sluice_fleet_stranded_events{job="s", cause="undeployed"}', values: 5x180}
      - {series: 'sluice_fleet_stranded_events{job="s", cause="stopped"}', values: 5x180}
      - {series: 'sluice_fleet_stranded_events{job="s", cause="left"}', values: 0x177 5x2}
      - {series: 'sluice_fleet_stranded_events{job="pod-restarts", cause="left"}', values: 0x179 5}
      - {series: 'sluice_fleet_stranded_events{job="reboot", cause="stopped"}', values: 0x175 5x4}
      - {series: 'sluice_fleet_left_unread_bytes{job="unread"}', values: 0x177 70x2}
      - {series: 'sluice_fleet_removed_events{job="removed"}', values: 5x150 8x29}
      - {series: 'sluice_fleet_removed_events{job="first-scrape"}', values: _x170 8x10}
      - {series: 'sluice_fleet_removed_events{job="long-ago"}', values: 0x10 5x169}
      - {series: 'sluice_fleet_removed_events{job="scrapes-failed"}', values: 5x100 _x40 5x39}
      - {series: 'sluice_fleet_max_unread_bytes{job="s"}', values: 20000000x180}
      - {series: 'sluice_fleet_max_unread_bytes{job="ok"}', values: 4000x180}
      - {series: 'sluice_fleet_max_channel_fill_ratio{job="s"}', values: 0.9x180}
      - {series: 'sluice_fleet_max_channel_fill_ratio{job="ok"}', values: 0.7x180}
      - {series: 'sluice_fleet_max_event_age_seconds{job="s"}', values: 0+60x180}
      - {series: 'sluice_fleet_max_event_age_seconds{job="ok"}', values: 60x180}
      - {series: 'sluice_fleet_max_disk_used_ratio{job="s"}', values: 0.95x180}
      - {series: 'sluice_fleet_max_disk_used_ratio{job="ok"}', values: 0.8x180}
      - {series: 'sluice_fleet_unaccounted_events{job="s"}', values: 5x150 8x29}
      - {series: 'sluice_fleet_unaccounted_events{job="long-ago"}', values: 5x180}
      - {series: 'sluice_fleet_unaccounted_events{job="nodes-restarted"}', values: 5x117 0x4 5x57}
      - {series: 'sluice_fleet_rollout_skipped_hosts{job="s", topology="web"}', values: 1x180}
      - {series: 'sluice_fleet_rollout_end_timestamp_seconds{job="s", topology="web"}', values: 60x150 9000x29}
      - {series: 'sluice_fleet_rollout_skipped_hosts{job="s", topology="running"}', values: 0x179 1}
      - {series: 'sluice_fleet_rollout_skipped_hosts{job="s", topology="long-ago"}', values: 0x179 1}
      - {series: 'sluice_fleet_rollout_end_timestamp_seconds{job="s", topology="long-ago"}', values: 60x180}
    promql_expr_test:
      - expr: sum without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 180m
        exp_samples:
          - {value: 1, labels: '{alertname="SluiceHostRefused", job="s"}'}
          - {value: 1, labels: '{alertname="SluiceHostRefused", job="new-host"}'}
          - {value: 1, labels: '{alertname="SluiceHostDeadLetters", job="s"}'}
          - {value: 1, labels: '{alertname="SluiceHostEventsRejected", job="s"}'}
          - {value: 1, labels: '{alertname="SluiceHostBlocked", job="s", cause="store_not_writable"}'}
          - {value: 1, labels: '{alertname="SluiceHostBlocked", job="s", cause="dead_letter_queue_full"}'}
          - {value: 1, labels: '{alertname="SluiceHostProblem", job="s", cause="restarted"}'}
          - {value: 1, labels: '{alertname="SluiceHostEventsStranded", job="s", cause="undeployed"}'}
          - {value: 1, labels: '{alertname="SluiceHostEventsStranded", job="s", cause="stopped"}'}
          - {value: 1, labels: '{alertname="SluiceHostLeftEvents", job="s"}'}
          - {value: 1, labels: '{alertname="SluiceHostLeftEvents", job="removed"}'}
          - {value: 1, labels: '{alertname="SluiceHostLeftEvents", job="first-scrape"}'}
          - {value: 1, labels: '{alertname="SluiceHostLeftEvents", job="unread"}'}
          - {value: 1, labels: '{alertname="SluiceHostBehind", job="s"}'}
          - {value: 1, labels: '{alertname="SluiceHostChannelFillingUp", job="s"}'}
          - {value: 1, labels: '{alertname="SluiceHostEventsOld", job="s"}'}
          - {value: 1, labels: '{alertname="SluiceHostDiskFillingUp", job="s"}'}
          - {value: 1, labels: '{alertname="SluiceHostEventsUnaccounted", job="s"}'}
          - {value: 1, labels: '{alertname="SluiceRolloutSkippedHosts", job="s", topology="web"}'}
          - {value: 1, labels: '{alertname="SluiceRolloutSkippedHosts", job="s", topology="running"}'}
    alert_rule_test:
      - alertname: SluiceHostDeadLetters
        eval_time: 180m
        exp_alerts:
          - exp_labels: {severity: warning, job: s}
            exp_annotations:
              summary: Edge hosts have dead letters.
              runbook: '`sluice fleet list --sort dead` names the hosts, and `sluice dlq list --node HOST` shows why (docs/pipelines/dead-letters.md).'
