# Alerts for tanist. In prometheus.yml: rule_files: [tanist.rules.yml], and a job named tanist that scrapes port 8432 ([http] port).
# critical: somebody should look now. warning: in working hours. info: to know.
# runbook: the page that says more, where the package installs it. If your team has it on a web site, put that address here.
groups:
  - name: tanist
    rules:
      - alert: TanistDown
        expr: up{job="tanist"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: tanist on {{ $labels.instance }} does not answer
          action: Run `systemctl status tanist` and `journalctl -u tanist` there.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistdown

      - alert: TanistNoPrimary
        expr: tanist_cluster_primary_known == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Cluster {{ $labels.cluster }} has no primary, and clients that write wait
          action: Run `tanist status`. It says why no replica is promoted, and what to do.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistnoprimary

      - alert: TanistNoWritePermit
        expr: tanist_cluster_write_permit == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: tanist on {{ $labels.instance }} may not send writes to cluster {{ $labels.cluster }}, and its clients wait
          action: Run `tanist events` there. Usually it does not reach etcd.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistnowritepermit

      - alert: TanistCommitsWait
        expr: max by (instance, job, cluster) (tanist_cluster_state_info{write_reason="no-quorum"})
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Commits of cluster {{ $labels.cluster }} wait for a replica
          action: Run `tanist status`. Start a replica, or drain those that are lost.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistcommitswait

      - alert: TanistCannotWrite
        # The three alerts above have their own reasons. A pause and a short failover count as ready.
        expr: tanist_cluster_ready == 0 and tanist_cluster_primary_known == 1 unless tanist_cluster_write_permit == 0 unless on (instance, job, cluster) tanist_cluster_state_info{write_reason="no-quorum"}
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Clients of tanist on {{ $labels.instance }} cannot write to cluster {{ $labels.cluster }}
          action: Run `tanist status` there. It says why, and what to do.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistcannotwrite

      - alert: TanistCommitsLost
        # The metric stays 1 for a day, and every member has it.
        expr: max by (job, cluster) (tanist_cluster_commits_lost) == 1
        labels: {severity: critical}
        annotations:
          summary: A failover of cluster {{ $labels.cluster }} has lost acknowledged commits, or may have
          action: Run `tanist status`, and save the old primary's data before it is rewound.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistcommitslost

      - alert: TanistNobodyDecides
        expr: sum by (job, cluster) (tanist_cluster_decides) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Cluster {{ $labels.cluster }} has no leader, so no failover can start
          action: Check etcd, then run `tanist status` on each tanist.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistnobodydecides

      - alert: TanistEtcdQuota
        expr: tanist_etcd_size_bytes >= tanist_etcd_quota_bytes / 2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The etcd of cluster {{ $labels.cluster }} has used half of its quota
          action: Start etcd with `--auto-compaction-retention=1h`, then run `etcdctl defrag`.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistetcdquota

      - alert: TanistTwoPrimaries
        expr: sum by (instance, job, cluster) (tanist_node_primary) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} nodes of cluster {{ $labels.cluster }} say that they are the primary"
          action: Run `tanist topology`. Stop the node that tanist does not name as the primary, and make it a replica.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanisttwoprimaries

      - alert: TanistNeedsReindex
        expr: tanist_cluster_needs_reindex == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The primary of cluster {{ $labels.cluster }} has other collations now, so queries may miss rows
          action: Run `tanist status`. It names the databases to reindex.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistneedsreindex

      - alert: TanistFailover
        expr: increase(tanist_failovers_total{kind="failover"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: A failover of cluster {{ $labels.cluster }} ended ({{ $labels.result }})
          action: Run `tanist events`, and bring the old primary back as a replica.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistfailover

      - alert: TanistCommitsInDoubt
        expr: increase(tanist_commits_in_doubt_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Clients of database {{ $labels.database }} were told that the outcome of a COMMIT is unknown (08007)
          action: Check in the application whether these changes were applied.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistcommitsindoubt

      - alert: TanistNodeDown
        expr: tanist_node_up == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.node }} of cluster {{ $labels.cluster }} does not answer
          action: Check the PostgreSQL server and the network to it. `tanist topology` shows the reason.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistnodedown

      - alert: TanistArchiveBehind
        expr: tanist_cluster_archive_wait_seconds > 60
        for: 4m
        labels: {severity: warning}
        annotations:
          summary: WAL of cluster {{ $labels.cluster }} has waited {{ $value | humanizeDuration }} for the archive
          action: Read the log of the primary, and repair archive_command or the archive.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistarchivebehind

      - alert: TanistSlotKeepsWal
        expr: tanist_slot_kept_bytes > 256 * 1024 * 1024 and tanist_slot_unused == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The unused slot {{ $labels.slot }} on node {{ $labels.node }} of cluster {{ $labels.cluster }} keeps {{ $value | humanize1024 }}B of WAL
          action: Run `tanist status`. Start the slot's client, or remove it.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistslotkeepswal

      - alert: TanistSlotNotReady
        expr: tanist_slot_not_ready == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A failover of cluster {{ $labels.cluster }} could lose slot {{ $labels.slot }}
          action: Run `tanist status`. It says what to change.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistslotnotready

      - alert: TanistSiteBehind
        expr: tanist_site_standby == 1 unless (tanist_site_loss_seconds < 60 and tanist_site_streaming == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The standby site {{ $labels.site }} of cluster {{ $labels.cluster }} gets no WAL, or is over a minute behind
          action: Run `tanist status`, and check the link between the sites.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistsitebehind

      - alert: TanistSiteCannotTakeOver
        expr: tanist_site_can_take_over == 0 unless tanist_site_etcd_down == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The standby site {{ $labels.site }} of cluster {{ $labels.cluster }} could not take over
          action: Run `tanist status`. It names the obstacle.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistsitecannottakeover

      - alert: TanistSiteEtcdDown
        expr: tanist_site_etcd_down == 1 and tanist_site_standby == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The standby site {{ $labels.site }} of cluster {{ $labels.cluster }} could not take over, because its etcd does not answer
          action: Run `tanist check --live`, and start etcd at that site.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistsiteetcddown

      - alert: TanistReplicaGetsNoReads
        expr: tanist_node_readable == 0 and tanist_node_up == 1 and tanist_node_primary == 0 and on (instance, job, cluster, node) tanist_node_drained == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Replica {{ $labels.node }} of cluster {{ $labels.cluster }} has got no reads for 10 minutes
          action: Run `tanist topology` for the reason, usually lag.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistreplicagetsnoreads

      - alert: TanistFailoverImpossible
        expr: tanist_cluster_failover_possible == 0 and tanist_cluster_maintenance == 0 unless on (instance, job, cluster) tanist_cluster_state_info{failover_reason="follow"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: If the primary of cluster {{ $labels.cluster }} died now, no replica could take over
          action: Run `tanist status` for the reason.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistfailoverimpossible

      - alert: TanistHostLossStopsWrites
        # The other reasons have alerts of their own, or are what the configuration has chosen.
        expr: tanist_cluster_survives_host_loss == 0 and on (instance, job, cluster) tanist_cluster_host_loss_info{host_loss_reason=~"etcd|members|nodes|commits-wait"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The loss of one host can stop all writes to cluster {{ $labels.cluster }}
          action: Run `tanist status`. It says what is missing.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanisthostlossstopswrites

      - alert: TanistClusterUnhealthy
        expr: tanist_cluster_healthy == 0 and tanist_cluster_can_write == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Something is wrong with cluster {{ $labels.cluster }}
          action: Run `tanist status`. It says what, and what to do.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistclusterunhealthy

      - alert: TanistClientsWait
        expr: tanist_pool_longest_wait_seconds > 5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A client of {{ $labels.user }} in database {{ $labels.database }} has waited {{ $value | humanizeDuration }} for a server connection
          action: Run `tanist pools`. Raise pool_size, or find the statements that take long.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistclientswait

      - alert: TanistManyClients
        expr: tanist_clients > 0.9 * tanist_clients_max
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: tanist on {{ $labels.instance }} has {{ $value }} clients, over 90 % of max_client_conn
          action: Raise max_client_conn and restart tanist, or close connections that are not needed.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistmanyclients

      - alert: TanistFewFileDescriptors
        expr: process_open_fds > 0.8 * process_max_fds and on (instance, job) tanist_build_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: tanist on {{ $labels.instance }} has used over 80 % of its file descriptors
          action: Raise LimitNOFILE of the service (`systemctl edit tanist`) and restart it.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistfewfiledescriptors

      - alert: TanistCannotConnect
        expr: rate(tanist_node_connect_failures_total[5m]) > 0.1 and on (instance, job, cluster, node) tanist_node_up == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.node }} of cluster {{ $labels.cluster }} answers probes, but refuses connections of clients
          action: Read the log of tanist. Usual reasons are max_connections and pg_hba.conf of the node.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistcannotconnect

      - alert: TanistReloadFailed
        expr: tanist_config_last_reload_successful == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: tanist on {{ $labels.instance }} refused its changed configuration and runs with the old one
          action: Run `tanist check`.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistreloadfailed

      - alert: TanistCertificateEnds
        expr: tanist_certificate_end_timestamp_seconds - time() < 30 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: On {{ $labels.instance }}, the certificate in {{ $labels.setting }} of [{{ $labels.section }}] has less than 30 days left
          action: Run `tanist status` there, and renew the certificate that it names.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistcertificateends

      - alert: TanistPaused
        expr: tanist_paused == 1 or tanist_databases_paused > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: tanist on {{ $labels.instance }} has held clients for 15 minutes because of PAUSE
          action: Run `tanist resume` when the work is done.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistpaused

      - alert: TanistMaintenance
        expr: tanist_cluster_maintenance == 1
        for: 4h
        labels: {severity: info}
        annotations:
          summary: Cluster {{ $labels.cluster }} has been in maintenance for 4 hours, so no failover starts by itself
          action: Run `tanist maintenance off` when the work is done.
          runbook: /usr/share/doc/tanist/doc/runbook.md#tanistmaintenance
