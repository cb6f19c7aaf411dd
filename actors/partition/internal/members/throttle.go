package members

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/partition/internal/view"
	"github.com/sluicehq/sluice/actors/replica"
)

// Throttle limits what a node's leaders send to followers that are not in sync. Its methods must not block.
type Throttle interface {
	// Allows says whether a limit applies to the follower, and whether it may get another
	// message after pendingBytes that Sent has not been told of yet.
	Allows(id view.ID, follower uint64, pendingBytes int) (limited, allowed bool)
	// Sent charges bytes to the limits that apply.
	Sent(id view.ID, follower uint64, bytes int)
}

const (
	// grantBytes is what a message is taken to hold until it is sent.
	grantBytes = 256 << 10
	// presumedMs is how long a new leader, which knows nothing of its followers yet,
	// presumes that they are still in sync.
	presumedMs = 2000
)

// Throttler applies a Throttle to one replica. It never holds back a follower that producers wait for.
type Throttler struct {
	View     *view.View
	ISR      *Tracker
	Throttle Throttle // nil: there is none

	granted int   // messages that were allowed and are not sent yet
	ledAt   int64 // when this leadership began, by View.Now
	// formerISR is that of this node's last leadership; nil if another node has led since.
	formerISR []uint64
}

// LeaderChanges is called before the View takes note of another leader or term.
func (t *Throttler) LeaderChanges(lead uint64) {
	if t.View.Leads && t.View.Now-t.ledAt >= presumedMs {
		t.formerISR = ISR(t.ISR.Status.Load())
	}
	if lead != 0 && lead != t.View.Node {
		t.formerISR = nil
	}
	t.ledAt = t.View.Now
}

// mayThrottle says that follower is not in sync, and that producers do not wait for it.
func (t *Throttler) mayThrottle(follower uint64) bool {
	s := t.ISR.Status.Load()
	if t.Throttle == nil || InSync(s, follower) {
		return false
	}
	if !slices.Contains(s.Voters, follower) && !slices.Contains(s.Outgoing, follower) {
		return true
	}
	if t.View.Now-t.ledAt < presumedMs && (t.formerISR == nil || slices.Contains(t.formerISR, follower)) {
		return false
	}
	enough := func(voters []uint64, least int) bool {
		for _, v := range voters {
			if InSync(s, v) {
				least--
			}
		}
		return least <= 0
	}
	return enough(s.Voters, max(len(s.Voters)/2+1, t.ISR.MinISR())) && (!s.Joint() || enough(s.Outgoing, len(s.Outgoing)/2+1))
}

// throttled says that a limit applies to what follower is sent.
func (t *Throttler) throttled(follower uint64) (limited bool) {
	if t.mayThrottle(follower) {
		limited, _ = t.Throttle.Allows(t.View.ID, follower, 0)
	}
	return limited
}

// HoldsBack says that follower gets no more of its backlog for now. Raft asks again with the
// follower's next acknowledgement or heartbeat.
func (t *Throttler) HoldsBack(follower uint64) bool {
	if !t.mayThrottle(follower) {
		return false
	}
	limited, allowed := t.Throttle.Allows(t.View.ID, follower, t.granted*grantBytes)
	if limited && allowed {
		t.granted++
	}
	return !allowed
}

// Charge tells the throttle of the messages that are about to be sent.
func (t *Throttler) Charge(messages []*raftpb.Message) {
	t.granted = 0
	for _, m := range messages {
		if m.GetType() == raftpb.MsgApp && len(m.GetEntries()) > 0 && t.mayThrottle(m.GetTo()) {
			t.Throttle.Sent(t.View.ID, m.GetTo(), replica.DataBytes(m.GetEntries()))
		}
	}
}
