# Alert rules for Prometheus over what `GET /metrics` of every node tells. Load it with `rule_files`;
# the job's `up` tells of nodes that do not answer at all.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastNoLeader
        expr: sum(holdfast_role{role="leader"}) == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: no node leads; nothing can be written, and reads wait
      - alert: HoldfastDown
        expr: max(holdfast_serves) == 0
        for: 5s
        labels: {severity: critical}
        annotations:
          summary: 'chat is down: `chatctl cluster status` says which node to start'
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
          summary: the loss of one more node stops chat
      - alert: HoldfastFewerVoters
        expr: max(holdfast_voters) < max(holdfast_voters_wanted)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'the cluster goes on without a node: start it, and it comes back by itself'
      - alert: HoldfastPeerUnreachable
        expr: min by (peer) (holdfast_peer_connected) == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: 'node {{ $labels.peer }} is not reached by every other node'
      - alert: HoldfastNodeBehind
        expr: holdfast_applied_lag_entries > 10000 or holdfast_peer_lag_entries > 10000
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} tells of a node that does not keep up'
      - alert: HoldfastElectionsRepeat
        expr: increase(holdfast_elections_started_total[10m]) > 5
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} asks for votes again and again'
      - alert: HoldfastSlowDisk
        expr: >-
          histogram_quantile(0.99, sum by (instance, le)
          (rate(holdfast_log_sync_duration_seconds_bucket{file="segment"}[5m]))) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: one sync of the log in a hundred takes over 100 ms'
      - alert: HoldfastDiskFillsUp
        expr: holdfast_disk_free_bytes < 1073741824
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has less than 1 GiB left; below storage.reserve_bytes it refuses writes'
      - alert: HoldfastDamageFound
        expr: increase(holdfast_scrub_errors_total[1h]) > 0 or holdfast_log_faulty_entries > 0
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} holds damaged entries: its log names file and byte'
      - alert: HoldfastNoSpareSegments
        expr: holdfast_log_spare_segments == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} makes no spare segments: is its disk full, or storage.spare_segments 0?'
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
          summary: '{{ $labels.instance }} tells clients to come back more than once a second'
      - alert: HoldfastConnectionsRefused
        expr: increase(holdfast_http_connections_refused_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} closes connections: see limits.connections in node.toml'
      - alert: HoldfastPasswordsGuessed
        expr: rate(holdfast_logins_throttled_total[5m]) > 0.2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} holds back log-ins that fail again and again'
      - alert: HoldfastCertificateExpiresSoon
        expr: >-
          holdfast_certificate_expiry_timestamp_seconds{certificate="public"} - time() < 14 * 86400
          or holdfast_certificate_expiry_timestamp_seconds{certificate!="public"} - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }}: the {{ $labels.certificate }} certificate expires soon; renew it'
      - alert: HoldfastCertificateExpiring
        expr: holdfast_certificate_expiry_timestamp_seconds - time() < 2 * 86400
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }}: the {{ $labels.certificate }} certificate has expired or does within two days'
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
