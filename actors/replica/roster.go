package replica

import (
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/internal/encoding/wirebuf"
)

// joined is a member's entry in the Exchange. Its functions are called from any goroutine, and must not block.
type joined struct {
	deliver   func(*raftpb.Message)
	pooled    func(*raftpb.Message, *wirebuf.Shared) // see Exchange.JoinPooled
	following atomic.Bool                            // it knows a leader on another node
	phase     uint32                                 // spreads followers over the ticks
}

// fanOutBatch is how many members are woken before the scheduler gets to run them.
const fanOutBatch = 32

// fanOut delivers m, which nobody changes, to all of list. Each delivery wakes an actor.
// Thousands at once would queue ahead of the transport, delay heartbeats and so cause
// elections. Yielding keeps the run queues short.
func fanOut(list []*joined, m *raftpb.Message) {
	for i, j := range list {
		if j.deliver(m); i%fanOutBatch == fanOutBatch-1 {
			runtime.Gosched()
		}
	}
}

const (
	// crowd is from how many awake members on ticks are rationed.
	crowd = 256
	// followerEvery: in a crowd a follower gets one tick in so many, so that a leader on a busy
	// node is not deposed for a late heartbeat. A node that dies is still reported at once.
	followerEvery = 3
	// tickBudget is how long it may take to deliver a tick. For each time that it is exceeded
	// one is skipped, but so few that heartbeats stay within any follower's election timeout.
	tickBudget = 30 * time.Millisecond
	skipMax    = 3
)

// ticker delivers ticks, and slows time down on an overloaded node. Otherwise ticks and
// heartbeats take the CPU that their groups need to become quiescent, and then timeouts
// start elections that take more.
type ticker struct {
	awake      awakeSet
	rounds     atomic.Int64
	skip       atomic.Int64
	crowded    atomic.Bool
	overloaded atomic.Bool
}

func (t *ticker) tick() {
	if t.skip.Add(-1) >= 0 {
		return
	}
	began, list := time.Now(), t.awake.list()
	crowded, round := len(list) > crowd, uint32(t.rounds.Add(1))
	if t.crowded.Store(crowded); crowded {
		list = slices.DeleteFunc(list, func(j *joined) bool { return j.following.Load() && (round+j.phase)%followerEvery != 0 })
	}
	fanOut(list, tick)
	skip := int64(0)
	if crowded {
		skip = min(int64(time.Since(began)/tickBudget), skipMax)
	}
	t.skip.Store(skip)
	t.overloaded.Store(skip > 0)
}

// awakeSet holds the members that need ticks, so that a quiescent one costs nothing.
type awakeSet struct {
	mu      sync.Mutex
	members map[*joined]struct{}
}

func (a *awakeSet) set(j *joined, awake bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case !awake:
		if delete(a.members, j); len(a.members) == 0 {
			a.members = nil // a map keeps its largest size, and iterating it costs as much
		}
	case a.members == nil:
		a.members = map[*joined]struct{}{j: {}}
	default:
		a.members[j] = struct{}{}
	}
}

func (a *awakeSet) has(j *joined) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	_, awake := a.members[j]
	return awake
}

func (a *awakeSet) list() []*joined {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.AppendSeq(make([]*joined, 0, len(a.members)), maps.Keys(a.members))
}

const (
	// probesMax is how many groups may be awake and wait for a peer that has reconnected.
	probesMax = 256
	// probeTicks is for how long such a group counts. Its replica there may never answer.
	probeTicks = 3 * electionTicks
)

// reconnect spreads the news that a peer is reachable again. A member that hears it stays
// awake until its replica on the peer has caught up, and a restarted peer takes seconds to
// open thousands of them. So a member hears it when that replica speaks, or else in its turn,
// probesMax at a time.
type reconnect struct {
	active atomic.Bool // some member is untold or probing

	mu      sync.Mutex // held while delivering: the news must not overtake a later Down
	news    *raftpb.Message
	untold  map[*joined]struct{}
	queue   []*joined       // the untold in their turn, and some that were told meanwhile
	probing map[*joined]int // told and not answered, with the ticks since
}

// begin replaces what was left to tell. Without members it cancels that.
func (r *reconnect) begin(news *raftpb.Message, members []*joined) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.news, r.queue, r.probing = news, members, map[*joined]int{}
	r.untold = make(map[*joined]struct{}, len(members))
	for _, j := range members {
		r.untold[j] = struct{}{}
	}
	r.active.Store(len(members) > 0)
	r.probe()
}

// heard is called before a message of the peer is delivered to j.
func (r *reconnect) heard(j *joined) {
	if !r.active.Load() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tell(j)
	delete(r.probing, j)
}

// tick tells more members in place of those that wait no more.
func (r *reconnect) tick(awake *awakeSet) {
	if !r.active.Load() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for j, ticks := range r.probing {
		// One that has no replica on the peer does not wake up.
		if r.probing[j]++; ticks >= probeTicks || ticks > 0 && !awake.has(j) {
			delete(r.probing, j)
		}
	}
	r.probe()
}

func (r *reconnect) probe() {
	for ; len(r.queue) > 0 && len(r.probing) < probesMax; r.queue = r.queue[1:] {
		if j := r.queue[0]; r.tell(j) {
			r.probing[j] = 0
		}
	}
	if len(r.untold) == 0 {
		r.untold, r.queue, r.probing = nil, nil, nil
		r.active.Store(false)
	}
}

func (r *reconnect) tell(j *joined) (told bool) {
	if _, told = r.untold[j]; told {
		delete(r.untold, j)
		j.deliver(r.news)
	}
	return told
}
