# Prometheus alert rules for the metrics at `GET /metrics` of every node. Load this file with `rule_files`.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastNoLeader
        expr: sum(holdfast_role{role="leader"}) == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: the cluster has no leader; writes and linearizable reads are unavailable
      - alert: HoldfastDown
        # When no node responds, there are no metrics at all.
        expr: max(holdfast_serves) == 0 or absent(holdfast_serves)
        for: 5s
        labels: {severity: critical}
        annotations:
          summary: 'chat is down: `chatctl cluster status` names the node to start'
      - alert: HoldfastForkedHistory
        expr: max(holdfast_forks) > 0
        labels: {severity: critical}
        annotations:
          summary: 'nodes have committed different histories: `chatctl doctor` names them'
      - alert: HoldfastNoLossSurvived
        expr: max(holdfast_loss_survived) == 0 and max(holdfast_voters_wanted) > 2
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: no redundancy left; one more failure takes chat down
      - alert: HoldfastFewerVoters
        expr: max(holdfast_voters) < max(holdfast_voters_wanted)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'a node was removed from the voter set; start it and it rejoins automatically'
      - alert: HoldfastPeerUnreachable
        expr: min by (peer) (holdfast_peer_connected) == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: 'node {{ $labels.peer }} is unreachable from at least one other node'
      - alert: HoldfastNodeBehind
        expr: holdfast_applied_lag_entries > 10000 or holdfast_peer_lag_entries > 10000
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} reports a node that lags by more than 10,000 entries'
      - alert: HoldfastElectionsRepeat
        expr: increase(holdfast_elections_started_total[10m]) > 5
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} started more than 5 elections in 10 minutes'
      - alert: HoldfastSlowDisk
        expr: >-
          histogram_quantile(0.99, sum by (instance, le)
          (rate(holdfast_log_sync_duration_seconds_bucket{file="segment"}[5m]))) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: p99 fsync latency is above 100 ms'
      - alert: HoldfastDiskFillsUp
        expr: holdfast_disk_free_bytes < 1073741824
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has less than 1 GiB of free disk space; it refuses writes below storage.reserve_bytes'
      - alert: HoldfastDamageFound
        expr: increase(holdfast_scrub_errors_total[1h]) > 0 or holdfast_log_faulty_entries > 0
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has corrupted entries; its log shows the file and offset'
      - alert: HoldfastNoSpareSegments
        expr: holdfast_log_spare_segments == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has no spare segments; check the free disk space and storage.spare_segments'
      - alert: HoldfastWritesRefused
        expr: increase(holdfast_proposals_total{outcome=~"disk_full|busy"}[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} refused writes ({{ $labels.outcome }})'
      - alert: HoldfastServerErrors
        expr: sum by (instance) (rate(holdfast_http_requests_total{code=~"5.."}[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} returns more than one 5xx response per second'
      - alert: HoldfastConnectionsRefused
        expr: increase(holdfast_http_connections_refused_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is refusing connections; see limits.connections in node.toml'
      - alert: HoldfastPasswordsGuessed
        expr: rate(holdfast_logins_throttled_total[5m]) > 0.2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is rate-limiting repeated failed logins'
      # An ACME certificate may be short-lived, so its expiry matters only while its renewal fails.
      - alert: HoldfastCertificateExpiresSoon
        expr: >-
          (holdfast_certificate_expiry_timestamp_seconds{certificate="public"} - time() < 14 * 86400
          unless ignoring (certificate) holdfast_acme_enabled == 1)
          or holdfast_certificate_expiry_timestamp_seconds{certificate!="public"} - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: the {{ $labels.certificate }} certificate expires soon; renew it'
      - alert: HoldfastCertificateExpiring
        expr: >-
          (holdfast_certificate_expiry_timestamp_seconds{certificate="public"} - time() < 2 * 86400
          unless ignoring (certificate) (holdfast_acme_issued == 1 and holdfast_acme_error == 0))
          or holdfast_certificate_expiry_timestamp_seconds{certificate!="public"} - time() < 2 * 86400
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }}: the {{ $labels.certificate }} certificate has expired or expires within two days'
      - alert: HoldfastCertificateChainMissing
        expr: holdfast_certificate_chain_complete == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} serves the public certificate without its chain; use fullchain.pem'
      - alert: HoldfastCertificateUnusable
        expr: holdfast_certificate_error == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot use a certificate file; `chatctl doctor` shows the reason'
      - alert: HoldfastAcmeFailing
        expr: holdfast_acme_error == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot obtain or use the ACME certificate; `chatctl doctor` shows the reason'
      - alert: HoldfastAcmeNoCertificate
        expr: holdfast_acme_enabled == 1 and holdfast_acme_issued == 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has no valid ACME certificate, so browsers show a warning'
      - alert: HoldfastCheckpointFailing
        expr: holdfast_checkpoint_failing > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'checkpoints fail their check on {{ $labels.instance }}, so its log grows and erasure waits; run `chatctl doctor`'
      - alert: HoldfastRetentionOverdue
        expr: holdfast_retention_overdue_seconds > 3600
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} keeps messages beyond their retention period; run `chatctl doctor`'
      - alert: HoldfastBackupFailing
        expr: holdfast_backup_failures > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: scheduled backups fail; `chatctl doctor` shows the reason'
      - alert: HoldfastRestorePointBroken
        expr: holdfast_backup_broken_points > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has restore points that cannot be restored; `chatctl doctor` names them'
      - alert: HoldfastBackupOverdue
        expr: >-
          time() - holdfast_backup_last_success_timestamp_seconds > 1.5 * holdfast_backup_interval_seconds + 300
          and holdfast_backup_interval_seconds > 0
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has no good backup from the last one and a half intervals'
