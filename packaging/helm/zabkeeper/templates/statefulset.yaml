{{- $name := include "zabkeeper.name" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "zabkeeper.metadata" . | nindent 2 }}
spec:
  replicas: {{ include "zabkeeper.count" . }}
  serviceName: {{ $name }}-headless
  # No member is ready alone. An upgrade still replaces one pod after the other.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ include "zabkeeper.selector" . }}
  template:
    {{- include "zabkeeper.serverPod" . | nindent 4 }}
  volumeClaimTemplates:
    {{- range $claim, $volume := include "zabkeeper.claims" . | fromJson }}
    - metadata: {name: {{ $claim }}}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ $volume.size }}}}
        {{- with $volume.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
    {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  {{- include "zabkeeper.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "zabkeeper.selector" . }}
