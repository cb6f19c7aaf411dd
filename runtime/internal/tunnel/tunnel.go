// Package tunnel carries byte streams between nodes over the cluster's transport, which
// may lose and repeat messages. Agents use it to reach the partitions of other nodes with
// their identity: the transport has authenticated the node, so they need no password.
//
// Each direction of a stream has one segment in flight, which is acknowledged when the
// reader has taken it and sent again until then.
package tunnel

import (
	"math/rand/v2"
	"net"
	"sync"
	"time"
)

const (
	segmentBytes         = 128 << 10
	reliableSegmentBytes = 32 << 10
	resendAfter          = 250 * time.Millisecond
	probeAfter           = time.Second
	// silenceMax ends a stream whose other end does not answer. A slow reader does.
	silenceMax = 10 * time.Second
	streamsMax = 16 << 10 // open at a time, in both directions
)

// Options connect a Tunnel to its node.
type Options struct {
	Node int32
	// Reliable says that Send loses nothing until Drop or Close, but may take any time.
	// Segments are then small and sent once, and probes tell whether the other end is alive.
	Reliable bool
	// Send sends a segment to the Receive of another node. It must not block, nor keep Data.
	Send func(to int32, s Segment)
	// Accept returns the connection that a stream from another node leads to, or nil.
	// It must not block.
	Accept func(from int32, preamble []byte) net.Conn
	// Note takes what another node has passed to Notify. It must not block.
	Note func(from int32, note []byte)
}

// Tunnel is a node's end of all its streams. It is safe for concurrent use.
type Tunnel struct {
	o Options

	mu      sync.Mutex
	streams map[streamID]*stream
	closed  bool
}

type streamID struct {
	peer   int32
	number uint64
}

// New returns a tunnel without streams.
func New(o Options) *Tunnel { return &Tunnel{o: o, streams: map[streamID]*stream{}} }

// Join copies between conn and a connection that the node peer accepts, until either
// ends; then it closes conn. preamble is called when conn has sent its first bytes.
func (t *Tunnel) Join(conn net.Conn, peer int32, preamble func() []byte) {
	if s := t.add(streamID{peer, rand.Uint64()}, conn); s != nil {
		s.start(preamble)
	}
}

// Notify sends a short note to another node, which may be lost.
func (t *Tunnel) Notify(peer int32, note []byte) {
	t.o.Send(peer, Segment{Kind: kindNote, From: t.o.Node, Data: note})
}

// add registers a stream, or closes conn and returns nil.
func (t *Tunnel) add(id streamID, conn net.Conn) *stream {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || len(t.streams) >= streamsMax {
		_ = conn.Close()
		return nil
	}
	s := &stream{tunnel: t, id: id, conn: conn, incoming: make(chan []byte, 1), heard: make(chan struct{}, 1), done: make(chan struct{})}
	t.streams[id] = s
	return s
}

// Receive takes a segment from another node. It does not block, and is called by one
// goroutine at a time.
func (t *Tunnel) Receive(m Segment) {
	id := streamID{m.From, m.Stream}
	t.mu.Lock()
	s := t.streams[id]
	t.mu.Unlock()
	if s == nil && m.Kind == kindOpen {
		s = t.accept(id, m.Data)
	}
	switch {
	case m.Kind == kindNote:
		t.o.Note(m.From, m.Data)
	case s != nil:
		s.receive(m)
	case m.Kind != kindReset:
		t.o.Send(m.From, Segment{Kind: kindReset, From: t.o.Node, Stream: m.Stream})
	}
}

func (t *Tunnel) accept(id streamID, preamble []byte) *stream {
	conn := t.o.Accept(id.peer, preamble)
	if conn == nil {
		return nil
	}
	s := t.add(id, conn)
	if s != nil {
		s.wanted = 1 // behind the open
		s.delivered.Store(1)
		s.start(nil)
	}
	return s
}

// Drop ends the streams with a node that has gone.
func (t *Tunnel) Drop(peer int32) { t.end(func(id streamID) bool { return id.peer == peer }) }

// Close ends all streams, and refuses new ones.
func (t *Tunnel) Close() {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.end(func(streamID) bool { return true })
}

func (t *Tunnel) end(which func(streamID) bool) {
	var ending []*stream
	t.mu.Lock()
	for id, s := range t.streams {
		if which(id) {
			ending = append(ending, s)
		}
	}
	t.mu.Unlock()
	for _, s := range ending {
		s.end()
	}
}
