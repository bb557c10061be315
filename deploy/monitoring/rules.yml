# Alerts for a Prometheus that scrapes the gateway under the job name comfyume; see deploy/guide/plan.md.
groups:
  - name: comfyume
    rules:
      - alert: ComfyumeDown
        expr: 'up{job="comfyume"} == 0'
        for: 2m
        labels: {severity: critical}
        annotations: {summary: 'The agent does not answer', cure: 'On that machine: comfyume-agent doctor'}
      - alert: ComfyumeReadOnly
        expr: 'comfyume_log_writable == 0'
        for: 2m
        labels: {severity: critical}
        annotations: {summary: 'Nothing can be queued or changed', cure: 'comfyume-agent raft ls shows who does not answer'}
      - alert: ComfyumeNoGPU
        expr: 'comfyume_attention_current{cause="no-gpu"} > 0 and on (instance) comfyume_jobs_current{state="pending"} > 0'
        for: 5m
        labels: {severity: critical}
        annotations: {summary: 'Jobs wait and no GPU works', cure: 'comfyume-agent doctor'}
      - alert: ComfyumeMachineNotUp
        expr: 'comfyume_attention_current{cause=~"warm-up|(set-up|no-gpu|loops)@.*"} > 0'
        for: 5m
        labels: {severity: critical}
        annotations: {summary: 'A GPU machine does not come up', cure: 'comfyume-agent comfyui ls'}
      - alert: ComfyumeBackup
        expr: 'comfyume_backup_in_order == 0'
        for: 10m
        labels: {severity: critical}
        annotations: {summary: 'Backups are not in order', cure: 'comfyume-agent backup status'}
      - alert: ComfyumeCertificate
        expr: 'comfyume_gateway_tls_not_after_seconds - time() < 14 * 86400 or comfyume_gateway_tls_valid == 0'
        for: 10m
        labels: {severity: warning}
        annotations: {summary: 'The certificate ends soon or is not valid', cure: 'Renew it; the agent reads the new files by itself'}
      - alert: ComfyumeDisk
        expr: 'comfyume_disk_used_ratio >= 0.7'
        for: 10m
        labels: {severity: warning}
        annotations: {summary: 'The disk is filling up', cure: 'comfyume-agent disk'}
      - alert: ComfyumePaidAndIdle
        expr: 'comfyume_attention_current{cause=~"(idle|billed) .*"} > 0'
        for: 2m
        labels: {severity: warning}
        annotations: {summary: 'A machine costs money and does nothing', cure: 'Give it back at its provider'}
      - alert: ComfyumeBudget
        expr: 'comfyume_attention_current{cause=~"budget#(80|100)"} > 0'
        for: 2m
        labels: {severity: warning}
        annotations: {summary: 'The budget is nearly or wholly spent', cure: 'comfyume-agent cost'}
