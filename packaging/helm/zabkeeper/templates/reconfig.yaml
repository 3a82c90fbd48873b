{{- /* "pre" checks an upgrade. Members leave before their pods do, and join after theirs run. */}}
{{- $name := include "zabkeeper.name" . }}
{{- $script := print (.Files.Get "files/common.sh") (.Files.Get "files/checks.sh") (.Files.Get "files/reconfig.sh") }}
{{- /* `helm template` renders an installation, and `kubectl apply` cannot change a Job that exists. */}}
{{- $version := print (toJson .Values) $script (include "zabkeeper.serverPod" .) | sha256sum | trunc 5 }}
{{- if eq (include "zabkeeper.isOn" (.Values.jobs).enabled) "true" }}
{{- range $phase := list "pre" "post" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ $phase }}{{ if $.Release.IsInstall }}-{{ $version }}{{ end }}
  {{- include "zabkeeper.metadata" $ | nindent 2 }}
  annotations:
    helm.sh/hook: {{ $phase }}-upgrade,{{ $phase }}-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: {{ $.Release.IsInstall | ternary 600 86400 }}
  template:
    metadata:
      labels: {{ merge (dict "app.kubernetes.io/component" "reconfig") (include "zabkeeper.labels" $ | fromJson) | toJson }}
    spec:
      {{- /* Before an upgrade the chart's own objects may be missing, and the pod would wait for ever. */}}
      {{- include "zabkeeper.pod" $ | replace "optional: false" "optional: true" | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: reconfig
          {{- include "zabkeeper.container" $ | nindent 10 }}
          {{- /* Kubernetes would expand $(NAME) and $$. */}}
          command: [bash, -c, {{ $script | replace "$" "$$" | quote }}, reconfig.sh, {{ $phase }}]
          env:
            - {name: SERVICE, value: {{ $name }}.{{ include "zabkeeper.domain" $ }}}
            - {name: WANTED, value: {{ include "zabkeeper.servers" $ | trim | quote }}}
            {{- if eq $phase "pre" }}
            - {name: SETTINGS, value: {{ include "zabkeeper.config" $ | trim | replace "$" "$$" | quote }}}
            - {name: POD_CHECKSUM, value: {{ include "zabkeeper.serverPod" $ | sha256sum | quote }}}
            - {name: CHECK_SETTINGS, value: {{ include "zabkeeper.isOn" ($.Values.checks).settings | quote }}}
            - {name: CHECK_QUORUM, value: {{ include "zabkeeper.isOn" ($.Values.checks).quorum | quote }}}
            {{- end }}
            {{- range $.Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 128Mi}}
{{- end }}
{{- end }}
