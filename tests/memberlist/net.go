package rig

// This file implements an in-memory memberlist.Transport for virtual time. UDP packets and TCP data
// arrive in order, one latency after they were sent. Each packet is dropped independently, at the
// sender. A node can crash or pause, which blocks its sends and delays its receives. A partition
// blocks all traffic between nodes on different sides.

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

type address string

func (a address) Network() string { return "udp" }
func (a address) String() string  { return string(a) }

// network carries all in-flight traffic of one cluster. All latencies are equal, so traffic arrives
// in send order and one timer is enough.
type network struct {
	latency     time.Duration
	loss        float64
	processors  int
	rng         *rand.Rand // guarded by mu once nodes are running
	mu          sync.Mutex
	transports  map[string]*transport
	inFlight    []arrival
	timer       *time.Timer
	packets     int
	partitioned bool
}

func (w *network) setLoss(rate float64) {
	w.mu.Lock()
	w.loss = rate
	w.mu.Unlock()
}

func (w *network) setPartitioned(on bool) {
	w.mu.Lock()
	w.partitioned = on
	w.mu.Unlock()
}

func (w *network) sent() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.packets
}

type arrival struct {
	at   time.Time
	to   *transport
	data *memberlist.Packet
	do   func()
}

func (w *network) enqueue(a arrival) {
	a.at = time.Now().Add(w.latency)
	w.mu.Lock()
	w.inFlight = append(w.inFlight, a)
	if len(w.inFlight) == 1 {
		if w.timer == nil {
			w.timer = time.AfterFunc(w.latency, w.deliver)
		} else {
			w.timer.Reset(w.latency)
		}
	}
	w.mu.Unlock()
}

func (w *network) deliver() {
	for {
		w.mu.Lock()
		if len(w.inFlight) == 0 {
			w.mu.Unlock()
			return
		}
		a := w.inFlight[0]
		if left := time.Until(a.at); left > 0 {
			w.timer.Reset(left)
			w.mu.Unlock()
			return
		}
		w.inFlight[0] = arrival{}
		w.inFlight = w.inFlight[1:]
		w.mu.Unlock()
		w.arrive(a)
	}
}

// separates reports whether a partition currently separates two nodes.
func (w *network) separates(p, q *transport) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.partitioned && p.side != q.side
}

func (w *network) arrive(a arrival) {
	if a.do != nil {
		a.do()
		return
	}
	p := a.to
	p.mu.Lock()
	if !p.dead {
		a.data.Timestamp = time.Now()
		p.inbox = append(p.inbox, a.data)
		p.changed.Signal()
	}
	p.mu.Unlock()
}

// transport is one node's memberlist.Transport.
type transport struct {
	w       *network
	ip      net.IP
	name    address
	packets chan *memberlist.Packet
	streams chan net.Conn
	closed  chan struct{}
	side    int // the node's side of a partition

	mu              sync.Mutex
	changed         *sync.Cond // signaled on a new packet, a resume or a shutdown
	inbox           []*memberlist.Packet
	shutDown        bool
	dead            bool
	paused          bool
	resumed         chan struct{}
	wakeUpCountdown int // packets to read, from the first with gossip, before the handler wakes
	sawGossip       bool
	conns           map[*conn]bool
}

const gossipPort = 7946

func (w *network) newTransport(ip net.IP) *transport {
	p := &transport{w: w, ip: ip, name: address(ip.String() + ":7946"), packets: make(chan *memberlist.Packet),
		streams: make(chan net.Conn), closed: make(chan struct{}), conns: map[*conn]bool{}}
	p.changed = sync.NewCond(&p.mu)
	w.mu.Lock()
	w.transports[string(p.name)] = p
	w.mu.Unlock()
	go p.listen()
	return p
}

// meanWakeUpPackets is the mean number of packets that are read before another processor wakes the
// gossip handler. It was measured on paused and resumed processes; see docs/accuracy.md.
const meanWakeUpPackets = 20

// listen models the goroutine that reads the UDP socket. On one processor, Go's scheduler lets it
// run until the socket is empty. With more processors, the gossip handler keeps up once it is
// awake.
func (p *transport) listen() {
	for {
		p.mu.Lock()
		for !p.shutDown && (p.paused || len(p.inbox) == 0) {
			p.changed.Wait()
		}
		if p.shutDown {
			p.mu.Unlock()
			return
		}
		packet := p.inbox[0]
		p.inbox = p.inbox[1:]
		awake := p.wakeUpCountdown == 0
		if p.sawGossip = p.sawGossip || carriesGossip(packet.Buf); p.sawGossip {
			p.wakeUpCountdown = max(p.wakeUpCountdown-1, 0)
		}
		p.mu.Unlock()
		select {
		case p.packets <- packet:
		case <-p.closed:
			return
		}
		if p.w.processors > 1 && awake {
			for range 3 {
				runtime.Gosched()
			}
		}
	}
}

// carriesGossip reports whether a packet needs the gossip handler. The listener handles probe
// messages itself (net.go: handleCommand).
func carriesGossip(buf []byte) bool {
	if len(buf) > 5 && buf[0] == 12 { // skip the CRC header
		buf = buf[5:]
	}
	// The probe messages are ping, indirect ping, ack and nack.
	return len(buf) > 0 && !slices.Contains([]byte{0, 1, 2, 11}, buf[0])
}

func (p *transport) pause() {
	p.mu.Lock()
	p.paused, p.resumed = true, make(chan struct{})
	p.mu.Unlock()
}

// resume unblocks the node's pending sends and receives.
func (p *transport) resume() {
	p.w.mu.Lock()
	wakeUpCountdown := 0
	for p.w.rng.IntN(meanWakeUpPackets) != 0 {
		wakeUpCountdown++
	}
	p.w.mu.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.resumed != nil {
		close(p.resumed)
		p.resumed = nil
	}
	p.paused, p.wakeUpCountdown, p.sawGossip = false, wakeUpCountdown, false
	p.changed.Broadcast()
}

// wait blocks while the node is paused.
func (p *transport) wait() {
	p.mu.Lock()
	resumed := p.resumed
	p.mu.Unlock()
	if resumed != nil {
		select {
		case <-resumed:
		case <-p.closed:
		}
	}
}

func (p *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return p.ip, gossipPort, nil
}
func (p *transport) PacketCh() <-chan *memberlist.Packet { return p.packets }
func (p *transport) StreamCh() <-chan net.Conn           { return p.streams }

func (p *transport) WriteTo(b []byte, to string) (time.Time, error) {
	p.wait()
	w := p.w
	w.mu.Lock()
	w.packets++
	other, lost := w.transports[to], w.loss > 0 && w.rng.Float64() < w.loss
	w.mu.Unlock()
	if now := time.Now(); lost || p.isDead() || other == nil || p.w.separates(p, other) {
		return now, nil
	}
	w.enqueue(arrival{to: other, data: &memberlist.Packet{Buf: b, From: p.name}})
	return time.Now(), nil
}

func (p *transport) setDead(dead bool) {
	p.mu.Lock()
	p.dead = dead
	p.mu.Unlock()
}

func (p *transport) isDead() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.dead
}

func (p *transport) Shutdown() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.shutDown {
		p.shutDown = true
		close(p.closed)
		p.changed.Broadcast()
	}
	return nil
}

// crash stops all traffic to and from the node, and closes its TCP connections.
func (p *transport) crash() {
	p.mu.Lock()
	p.dead = true
	conns := p.conns
	p.conns = map[*conn]bool{}
	p.mu.Unlock()
	for c := range conns {
		c.Close()
	}
}

func tcpError(op string, err error) error { return &net.OpError{Op: op, Net: "tcp", Err: err} }

func (p *transport) DialTimeout(to string, timeout time.Duration) (net.Conn, error) {
	startedAt := time.Now()
	p.wait()
	roundTrip, left := 2*p.w.latency, timeout-time.Since(startedAt)
	if left <= roundTrip {
		time.Sleep(max(left, 0))
		return nil, tcpError("dial", os.ErrDeadlineExceeded)
	}
	time.Sleep(roundTrip)
	p.w.mu.Lock()
	other := p.w.transports[to]
	p.w.mu.Unlock()
	// During a partition, the handshake is retried after 1s, 3s and 7s, as in TCP.
	for backoff := time.Second; other != nil && p.w.separates(p, other); backoff *= 2 {
		left = timeout - time.Since(startedAt)
		time.Sleep(min(backoff, left))
		if left <= backoff {
			return nil, tcpError("dial", os.ErrDeadlineExceeded)
		}
	}
	if other == nil || other.isDead() || p.isDead() {
		return nil, tcpError("dial", errors.New("connection refused"))
	}
	forward, reverse := newPipe(), newPipe()
	client, server := &conn{p: p, peer: other, in: reverse, out: forward}, &conn{p: other, peer: p, in: forward, out: reverse}
	for _, c := range []*conn{client, server} {
		c.p.mu.Lock()
		c.p.conns[c] = true
		c.p.mu.Unlock()
	}
	p.w.enqueue(arrival{do: func() {
		go func() {
			other.wait()
			select {
			case other.streams <- server:
			case <-other.closed:
				server.Close()
			}
		}()
	}})
	return client, nil
}

// pipe is one direction of a TCP connection.
type pipe struct {
	mu    sync.Mutex
	data  []byte
	ended bool
	ready chan struct{}
}

func newPipe() *pipe { return &pipe{ready: make(chan struct{}, 1)} }

func (h *pipe) add(b []byte, end bool) {
	h.mu.Lock()
	h.data = append(h.data, b...)
	h.ended = h.ended || end
	h.mu.Unlock()
	h.wake()
}

func (h *pipe) wake() {
	select {
	case h.ready <- struct{}{}:
	default:
	}
}

type conn struct {
	p, peer  *transport
	in, out  *pipe
	mu       sync.Mutex
	deadline time.Time
	closed   bool
}

func (c *conn) state() (time.Time, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.deadline, c.closed
}

func (c *conn) Read(b []byte) (int, error) {
	for {
		deadline, closed := c.state()
		if closed {
			return 0, tcpError("read", net.ErrClosed)
		}
		c.in.mu.Lock()
		n := copy(b, c.in.data)
		c.in.data = c.in.data[n:]
		ended := c.in.ended
		c.in.mu.Unlock()
		if n > 0 {
			c.p.wait()
			return n, nil
		}
		if ended {
			return 0, io.EOF
		}
		maxWait := time.Hour
		if !deadline.IsZero() {
			maxWait = time.Until(deadline)
		}
		if maxWait <= 0 {
			return 0, tcpError("read", os.ErrDeadlineExceeded)
		}
		timer := time.NewTimer(maxWait)
		select {
		case <-timer.C:
		case <-c.in.ready:
		}
		timer.Stop()
	}
}

func (c *conn) Write(b []byte) (int, error) {
	c.p.wait()
	deadline, closed := c.state()
	if closed || c.p.isDead() {
		return 0, tcpError("write", net.ErrClosed)
	}
	if !deadline.IsZero() && time.Now().After(deadline) {
		return 0, tcpError("write", os.ErrDeadlineExceeded)
	}
	data := append([]byte(nil), b...)
	c.send(func() { c.out.add(data, false) })
	return len(b), nil
}

// send drops data during a partition, so the connection eventually times out.
func (c *conn) send(do func()) {
	if !c.p.w.separates(c.p, c.peer) {
		c.p.w.enqueue(arrival{do: do})
	}
}

func (c *conn) Close() error {
	c.mu.Lock()
	closed := c.closed
	c.closed = true
	c.mu.Unlock()
	if !closed {
		c.send(func() { c.out.add(nil, true) })
		c.in.wake()
		c.p.mu.Lock()
		delete(c.p.conns, c)
		c.p.mu.Unlock()
	}
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return c.p.name }
func (c *conn) RemoteAddr() net.Addr { return c.peer.name }
func (c *conn) SetDeadline(t time.Time) error {
	c.mu.Lock()
	c.deadline = t
	c.mu.Unlock()
	c.in.wake()
	return nil
}
func (c *conn) SetReadDeadline(t time.Time) error { return c.SetDeadline(t) }
func (c *conn) SetWriteDeadline(time.Time) error  { return nil }
