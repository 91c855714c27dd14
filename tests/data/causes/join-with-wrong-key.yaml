version: 1
name: join-with-wrong-key
description: wrong key
duration: 40s
cluster:
  preset: serf-lan
  encryption: {keys: [0], primary: 0}
  groups:
    - {name: old, nodes: 8}
    - {name: new, nodes: 1, start: stopped, config: {encryption: {keys: [1], primary: 1}}}
timeline:
  - {at: 5s, join: new-0}
  - {at: 1s, id: distraction, crash: old-7}
