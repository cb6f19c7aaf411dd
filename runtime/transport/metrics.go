package transport

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
)

// Reason is why a frame is refused.
type Reason uint8

// The reasons.
const (
	OtherCluster   Reason = iota // its sender belongs to another cluster
	WrongKey                     // a server or client without the right key or certificate
	OldIncarnation               // from or for a node that has started anew since
	NewerFormat                  // of a version this node does not know
	Malformed                    // not a frame, or one that contradicts itself
	UnknownMessage               // no message with this number, or not readable as such
	SameNumber                   // of a second process with the number of a node that runs
	GivenUp                      // of a node with the data directory that it had when it was given up
	WrongRelease                 // of a node whose release cannot work with this one
	reasons
)

var reasonNames = [reasons]string{"other cluster", "wrong key", "old incarnation", "newer format", "malformed", "unknown message", "same number", "given up", "wrong release"}

func (r Reason) String() string { return reasonNames[r] }

// refusal is what is logged once in a while.
type refusal struct {
	reason Reason
	node   int32
}

const refusalQuiet = 10 * time.Second

// figures are what the transport counts beside its peers.
type figures struct {
	refused       [reasons]atomic.Uint64
	unheard       atomic.Uint64 // from or for a node of which there was no hello lately
	stale         atomic.Uint64 // of a session that is over
	unsent        [lanes]atomic.Uint64
	undeliverable atomic.Uint64
	cut           atomic.Uint64 // connections that NATS closed for being slow
}

// tally is what is counted for one node, over all its sessions.
type tally struct{ lanes [lanes]laneTally }

type laneTally struct {
	framesOut, bytesOut, framesIn, bytesIn, dropped, torn atomic.Uint64
}

// Figures are what a transport has counted since its start.
type Figures struct {
	Peers []PeerFigures // by number
	// Refused are the frames and connections refused.
	Refused [reasons]uint64
	// Unheard are frames from or for nodes that were not heard; Stale those of
	// sessions that were over.
	Unheard, Stale uint64
	// Unsent are frames that NATS did not take, by lane.
	Unsent [lanes]uint64
	// Undeliverable are messages that could not be sent to an actor.
	Undeliverable uint64
	// Cut are connections that this node's NATS server has closed because they
	// were too slow; the windows are there that there are none.
	Cut uint64
}

// PeerFigures are those of one other node.
type PeerFigures struct {
	Peer
	Line bool // bulk goes there over a direct connection
	// RoundTrip is how long a NATS server there took to answer this node's last; 0:
	// not known, as with a server of somebody else.
	RoundTrip time.Duration
	Lanes     [lanes]LaneFigures
}

// LaneFigures are those of a lane to and from one node.
type LaneFigures struct {
	FramesOut, BytesOut uint64
	FramesIn, BytesIn   uint64
	Dropped             uint64 // not sent: too much was on its way
	Torn                uint64 // parts of which others were missing; what came to actors twice or too late
	InFlight            uint64 // bytes sent that are not known to be read
}

// Figures returns what was counted.
func (t *Transport) Figures() Figures {
	f := Figures{Unheard: t.figures.unheard.Load(), Stale: t.figures.stale.Load(), Undeliverable: t.figures.undeliverable.Load(), Cut: t.figures.cut.Load()}
	for r := range f.Refused {
		f.Refused[r] = t.figures.refused[r].Load()
	}
	for l := range f.Unsent {
		f.Unsent[l] = t.figures.unsent[l].Load()
	}
	var trips map[int32]time.Duration
	if w, ok := t.carrier.(roundTripMeter); ok {
		trips = w.roundTrips()
	}
	for _, p := range *t.peers.Load() {
		pf := PeerFigures{Peer: p.peer(p.up.Load()), Line: p.direct.Load() != nil, RoundTrip: trips[p.node]}
		for l := range pf.Lanes {
			n, o := &p.tally.lanes[l], &p.out[l]
			o.mu.Lock()
			flight := o.sent - o.read.Load()
			o.mu.Unlock()
			pf.Lanes[l] = LaneFigures{
				n.framesOut.Load(), n.bytesOut.Load(), n.framesIn.Load(), n.bytesIn.Load(), n.dropped.Load(), n.torn.Load(), flight,
			}
		}
		f.Peers = append(f.Peers, pf)
	}
	slices.SortFunc(f.Peers, func(a, b PeerFigures) int { return cmp.Compare(a.Node, b.Node) })
	return f
}

// tallyOf is what is counted for a node; under mu.
func (t *Transport) tallyOf(node int32) *tally {
	n := t.tallies[node]
	if n == nil {
		n = &tally{}
		t.tallies[node] = n
	}
	return n
}

// strange counts what is no frame this node understands.
func (t *Transport) strange(err error) {
	reason := Malformed
	if errors.Is(err, errNewer) {
		reason = NewerFormat
	}
	t.refuse(reason, 0, "err", err, "supported_version", version)
}

// refuse counts a refusal, and logs it unless it just did.
func (t *Transport) refuse(reason Reason, node int32, facts ...any) {
	t.figures.refused[reason].Add(1)
	t.quiet.Lock()
	last, now := t.told[refusal{reason, node}], time.Now()
	say := last.IsZero() || now.Sub(last) >= refusalQuiet
	if say {
		t.told[refusal{reason, node}] = now
	}
	t.quiet.Unlock()
	if say {
		t.log.Warn("refused: "+reason.String(), append([]any{"from", brokerid.Of(node)}, facts...)...)
	}
}

// roundTripMeter is a carrier over NATS: wired, or one that embeds it.
type roundTripMeter interface {
	roundTrips() map[int32]time.Duration
}

var _ roundTripMeter = (*wired)(nil)
