{{- $name := include "zabkeeper.name" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-chart
  {{- include "zabkeeper.metadata" . | nindent 2 }}
data:
  zoo.cfg: {{ include "zabkeeper.config" . | quote }}
  servers: {{ include "zabkeeper.servers" . | quote }}
  pod-checksum: {{ include "zabkeeper.serverPod" . | sha256sum | quote }}
  {{- if eq (include "zabkeeper.isOn" (.Values.checks).settings) "true" }}
  check-settings: ""
  {{- end }}
  {{- (.Files.Glob "files/{common,start,backup,zabkeeper}.sh").AsConfig | nindent 2 }}
{{- if not .Values.superUser.secretName }}
{{- $old := lookup "v1" "Secret" .Release.Namespace (printf "%s-super" $name) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-super
  {{- include "zabkeeper.metadata" . | nindent 2 }}
data:
  password: {{ dig "data" "password" (randAlphaNum 32 | b64enc) $old | quote }}
{{- end }}
