package replica

import (
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// A store whose data was put back from a copy has forgotten what it has
// acknowledged since, and nothing in it says so. One on another disk has forgotten
// everything. So every frame carries the name of its sender's store and how many
// transactions that has seen, now and when it was opened. Others remember the most
// they have heard of it, and in which session of its exchange. Who hears in another
// session that it was opened with less, or of another store, says so: the members of
// that node are unclean then. Until they know, what they say is not listened to.
//
// Of another store only the group that all others depend on is told. The rest
// begins when the cluster knows the node again, and hears of it from there.

// Identity is what an exchange says of its node's store, and remembers of others.
type Identity struct {
	Store    [16]byte
	Sequence func() uint64 // of the store's newest transaction; rises
	Opened   uint64        // the same when the store was opened
	// Told, unless nil, replaces Sequence and Opened towards one node. The sequence may stay at one
	// more than opened until that node is remembered.
	Told func(node uint64) (sequence, opened uint64)
	// Settled says whether the cluster knows that the node has this store. It is
	// what others remember then, whatever it was before.
	Settled func() bool
	// First is the group that is there before the node is settled.
	First Group
	// Heard is what is remembered of another node's store; zero: nothing.
	Heard func(node uint64) Heard
	// Remember keeps it, over restarts too; it does not block. What is lost of the
	// last seconds is what a copy of these seconds could hide.
	Remember func(node uint64, h Heard)
	// Outdated is told once when the store turns out to be an old copy of itself.
	Outdated func(by uint64, sequence uint64)
}

// toldTo returns Sequence and Opened as a node is told them.
func (id *Identity) toldTo(node uint64) (sequence, opened uint64) {
	if id.Told == nil {
		return id.Sequence(), id.Opened
	}
	return id.Told(node)
}

// Heard is how far another node's store was, and in which session of the exchange
// it said so.
type Heard struct{ Store, Sequence, Session uint64 }

// Of says whether it was heard of the store with this id.
func (h Heard) Of(id [16]byte) bool { return h.Store != 0 && h.Store == short(id) }

type lineage struct {
	id atomic.Pointer[Identity]
	// aware: the members know that their store has less than it had.
	aware atomic.Bool
	// outdated is since when the store is known to be an old copy, or superseded.
	outdated    atomic.Pointer[time.Time]
	peerStarted atomic.Bool
}

// lineageOf is what is known of another node's store. Invariant: a stale store never replaces it.
type lineageOf struct {
	Heard
	asked  bool   // what is remembered was looked up
	kept   uint64 // the sequence that was remembered last
	met    bool   // it was remembered in this session of the exchange
	behind bool   // its store has less than it had, and is not settled yet
}

const (
	// rememberEvery is after how many transactions of another node it is remembered
	// anew.
	rememberEvery = 1 << 10
	// openMax is how long a member may take to open its log. One that has looked
	// whether its store is an old copy before that was known hears of it.
	openMax = time.Minute
)

// Identify says whose node this exchange is of. Without it, stale stores are not
// noticed.
func (x *Exchange) Identify(id Identity) { x.lineage.id.Store(&id) }

// PeerStarted reports, before Identify, whether another node has called it.
func (x *Exchange) PeerStarted() bool { return x.lineage.peerStarted.Load() }

// Behind reports whether a node was last heard on an old copy of its store, or on a new one.
func (x *Exchange) Behind(node uint64) bool {
	p := x.peer(node)
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.known.behind
}

// Superseded tells the members that their node has acknowledged entries with another store. The group
// that all others depend on has caught up by the time that is known.
func (x *Exchange) Superseded() {
	id := x.lineage.id.Load()
	if id == nil || !x.lineage.outdated.CompareAndSwap(nil, new(time.Now())) {
		return
	}
	x.mu.RLock()
	defer x.mu.RUnlock()
	for g, j := range x.members {
		if g != id.First {
			j.deliver(x.notice(msgStale, x.self))
		}
	}
}

// sign puts into h what is said of this node's store.
func (x *Exchange) sign(h *head, to uint64) {
	if id := x.lineage.id.Load(); id != nil {
		h.sequence, h.opened = id.toldTo(to)
		h.store, h.aware, h.settled = short(id.Store), x.lineage.aware.Load(), id.Settled()
	}
}

// missed says whether a member of g that comes now has to hear that its log has
// less than it had.
func (x *Exchange) missed(g Group) bool {
	id, at := x.lineage.id.Load(), x.lineage.outdated.Load()
	return x.lineage.aware.Load() && g == id.First || at != nil && time.Since(*at) < openMax
}

// trace compares what a frame says of its sender's store with what is known; it
// reports false when it is not to be listened to.
func (x *Exchange) trace(p *peer, h *head) bool {
	id := x.lineage.id.Load()
	if id == nil && h.store != 0 {
		x.lineage.peerStarted.Store(true)
	}
	if id == nil || h.store == 0 {
		return true
	}
	if h.note {
		if h.store == short(id.Store) && h.session != x.session {
			x.less(id, p.id, h.sequence)
		}
		return false
	}
	p.mu.Lock()
	k := &p.known
	if !k.asked {
		k.asked = true
		k.Heard = id.Heard(p.id)
		k.kept = k.Sequence
	}
	known, stale, keep := k.hear(h)
	p.mu.Unlock()
	if stale {
		x.note(p, h.store, known)
	} else if keep {
		id.Remember(p.id, known)
	}
	return !stale
}

// hear takes the head of a frame. If its store is stale, known is how far that was once.
// Otherwise keep says that known is to be remembered.
func (k *lineageOf) hear(h *head) (known Heard, stale, keep bool) {
	another := k.Store != h.store && k.Store != 0
	// Frames of one session overtake each other, and say nothing by that.
	less := !another && h.session != k.Session && h.opened < k.Sequence
	k.behind = (another || less || h.aware) && !h.settled
	if !h.aware && (another && !h.settled || less) {
		most := k.Heard
		if another {
			most.Sequence = anotherStore
		}
		return most, true, false
	}
	if h.aware && !h.settled { // it would not know any more after a restart
		return k.Heard, false, false
	}
	firstProgress := k.kept <= h.opened+1 && h.sequence > k.kept // see Identity.Told
	keep = !k.met || firstProgress || k.Store != h.store || k.Session != h.session || h.sequence >= k.kept+rememberEvery
	k.met = true
	if k.Store != h.store || k.Session != h.session {
		k.Sequence = 0
	}
	k.Heard = Heard{h.store, max(k.Sequence, h.sequence), h.session}
	if keep {
		k.kept = k.Sequence
	}
	return k.Heard, false, keep
}

// rememberLast keeps how far a store was when its node, or this one, went away.
func (x *Exchange) rememberLast(p *peer) {
	p.mu.Lock()
	last := p.known
	p.known.kept = last.Sequence
	p.mu.Unlock()
	if id := x.lineage.id.Load(); id != nil && last.Sequence > last.kept {
		id.Remember(p.id, last.Heard)
	}
}

// anotherStore is how far a store was if it was another one.
const anotherStore = math.MaxUint64

// note tells another node how far its store, which is behind that, was once.
func (x *Exchange) note(p *peer, store uint64, most Heard) {
	h := head{note: true, store: store, sequence: most.Sequence, session: most.Session}
	b := make([]byte, headBytes)
	h.put(b)
	x.net.Send(p.id, Control, b)
}

// less has members know that their store has less than the node had once.
func (x *Exchange) less(id *Identity, by, sequence uint64) {
	_, opened := id.toldTo(by)
	switch {
	case sequence <= opened || x.lineage.aware.Load():
	case sequence == anotherStore:
		if id.Settled() || x.lineage.aware.Swap(true) {
			return
		}
		x.log.Warn("this node's data directory was replaced; its replicas will not vote until they have caught up", "reported_by", by)
		x.mu.RLock()
		defer x.mu.RUnlock()
		if j := x.members[id.First]; j != nil {
			j.deliver(&raftpb.Message{Type: msgStale.Enum(), To: &x.self})
		}
	default:
		now := time.Now()
		x.lineage.outdated.Store(&now)
		if x.lineage.aware.Swap(true) {
			return
		}
		if id.Outdated != nil {
			id.Outdated(by, sequence)
		}
		x.log.Error("this node's data directory is an old copy; its replicas will not vote until they have caught up", "reported_by", by, "sequence", opened, "was", sequence)
		x.tell(msgStale, x.self)
	}
}

// leaderCheck finds leaders that run on an old copy, or whose log is not the member's. Invariants:
//
//   - No append of the current or a later term reaches raft if it contradicts an applied entry.
//   - Only a clean voter among several ignores a leader. Any other member recreates its log.
type leaderCheck struct {
	*env

	// ownLog: the log was begun when nobody else had a say. If others lead now it is from
	// an old copy, and may have gone on alone since, in terms that they had, too: no term
	// tells which of its entries are theirs.
	ownLog  bool
	foreign reign // it is not listened to, see agrees
	rival   reign // it was told of, see usurps
}

// reign is a leader in its term.
type reign struct{ leader, term uint64 }

func (c *leaderCheck) ignores(msg *raftpb.Message) bool {
	return c.foreign == reign{msg.GetFrom(), msg.GetTerm()}
}

// agrees says whether what a leader sends begins with what this member has applied. If
// not the two would refuse each other's word for ever: the log has to begin anew.
//
// But not that of a clean voter among several. What it has applied they have committed,
// and whom they elect has it: the other one leads from an old copy.
func (c *leaderCheck) agrees(msg *raftpb.Message, unclean bool) bool {
	if kind := msg.GetType(); c.failed != nil || kind != raftpb.MsgApp && kind != raftpb.MsgSnap || msg.GetTerm() < c.node.term {
		return c.failed == nil
	}
	switch {
	case c.ownLog && soleVoter(confOf(c.state), c.conf.ID):
	case msg.GetType() == raftpb.MsgSnap || c.begins(msg):
		return true
	case c.vouches(unclean):
		c.foreign = reign{msg.GetFrom(), msg.GetTerm()}
		c.conf.Logger.Error("ignoring a leader whose log lacks committed entries; check whether it runs on an old copy of its data directory", "log", c.conf.Log.Name(), "leader", msg.GetFrom(), "term", msg.GetTerm())
		return false
	}
	c.node.lead = msg.GetFrom()
	c.failed = fmt.Errorf("%s: entry %d: %w", c.conf.Log.Name(), msg.GetIndex(), ErrElsewhere)
	return false
}

// vouches says that the member is a clean voter among several.
func (c *leaderCheck) vouches(unclean bool) bool {
	conf := confOf(c.state)
	return !unclean && isVoter(conf, c.conf.ID) && len(conf.GetVoters()) > 1 && !c.conf.planted(copyBelieved)
}

// usurps says that msg is of a second leader in the term of the one whom this member
// follows. One of the two has elected itself with an old copy. Their entries have the
// same terms and indexes, so that raft would take those of one for those of the other.
func (c *leaderCheck) usurps(msg *raftpb.Message, unclean bool) bool {
	kind, claim := msg.GetType(), reign{msg.GetFrom(), msg.GetTerm()}
	leads := kind == raftpb.MsgApp || kind == raftpb.MsgHeartbeat || kind == raftpb.MsgSnap
	follows := c.node.lead != raft.None && c.foreign != (reign{c.node.lead, c.node.term})
	if !leads || !follows || claim.term != c.node.term || claim.leader == c.node.lead || !c.vouches(unclean) {
		return false
	}
	if c.rival != claim {
		c.rival = claim
		c.conf.Logger.Error("ignoring a second leader in the same term: one of the two runs on an old copy of its data directory",
			"log", c.conf.Log.Name(), "term", c.node.term, "first", c.node.lead, "second", claim.leader)
	}
	return true
}

// begins says whether the entries of msg, and the one before, are those that this
// member has applied, as far as it has.
func (c *leaderCheck) begins(msg *raftpb.Message) bool {
	same := func(index, term uint64) bool {
		has, err := c.state.Term(index)
		return index > c.node.applied || err != nil || has == term
	}
	return same(msg.GetIndex(), msg.GetLogTerm()) && !slices.ContainsFunc(msg.GetEntries(), func(e *raftpb.Entry) bool { return !same(e.GetIndex(), e.GetTerm()) })
}
