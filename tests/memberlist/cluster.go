// Package rig runs clusters of unmodified HashiCorp memberlist in virtual time. All nodes run in
// one process over an in-memory transport, inside a testing/synctest bubble, where time advances
// only when every goroutine is blocked. Machine load therefore does not affect the results.
package rig

import (
	"bytes"
	"fmt"
	"log"
	"math/rand"
	"net"
	"runtime"
	"sort"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// Settings describes a cluster and its experiment. The fields match Cell in
// tests/src/real_memberlist/cell.rs.
type Settings struct {
	Kind    string  `json:"kind"` // crash, update, loss, freeze, partition, restart
	Nodes   int     `json:"nodes"`
	Loss    float64 `json:"loss"` // UDP loss rate during the measurement
	Latency int     `json:"latency_us"`

	SuspicionMult   int  `json:"suspicion_mult"`
	SuspicionMax    int  `json:"suspicion_max_timeout_mult"`
	AwarenessMax    int  `json:"awareness_max_multiplier"`
	DisableTCPPings bool `json:"disable_tcp_pings"`
	RetransmitMult  int  `json:"retransmit_mult"`

	Picked     int     `json:"picked"`     // number of paused or partitioned nodes
	For        float64 `json:"for_s"`      // length of each pause, partition or downtime
	Awake      float64 `json:"awake_s"`    // time between pauses
	Times      int     `json:"times"`      // number of crashes, updates, restarts or pauses
	After      float64 `json:"after_s"`    // observation time after the last event
	Processors int     `json:"processors"` // with 1, the socket is drained before gossip is handled
}

// EventKind is the type of a recorded Event.
type EventKind int

const (
	Joined           EventKind = iota // NotifyJoin
	MarkedDead                        // NotifyLeave
	Updated                           // NotifyUpdate
	Suspected                         // the observer's probe of the subject failed
	Refuted                           // the observer refuted a suspect or dead message
	PingTimedOut                      // the observer's direct ping timed out
	SuspicionExpired                  // the observer's suspicion of the subject expired
)

type Event struct {
	T                 time.Duration
	Observer, Subject int
	Kind              EventKind
	Meta              string
}

type Cluster struct {
	Settings
	w         *network
	rng       *rand.Rand
	startedAt time.Time
	mu        sync.Mutex
	events    []Event
	nodes     []*node
}

type node struct {
	c       *Cluster
	i       int
	p       *transport
	m       *memberlist.Memberlist
	meta    string
	crashed bool
}

func (c *Cluster) record(observer, subject int, kind EventKind, meta string) {
	c.mu.Lock()
	c.events = append(c.events, Event{time.Since(c.startedAt), observer, subject, kind, meta})
	c.mu.Unlock()
}

func nodeIndex(name []byte) int {
	i := bytes.Index(name, []byte("node-"))
	if i < 0 || i+8 > len(name) {
		return -1
	}
	k, err := strconv.Atoi(string(name[i+5 : i+8]))
	if err != nil {
		return -1
	}
	return k
}

// These methods implement memberlist.Delegate and memberlist.EventDelegate.
func (n *node) NodeMeta(int) []byte             { return []byte(n.meta) }
func (n *node) NotifyMsg([]byte)                {}
func (n *node) GetBroadcasts(int, int) [][]byte { return nil }
func (n *node) LocalState(bool) []byte          { return nil }
func (n *node) MergeRemoteState([]byte, bool)   {}
func (n *node) NotifyJoin(x *memberlist.Node)   { n.c.record(n.i, nodeIndex([]byte(x.Name)), Joined, "") }
func (n *node) NotifyLeave(x *memberlist.Node) {
	n.c.record(n.i, nodeIndex([]byte(x.Name)), MarkedDead, "")
}
func (n *node) NotifyUpdate(x *memberlist.Node) {
	n.c.record(n.i, nodeIndex([]byte(x.Name)), Updated, string(x.Meta))
}

// Write parses the node's log, which is the only source for failed probes and refutations.
//
// A failed probe ends at the same instant as a gossip tick, and so do some suspicions. On a real
// machine, a quarter of those probes and an eighth of those suspicions finish before the tick
// (docs/decisions/gossip-race.md). In virtual time either can come first, so the goroutine that
// logs the event often yields to reproduce those rates.
func (n *node) Write(line []byte) (int, error) {
	for _, l := range []struct {
		text        string
		kind        EventKind
		yieldChance float64 // probability of yielding
	}{
		{"memberlist: Suspect ", Suspected, 0.5}, {"memberlist: Marking ", SuspicionExpired, 0.75},
		{"Refuting a ", Refuted, 0}, {"Failed ping: ", PingTimedOut, 0}, {"Failed UDP ping: ", PingTimedOut, 0},
	} {
		if i := bytes.Index(line, []byte(l.text)); i >= 0 {
			n.c.record(n.i, nodeIndex(line[i:]), l.kind, "")
			if rand.Float64() < l.yieldChance {
				for range 3 {
					runtime.Gosched()
				}
			}
		}
	}
	return len(line), nil
}

func newCluster(s Settings, seed int64) *Cluster {
	rng := rand.New(rand.NewSource(seed))
	return &Cluster{Settings: s, rng: rng, startedAt: time.Now(),
		w: &network{latency: time.Duration(s.Latency) * time.Microsecond, processors: s.Processors,
			rng: rand.New(rand.NewSource(-seed)), transports: map[string]*transport{}}}
}

// add starts a process on the next address, or on the address of a crashed node.
func (c *Cluster) add(previous *node) *node {
	i := len(c.nodes)
	if previous != nil {
		i = previous.i
	}
	// Addresses are 16 bytes long, as when memberlist binds to 0.0.0.0.
	n := &node{c: c, i: i, meta: "m0000000", p: c.w.newTransport(net.IPv4(10, 0, byte(1+i/250), byte(1+i%250)))}
	m := memberlist.DefaultLANConfig()
	m.Name = fmt.Sprintf("node-%03d", i)
	m.Transport, m.BindAddr, m.BindPort, m.AdvertisePort = n.p, n.p.ip.String(), gossipPort, gossipPort
	m.Delegate, m.Events = n, n
	m.Logger, m.LogOutput = log.New(n, "", 0), nil
	m.EnableCompression = false
	m.SuspicionMult, m.SuspicionMaxTimeoutMult, m.AwarenessMaxMultiplier = c.SuspicionMult, c.SuspicionMax, c.AwarenessMax
	m.DisableTcpPings, m.RetransmitMult = c.DisableTCPPings, c.RetransmitMult
	var err error
	if n.m, err = memberlist.Create(m); err != nil {
		panic(err)
	}
	if previous != nil {
		c.nodes[i] = n
	} else {
		c.nodes = append(c.nodes, n)
	}
	return n
}

func (c *Cluster) join(n *node, via ...int) {
	var names []string
	for _, i := range via {
		if i != n.i {
			names = append(names, string(c.nodes[i].p.name))
		}
	}
	go func() {
		for range 5 {
			if _, err := n.m.Join(names); err == nil {
				return
			}
			time.Sleep(200 * time.Millisecond)
		}
	}()
}

func (c *Cluster) converged() bool {
	for _, n := range c.nodes {
		if !n.crashed && n.m.NumMembers() != c.Nodes {
			return false
		}
	}
	return true
}

// start creates the nodes at uniformly random times within 3s, so that their tickers have random
// phases. Each node joins a random earlier one, and rejoins if it missed another node's join. start
// reports whether the cluster converged and became idle.
func (c *Cluster) start() bool {
	at := make([]time.Duration, c.Nodes)
	for i := range at {
		at[i] = time.Duration(c.rng.Int63n(int64(3 * time.Second)))
	}
	at[0] = 0
	sort.Slice(at, func(a, b int) bool { return at[a] < at[b] })
	for i := range at {
		time.Sleep(at[i] - time.Since(c.startedAt))
		if n := c.add(nil); i > 0 {
			c.join(n, c.rng.Intn(i))
		}
	}
	for range 12 {
		for range 30 {
			time.Sleep(100 * time.Millisecond)
			if c.converged() {
				return c.waitUntilIdle()
			}
		}
		for _, n := range c.nodes {
			if n.m.NumMembers() != c.Nodes {
				c.join(n, c.rng.Intn(c.Nodes))
			}
		}
	}
	return false
}

// waitUntilIdle waits until gossip stops, which leaves one ping and one ack per node per second.
func (c *Cluster) waitUntilIdle() bool {
	for range 60 {
		before := c.w.sent()
		time.Sleep(time.Second)
		if float64(c.w.sent()-before) < 2.3*float64(c.Nodes) {
			return true
		}
	}
	return false
}

func (c *Cluster) crash(n *node) {
	n.p.crash()
	n.crashed = true
	go n.m.Shutdown()
}

// stop shuts down all nodes and waits for their goroutines, which must exit before the bubble ends.
func (c *Cluster) stop() {
	for _, n := range c.nodes {
		if !n.crashed {
			n.p.crash()
			n.p.resume()
			n.m.Shutdown()
		}
	}
	time.Sleep(2 * time.Minute)
}

func (c *Cluster) eventsFrom(k int) []Event {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]Event(nil), c.events[k:]...)
}
