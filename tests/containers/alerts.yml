# For `promtool test rules`: the rules of the release zk in the namespace a, with backups.
rule_files: [rules.yml]
tests:
  - name: other jobs have trouble
    interval: 1m
    input_series:
      - {series: 'up{job="zookeeper-a-zk", instance="0"}', values: 1x80}
      - {series: 'znode_count{job="zookeeper-a-zk", instance="0"}', values: 1x80}
      - {series: 'up{job="zookeeper-a-zk", instance="1"}', values: 1x80}
      - {series: 'znode_count{job="zookeeper-a-zk", instance="1"}', values: 1x80}
      - {series: 'up{job="zookeeper-a-zk", instance="2"}', values: 1x80}
      - {series: 'znode_count{job="zookeeper-a-zk", instance="2"}', values: 1x80}
      - {series: 'zabkeeper_backup_last_success_timestamp_seconds{job="backup-zookeeper-a-zk", instance="0"}', values: 0+60x80}
      - {series: 'zabkeeper_backup_last_success_timestamp_seconds{job="backup-zookeeper-b-zk", instance="0"}', values: 0x80}
      - {series: 'up{job="zookeeper-exporter"}', values: 1x80}
      - {series: 'up{job="zookeeper-b-zk"}', values: 0x80}
      - {series: 'round_trip_seconds{job="zookeeper-b-zk"}', values: 1x80}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples: []
  - name: a lost pod
    interval: 1m
    input_series:
      - {series: 'up{job="zookeeper-a-zk", instance="0"}', values: 1x9}
      - {series: 'znode_count{job="zookeeper-a-zk", instance="0"}', values: 1x9}
      - {series: 'up{job="zookeeper-a-zk", instance="1"}', values: 1x9}
      - {series: 'znode_count{job="zookeeper-a-zk", instance="1"}', values: 1x9}
      - {series: 'up{job="zookeeper-a-zk", instance="2"}', values: 1 stale}
      - {series: 'znode_count{job="zookeeper-a-zk", instance="2"}', values: 1 stale}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="ZooKeeperMemberMissing"}', value: 1}
  - name: all pods are lost
    interval: 1m
    input_series:
      - {series: 'up{job="zookeeper-a-zk", instance="0"}', values: 1 stale}
      - {series: 'znode_count{job="zookeeper-a-zk", instance="0"}', values: 1 stale}
      - {series: 'up{job="zookeeper-a-zk", instance="1"}', values: 1 stale}
      - {series: 'znode_count{job="zookeeper-a-zk", instance="1"}', values: 1 stale}
      - {series: 'up{job="zookeeper-a-zk", instance="2"}', values: 1 stale}
      - {series: 'znode_count{job="zookeeper-a-zk", instance="2"}', values: 1 stale}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="ZooKeeperMemberMissing"}', value: 1}
  - name: an old backup, one that has crashed, and a certificate near its end
    interval: 1m
    input_series:
      - {series: 'up{job="zookeeper-a-zk", instance="0"}', values: 1x80}
      - {series: 'znode_count{job="zookeeper-a-zk", instance="0"}', values: 1x80}
      - {series: 'up{job="zookeeper-a-zk", instance="1"}', values: 1x80}
      - {series: 'znode_count{job="zookeeper-a-zk", instance="1"}', values: 1x80}
      - {series: 'up{job="zookeeper-a-zk", instance="2"}', values: 1x80}
      - {series: 'znode_count{job="zookeeper-a-zk", instance="2"}', values: 1x80}
      - {series: 'zabkeeper_backup_last_success_timestamp_seconds{job="backup-zookeeper-a-zk", instance="0"}', values: 0+60x80}
      - {series: 'zabkeeper_backup_last_success_timestamp_seconds{job="backup-zookeeper-a-zk", instance="1"}', values: 0x80}
      - {series: 'up{job="backup-zookeeper-a-zk", instance="2"}', values: 0x80}
      - {series: 'certificate_expiry_timestamp_seconds{job="zookeeper-a-zk"}', values: 86400x80}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="ZooKeeperBackupOld"}', value: 2}
          - {labels: '{alertname="ZooKeeperCertificateExpires"}', value: 1}
