package rig

// This file has the scripts of the experiments. tests/src/real_memberlist/simulated.rs writes the
// same scripts as scenarios.

import (
	"slices"
	"time"
)

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

func (c *Cluster) sleepUntil(t time.Duration) { time.Sleep(t - time.Since(c.startedAt)) }

func (c *Cluster) sleepBetween(from, to float64) {
	time.Sleep(seconds(from + (to-from)*c.rng.Float64()))
}

func (c *Cluster) pick(n int) []int { return c.rng.Perm(c.Nodes)[:n] }

// run starts the cluster, runs its experiment and returns the events.
func (c *Cluster) run() []Event {
	// Each node starts at a random time within its turn, so that the tickers have random phases.
	turn := milliseconds(c.JoinEvery)
	c.start(0, 0)
	for i := 1; i < c.Nodes; i++ {
		c.sleepUntil(time.Duration((float64(i) + c.rng.Float64()) * float64(turn)))
		c.start(i, 0, 0)
	}
	c.sleepUntil(time.Duration(c.Nodes)*turn + seconds(c.Settle))
	c.w.setLoss(c.Loss)
	if c.Loss > 0 && c.Kind != "loss" {
		time.Sleep(5 * time.Second)
	}
	c.record("began", c.w.sent(), 0)
	map[string]func(){
		"crash": c.crashes, "update": c.updates, "outage": c.outages, "burst": c.burst,
		"restart": c.restarts, "mass-restart": c.massRestart, "freeze": c.pauses,
		"partition": c.partition, "loss": func() { time.Sleep(seconds(c.After)) },
	}[c.Kind]()
	c.record("ended", c.w.sent(), 0)
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.events)
}

// crashes kills one node at a time, each 4s to 6s after all nodes detected the previous crash.
func (c *Cluster) crashes() {
	for before, i := range c.pick(c.Times) {
		c.sleepBetween(4, 6)
		c.crash(c.nodes[i])
		c.waitForMembers(c.Nodes-before-1, 300)
	}
}

// updates sends an update from a random node every 5s.
func (c *Cluster) updates() {
	for range c.Times {
		startedAt := time.Now()
		c.sleepBetween(1, 2)
		c.update(c.nodes[c.rng.IntN(c.Nodes)])
		time.Sleep(5*time.Second - time.Since(startedAt))
	}
}

// outages sends updates, and isolates random nodes from the earliest time of each update.
func (c *Cluster) outages() {
	sides := make([][]int, c.Times)
	for i := range sides {
		sides[i] = c.pick(c.Picked)
	}
	go func() {
		time.Sleep(time.Second)
		for _, side := range sides {
			c.isolate(side)
			time.Sleep(seconds(5 - c.For))
		}
	}()
	c.updates()
}

// burst sends updates from many nodes at once.
func (c *Cluster) burst() {
	c.sleepBetween(1, 2)
	for _, i := range c.pick(c.Picked) {
		c.update(c.nodes[i])
	}
	time.Sleep(seconds(c.After))
}

// restart kills nodes and returns when they have restarted. They rejoin through the first two nodes.
// Real processes do not start in the same nanosecond, so each one's tickers start up to 3s early.
func (c *Cluster) restart(nodes ...*node) {
	for _, n := range nodes {
		c.crash(n)
		early := seconds(min(c.For, 3) * c.rng.Float64())
		time.AfterFunc(seconds(c.For)-early, func() { c.start(n.i, early, 0, 1) })
	}
	time.Sleep(seconds(c.For))
}

// restarts restarts one random node at a time.
func (c *Cluster) restarts() {
	for range c.Times {
		c.sleepBetween(4, 6)
		c.restart(c.nodes[c.rng.IntN(c.Nodes)])
		time.Sleep(seconds(c.After))
	}
}

// massRestart restarts the last nodes together.
func (c *Cluster) massRestart() {
	c.sleepBetween(0, 120)
	c.restart(c.nodes[c.Nodes-c.Picked:]...)
	c.waitForMembers(c.Nodes, c.After)
}

// pauses repeatedly pauses the same set of nodes.
func (c *Cluster) pauses() {
	chosen := c.pick(c.Picked)
	for range c.Times {
		for _, i := range chosen {
			c.record("picked", i, i)
			c.nodes[i].p.pause()
		}
		time.Sleep(seconds(c.For))
		for _, i := range c.rng.Perm(len(chosen)) {
			c.nodes[chosen[i]].p.resume()
		}
		time.Sleep(seconds(c.Awake))
	}
	time.Sleep(seconds(c.After))
}

// partition isolates some nodes at a random time within two minutes. Nodes that start together run
// push/pull in the same part of each interval, so a fixed start time would bias the time to heal.
func (c *Cluster) partition() {
	c.sleepBetween(0, 120)
	c.isolate(c.pick(c.Picked))
	c.waitForMembers(c.Nodes, c.After)
}

// isolate separates these nodes from the rest, and returns when the partition ends.
func (c *Cluster) isolate(side []int) {
	for _, i := range side {
		c.record("picked", i, i)
		c.nodes[i].p.side = 1
	}
	c.w.setPartitioned(true)
	time.Sleep(seconds(c.For))
	c.w.setPartitioned(false)
	for _, i := range side {
		c.nodes[i].p.side = 0
	}
	c.record("healed", 0, 0)
}
