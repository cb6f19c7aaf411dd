package balance

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/planner"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	// activeMax bounds all moves in progress, with leader changes and stuck ones.
	activeMax = 128
	// electionTimeout is how long a move waits for its new leader.
	electionTimeout = 30 * time.Second
	// stuckAfter is how long a move that cannot advance keeps others from starting. It outlasts an election.
	stuckAfter = 10 * time.Second
	// retriesMax is how often a job plans again because of failed moves or a lack of space.
	retriesMax = 5
)

// job is the stored state of a balance. A move is stored in Active before it is started, and each
// step reads its phase off the metadata. So any node can continue, and a repeated step does no harm.
type job struct {
	admin.BalanceProgress
	// Nodes take part. No move starts while one of them is unavailable.
	Nodes  []int32 `json:"nodes,omitempty"`
	Active []move  `json:"active,omitempty"`
	// Next is the first move of queue that has not been active.
	Next int `json:"next,omitempty"`
	// Replan asks for another plan when this one is done.
	Replan bool `json:"replan,omitempty"`
	// Failure is why this plan is not enough. That takes one of the retries.
	Failure    string `json:"failure,omitempty"`
	Retries    int    `json:"retries,omitempty"`
	Cancelling bool   `json:"cancelling,omitempty"`
	// DisksDue asks for a plan of DiskMoves when all else is done.
	DisksDue  bool               `json:"disksDue,omitempty"`
	DiskMoves []planner.DiskMove `json:"diskMoves,omitempty"`

	// queue is stored apart, since it is large and changes only with a new plan.
	queue []move
}

// The phases of a move.
const (
	pending  = ""
	copying  = "copying"
	electing = "electing"
)

type move struct {
	planner.PlannedMove
	TopicID controller.TopicID `json:"topicId"`
	Phase   string             `json:"phase,omitempty"`
	// Deadline is that of the election.
	Deadline   time.Time `json:"deadline,omitzero"`
	StuckSince time.Time `json:"stuckSince,omitzero"`
}

func (m move) key() partitionKey { return partitionKey{m.TopicID, m.Partition} }
func (m move) String() string    { return fmt.Sprintf("%s-%d", m.Topic, m.Partition) }
func (m move) copies() bool      { return m.NewReplicas() > 0 && m.Phase != electing }

// adopt makes p the plan of a job that is idle.
func (j *job) adopt(p plan) {
	if j.Failure != "" {
		j.Retries++
	}
	if j.DisksDue && !j.Replan && j.Failure == "" {
		j.adoptDiskMoves(p.DiskMoves)
		return
	}
	j.Warnings = p.Warnings
	hasWork := len(p.moves)+len(p.DiskMoves) > 0 || p.provisional
	switch {
	case !hasWork && p.shortfall() != "":
		j.end(admin.BalanceIncomplete, p.shortfall())
	case !hasWork:
		j.end(admin.BalanceDone, "")
	case j.Retries > retriesMax:
		j.end(admin.BalanceIncomplete, j.Failure)
	default:
		j.adoptMoves(p)
	}
}

func (j *job) adoptMoves(p plan) {
	j.queue, j.Next = storable(p.moves), 0
	j.Replan = p.provisional || len(j.queue) < len(p.moves)
	j.Failure = ""
	if !j.Replan {
		j.Failure = p.shortfall() // the moves may free the space, or a node may return meanwhile
	}
	j.DisksDue = p.severalDisks
	j.Planned = j.Moved + len(p.moves) + len(p.DiskMoves)
	j.PlannedBytes = j.CopiedBytes + p.CopyBytes
	j.Nodes = nil
	for _, n := range p.Nodes {
		j.Nodes = append(j.Nodes, n.Number)
	}
	if len(p.moves) == 0 {
		j.adoptDiskMoves(p.DiskMoves)
	}
}

func (j *job) end(state, reason string) {
	*j = job{BalanceProgress: j.BalanceProgress}
	j.State, j.Reason = state, reason
}

func (j *job) idle() bool { return len(j.Active)+len(j.DiskMoves) == 0 && j.Next >= len(j.queue) }

// rejoin is a start while the job runs. Nodes may have come or gone since its plan.
func (j *job) rejoin(options admin.BalanceOptions, v view) {
	j.Options = optionsOr(options, j.Options)
	j.Replan = true
	if j.awaitedNode(v) != "" {
		j.Next = len(j.queue)
		j.Nodes, j.DiskMoves = nil, nil
	}
}

func (j *job) awaitedNode(v view) string {
	for _, node := range j.Nodes {
		if why := v.unavailable[node]; why != "" {
			return why + "; to go on without it, run sluice cluster balance again"
		}
	}
	return ""
}

// step follows the active moves and adds the next ones. It reports whether the job needs a new plan.
func (j *job) step(v view, now time.Time) (needsPlan bool) {
	active := j.Active
	j.Active = nil
	for _, m := range active {
		j.follow(m, v, now)
	}
	if j.Cancelling {
		if len(j.Active) == 0 {
			j.end(admin.BalanceCancelled, j.Reason)
		}
		return false
	}
	j.Reason = j.awaitedNode(v)
	for j.Reason == "" && j.Next < len(j.queue) && j.admits(j.queue[j.Next], v, now) {
		j.follow(j.queue[j.Next], v, now)
		j.Next++
	}
	if j.idle() && !j.DisksDue && !j.Replan && j.Failure == "" {
		j.end(admin.BalanceDone, "")
		return false
	}
	return j.idle() && j.Reason == ""
}

// follow adds m to Active, unless it has ended.
func (j *job) follow(m move, v view, now time.Time) {
	p, exists := v.partition(m.key())
	arrived := p.target == nil && slices.Equal(p.replicas, m.To)
	atOrigin := slices.Equal(p.replicas, m.From) && (p.target == nil || slices.Equal(p.target, m.From))
	switch {
	case !exists:
		j.fail(m, "its topic was deleted")
	case arrived:
		j.awaitLeader(m, p, now)
	case slices.Equal(p.target, m.To):
		m.Phase = copying
		m.StuckSince = cmp.Or(m.StuckSince, now)
		if !v.stuck(p) {
			m.StuckSince = time.Time{}
		}
		j.Active = append(j.Active, m)
	case j.Cancelling:
	case m.Phase == pending && v.lacksSpace(partitionState{replicas: m.From, target: m.To}):
		j.fail(m, "the disk of its new node is full")
	case m.Phase == pending && p.offline:
		j.fail(m, "one of its replicas is offline")
	case atOrigin && m.Phase == pending:
		j.Active = append(j.Active, m)
	case atOrigin && m.Phase == copying: // a new plan would only start it again
		j.Cancelling = true
		j.Reason = fmt.Sprintf("the move of %s was cancelled", m)
	default:
		j.fail(m, "it was reassigned meanwhile")
	}
}

func (j *job) awaitLeader(m move, p partitionState, now time.Time) {
	if m.Phase != electing {
		m.Phase, m.Deadline = electing, now.Add(electionTimeout)
		j.CopiedBytes += m.Bytes
	}
	switch {
	case p.leader == m.To[0] || j.Cancelling:
		j.Moved++
	case now.After(m.Deadline):
		j.fail(m, fmt.Sprintf("node %d has not become its leader; see sluice cluster health", brokerid.Of(m.To[0])))
	default:
		j.Active = append(j.Active, m)
	}
}

// fail gives a move up, and leaves its partition to the next plan.
func (j *job) fail(m move, why string) {
	j.Active = slices.DeleteFunc(j.Active, func(other move) bool { return other.key() == m.key() })
	j.Failure = fmt.Sprintf("%s: %s", m, why)
}

// admits reports whether next may start. Under a throttle, the writes to the moving partitions
// must leave half of it for their backlog, or else they move one at a time.
func (j *job) admits(next move, v view, now time.Time) bool {
	if len(j.Active) >= activeMax || !next.copies() {
		return len(j.Active) < activeMax
	}
	copies, writeRate := 0, next.WriteBytesPerSecond
	for _, m := range j.Active {
		if m.copies() && (m.StuckSince.IsZero() || now.Sub(m.StuckSince) < stuckAfter) {
			copies++
			writeRate += m.WriteBytesPerSecond
		}
	}
	throttle := j.throttle(v)
	return copies == 0 || copies < j.Options.MaxMoves && (throttle == 0 || writeRate <= throttle/2)
}

func (j *job) throttle(v view) int64 { return *cmp.Or(j.Options.ThrottleBytesPerSecond, &v.throttle) }

func (j *job) status(v view) admin.BalanceStatus {
	s := admin.BalanceStatus{BalanceProgress: j.BalanceProgress, ThrottleBytesPerSecond: j.throttle(v)}
	for _, m := range j.Active {
		if m.copies() {
			s.Copying = append(s.Copying, m.PlannedMove)
		}
	}
	return s
}

// diskMovesMax is how many moves between disks a job stores. The rest is planned again later.
const diskMovesMax = 100

// adoptDiskMoves begins the last stage of a job, when no replica has to change nodes any more.
func (j *job) adoptDiskMoves(moves []planner.DiskMove) {
	j.DiskMoves = slices.Clone(moves[:min(len(moves), diskMovesMax)])
	j.DisksDue = len(moves) > diskMovesMax
	j.Planned = j.Moved + len(moves)
	j.PlannedBytes = j.CopiedBytes
	for _, m := range moves {
		j.PlannedBytes += m.Bytes
	}
}

// activeDiskMoves are the first move of each node, up to MaxMoves. A job that waits has none.
func (j *job) activeDiskMoves() (active []planner.DiskMove) {
	if j.Reason != "" {
		return nil
	}
	for _, m := range j.DiskMoves {
		if len(active) < j.Options.MaxMoves && !slices.ContainsFunc(active, func(other planner.DiskMove) bool { return other.Node == m.Node }) {
			active = append(active, m)
		}
	}
	return active
}

func (j *job) endDiskMove(m planner.DiskMove, refusal string) {
	j.DiskMoves = slices.DeleteFunc(j.DiskMoves, func(other planner.DiskMove) bool { return other == m })
	if refusal != "" {
		j.Failure = fmt.Sprintf("%s-%d on node %d: %s", m.Topic, m.Partition, brokerid.Of(m.Node), refusal)
		return
	}
	j.Moved++
	j.CopiedBytes += m.Bytes
}
