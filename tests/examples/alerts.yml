# promtool test rules: a failover, as Prometheus sees it.
rule_files: [tanist.rules.yml]
evaluation_interval: 15s
tests:
  - interval: 15s
    input_series:
      - {series: 'up{job="tanist", instance="a"}', values: '1x80'}
      - {series: 'tanist_cluster_primary_known{job="tanist", instance="a", cluster="prod"}', values: '1x20 0x3 1x57'}
      - {series: 'tanist_failovers_total{job="tanist", instance="a", cluster="prod", kind="failover", result="done"}', values: '0x23 1x57'}
      - {series: 'tanist_failovers_total{job="tanist", instance="a", cluster="prod", kind="switchover", result="done"}', values: '0x10 1x70'}
      - {series: 'tanist_node_up{job="tanist", instance="a", cluster="prod", node="pg1"}', values: '1x20 0x60'}
      - {series: 'tanist_node_up{job="tanist", instance="a", cluster="prod", node="pg2"}', values: '1x80'}
      - {series: 'tanist_node_readable{job="tanist", instance="a", cluster="prod", node="pg2"}', values: '0x80'}
      - {series: 'tanist_node_primary{job="tanist", instance="a", cluster="prod", node="pg2"}', values: '0x80'}
      - {series: 'tanist_node_drained{job="tanist", instance="a", cluster="prod", node="pg2"}', values: '0x80'}
      - {series: 'tanist_clients{job="tanist", instance="a"}', values: '950x80'}
      - {series: 'tanist_clients_max{job="tanist", instance="a"}', values: '1000x80'}
    alert_rule_test:
      - {alertname: TanistDown, eval_time: 10m}
      - {alertname: TanistNoPrimary, eval_time: 5m}
      - alertname: TanistNoPrimary
        eval_time: 5m45s
        exp_alerts:
          - exp_labels: {severity: critical, job: tanist, instance: a, cluster: prod}
            exp_annotations:
              summary: Cluster prod has no primary, and clients that write wait
              action: Run `tanist status`. It says why no replica is promoted, and what to do.
              runbook: /usr/share/doc/tanist/doc/runbook.md#tanistnoprimary
      - {alertname: TanistNoPrimary, eval_time: 7m}
      - {alertname: TanistFailover, eval_time: 5m}
      - alertname: TanistFailover
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: warning, job: tanist, instance: a, cluster: prod, kind: failover, result: done}
            exp_annotations:
              summary: A failover of cluster prod ended (done)
              action: Run `tanist events`, and bring the old primary back as a replica.
              runbook: /usr/share/doc/tanist/doc/runbook.md#tanistfailover
      - alertname: TanistNodeDown
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: warning, job: tanist, instance: a, cluster: prod, node: pg1}
            exp_annotations:
              summary: Node pg1 of cluster prod does not answer
              action: Check the PostgreSQL server and the network to it. `tanist topology` shows the reason.
              runbook: /usr/share/doc/tanist/doc/runbook.md#tanistnodedown
      - alertname: TanistReplicaGetsNoReads
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, job: tanist, instance: a, cluster: prod, node: pg2}
            exp_annotations:
              summary: Replica pg2 of cluster prod has got no reads for 10 minutes
              action: Run `tanist topology` for the reason, usually lag.
              runbook: /usr/share/doc/tanist/doc/runbook.md#tanistreplicagetsnoreads
      - alertname: TanistManyClients
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, job: tanist, instance: a}
            exp_annotations:
              summary: tanist on a has 950 clients, over 90 % of max_client_conn
              action: Raise max_client_conn and restart tanist, or close connections that are not needed.
              runbook: /usr/share/doc/tanist/doc/runbook.md#tanistmanyclients
  # Commits wait for a replica, while the reason against a failover changes. Later two members report a loss.
  - interval: 15s
    input_series:
      - {series: 'tanist_cluster_primary_known{job="tanist", instance="a", cluster="prod"}', values: '1x80'}
      - {series: 'tanist_cluster_ready{job="tanist", instance="a", cluster="prod"}', values: '0x80'}
      - {series: 'tanist_cluster_state_info{job="tanist", instance="a", cluster="prod", write_reason="no-quorum", failover_reason="ok"}', values: '1 1 stale'}
      - {series: 'tanist_cluster_state_info{job="tanist", instance="a", cluster="prod", write_reason="no-quorum", failover_reason="no-quorum"}', values: '_ _ 1x78'}
      - {series: 'tanist_cluster_commits_lost{job="tanist", instance="a", cluster="prod"}', values: '0x39 1x40'}
      - {series: 'tanist_cluster_commits_lost{job="tanist", instance="b", cluster="prod"}', values: '0x39 1x40'}
    alert_rule_test:
      - {alertname: TanistCannotWrite, eval_time: 5m}
      - {alertname: TanistCommitsLost, eval_time: 9m}
      - alertname: TanistCommitsWait
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, job: tanist, instance: a, cluster: prod}
            exp_annotations:
              summary: Commits of cluster prod wait for a replica
              action: Run `tanist status`. Start a replica, or drain those that are lost.
              runbook: /usr/share/doc/tanist/doc/runbook.md#tanistcommitswait
      - alertname: TanistCommitsLost
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: critical, job: tanist, cluster: prod}
            exp_annotations:
              summary: A failover of cluster prod has lost acknowledged commits, or may have
              action: Run `tanist status`, and save the old primary's data before it is rewound.
              runbook: /usr/share/doc/tanist/doc/runbook.md#tanistcommitslost
  # Clients of prod cannot write. Cluster other is paused, and Patroni manages it.
  - interval: 15s
    input_series:
      - {series: 'tanist_cluster_primary_known{job="tanist", instance="a", cluster="prod"}', values: '1x80'}
      - {series: 'tanist_cluster_ready{job="tanist", instance="a", cluster="prod"}', values: '1x20 0x60'}
      - {series: 'tanist_cluster_primary_known{job="tanist", instance="a", cluster="other"}', values: '1x80'}
      - {series: 'tanist_cluster_ready{job="tanist", instance="a", cluster="other"}', values: '1x80'}
      - {series: 'tanist_cluster_failover_possible{job="tanist", instance="a", cluster="other"}', values: '0x80'}
      - {series: 'tanist_cluster_maintenance{job="tanist", instance="a", cluster="other"}', values: '0x80'}
      - {series: 'tanist_cluster_state_info{job="tanist", instance="a", cluster="other", failover_reason="follow"}', values: '1x80'}
    alert_rule_test:
      - {alertname: TanistCannotWrite, eval_time: 5m30s}
      - {alertname: TanistFailoverImpossible, eval_time: 15m}
      - alertname: TanistCannotWrite
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, job: tanist, instance: a, cluster: prod}
            exp_annotations:
              summary: Clients of tanist on a cannot write to cluster prod
              action: Run `tanist status` there. It says why, and what to do.
              runbook: /usr/share/doc/tanist/doc/runbook.md#tanistcannotwrite
  # A replica is gone. The slot backup keeps as much WAL but has a client, and the unused slot small keeps little.
  - interval: 15s
    input_series:
      - {series: 'tanist_slot_kept_bytes{job="tanist", instance="a", cluster="prod", node="pg1", slot="tanist_pg3"}', values: '536870912x80'}
      - {series: 'tanist_slot_unused{job="tanist", instance="a", cluster="prod", node="pg1", slot="tanist_pg3"}', values: '0x19 1x39 0x20'}
      - {series: 'tanist_slot_kept_bytes{job="tanist", instance="a", cluster="prod", node="pg1", slot="backup"}', values: '536870912x80'}
      - {series: 'tanist_slot_unused{job="tanist", instance="a", cluster="prod", node="pg1", slot="backup"}', values: '0x80'}
      - {series: 'tanist_slot_kept_bytes{job="tanist", instance="a", cluster="prod", node="pg1", slot="small"}', values: '16777216x80'}
      - {series: 'tanist_slot_unused{job="tanist", instance="a", cluster="prod", node="pg1", slot="small"}', values: '1x80'}
    alert_rule_test:
      - {alertname: TanistSlotKeepsWal, eval_time: 9m}
      - alertname: TanistSlotKeepsWal
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, job: tanist, instance: a, cluster: prod, node: pg1, slot: tanist_pg3}
            exp_annotations:
              summary: The unused slot tanist_pg3 on node pg1 of cluster prod keeps 512MiB of WAL
              action: Run `tanist status`. Start the slot's client, or remove it.
              runbook: /usr/share/doc/tanist/doc/runbook.md#tanistslotkeepswal
      - {alertname: TanistSlotKeepsWal, eval_time: 16m}
  # No replica synchronizes the slot feed. The new slot backup has its copies after a minute.
  - interval: 15s
    input_series:
      - {series: 'tanist_slot_not_ready{job="tanist", instance="a", cluster="prod", node="pg1", slot="feed"}', values: '1x80'}
      - {series: 'tanist_slot_not_ready{job="tanist", instance="a", cluster="prod", node="pg1", slot="backup"}', values: '1x3 0x76'}
    alert_rule_test:
      - {alertname: TanistSlotNotReady, eval_time: 14m}
      - alertname: TanistSlotNotReady
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: tanist, instance: a, cluster: prod, node: pg1, slot: feed}
            exp_annotations:
              summary: A failover of cluster prod could lose slot feed
              action: Run `tanist status`. It says what to change.
              runbook: /usr/share/doc/tanist/doc/runbook.md#tanistslotnotready
  # The site west falls behind, north keeps up, and east has the primary.
  - interval: 15s
    input_series:
      - {series: 'tanist_site_standby{job="tanist", instance="a", cluster="prod", site="east"}', values: '0x40'}
      - {series: 'tanist_site_standby{job="tanist", instance="a", cluster="prod", site="west"}', values: '1x40'}
      - {series: 'tanist_site_standby{job="tanist", instance="a", cluster="prod", site="north"}', values: '1x40'}
      - {series: 'tanist_site_streaming{job="tanist", instance="a", cluster="prod", site="west"}', values: '1x40'}
      - {series: 'tanist_site_streaming{job="tanist", instance="a", cluster="prod", site="north"}', values: '1x40'}
      - {series: 'tanist_site_loss_seconds{job="tanist", instance="a", cluster="prod", site="west"}', values: '0+15x40'}
      - {series: 'tanist_site_loss_seconds{job="tanist", instance="a", cluster="prod", site="north"}', values: '1x40'}
      - {series: 'tanist_site_etcd_down{job="tanist", instance="a", cluster="prod", site="west"}', values: '0x40'}
      - {series: 'tanist_site_etcd_down{job="tanist", instance="a", cluster="prod", site="north"}', values: '1x40'}
      - {series: 'tanist_site_can_take_over{job="tanist", instance="a", cluster="prod", site="west"}', values: '0x40'}
      - {series: 'tanist_site_can_take_over{job="tanist", instance="a", cluster="prod", site="north"}', values: '0x40'}
    alert_rule_test:
      - alertname: TanistSiteCannotTakeOver
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: tanist, instance: a, cluster: prod, site: west}
            exp_annotations:
              summary: The standby site west of cluster prod could not take over
              action: Run `tanist status`. It names the obstacle.
              runbook: /usr/share/doc/tanist/doc/runbook.md#tanistsitecannottakeover
      - {alertname: TanistSiteBehind, eval_time: 5m}
      - alertname: TanistSiteBehind
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: tanist, instance: a, cluster: prod, site: west}
            exp_annotations:
              summary: The standby site west of cluster prod gets no WAL, or is over a minute behind
              action: Run `tanist status`, and check the link between the sites.
              runbook: /usr/share/doc/tanist/doc/runbook.md#tanistsitebehind
      - alertname: TanistSiteEtcdDown
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: tanist, instance: a, cluster: prod, site: north}
            exp_annotations:
              summary: The standby site north of cluster prod could not take over, because its etcd does not answer
              action: Run `tanist check --live`, and start etcd at that site.
              runbook: /usr/share/doc/tanist/doc/runbook.md#tanistsiteetcddown
  # The archive of prod is away. That of busy keeps up, a few seconds behind.
  - interval: 15s
    input_series:
      - {series: 'tanist_cluster_archive_wait_seconds{job="tanist", instance="a", cluster="prod"}', values: '0+15x40'}
      - {series: 'tanist_cluster_archive_wait_seconds{job="tanist", instance="a", cluster="busy"}', values: '5x40'}
    alert_rule_test:
      - {alertname: TanistArchiveBehind, eval_time: 4m}
      - alertname: TanistArchiveBehind
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: tanist, instance: a, cluster: prod}
            exp_annotations:
              summary: WAL of cluster prod has waited 6m 0s for the archive
              action: Read the log of the primary, and repair archive_command or the archive.
              runbook: /usr/share/doc/tanist/doc/runbook.md#tanistarchivebehind
  # etcd's database passes half of its quota after five minutes.
  - interval: 15s
    input_series:
      - {series: 'tanist_etcd_size_bytes{job="tanist", instance="a", cluster="prod"}', values: '900x19 1100x60'}
      - {series: 'tanist_etcd_quota_bytes{job="tanist", instance="a", cluster="prod"}', values: '2000x80'}
    alert_rule_test:
      - {alertname: TanistEtcdQuota, eval_time: 14m}
      - alertname: TanistEtcdQuota
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: tanist, instance: a, cluster: prod}
            exp_annotations:
              summary: The etcd of cluster prod has used half of its quota
              action: Start etcd with `--auto-compaction-retention=1h`, then run `etcdctl defrag`.
              runbook: /usr/share/doc/tanist/doc/runbook.md#tanistetcdquota
  # The listener's certificate ends 30 days and 5 minutes after the start, the other one a day later.
  - interval: 15s
    input_series:
      - {series: 'tanist_certificate_end_timestamp_seconds{job="tanist", instance="a", section="listen main", setting="tls_cert_file"}', values: '2592300x80'}
      - {series: 'tanist_certificate_end_timestamp_seconds{job="tanist", instance="a", section="server_tls", setting="ca_file"}', values: '2678700x80'}
    alert_rule_test:
      - {alertname: TanistCertificateEnds, eval_time: 14m}
      - alertname: TanistCertificateEnds
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: tanist, instance: a, section: listen main, setting: tls_cert_file}
            exp_annotations:
              summary: On a, the certificate in tls_cert_file of [listen main] has less than 30 days left
              action: Run `tanist status` there, and renew the certificate that it names.
              runbook: /usr/share/doc/tanist/doc/runbook.md#tanistcertificateends
  # Cluster prod loses an etcd member. Cluster other has one tanist on purpose.
  - interval: 15s
    input_series:
      - {series: 'tanist_cluster_survives_host_loss{job="tanist", instance="a", cluster="prod"}', values: '1x19 0x60'}
      - {series: 'tanist_cluster_host_loss_info{job="tanist", instance="a", cluster="prod", host_loss_reason="etcd"}', values: '_x20 1x60'}
      - {series: 'tanist_cluster_survives_host_loss{job="tanist", instance="a", cluster="other"}', values: '0x80'}
      - {series: 'tanist_cluster_host_loss_info{job="tanist", instance="a", cluster="other", host_loss_reason="alone"}', values: '1x80'}
    alert_rule_test:
      - {alertname: TanistHostLossStopsWrites, eval_time: 14m}
      - alertname: TanistHostLossStopsWrites
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: tanist, instance: a, cluster: prod}
            exp_annotations:
              summary: The loss of one host can stop all writes to cluster prod
              action: Run `tanist status`. It says what is missing.
              runbook: /usr/share/doc/tanist/doc/runbook.md#tanisthostlossstopswrites
