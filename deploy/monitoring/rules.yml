# Alerts for a Prometheus that scrapes the gateway under the job name comfyume; see deploy/guide/monitoring.md.
groups:
  - name: comfyume
    rules:
      - alert: ComfyumeDown
        expr: 'up{job="comfyume"} == 0'
        for: 2m
        labels: {severity: critical}
        annotations: {summary: 'The agent is not responding', cure: 'Run this on that machine: comfyume-agent doctor'}
      - alert: ComfyumeReadOnly
        expr: 'comfyume_log_writable == 0'
        for: 2m
        labels: {severity: critical}
        annotations: {summary: 'The workshop is read-only and cannot accept jobs or changes', cure: 'To see which servers are offline: comfyume-agent raft ls'}
      - alert: ComfyumeNoGPU
        expr: 'comfyume_attention_current{cause="no-gpu"} > 0 and on (instance) comfyume_jobs_current{state="pending"} > 0'
        for: 5m
        labels: {severity: critical}
        annotations: {summary: 'Jobs are waiting but no GPU is available', cure: 'comfyume-agent doctor'}
      - alert: ComfyumeMachineNotUp
        expr: 'comfyume_attention_current{cause=~"warm-up|(set-up|no-gpu|loops)@.*"} > 0'
        for: 5m
        labels: {severity: critical}
        annotations: {summary: 'A GPU machine has failed to start', cure: 'comfyume-agent comfyui ls'}
      - alert: ComfyumeBackup
        expr: 'comfyume_backup_in_order == 0'
        for: 10m
        labels: {severity: critical}
        annotations: {summary: 'Backups are failing or overdue', cure: 'comfyume-agent backup status'}
      - alert: ComfyumeCertificate
        expr: 'comfyume_gateway_tls_not_after_seconds - time() < 14 * 86400 or comfyume_gateway_tls_valid == 0'
        for: 10m
        labels: {severity: warning}
        annotations: {summary: 'The certificate expires soon or is invalid', cure: 'Renew the certificate. The agent reloads it automatically.'}
      - alert: ComfyumeDisk
        expr: 'comfyume_disk_used_ratio >= 0.7'
        for: 10m
        labels: {severity: warning}
        annotations: {summary: 'The disk is filling up', cure: 'comfyume-agent disk'}
      - alert: ComfyumePaidAndIdle
        expr: 'comfyume_attention_current{cause=~"(idle|billed) .*"} > 0'
        for: 2m
        labels: {severity: warning}
        annotations: {summary: 'An idle or offline machine is still being billed', cure: 'Delete the machine in the provider console'}
      - alert: ComfyumeBudget
        expr: 'comfyume_attention_current{cause=~"budget#(80|100)"} > 0'
        for: 2m
        labels: {severity: warning}
        annotations: {summary: 'At least 80% of the budget has been spent', cure: 'comfyume-agent cost'}
