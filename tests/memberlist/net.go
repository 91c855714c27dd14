package rig

// An in-memory memberlist.Transport for virtual time: a datagram or a byte of a
// stream arrives one latency after it was sent, in the order of sending. Datagrams
// are lost at the sender, each for itself. A node can freeze (its sends block, its
// receives wait) and crash. A cut keeps nodes of different sides apart.

import (
	"errors"
	"io"
	"math/rand"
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

// wire carries everything that is under way in one cluster. All latencies are
// equal, so what was sent first arrives first and one timer is enough.
type wire struct {
	latency    time.Duration
	loss       float64
	processors int
	rng        *rand.Rand // under mu once nodes run
	mu         sync.Mutex
	ports      map[string]*port
	way        []arrival
	timer      *time.Timer
	packets    int
	cut        bool
}

func (w *wire) lose(share float64) {
	w.mu.Lock()
	w.loss = share
	w.mu.Unlock()
}

func (w *wire) cutOff(on bool) {
	w.mu.Lock()
	w.cut = on
	w.mu.Unlock()
}

func (w *wire) sent() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.packets
}

type arrival struct {
	at   time.Time
	to   *port
	data *memberlist.Packet
	do   func()
}

func (w *wire) carry(a arrival) {
	a.at = time.Now().Add(w.latency)
	w.mu.Lock()
	w.way = append(w.way, a)
	if len(w.way) == 1 {
		if w.timer == nil {
			w.timer = time.AfterFunc(w.latency, w.deliver)
		} else {
			w.timer.Reset(w.latency)
		}
	}
	w.mu.Unlock()
}

func (w *wire) deliver() {
	for {
		w.mu.Lock()
		if len(w.way) == 0 {
			w.mu.Unlock()
			return
		}
		a := w.way[0]
		if left := time.Until(a.at); left > 0 {
			w.timer.Reset(left)
			w.mu.Unlock()
			return
		}
		w.way[0] = arrival{}
		w.way = w.way[1:]
		w.mu.Unlock()
		w.arrive(a)
	}
}

// apart tells whether a cut lies between two nodes now: what one sends is lost.
func (w *wire) apart(p, q *port) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cut && p.side != q.side
}

func (w *wire) arrive(a arrival) {
	if a.do != nil {
		a.do()
		return
	}
	p := a.to
	p.mu.Lock()
	if !p.dead {
		a.data.Timestamp = time.Now()
		p.inbox = append(p.inbox, a.data)
		p.some.Signal()
	}
	p.mu.Unlock()
}

// port is the transport of one node.
type port struct {
	w       *wire
	ip      net.IP
	name    address
	packets chan *memberlist.Packet
	streams chan net.Conn
	closed  chan struct{}
	side    int // of a cut

	mu     sync.Mutex
	some   *sync.Cond // something in the inbox, or no longer frozen, or closed
	inbox  []*memberlist.Packet
	over   bool
	dead   bool
	frozen bool
	thawed chan struct{}
	asleep int // datagrams that are still read before the handler of news has woken, from the first with news on
	called bool
	conns  map[*conn]bool
}

const gossipPort = 7946

func (w *wire) port(ip net.IP) *port {
	p := &port{w: w, ip: ip, name: address(ip.String() + ":7946"), packets: make(chan *memberlist.Packet),
		streams: make(chan net.Conn), closed: make(chan struct{}), conns: map[*conn]bool{}}
	p.some = sync.NewCond(&p.mu)
	w.mu.Lock()
	w.ports[string(p.name)] = p
	w.mu.Unlock()
	go p.listen()
	return p
}

// wakeUp is how many datagrams are read in the mean before another processor has woken the goroutine that
// handles their news, as processes that were stopped and continued did; see docs/accuracy.md.
const wakeUp = 20

// listen stands for the goroutine that reads a socket. Go's run queue would let it go on until the socket is
// empty, as it does on a single processor. With more, the handler of news keeps up with it once it is awake.
func (p *port) listen() {
	for {
		p.mu.Lock()
		for !p.over && (p.frozen || len(p.inbox) == 0) {
			p.some.Wait()
		}
		if p.over {
			p.mu.Unlock()
			return
		}
		packet := p.inbox[0]
		p.inbox = p.inbox[1:]
		awake := p.asleep == 0
		if p.called = p.called || carriesNews(packet.Buf); p.called {
			p.asleep = max(p.asleep-1, 0)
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

// carriesNews tells whether a datagram has more than a part of a probe (net.go: handleCommand), which the listener answers
// without the handler of news.
func carriesNews(datagram []byte) bool {
	if len(datagram) > 5 && datagram[0] == 12 { // a checksum of four bytes stands before the rest
		datagram = datagram[5:]
	}
	return len(datagram) > 0 && !slices.Contains([]byte{0, 1, 2, 11}, datagram[0]) // ping, indirect ping, ack, nack
}

func (p *port) freeze() {
	p.mu.Lock()
	p.frozen, p.thawed = true, make(chan struct{})
	p.mu.Unlock()
}

// thaw lets go what blocked while sending, and what waits to be received.
func (p *port) thaw() {
	p.w.mu.Lock()
	asleep := 0
	for p.w.rng.Intn(wakeUp) != 0 {
		asleep++
	}
	p.w.mu.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.thawed != nil {
		close(p.thawed)
		p.thawed = nil
	}
	p.frozen, p.asleep, p.called = false, asleep, false
	p.some.Broadcast()
}

// wait blocks as long as the node's sends do.
func (p *port) wait() {
	p.mu.Lock()
	thawed := p.thawed
	p.mu.Unlock()
	if thawed != nil {
		select {
		case <-thawed:
		case <-p.closed:
		}
	}
}

func (p *port) FinalAdvertiseAddr(string, int) (net.IP, int, error) { return p.ip, gossipPort, nil }
func (p *port) PacketCh() <-chan *memberlist.Packet                 { return p.packets }
func (p *port) StreamCh() <-chan net.Conn                           { return p.streams }

func (p *port) WriteTo(b []byte, to string) (time.Time, error) {
	p.wait()
	w := p.w
	w.mu.Lock()
	w.packets++
	other, lost := w.ports[to], w.loss > 0 && w.rng.Float64() < w.loss
	w.mu.Unlock()
	if now := time.Now(); lost || p.isDead() || other == nil || p.w.apart(p, other) {
		return now, nil
	}
	w.carry(arrival{to: other, data: &memberlist.Packet{Buf: b, From: p.name}})
	return time.Now(), nil
}

func (p *port) isDead() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.dead
}

func (p *port) Shutdown() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.over {
		p.over = true
		close(p.closed)
		p.some.Broadcast()
	}
	return nil
}

// crash: from now on nothing leaves and nothing arrives, and open streams end.
func (p *port) crash() {
	p.mu.Lock()
	p.dead = true
	conns := p.conns
	p.conns = map[*conn]bool{}
	p.mu.Unlock()
	for c := range conns {
		c.Close()
	}
}

func failure(op string, err error) error { return &net.OpError{Op: op, Net: "tcp", Err: err} }

func (p *port) DialTimeout(to string, timeout time.Duration) (net.Conn, error) {
	begun := time.Now()
	p.wait()
	trip, left := 2*p.w.latency, timeout-time.Since(begun)
	if left <= trip {
		time.Sleep(max(left, 0))
		return nil, failure("dial", os.ErrDeadlineExceeded)
	}
	time.Sleep(trip)
	p.w.mu.Lock()
	other := p.w.ports[to]
	p.w.mu.Unlock()
	// Across a cut the handshake is tried again after 1, 3, 7 s, as TCP does.
	for again := time.Second; other != nil && p.w.apart(p, other); again *= 2 {
		left = timeout - time.Since(begun)
		time.Sleep(min(again, left))
		if left <= again {
			return nil, failure("dial", os.ErrDeadlineExceeded)
		}
	}
	if other == nil || other.isDead() || p.isDead() {
		return nil, failure("dial", errors.New("connection refused"))
	}
	there, back := newPipe(), newPipe()
	near, far := &conn{p: p, peer: other, in: back, out: there}, &conn{p: other, peer: p, in: there, out: back}
	for _, c := range []*conn{near, far} {
		c.p.mu.Lock()
		c.p.conns[c] = true
		c.p.mu.Unlock()
	}
	p.w.carry(arrival{do: func() {
		go func() {
			other.wait()
			select {
			case other.streams <- far:
			case <-other.closed:
				far.Close()
			}
		}()
	}})
	return near, nil
}

// pipe is one direction of a stream.
type pipe struct {
	mu    sync.Mutex
	data  []byte
	ended bool
	news  chan struct{}
}

func newPipe() *pipe { return &pipe{news: make(chan struct{}, 1)} }

func (h *pipe) add(b []byte, end bool) {
	h.mu.Lock()
	h.data = append(h.data, b...)
	h.ended = h.ended || end
	h.mu.Unlock()
	h.wake()
}

func (h *pipe) wake() {
	select {
	case h.news <- struct{}{}:
	default:
	}
}

type conn struct {
	p, peer *port
	in, out *pipe
	mu      sync.Mutex
	until   time.Time
	closed  bool
}

func (c *conn) state() (time.Time, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.until, c.closed
}

func (c *conn) Read(b []byte) (int, error) {
	for {
		until, closed := c.state()
		if closed {
			return 0, failure("read", net.ErrClosed)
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
		patience := time.Hour
		if !until.IsZero() {
			patience = time.Until(until)
		}
		if patience <= 0 {
			return 0, failure("read", os.ErrDeadlineExceeded)
		}
		timer := time.NewTimer(patience)
		select {
		case <-timer.C:
		case <-c.in.news:
		}
		timer.Stop()
	}
}

func (c *conn) Write(b []byte) (int, error) {
	c.p.wait()
	until, closed := c.state()
	if closed || c.p.isDead() {
		return 0, failure("write", net.ErrClosed)
	}
	if !until.IsZero() && time.Now().After(until) {
		return 0, failure("write", os.ErrDeadlineExceeded)
	}
	data := append([]byte(nil), b...)
	c.send(func() { c.out.add(data, false) })
	return len(b), nil
}

// send: what is sent into a cut never arrives, so the stream ends by its deadline.
func (c *conn) send(do func()) {
	if !c.p.w.apart(c.p, c.peer) {
		c.p.w.carry(arrival{do: do})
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
	c.until = t
	c.mu.Unlock()
	c.in.wake()
	return nil
}
func (c *conn) SetReadDeadline(t time.Time) error { return c.SetDeadline(t) }
func (c *conn) SetWriteDeadline(time.Time) error  { return nil }
