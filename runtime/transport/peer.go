package transport

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/internal/encoding/wirebuf"
	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/transport/internal/direct"
)

// peer is another node in one session with it; the next session has another
// peer. Its numbers, on both sides:
//
//	session  ours, given when the peer was made; it grows
//	theirs   the session in which they hold us, as far as we know it; 0: not yet
//
// Both nodes are up for each other when each knows the other's session, and on
// each lane something has arrived both ways.
type peer struct {
	node        int32
	name        string
	store       string // the id of its data directory
	release     release.Number
	incarnation uint64
	session     uint32
	address     string // of its PIDs
	tally       *tally

	// Changed under Transport.mu.
	leaving bool   // it has announced its shutdown
	relayed bool   // at its last heartbeat
	hello   uint64 // number of the last one
	theirs  atomic.Uint32
	known   bool          // they know our session
	up      atomic.Bool   // see above
	last    atomic.Int64  // when something came, in the transport's time; 0: nothing, or it left
	open    atomic.Uint32 // lanes on which something came, a bit each

	ctx    context.Context // ends with the session
	cancel context.CancelFunc
	target atomic.Pointer[direct.Target]
	direct atomic.Pointer[directConn] // nil: the carrier takes the bulk lane

	out [lanes]outgoing
	in  [lanes]incoming

	mu      sync.Mutex
	lost    bool                // the session is over; nothing is added below
	watched map[pair]*actor.PID // watcher here, watched there: the latter's PID as the watcher has it
	watches map[pair]*actor.PID // watched here, watcher there: the latter's PID
	asked   map[string]int      // who waits here for answers from there, and for how many
}

// pair is an actor of this node and one of the other.
type pair struct{ here, there string }

const lanesOpen = 1<<lanes - 1

// outgoing is what is on its way to a peer on one lane. The positions count
// bytes from the session's beginning.
type outgoing struct {
	mu     sync.Mutex // frames are numbered in the order in which they are sent
	sent   uint64
	read   atomic.Uint64 // they say so
	probed uint64        // where the last probe stood
	full   bool          // bulk was not taken: there was no room
	next   uint32        // id of what is sent in parts
}

// incoming is what has come from a peer on one lane. It belongs to who holds
// Transport.in of the lane, but for read.
type incoming struct {
	session uint32 // of the peer, for which the rest counts
	read    atomic.Uint64
	acked   uint64
	ackedAt int64 // by Transport.now
	joint   joint
}

const (
	windowMax = 8 << 20  // bytes on their way to one peer on one lane
	windowMin = 1 << 20  // with many peers
	windowAll = 32 << 20 // bytes on their way to one node on one lane
	// acksPerWindow is how often the reader of a window says how far it is.
	acksPerWindow = 4
)

// window bounds what is on its way on one lane to a peer, so that with all its
// peers a node has no more to read than NATS keeps for it (64 MiB). It allows a
// payload that is larger when nothing else is on its way.
func (t *Transport) window() uint64 {
	return max(windowMin, min(windowMax, windowAll/uint64(max(1, len(*t.peers.Load())))))
}

// errFull says that too much is on its way to a node.
var errFull = errors.New("the send window to the peer is full")

var errTooLarge = errors.New("message exceeds the 32 MiB frame limit")

func (t *Transport) now() int64 { return int64(time.Since(t.started)) + 1 }

// heard says that the node was heard lately and holds us in a session.
func (p *peer) heard(t *Transport) bool {
	last := p.last.Load()
	return p.theirs.Load() != 0 && last != 0 && t.now()-last < int64(silence)
}

func (p *peer) peer(up bool) Peer {
	return Peer{Node: p.node, Name: p.name, Incarnation: p.incarnation, Release: p.release, Up: up}
}

// buffers are for what is copied by the carrier.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

const bufferMax = 1 << 20 // larger ones are not kept

// post sends a payload to a peer, in parts when it is large. pooled is its
// memory when that is of buffers.
func (t *Transport) post(p *peer, lane Lane, frame wirebuf.Vector, pooled *[]byte) error {
	o, tally, size := &p.out[lane], &p.tally.lanes[lane], frame.Len()
	if size > frameMax {
		tally.dropped.Add(1)
		return errTooLarge
	}
	if cap(frame.Own) > bufferMax {
		pooled = nil
	}
	room := t.carrier.frameMax() - 2*trailerBytes // the second is for a relay
	o.mu.Lock()
	defer o.mu.Unlock()
	// A large one need not wait until nothing else is on its way.
	if flight := o.sent - o.read.Load(); flight > 0 && flight+uint64(min(size, windowMin)) > t.window() {
		if lane == Bulk {
			o.full = true // it is tried again
		} else {
			tally.dropped.Add(1)
		}
		// For so little no ack may be due: the peer's window is wider where it knows fewer nodes.
		if flight < windowMax/acksPerWindow && o.probed != o.sent {
			t.probeLocked(p, lane)
		}
		return errFull
	}
	tally.framesOut.Add(1)
	tally.bytesOut.Add(uint64(size))
	if c := p.direct.Load(); c != nil && lane == Bulk {
		o.sent += uint64(size) + trailerBytes
		frame.Own = t.stamp(p, frame.Own, whole, o.sent)
		c.frames.put(frame)
		return nil
	}
	payload := frame.Flatten()
	if len(payload) <= room {
		if cap(payload) < len(payload)+trailerBytes && t.carrier.copies() { // no new memory for the trailer
			own := payload
			pooled = buffers.Get().(*[]byte)
			payload = append((*pooled)[:0], own...)
			record.PutBuffer(own)
		}
		o.sent += uint64(len(payload)) + trailerBytes
		t.out[lane].put(parcel{p.node, t.stamp(p, payload, whole, o.sent), pooled})
		return nil
	}
	o.next++
	room -= partBytes
	for at := 0; at < len(payload); at += room {
		b := payload[at:min(len(payload), at+room)]
		data := append(make([]byte, 0, len(b)+partBytes+trailerBytes), b...)
		data = piece{o.next, uint32(len(payload)), uint32(at)}.append(data)
		o.sent += uint64(len(data)) + trailerBytes
		t.out[lane].put(parcel{p.node, t.stamp(p, data, part, o.sent), nil})
	}
	return nil
}

// stamp adds a frame's trailer.
func (t *Transport) stamp(p *peer, payload []byte, k kind, position uint64) []byte {
	r := trailer{
		cluster: t.cluster.Load(), incarnation: t.o.Incarnation, to: p.incarnation, position: position,
		session: p.session, echo: p.theirs.Load(), from: t.o.Node, kind: k,
	}
	return r.append(payload)
}

// probe sends an empty frame on a lane, the way that the others take: when it
// arrives, all before has, or never will. It finds room always.
func (t *Transport) probe(p *peer, lane Lane) {
	o := &p.out[lane]
	o.mu.Lock()
	defer o.mu.Unlock()
	t.probeLocked(p, lane)
}

// probeLocked is probe for who holds the lock of the lane.
func (t *Transport) probeLocked(p *peer, lane Lane) {
	o := &p.out[lane]
	o.probed = o.sent
	if c := p.direct.Load(); c != nil && lane == Bulk {
		c.frames.put(wirebuf.Vector{Own: t.stamp(p, nil, probe, o.sent)})
		return
	}
	t.out[lane].put(parcel{p.node, t.stamp(p, nil, probe, o.sent), nil})
}
