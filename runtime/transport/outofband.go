package transport

import (
	"cmp"
	"crypto/hmac"
	"encoding/binary"
	"slices"
	"sync"
	"time"
)

// OutOfBand carries small messages between nodes without a session, and past the Filter.
// It lets an injected partition be inspected and healed. Messages may be lost, and are
// authenticated as heartbeats are.
type OutOfBand struct {
	t *Transport

	mu      sync.Mutex
	peers   map[int32]*outOfBandPeer
	sent    uint64
	receive func(payload []byte)
}

type outOfBandPeer struct {
	Peer
	heard    time.Time
	received uint64 // number of its latest message; earlier ones are replays
}

// OutOfBand returns the channel that no Filter acts on.
func (t *Transport) OutOfBand() *OutOfBand { return &t.outOfBand }

// Peers are the other nodes, by number. Up means that their heartbeats reach this node,
// whether or not the Filter then drops them.
func (o *OutOfBand) Peers() []Peer {
	o.mu.Lock()
	defer o.mu.Unlock()
	var all []Peer
	for _, p := range o.peers {
		all = append(all, Peer{Node: p.Node, Name: p.Name, Incarnation: p.Incarnation, Up: time.Since(p.heard) < silence})
	}
	slices.SortFunc(all, func(a, b Peer) int { return cmp.Compare(a.Node, b.Node) })
	return all
}

// Receive has fn called with each message, one at a time. fn must not block.
func (o *OutOfBand) Receive(fn func(payload []byte)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.receive = fn
}

// Send takes ownership of payload, and does not block.
func (o *OutOfBand) Send(to int32, payload []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	p, t := o.peers[to], o.t
	if p == nil {
		return
	}
	o.sent++
	r := trailer{cluster: t.cluster.Load(), incarnation: t.o.Incarnation, to: p.Incarnation, position: o.sent, from: t.o.Node, kind: outOfBand}
	t.out[Control].put(parcel{to, r.append(append(payload, o.code(r, payload)...)), nil})
}

// code also covers the receiver's incarnation, so that a message is good for one process only.
func (o *OutOfBand) code(r trailer, payload []byte) []byte {
	return o.t.code(r, append(binary.LittleEndian.AppendUint64([]byte("out of band"), r.to), payload...))
}

// observe notes the sender of a heartbeat. The session's own checks report a bad one.
func (o *OutOfBand) observe(r trailer, payload []byte) {
	t := o.t
	g, err := readGreeting(payload)
	if err != nil || g.leaving || checkRelease(g) != nil || r.from == t.o.Node || !hmac.Equal(t.code(r, g.said), g.code) {
		return
	}
	if own := *t.clusterID.Load(); own != "" && g.cluster != "" && own != g.cluster || t.o.GivenUp != nil && t.o.GivenUp(r.from, g.store) {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	p := o.peers[r.from]
	if p == nil || r.incarnation != p.Incarnation && time.Since(p.heard) >= silence {
		p = &outOfBandPeer{Peer: Peer{Node: r.from, Name: g.name, Incarnation: r.incarnation}}
		o.peers[r.from] = p
	}
	if r.incarnation == p.Incarnation {
		p.heard = time.Now()
	}
}

// accept takes a message.
func (o *OutOfBand) accept(r trailer, b []byte) {
	end := len(b) - len(o.code(r, nil))
	if end < 0 || !hmac.Equal(o.code(r, b[:end]), b[end:]) {
		o.t.refuse(WrongKey, r.from, "err", "out-of-band message without proof of the --cluster-key")
		return
	}
	o.t.in[Control].Lock() // one at a time
	defer o.t.in[Control].Unlock()
	o.mu.Lock()
	p, receive := o.peers[r.from], o.receive
	fresh := p != nil && r.incarnation == p.Incarnation && r.to == o.t.o.Incarnation && r.position > p.received
	if fresh {
		p.received = r.position
	}
	o.mu.Unlock()
	if fresh && receive != nil {
		receive(b[:end])
	}
}
