apiVersion: apps/v1
kind: StatefulSet
spec:
  template:
    spec:
      containers:
        - name: ingester
          args:
            - -target=ingester
            - -config.expand-env=true
            - -memberlist.join=gossip-ring.mimir.svc:7946
            - -memberlist.pullpush-interval=15s
            - "-memberlist.retransmit-factor=6"
            - '-memberlist.nodename=$(POD_NAME)'
            - -memberlist.cluster-label-verification-disabled
            - -server.http-listen-port=8080
