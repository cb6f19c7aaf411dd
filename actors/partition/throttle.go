package partition

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
)

// Throttle limits what a node's leaders send to followers that are not in sync. Its methods must not block.
type Throttle interface {
	// Allows says whether a limit applies to the follower, and whether it may get another
	// message after pendingBytes that Sent has not been told of yet.
	Allows(id ID, follower uint64, pendingBytes int) (limited, allowed bool)
	// Sent charges bytes to the limits that apply.
	Sent(id ID, follower uint64, bytes int)
}

const (
	// grantBytes is what a message is taken to hold until it is sent.
	grantBytes = 256 << 10
	// presumedMs is how long a new leader, which knows nothing of its followers yet,
	// presumes that they are still in sync.
	presumedMs = 2000
)

// throttling is what a replica remembers for its Throttle.
type throttling struct {
	Throttle       // nil: there is none
	granted  int   // messages that were allowed and are not sent yet
	ledAt    int64 // when this leadership began, by core.now
	// formerISR is that of this node's last leadership; nil if another node has led since.
	formerISR []uint64
}

// leaderChanges is called before c takes note of another leader or term.
func (c *core) leaderChanges(lead uint64) {
	t := &c.throttle
	if c.leads && c.now-t.ledAt >= presumedMs {
		t.formerISR = c.status.Load().isr()
	}
	if lead != 0 && lead != c.node {
		t.formerISR = nil
	}
	t.ledAt = c.now
}

// mayThrottle says that follower is not in sync, and that producers do not wait for it.
func (c *core) mayThrottle(follower uint64) bool {
	t, s := &c.throttle, c.status.Load()
	if t.Throttle == nil || s.inSync(follower) {
		return false
	}
	if !slices.Contains(s.Voters, follower) && !slices.Contains(s.Outgoing, follower) {
		return true
	}
	if c.now-t.ledAt < presumedMs && (t.formerISR == nil || slices.Contains(t.formerISR, follower)) {
		return false
	}
	enough := func(voters []uint64, least int) bool {
		for _, v := range voters {
			if s.inSync(v) {
				least--
			}
		}
		return least <= 0
	}
	return enough(s.Voters, max(len(s.Voters)/2+1, c.minISR())) && (!s.Joint() || enough(s.Outgoing, len(s.Outgoing)/2+1))
}

// throttled says that a limit applies to what follower is sent.
func (c *core) throttled(follower uint64) (limited bool) {
	if c.mayThrottle(follower) {
		limited, _ = c.throttle.Allows(c.id, follower, 0)
	}
	return limited
}

// holdsBack says that follower gets no more of its backlog for now. Raft asks again with the
// follower's next acknowledgement or heartbeat.
func (c *core) holdsBack(follower uint64) bool {
	if !c.mayThrottle(follower) {
		return false
	}
	limited, allowed := c.throttle.Allows(c.id, follower, c.throttle.granted*grantBytes)
	if limited && allowed {
		c.throttle.granted++
	}
	return !allowed
}

// charge tells the throttle of the messages that are about to be sent.
func (c *core) charge(messages []*raftpb.Message) {
	c.throttle.granted = 0
	for _, m := range messages {
		if m.GetType() == raftpb.MsgApp && len(m.GetEntries()) > 0 && c.mayThrottle(m.GetTo()) {
			c.throttle.Sent(c.id, m.GetTo(), replica.DataBytes(m.GetEntries()))
		}
	}
}
