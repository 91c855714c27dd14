# Runs a sweep in @{shards} shards. Set an image that includes wavetank and a shell (the release image has no
# shell) and a ReadWriteMany volume claim. When the Job completes, run this in a pod with the same claim:
#   wavetank merge /results/shard-* --out /results/merged
@{file}apiVersion: v1
@{file}kind: ConfigMap
@{file}metadata:
@{file}  name: @{name}-scenario
@{file}data:
@{file}  scenario.yaml:@{scenario}---
apiVersion: batch/v1
kind: Job
metadata:
  name: @{name}
spec:
  completionMode: Indexed
  completions: @{shards}
  parallelism: @{at_once}
  backoffLimit: @{retries}
  template:
    spec:
      restartPolicy: OnFailure
      containers:
        - name: sweep
          image: wavetank:@{version}
          command: [/bin/sh, -c]
          args:
            - "exec @{command} --shard $JOB_COMPLETION_INDEX/@{shards} --out /results/shard-$JOB_COMPLETION_INDEX"
          env:
            - {name: WAVETANK_SHARDS, value: "@{shards}"}
          resources:
            requests: {cpu: "1", memory: @{mebibytes}Mi}
          volumeMounts:
@{file}            - {name: scenario, mountPath: /scenario, readOnly: true}
            - {name: results, mountPath: /results}
      volumes:
@{file}        - {name: scenario, configMap: {name: @{name}-scenario}}
        - {name: results, persistentVolumeClaim: {claimName: wavetank-results}}
