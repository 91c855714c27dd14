package rig

import (
	"math"
	"sort"
	"time"
)

// Results holds the statistics of one cluster, under the same names as in the Rust code. Statistics
// with no value are omitted.
type Results map[string]float64

func fromSeconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

func (c *Cluster) run() Results {
	c.w.setLoss(c.Loss)
	if c.Loss > 0 && c.Kind != "loss" {
		time.Sleep(5 * time.Second)
	}
	switch c.Kind {
	case "crash":
		return c.crashes()
	case "update":
		return c.updates()
	case "restart":
		return c.restarts()
	case "loss":
		time.Sleep(fromSeconds(c.After))
		return c.counts(0, nil)
	case "freeze":
		return c.pauses()
	case "partition":
		return c.partition()
	}
	panic("kind " + c.Kind)
}

// means averages each statistic over the trials that reached it, and tracks the fraction of trials
// that never reached all nodes.
type means struct {
	sum, n map[string]float64
	trials float64
}

func (m *means) add(first, half, all float64) {
	if m.sum == nil {
		m.sum, m.n = map[string]float64{}, map[string]float64{}
	}
	m.trials++
	for k, v := range map[string]float64{"first": first, "half": half, "all": all, "all_less_first": all - first} {
		if !math.IsNaN(v) {
			m.sum[k] += v
			m.n[k]++
		}
	}
}

func (m *means) results() Results {
	f := Results{"not_reached": 1 - m.n["all"]/m.trials}
	for k, v := range m.sum {
		f[k] = v / m.n[k]
	}
	return f
}

// timeSpread waits until n observers have recorded a matching event, or until the timeout. It
// returns the times to the first, half and all of them, in milliseconds.
func (c *Cluster) timeSpread(n int, maxWait time.Duration, matches func(Event) bool) (first, half, all float64) {
	seen, startedAt := len(c.eventsFrom(0)), time.Since(c.startedAt)
	heard, at := map[int]bool{}, []float64{}
	for end := time.Now().Add(maxWait); len(at) < n && time.Now().Before(end); {
		time.Sleep(20 * time.Millisecond)
		events := c.eventsFrom(seen)
		seen += len(events)
		for _, e := range events {
			if matches(e) && !heard[e.Observer] && e.T-startedAt <= maxWait {
				heard[e.Observer] = true
				at = append(at, float64((e.T-startedAt).Microseconds())/1000)
			}
		}
	}
	sort.Float64s(at)
	nth := func(k int) float64 {
		if k <= len(at) {
			return at[k-1]
		}
		return math.NaN()
	}
	return nth(1), nth((n + 1) / 2), nth(n)
}

func (c *Cluster) sleepBetween(from, to float64) {
	time.Sleep(fromSeconds(from + (to-from)*c.rng.Float64()))
}

// crashes kills one node at a time, each 4s to 6s after all nodes detected the previous crash.
func (c *Cluster) crashes() Results {
	var m means
	alive := c.rng.Perm(c.Nodes)
	for range c.Times {
		c.sleepBetween(4, 6)
		victim := c.nodes[alive[0]]
		alive = alive[1:]
		c.crash(victim)
		m.add(c.timeSpread(len(alive), 90*time.Second, func(e Event) bool {
			return e.Kind == MarkedDead && e.Subject == victim.i && !c.nodes[e.Observer].crashed
		}))
	}
	return m.results()
}

// updates changes a random node's metadata every 5s. An update that takes more than 3s counts as
// not delivered by gossip.
func (c *Cluster) updates() Results {
	var m means
	for i := range c.Times {
		startedAt := time.Now()
		c.sleepBetween(1, 2)
		n := c.nodes[c.rng.Intn(c.Nodes)]
		n.meta = string([]byte{'u', byte('0' + i/100%10), byte('0' + i/10%10), byte('0' + i%10), '0', '0', '0', '0'})
		meta := n.meta
		go n.m.UpdateNode(10 * time.Second)
		m.add(c.timeSpread(c.Nodes-1, 3*time.Second, func(e Event) bool {
			return e.Kind == Updated && e.Subject == n.i && e.Observer != n.i && e.Meta == meta
		}))
		time.Sleep(5*time.Second - time.Since(startedAt))
	}
	return m.results()
}

// restarts kills a random node and restarts it with no state. It rejoins through the first two
// nodes.
func (c *Cluster) restarts() Results {
	first := len(c.eventsFrom(0))
	for range c.Times {
		c.sleepBetween(4, 6)
		n := c.nodes[c.rng.Intn(c.Nodes)]
		c.crash(n)
		time.Sleep(fromSeconds(c.For))
		c.join(c.add(n), 0, 1)
		time.Sleep(fromSeconds(c.After))
	}
	return c.counts(first, nil)
}

// counts tallies the events from index first onward. Deaths are split by whether the subject and
// the observer are paused nodes.
func (c *Cluster) counts(first int, pausedNodes map[int]bool) Results {
	f := Results{"suspicions": 0, "refutations": 0, "deaths": 0}
	if pausedNodes != nil {
		f["ill_dead"], f["deaths_of_ill"], f["deaths_of_healthy"], f["deaths_of_healthy_at_all"] = 0, 0, 0, 0
	}
	dead := map[int]bool{}
	for _, e := range c.eventsFrom(first) {
		switch e.Kind {
		case Suspected:
			f["suspicions"]++
		case Refuted:
			f["refutations"]++
		case MarkedDead:
			f["deaths"]++
			if pausedNodes == nil {
				continue
			}
			if pausedNodes[e.Subject] && !dead[e.Subject] {
				dead[e.Subject] = true
				f["ill_dead"]++
			}
			if !pausedNodes[e.Subject] {
				f["deaths_of_healthy_at_all"]++
			}
			if pausedNodes[e.Subject] && !pausedNodes[e.Observer] {
				f["deaths_of_ill"]++
			} else if !pausedNodes[e.Subject] && !pausedNodes[e.Observer] {
				f["deaths_of_healthy"]++
			}
		}
	}
	return f
}

// pauses repeatedly pauses the same set of nodes.
func (c *Cluster) pauses() Results {
	first, pausedNodes := len(c.eventsFrom(0)), map[int]bool{}
	chosen := c.rng.Perm(c.Nodes)[:c.Picked]
	for _, i := range chosen {
		pausedNodes[i] = true
	}
	for range c.Times {
		for _, i := range chosen {
			c.nodes[i].p.pause()
		}
		time.Sleep(fromSeconds(c.For))
		for _, i := range c.rng.Perm(len(chosen)) {
			c.nodes[chosen[i]].p.resume()
		}
		time.Sleep(fromSeconds(c.Awake))
	}
	time.Sleep(fromSeconds(c.After))
	return c.counts(first, pausedNodes)
}

// partition isolates some nodes at a random time within one minute. From 33 nodes up, nodes that
// start together run push/pull in the same part of each minute, so a fixed start time would bias
// the time to heal.
func (c *Cluster) partition() Results {
	time.Sleep(fromSeconds(38+60*c.rng.Float64()) - time.Since(c.startedAt))
	for _, i := range c.rng.Perm(c.Nodes)[:c.Picked] {
		c.nodes[i].p.side = 1
	}
	c.w.setPartitioned(true)
	time.Sleep(fromSeconds(c.For))
	c.w.setPartitioned(false)
	for healed := time.Now(); time.Since(healed) < fromSeconds(c.After); time.Sleep(100 * time.Millisecond) {
		if c.converged() {
			return Results{"split": 0, "heal_s": time.Since(healed).Seconds()}
		}
	}
	return Results{"split": 1}
}
