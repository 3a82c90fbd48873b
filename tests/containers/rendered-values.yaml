# For the step "rendered": a certificate without ca.crt, a user as OpenShift assigns them, and a keytab.
fullnameOverride: zk
dnsCacheSeconds: 0
tls: {clients: {secretName: public, clientAuth: none}}
securityContext: {runAsUser: 1000680000, runAsGroup: 0, fsGroup: 1000680000}
serviceAccountName: default
service: {type: NodePort, annotations: {owner: tests}}
commonLabels: {team: storage}
podLabels: {tier: backend}
extraEnv: [{name: KRB5_KTNAME, value: /kerberos/keytab}]
extraVolumes: [{name: keytab, secret: {secretName: keytab}}]
extraVolumeMounts: [{name: keytab, mountPath: /kerberos}]
