{{/* After `helm upgrade --reuse-values` a release lacks all values that are newer than it. So the templates
give those their defaults too. */}}

{{/* Not .Chart.Name: a release under an alias would get other names, and so empty volumes. */}}
{{- define "zabkeeper.app" -}}
{{ .Values.nameOverride | default "zabkeeper" }}
{{- end }}

{{- define "zabkeeper.name" -}}
{{ .Values.fullnameOverride | default (printf "%s-%s" .Release.Name (include "zabkeeper.app" .) | trunc 52 | trimSuffix "-") }}
{{- end }}

{{- define "zabkeeper.count" -}}
{{ add .Values.members .Values.observers }}
{{- end }}

{{- define "zabkeeper.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Of the servers' pods. The job's pods have another component. */}}
{{- define "zabkeeper.selector" -}}
{app.kubernetes.io/name: {{ include "zabkeeper.app" . | quote }}, app.kubernetes.io/instance: {{ .Release.Name | quote }}, app.kubernetes.io/component: server}
{{- end }}

{{- define "zabkeeper.labels" -}}
{{ merge (include "zabkeeper.selector" . | fromYaml) (.Values.commonLabels | default dict) | toJson }}
{{- end }}

{{/* "true" unless the value is false. */}}
{{- define "zabkeeper.isOn" -}}
{{ ne (toString .) "false" }}
{{- end }}

{{- define "zabkeeper.metadata" -}}
namespace: {{ .Release.Namespace | quote }}
labels: {{ include "zabkeeper.labels" . }}
{{- end }}

{{/* What the pods of the servers and of the job share. The list of volumes may be continued. */}}
{{- define "zabkeeper.pod" -}}
automountServiceAccountToken: false
{{- with .Values.serviceAccountName }}
serviceAccountName: {{ quote . }}
{{- end }}
enableServiceLinks: false
securityContext: {{ mergeOverwrite (dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault")) (.Values.securityContext | default dict) | toJson }}
imagePullSecrets: [{{ range .Values.image.pullSecrets }}{name: {{ quote . }}}, {{ end }}]
priorityClassName: {{ .Values.priorityClassName | quote }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
volumes:
  - {name: tmp, emptyDir: {medium: Memory, sizeLimit: 16Mi}}
  - {name: chart, configMap: {name: {{ include "zabkeeper.name" . }}-chart, optional: false}}
  - name: secrets
    projected:
      defaultMode: 0440
      sources:
        - secret:
            name: {{ .Values.superUser.secretName | default (printf "%s-super" (include "zabkeeper.name" .)) | quote }}
            items: [{key: password, path: super}]
            optional: false
        - configMap: {name: {{ include "zabkeeper.name" . }}-pause, optional: true}
        {{- range $use, $tls := .Values.tls }}
        {{- with $tls.secretName }}
        - secret:
            name: {{ quote . }}
            items: [{{ range list "tls.key" "tls.crt" }}{key: {{ . }}, path: {{ $use }}/{{ . }}}, {{ end }}]
        {{- $ca := $tls.ca | default dict }}
        - {{ empty $ca.configMapName | ternary "secret" "configMap" }}:
            name: {{ coalesce $ca.configMapName $ca.secretName . | quote }}
            items: [{key: {{ $ca.key | default "ca.crt" | quote }}, path: {{ $use }}/ca.crt}]
            {{- if and (not $ca) (eq (toString $tls.clientAuth) "none") }}
            optional: true
            {{- end }}
        {{- end }}
        {{- end }}
        {{- with .Values.sasl.secretName }}
        - secret: {name: {{ quote . }}, items: [{key: jaas.conf, path: jaas.conf}]}
        {{- end }}
  {{- range .Values.extraVolumes }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{/* What all containers share. The list of mounts may be continued. */}}
{{- define "zabkeeper.container" -}}
{{- $tag := .Values.image.tag | default .Chart.AppVersion }}
{{- $image := printf "%s:%v" .Values.image.repository (kindIs "float64" $tag | ternary (int64 $tag) $tag) -}}
image: {{ list $image .Values.image.digest | compact | join "@" | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
volumeMounts:
  - {name: tmp, mountPath: /tmp}
  - {name: chart, mountPath: /chart}
  - {name: secrets, mountPath: /secrets}
  {{- range .Values.extraVolumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{/* The volumes of a member, as JSON: each name with its size and storage class. */}}
{{- define "zabkeeper.claims" -}}
{{- $data := .Values.persistence }}
{{- $claims := dict "data" $data }}
{{- with $data.logSize }}{{ $_ := set $claims "data-log" (dict "size" . "storageClass" $data.storageClass) }}{{ end }}
{{- if .Values.backup.size }}{{ $_ := set $claims "backup" .Values.backup }}{{ end }}
{{- toJson $claims }}
{{- end }}

{{/* The bytes of a size such as 8Gi. Kubernetes rewrites 1024Mi as 1Gi, so the texts cannot be compared. */}}
{{- define "zabkeeper.bytes" -}}
{{- $units := dict "M" 1e6 "G" 1e9 "T" 1e12 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 }}
{{- mul (regexFind "^[0-9]+" . | atoi) (get $units (regexFind "[A-Za-z]+$" .)) }}
{{- end }}
