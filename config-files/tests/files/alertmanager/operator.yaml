apiVersion: monitoring.coreos.com/v1
kind: Alertmanager
metadata:
  name: main
spec:
  replicas: 3
  retention: 120h
  clusterGossipInterval: 100ms
  clusterPushpullInterval: 30s
  clusterPeerTimeout: 30s
  clusterLabel: monitoring/main
  additionalPeers:
    - alertmanager.other.example:9094
