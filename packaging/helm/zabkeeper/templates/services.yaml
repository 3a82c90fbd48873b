{{- $name := include "zabkeeper.name" . }}
{{- $tls := .Values.tls.clients }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- include "zabkeeper.metadata" . | nindent 2 }}
  {{- with (.Values.service).annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- with omit (.Values.service | default dict) "annotations" }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  selector: {{ include "zabkeeper.selector" . }}
  ports:
    {{- if or $tls.allowPlain (not $tls.secretName) }}
    - {name: tcp-client, port: 2181}
    {{- end }}
    {{- if $tls.secretName }}
    - {name: tls-client, port: 2281}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-headless
  {{- include "zabkeeper.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  # The members must find each other before any is ready.
  publishNotReadyAddresses: true
  selector: {{ include "zabkeeper.selector" . }}
  ports:
    - {name: tcp-quorum, port: 2888}
    - {name: tcp-election, port: 3888}
    - {name: http-metrics, port: 7000}
    {{- if .Values.backup.size }}
    - {name: http-backup, port: 7001}
    {{- end }}
