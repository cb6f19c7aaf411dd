package replica

import (
	"encoding/binary"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/internal/encoding/wirebuf"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	controlMax = 16 << 20 // bytes that wait in a lane; what is more is dropped
	bulkMax    = 64 << 20
	chunkMax   = 256 << 10 // a frame takes no more messages then
	bulkChunk  = 16 << 10  // the least room of a frame
	ctlChunk   = 2 << 10
)

// Exchange is where the members of a node meet those of others: it collects what
// they send, per node, into few frames, and hands to them what comes in. It is
// safe for all goroutines.
type Exchange struct {
	self    uint64
	net     Network
	log     *slog.Logger
	session uint64 // of this exchange, as others remember it

	mu      sync.RWMutex
	members map[Group]*joined
	peers   map[uint64]*peer
	closed  bool
	pumps   sync.WaitGroup
	stop    chan struct{}
	ticks   atomic.Int64
	ticker  ticker

	// linkMu orders what members are told of peers that come and go. It is taken before mu.
	linkMu sync.Mutex
	down   map[uint64]bool // by peer; empty until Up or Down is called

	lineage lineage
	figures struct {
		frames, messages, dropped, refused, stale atomic.Int64
	}
}

// Figures are what an exchange has counted.
type Figures struct {
	Frames, Messages int64 // sent
	Dropped          int64 // messages, because too much waited already
	Refused          int64 // frames that were not of this format
	Stale            int64 // frames of stores that are old copies
}

// NewExchange makes the exchange of node self.
func NewExchange(self uint64, n Network, log *slog.Logger) *Exchange {
	if log == nil {
		log = slog.Default()
	}
	return &Exchange{
		self: self, net: n, log: log, session: rand.Uint64() | 1,
		members: map[Group]*joined{}, peers: map[uint64]*peer{}, down: map[uint64]bool{}, stop: make(chan struct{}),
	}
}

// Close ends what the exchange does by itself. What waits is not sent any more.
func (x *Exchange) Close() {
	x.mu.Lock()
	if !x.closed {
		x.closed = true
		close(x.stop)
	}
	x.mu.Unlock()
	x.pumps.Wait()
	x.mu.RLock()
	defer x.mu.RUnlock()
	for _, p := range x.peers {
		x.rememberLast(p)
	}
}

// Figures are what the exchange has counted.
func (x *Exchange) Figures() Figures {
	f := &x.figures
	return Figures{f.frames.Load(), f.messages.Load(), f.dropped.Load(), f.refused.Load(), f.stale.Load()}
}

// Join has messages for this node's member of g delivered, which must not block.
// What is for a group that nobody has joined is dropped: raft repeats it.
func (x *Exchange) Join(g Group, deliver func(*raftpb.Message)) (leave func()) {
	return x.JoinPooled(g, deliver, func(m *raftpb.Message, _ *wirebuf.Shared) { deliver(m) })
}

// JoinPooled is Join, but appends with entries go to pooled, with a reference to their frame.
func (x *Exchange) JoinPooled(g Group, deliver func(*raftpb.Message), pooled func(*raftpb.Message, *wirebuf.Shared)) (leave func()) {
	j := &joined{deliver: deliver, pooled: pooled, phase: rand.Uint32N(followerEvery)}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.ticker.awake.set(x.members[g], false)
	x.members[g] = j
	x.ticker.awake.set(j, true)
	if x.missed(g) {
		deliver(&raftpb.Message{Type: msgStale.Enum(), To: &x.self})
	}
	return func() {
		x.mu.Lock()
		defer x.mu.Unlock()
		if x.members[g] == j {
			delete(x.members, g)
			x.ticker.awake.set(j, false)
		}
	}
}

// Tick delivers a tick to each member that does not rest. A tick is a tenth of
// the time after which a leader is missed. One that has not come to it before
// the next may take both for one.
func (x *Exchange) Tick() {
	x.ticker.tick()
	nod := x.ticks.Add(1)%nodTicks == 0
	x.mu.RLock()
	defer x.mu.RUnlock()
	for _, p := range x.peers {
		if p.reconnect.tick(&x.ticker.awake); nod {
			p.nod()
		}
	}
}

// Crowded is for Config.Crowded; x may be nil.
func (x *Exchange) Crowded() bool { return x != nil && x.ticker.crowded.Load() }

// Overloaded says that the node cannot keep up with the members that are awake.
func (x *Exchange) Overloaded() bool { return x.ticker.overloaded.Load() }

// nodTicks is how often others hear of this node's store, whether or not a member has
// something to say: they may be the only ones who know that it is an old copy.
const nodTicks = 10

var tick = &raftpb.Message{Type: msgTick.Enum()}

// IsTick says whether m is a tick, of which an owner that has not come to the
// last one may take two for one.
func IsTick(m *raftpb.Message) bool { return m.GetType() == msgTick }

// Rest says whether the member of g is to get no ticks: told by its owner when
// Member.Quiet has changed.
func (x *Exchange) Rest(g Group, resting bool) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	if j := x.members[g]; j != nil {
		x.ticker.awake.set(j, !resting)
	}
}

// Follows says whether the member of g knows a leader on another node.
func (x *Exchange) Follows(g Group, following bool) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	if j := x.members[g]; j != nil {
		j.following.Store(following)
	}
}

// Send takes messages of a member of g for others. They may be changed when it
// returns.
func (x *Exchange) Send(g Group, msgs []*raftpb.Message) { x.send(g, msgs, false) }

// SendNoCopy is Send for messages whose entries' data is never changed or reused. That holds for
// proposals because Raft copies them.
func (x *Exchange) SendNoCopy(g Group, msgs []*raftpb.Message) { x.send(g, msgs, true) }

func (x *Exchange) send(g Group, msgs []*raftpb.Message, splice bool) {
	var p *peer
	for i, m := range msgs {
		if superseded(m, msgs[i+1:]) {
			continue
		}
		if p == nil || p.id != m.GetTo() {
			if p = x.peer(m.GetTo()); p == nil {
				return
			}
			if !p.linked.Load() {
				x.neverSeen(p)
			}
		}
		if p.put(g, m, splice) {
			x.figures.messages.Add(1)
		} else {
			x.figures.dropped.Add(1)
		}
	}
}

// superseded says whether the next message to the same member tells all that m does. Raft
// answers each append and tells of each commit, however many of them a turn has brought.
func superseded(m *raftpb.Message, behind []*raftpb.Message) bool {
	notice := m.GetType() == raftpb.MsgApp && len(m.GetEntries()) == 0
	if !notice && m.GetType() != raftpb.MsgAppResp || m.GetReject() {
		return false
	}
	for _, next := range behind {
		if next.GetTo() == m.GetTo() {
			return next.GetType() == m.GetType() && next.GetTerm() == m.GetTerm() && !next.GetReject() && next.GetIndex() >= m.GetIndex()
		}
	}
	return false
}

// Receive takes a frame from another node, which belongs to the exchange from
// now on.
func (x *Exchange) Receive(from uint64, frame []byte) {
	h, b, err := readHead(frame)
	if err != nil {
		x.refuse(from, err)
		return
	}
	p := x.peer(from)
	if p == nil {
		return
	}
	if !x.trace(p, &h) {
		x.figures.stale.Add(1)
		return
	}
	if h.fragment {
		b, err = p.reassembly.add(b)
		record.PutBuffer(frame)
		if err != nil {
			x.refuse(from, err)
		}
		if b == nil {
			return
		}
		frame = b
	}
	shared := wirebuf.Share(frame)
	defer shared.Release()
	for len(b) > 0 {
		g, m, rest, err := readMessage(from, x.self, b)
		if err != nil {
			x.refuse(from, err)
			return
		}
		b = rest
		x.mu.RLock()
		j := x.members[g]
		x.mu.RUnlock()
		if j == nil {
			continue
		}
		p.reconnect.heard(j)
		switch {
		case m.GetType() == raftpb.MsgApp && len(m.GetEntries()) > 0:
			j.pooled(m, shared.Retain())
		case len(m.GetEntries())+len(m.GetContext()) > 0:
			shared.Retain() // nobody tells when these bytes are unused
			fallthrough
		default:
			j.deliver(m)
		}
	}
}

func (x *Exchange) refuse(from uint64, err error) {
	if n := x.figures.refused.Add(1); n&(n-1) == 0 { // seldom, however many they are
		x.log.Warn("rejected a replication frame from a peer", "node", from, "refused", n, "err", err)
	}
}

// Room says that the network has room for bulk to node id again.
func (x *Exchange) Room(id uint64) {
	if p := x.peer(id); p != nil {
		p.room()
		p.signal()
	}
}

// Down tells the members that node id cannot be reached.
func (x *Exchange) Down(id uint64) { x.link(id, false) }

// Up tells the members that node id can be reached; many are told over time, see reconnect.
func (x *Exchange) Up(id uint64) { x.link(id, true) }

func (x *Exchange) link(id uint64, up bool) {
	p := x.peer(id)
	if p == nil {
		return
	}
	x.linkMu.Lock()
	defer x.linkMu.Unlock()
	x.down[id] = !up
	p.linked.Store(true)
	p.forget(up)
	if up {
		p.reconnect.begin(x.notice(msgReachable, id), x.everyone())
		return
	}
	x.rememberLast(p)
	p.reconnect.begin(nil, nil)
	x.tell(raftpb.MsgUnreachable, id)
}

// neverSeen takes a peer for down that has not been up since this node started, while others
// have. No Down comes for it, and its groups would wait for it and never become quiescent.
func (x *Exchange) neverSeen(p *peer) {
	x.linkMu.Lock()
	defer x.linkMu.Unlock()
	if len(x.down) > 0 && !p.linked.Swap(true) {
		x.down[p.id] = true
		x.tell(raftpb.MsgUnreachable, p.id)
	}
}

// Remind tells the member of g which nodes are down. Its owner calls it when it has joined, and
// when it has opened the member again.
func (x *Exchange) Remind(g Group) {
	x.linkMu.Lock()
	defer x.linkMu.Unlock()
	x.mu.RLock()
	j := x.members[g]
	x.mu.RUnlock()
	for id, down := range x.down {
		if down && j != nil {
			j.deliver(x.notice(raftpb.MsgUnreachable, id))
		}
	}
}

func (x *Exchange) tell(kind raftpb.MessageType, from uint64) {
	fanOut(x.everyone(), x.notice(kind, from))
}

func (x *Exchange) notice(kind raftpb.MessageType, from uint64) *raftpb.Message {
	return &raftpb.Message{Type: &kind, From: &from, To: &x.self}
}

// everyone lists the members, beginning with the one that all others depend on.
func (x *Exchange) everyone() []*joined {
	id := x.lineage.id.Load()
	x.mu.RLock()
	defer x.mu.RUnlock()
	all := make([]*joined, 0, len(x.members))
	for g, j := range x.members {
		if all = append(all, j); id != nil && g == id.First {
			all[0], all[len(all)-1] = j, all[0]
		}
	}
	return all
}

// peer is the other node with id; nil once the exchange is closed.
func (x *Exchange) peer(id uint64) *peer {
	x.mu.RLock()
	p, closed := x.peers[id], x.closed
	x.mu.RUnlock()
	if p != nil || closed {
		return p
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if p = x.peers[id]; p == nil && !x.closed {
		p = &peer{x: x, id: id, wake: make(chan struct{}, 1)}
		x.peers[id] = p
		x.pumps.Go(func() { task.Retry(x.stop, task.Logged(x.log, "Raft message sender"), p.pump) })
	}
	return p
}

// hash of a store's id, as it is in heads.
func short(id [16]byte) uint64 {
	return binary.BigEndian.Uint64(id[:8]) ^ binary.BigEndian.Uint64(id[8:])
}
