version: 1
name: sweep-to-total-loss
description: One node crashes. With 100% loss, all nodes declare each other dead.
duration: 60s
cluster: {nodes: 16}
timeline:
  - {at: 10s, crash: {nodes: {pick: 1}}}
thresholds:
  false_positives.episodes: count == 0
