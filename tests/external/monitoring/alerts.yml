rule_files: [../../../bin/node/alerts.yml]
evaluation_interval: 1m
tests:
  - name: three nodes die one after the other, and two return
    interval: 1m
    input_series:
      - {series: 'holdfast_serves{instance="1"}', values: 1x9 stale _x29 1x9}
      - {series: 'holdfast_serves{instance="2"}', values: 1x19 stale _x19 1x9}
      - {series: 'holdfast_serves{instance="3"}', values: 1x19 0x9 stale}
      - {series: 'holdfast_voters_wanted{instance="3"}', values: 3x29 stale}
      - {series: 'holdfast_loss_survived{instance="3"}', values: 1x9 0x19 stale}
    promql_expr_test:
      - {eval_time: 9m, expr: &firing 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: []}
      - {eval_time: 19m, expr: *firing, exp_samples: [&risk {labels: '{alertname="HoldfastNoLossSurvived"}', value: 1}]}
      - {eval_time: 29m, expr: *firing, exp_samples: [*risk, &down {labels: '{alertname="HoldfastDown"}', value: 1}]}
      - {eval_time: 30m, expr: *firing, exp_samples: [*down]}
      - {eval_time: 39m, expr: *firing, exp_samples: [*down]}
      - {eval_time: 49m, expr: *firing, exp_samples: []}
  - name: checkpoints fail their check for ten minutes
    interval: 1m
    input_series:
      - {series: 'holdfast_serves{instance="1"}', values: 1x19}
      - {series: 'holdfast_checkpoint_failing{instance="1"}', values: 1x9 0x9}
    promql_expr_test:
      - {eval_time: 9m, expr: *firing, exp_samples: [{labels: '{alertname="HoldfastCheckpointFailing"}', value: 1}]}
      - {eval_time: 11m, expr: *firing, exp_samples: []}
