{{/* The template of the servers' pods. Its checksum tells the job "pre" whether an upgrade restarts them. */}}
{{- define "zabkeeper.serverPod" -}}
{{- $name := include "zabkeeper.name" . -}}
metadata:
  labels: {{ merge (include "zabkeeper.labels" . | fromJson) (.Values.podLabels | default dict) | toJson }}
  {{- $files := print (include "zabkeeper.restartConfig" .) (.Files.Glob "files/{common,start,backup}.sh").AsConfig }}
  annotations: {{ merge (dict "checksum/config" (sha256sum $files)) (.Values.podAnnotations | default dict) (dict "kubectl.kubernetes.io/default-container" "server") | toJson }}
spec:
  {{- include "zabkeeper.pod" . | nindent 2 }}
    # Optional, because a rollback may remove the key.
    - name: tools
      configMap: {name: {{ $name }}-chart, optional: true, items: [{key: zabkeeper.sh, path: zabkeeper, mode: 0555}]}
  affinity: {{ toJson .Values.affinity }}
  topologySpreadConstraints:
    {{- range $key, $rule := dict "kubernetes.io/hostname" "DoNotSchedule" "topology.kubernetes.io/zone" "ScheduleAnyway" }}
    - topologyKey: {{ $key }}
      whenUnsatisfiable: {{ $rule }}
      maxSkew: 1
      nodeTaintsPolicy: Honor
      labelSelector:
        matchLabels: {{ include "zabkeeper.selector" $ }}
        {{- /* Only with observers, because a change of this list restarts the pods. */}}
        {{- if $.Values.observers }}
        matchExpressions:
          - key: statefulset.kubernetes.io/pod-name
            operator: In
            values: [{{ range until (int $.Values.members) }}{{ $name }}-{{ . }}, {{ end }}]
        {{- end }}
    {{- end }}
  containers:
    - name: server
      {{- include "zabkeeper.container" . | nindent 6 }}
        - {name: tools, mountPath: /usr/local/sbin}
        - {name: data, mountPath: /var/lib/zookeeper}
        {{- if .Values.persistence.logSize }}
        - {name: data-log, mountPath: /var/lib/zookeeper-log}
        {{- end }}
      command: [bash, /chart/start.sh]
      env:
        - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: MEMORY_LIMIT, valueFrom: {resourceFieldRef: {resource: limits.memory}}}
        - {name: SERVICE, value: "{{ $name }}.{{ include "zabkeeper.domain" . }}:{{ empty .Values.tls.clients.secretName | ternary 2181 2281 }}"}
        - {name: DNS_CACHE_SECONDS, value: {{ hasKey .Values "dnsCacheSeconds" | ternary .Values.dnsCacheSeconds 30 | quote }}}
        {{- range .Values.extraEnv }}
        - {{ toJson . }}
        {{- end }}
      resources: {{ toJson .Values.resources }}
      # Until the Service has dropped this pod, it would send the reconnecting clients back here. In an
      # upgrade it must also have learnt of the pod before: Kubernetes ignores minReadySeconds under Parallel.
      lifecycle: {preStop: {exec: {command: [sleep, "5"]}}}
      startupProbe:
        {{ include "zabkeeper.probe" (list . "/startupz") }}
        periodSeconds: 2
        timeoutSeconds: 5
        failureThreshold: 1800
      readinessProbe:
        exec:
          command:
            - sh
            - -c
            - |
              [ -e /tmp/in-dns ] || { echo "waiting for DNS caches to expire (dnsCacheSeconds)"; exit 1; }
              exec wget -qO- --no-proxy http://127.0.0.1:8080/readyz
        periodSeconds: 3
        timeoutSeconds: 5
      livenessProbe:
        {{ include "zabkeeper.probe" (list . "/livez") }}
        timeoutSeconds: 5
    {{- if .Values.backup.size }}
    - name: backup
      {{- include "zabkeeper.container" . | nindent 6 }}
        - {name: backup, mountPath: /backup}
        - {name: data, mountPath: /var/lib/zookeeper}
        {{- if .Values.persistence.logSize }}
        - {name: data-log, mountPath: /var/lib/zookeeper-log}
        {{- end }}
      command: [bash, /chart/backup.sh, --keep={{ .Values.backup.keep }}]
      env: [{name: METRICS_ADDRESS, valueFrom: {fieldRef: {fieldPath: status.podIP}}}]
      resources: {requests: {cpu: 10m, memory: 64Mi}, limits: {memory: {{ .Values.resources.limits.memory | quote }}}}
    {{- end }}
{{- end }}

{{/* Takes the context and a path. On a busy node the start of a command can outlast a probe's timeout, so
the kubelet asks by itself if it reaches the admin port. */}}
{{- define "zabkeeper.probe" -}}
{{- if contains "admin.serverAddress=0.0.0.0" (include "zabkeeper.config" (first .)) -}}
httpGet: {path: {{ last . }}, port: 8080}
{{- else -}}
exec: {command: [wget, -qO-, --no-proxy, "http://127.0.0.1:8080{{ last . }}"]}
{{- end }}
{{- end }}
