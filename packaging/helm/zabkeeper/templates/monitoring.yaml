{{- if .Values.monitoring.enabled }}
{{- $name := include "zabkeeper.name" . }}
{{- $labels := merge (include "zabkeeper.selector" . | fromYaml) .Values.monitoring.labels (.Values.commonLabels | default dict) | toJson }}
{{- $job := printf "zookeeper-%s-%s" .Release.Namespace $name }}
{{- $backupJob := print "backup-" $job }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {name: {{ $name }}, namespace: {{ .Release.Namespace | quote }}, labels: {{ $labels }}}
spec:
  selector:
    matchLabels: {{ include "zabkeeper.selector" . }}
  endpoints:
    - port: http-metrics
      interval: 15s
      # The rules find the members by the name of their job.
      relabelings: [{targetLabel: job, replacement: {{ $job }}}]
    {{- if .Values.backup.size }}
    - port: http-backup
      interval: 1m
      relabelings: [{targetLabel: job, replacement: {{ $backupJob }}}]
    {{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {name: {{ $name }}, namespace: {{ .Release.Namespace | quote }}, labels: {{ $labels }}}
spec:
  groups:
    {{- range (.Files.Get "files/prometheus-alerts.yml" | fromYaml).groups }}
    - name: {{ .name }}
      rules:
        {{- range .rules }}
        {{- if not (contains "zabkeeper_backup_" .expr) }}
        - {{ set . "expr" (printf "(%s) and on (job) up{job=%q}" .expr $job) | toJson }}
        {{- else if $.Values.backup.size }}
        {{- $expr := replace "_seconds" (printf "_seconds{job=%q}" $backupJob) .expr }}
        - {{ set . "expr" (printf "%s or up{job=%q} == 0" $expr $backupJob) | toJson }}
        {{- end }}
        {{- if eq .alert "ZooKeeperMemberDown" }}
        # A pod that is deleted or pending has no address, and so no series `up` that could be 0.
        - alert: ZooKeeperMemberMissing
          expr: count by (job) (up{job="{{ $job }}"}) < {{ include "zabkeeper.count" $ }} or 0 * absent(up{job="{{ $job }}"})
          for: 1m
          labels: {severity: critical, namespace: {{ $.Release.Namespace | quote }}}
          annotations:
            summary: Only {{ "{{ $value }}" }} of the {{ include "zabkeeper.count" $ }} pods of {{ $name }} have an address
            runbook_url: {{ .annotations.runbook_url | quote }}
        {{- end }}
        {{- end }}
    {{- end }}
{{- end }}
