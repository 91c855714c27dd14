version: 1
name: alertmanager
description: Silences on random peers while 200 alert groups fire
seeds: 10
duration: 12m
cluster: {preset: alertmanager, nodes: 3}
timeline:
  - {at: 10s, every: {mean: 2s}, until: 10m, silence: {nodes: {pick: 1, repick: true}}}
  - {at: 10s, alert: {groups: 200, over: 9m}}
thresholds:
  silences.late: share < 0.1%
  notifications.duplicates: share < 1%
