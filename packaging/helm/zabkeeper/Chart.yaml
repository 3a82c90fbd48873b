apiVersion: v2
name: zabkeeper
description: A ZooKeeper ensemble of zabkeeper's servers
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.26.0-0"
