// Package rig runs clusters of unmodified HashiCorp memberlist and Serf in virtual time. All nodes
// run in one process over an in-memory transport, inside a testing/synctest bubble, where time
// advances only when every goroutine is blocked. Machine load therefore does not affect the results.
//
// The package only records events. tests/src/real_memberlist/statistics.rs computes the statistics,
// with the same code for real and simulated clusters.
package rig

import (
	"bytes"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/serf"
)

// Settings describes a cluster and its experiment. Cell in tests/src/real_memberlist/cell.rs
// documents the fields.
type Settings struct {
	Kind      string  `json:"kind"`
	Nodes     int     `json:"nodes"`
	Serf      bool    `json:"serf"`
	MetaBytes int     `json:"meta_bytes"`
	JoinEvery int     `json:"join_every_ms"`
	Settle    float64 `json:"settle_s"`
	Loss      float64 `json:"loss"`
	Latency   int     `json:"latency_us"`

	GossipInterval  int  `json:"gossip_interval_ms"`
	GossipNodes     int  `json:"gossip_nodes"`
	ProbeInterval   int  `json:"probe_interval_ms"`
	SuspicionMult   int  `json:"suspicion_mult"`
	SuspicionMax    int  `json:"suspicion_max_timeout_mult"`
	AwarenessMax    int  `json:"awareness_max_multiplier"`
	DisableTCPPings bool `json:"disable_tcp_pings"`
	RetransmitMult  int  `json:"retransmit_mult"`
	Processors      int  `json:"processors"`

	Picked int     `json:"picked"`
	For    float64 `json:"for_s"`
	Awake  float64 `json:"awake_s"`
	Times  int     `json:"times"`
	After  float64 `json:"after_s"`
}

// Event is one line of the record. Kind in tests/src/real_memberlist/record.rs documents the kinds.
type Event struct {
	T                 time.Duration
	Kind              string
	Observer, Subject int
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
	s       *serf.Serf // nil without Serf
	meta    string
	crashed bool
}

func (c *Cluster) record(kind string, observer, subject int) {
	c.mu.Lock()
	c.events = append(c.events, Event{time.Since(c.startedAt), kind, observer, subject})
	c.mu.Unlock()
}

func nodeName(i int) string { return fmt.Sprintf("node-%03d", i) }

func nodeIndex(name string) int {
	i, err := strconv.Atoi(strings.TrimPrefix(name, "node-"))
	if err != nil {
		panic(err)
	}
	return i
}

// These methods implement memberlist.Delegate and memberlist.EventDelegate.
func (n *node) NodeMeta(int) []byte             { return []byte(n.meta) }
func (n *node) NotifyMsg([]byte)                {}
func (n *node) GetBroadcasts(int, int) [][]byte { return nil }
func (n *node) LocalState(bool) []byte          { return nil }
func (n *node) MergeRemoteState([]byte, bool)   {}
func (n *node) NotifyJoin(x *memberlist.Node)   { n.c.record("joined", n.i, nodeIndex(x.Name)) }
func (n *node) NotifyLeave(x *memberlist.Node)  { n.c.record("dead", n.i, nodeIndex(x.Name)) }
func (n *node) NotifyUpdate(x *memberlist.Node) { n.c.record("received", n.i, nodeIndex(x.Name)) }

// recordSerfEvents records what Serf delivers to the application, until Serf shuts down.
func (n *node) recordSerfEvents(events <-chan serf.Event) {
	kinds := map[serf.EventType]string{serf.EventMemberJoin: "joined", serf.EventMemberFailed: "dead"}
	for {
		select {
		case <-n.p.closed:
			return
		case event := <-events:
			switch e := event.(type) {
			case serf.UserEvent:
				n.c.record("received", n.i, nodeIndex(string(e.Payload)))
			case serf.MemberEvent:
				if kind, ok := kinds[e.Type]; ok {
					n.c.record(kind, n.i, nodeIndex(e.Members[0].Name))
				}
			}
		}
	}
}

// Write parses the node's log, which is the only source for failed probes, refutations and syncs.
//
// A failed probe ends at the same instant as a gossip tick, and so do some suspicions. On a real
// machine, a quarter of those probes and an eighth of those suspicions finish before the tick
// (docs/decisions/gossip-race.md). In virtual time either can come first, so the goroutine that
// logs the event often yields to reproduce those rates.
func (n *node) Write(line []byte) (int, error) {
	for _, l := range []struct {
		text, kind  string
		yieldChance float64
	}{
		{"memberlist: Suspect ", "suspected", 0.5}, {"memberlist: Marking ", "", 0.75},
		{"Refuting a ", "refuted", 0}, {"Initiating push/pull", "synced", 0},
	} {
		if !bytes.Contains(line, []byte(l.text)) {
			continue
		}
		if l.kind != "" {
			n.c.record(l.kind, n.i, n.i)
		}
		if rand.Float64() < l.yieldChance {
			for range 3 {
				runtime.Gosched()
			}
		}
	}
	return len(line), nil
}

// newCluster uses PCG because the old math/rand gives similar numbers for consecutive seeds. With
// it, the partitions of the first ten seeds all started in the same fifth of the push/pull interval.
func newCluster(s Settings, seed uint64) *Cluster {
	rng := rand.New(rand.NewPCG(seed, 1))
	return &Cluster{Settings: s, rng: rng, startedAt: time.Now(), nodes: make([]*node, s.Nodes),
		w: &network{latency: time.Duration(s.Latency) * time.Microsecond, processors: s.Processors,
			rng: rand.New(rand.NewPCG(seed, 2)), transports: map[string]*transport{}}}
}

func milliseconds(n int) time.Duration { return time.Duration(n) * time.Millisecond }

// start creates the process of node i with no state. After the delay, it connects the process to
// the network and joins the other nodes in via.
func (c *Cluster) start(i int, delay time.Duration, via ...int) {
	// Addresses are 16 bytes long, as when memberlist binds to 0.0.0.0.
	ip := net.IPv4(10, 0, byte(1+i/250), byte(1+i%250))
	n := &node{c: c, i: i, meta: strings.Repeat("m", c.MetaBytes), p: c.w.newTransport(ip)}
	m := memberlist.DefaultLANConfig()
	m.Name = nodeName(i)
	m.Transport, m.BindAddr, m.BindPort, m.AdvertisePort = n.p, ip.String(), gossipPort, gossipPort
	m.Logger, m.LogOutput = log.New(n, "", 0), nil
	m.EnableCompression = false
	m.GossipInterval, m.GossipNodes = milliseconds(c.GossipInterval), c.GossipNodes
	m.ProbeInterval = milliseconds(c.ProbeInterval)
	m.SuspicionMult, m.SuspicionMaxTimeoutMult, m.AwarenessMaxMultiplier = c.SuspicionMult, c.SuspicionMax, c.AwarenessMax
	m.DisableTcpPings, m.RetransmitMult = c.DisableTCPPings, c.RetransmitMult
	n.p.setDead(true)
	var err error
	if c.Serf {
		events := make(chan serf.Event, 64)
		go n.recordSerfEvents(events)
		s := serf.DefaultConfig()
		s.NodeName, s.MemberlistConfig, s.EventCh, s.Logger, s.LogOutput = m.Name, m, events, m.Logger, nil
		// The agent's protocol version. Encoding the tag takes 10 bytes.
		s.ProtocolVersion, s.Tags = 5, map[string]string{"meta": n.meta[10:]}
		if n.s, err = serf.Create(s); err == nil {
			n.m = n.s.Memberlist()
		}
	} else {
		m.Delegate, m.Events = n, n
		n.m, err = memberlist.Create(m)
	}
	if err != nil {
		panic(err)
	}
	time.Sleep(delay)
	n.p.setDead(false)
	c.record("started", i, i)
	c.nodes[i] = n
	var names []string
	for _, other := range via {
		if other != i {
			names = append(names, string(c.nodes[other].p.name))
		}
	}
	switch {
	case names == nil:
	case c.Serf:
		go n.s.Join(names, true)
	default:
		go n.m.Join(names)
	}
}

// update changes a node's metadata. With Serf, it sends a user event instead.
func (c *Cluster) update(n *node) {
	c.record("updated", n.i, n.i)
	if c.Serf {
		go n.s.UserEvent("deploy", []byte(nodeName(n.i)), false)
		return
	}
	n.meta = fmt.Sprintf("%0*d", c.MetaBytes, c.rng.IntN(1e8))
	go n.m.UpdateNode(10 * time.Second)
}

func (c *Cluster) crash(n *node) {
	c.record("crashed", n.i, n.i)
	n.p.crash()
	n.crashed = true
	if c.Serf {
		go n.s.Shutdown()
	} else {
		go n.m.Shutdown()
	}
}

// waitForMembers waits until every running node lists this many members, or until the timeout.
func (c *Cluster) waitForMembers(members int, timeout float64) {
	differs := func(n *node) bool { return !n.crashed && n.m.NumMembers() != members }
	for end := time.Now().Add(seconds(timeout)); time.Now().Before(end); {
		if time.Sleep(100 * time.Millisecond); !slices.ContainsFunc(c.nodes, differs) {
			return
		}
	}
}

// stop shuts down all nodes and waits for their goroutines, which must exit before the bubble ends.
func (c *Cluster) stop() {
	for _, n := range c.nodes {
		if !n.crashed {
			c.crash(n)
			n.p.resume()
		}
	}
	time.Sleep(10 * time.Minute)
}
