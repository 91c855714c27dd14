# yaml-language-server: $schema=./scenario.schema.json
version: 1
name: false-alarms
description: >-
  Do these settings declare healthy nodes dead on a network that loses every fifth datagram?
  Nobody is ill here, and one node crashes near the end to show what caution costs in detection time.
  Suspicions are frequent at such a loss; what matters is that the accused hears of it and that its
  refutation reaches everybody before a timer runs out.
  Look at suspicions against false_positives.episodes: each false positive is an observer that heard the accusation and
  missed the refutation, which is sent only a limited number of times and then forgotten.
  A shorter suspicion (suspicion_mult 2, which also waits for no confirmation) gains four seconds of detection and
  multiplies the false alarms, because the next exchange of state comes too late to repair the miss;
  more copies of each message (retransmit_mult 8) make them rare at no cost in detection.
seeds: 6
duration: 4m
cluster:
  preset: memberlist-lan
  nodes: 100
  config:
    suspicion_mult: 4            # 2 fails false_positives.episodes; so does retransmit_mult: 2
network:
  latency: {distribution: lognormal, median: 500us, p99: 5ms}
  loss: 20%                      # put your own network's loss here
timeline:
  - {at: 150s, crash: {nodes: {pick: 1}}}
thresholds:
  # Per node-hour; about 0.35 with these settings, 1.6 with suspicion_mult 2.
  false_positives.episodes: ["rate < 0.8"]
  # The price: the shortest suspicion of 100 nodes is 8 s, and a probe has to find the victim first.
  detection.all: ["med < 15s"]
