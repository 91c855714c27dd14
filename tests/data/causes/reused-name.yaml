version: 1
name: reused-name
description: reused name
seeds: 4
duration: 40s
cluster: {preset: memberlist-lan, groups: [{name: node, nodes: 16}, {name: new, nodes: 1, start: stopped}]}
timeline:
  - {at: 5s, id: planted, join: {nodes: new-0, name_of: node-03}}
  - {at: 3s, id: distraction, crash: node-13}
