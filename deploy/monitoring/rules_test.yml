# promtool test rules rules_test.yml: all is well for half an hour, then one thing is not.
rule_files: [rules.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="comfyume"}', values: '1+0x30 0+0x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples: [{labels: '{alertname="ComfyumeDown"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'comfyume_log_writable', values: '1+0x30 0+0x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples: [{labels: '{alertname="ComfyumeReadOnly"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'comfyume_attention_current{cause="no-gpu"}', values: '1+0x30 1+0x30'}
      - {series: 'comfyume_jobs_current{state="pending"}', values: '0+0x30 3+0x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples: [{labels: '{alertname="ComfyumeNoGPU"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'comfyume_attention_current{cause="set-up@verda"}', values: '0+0x30 1+0x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples: [{labels: '{alertname="ComfyumeMachineNotUp"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'comfyume_backup_in_order', values: '1+0x30 0+0x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples: [{labels: '{alertname="ComfyumeBackup"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'comfyume_gateway_tls_not_after_seconds', values: '9000000+0x30 900000+0x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples: [{labels: '{alertname="ComfyumeCertificate"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'comfyume_disk_used_ratio', values: '0.69+0x30 0.7+0x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples: [{labels: '{alertname="ComfyumeDisk"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'comfyume_attention_current{cause="idle verda"}', values: '0+0x30 1+0x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples: [{labels: '{alertname="ComfyumePaidAndIdle"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'comfyume_attention_current{cause="budget#80"}', values: '0+0x30 1+0x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples: [{labels: '{alertname="ComfyumeBudget"}', value: 1}]
