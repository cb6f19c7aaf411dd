package replica

import (
	"context"
	"fmt"
	"log/slog"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// raftNode is etcd's RawNode, and what that has reported so far. Only the owning actor uses it. Invariants:
//
//   - RawNode is nil exactly while Member.solo is set.
//   - term and lead are those of the last Ready, so RawNode may be ahead of them within a turn.
//   - begun, changeAt and uncommitted are of the current leader.
type raftNode struct {
	*raft.RawNode

	id         uint64
	term, lead uint64 // lead is raft.None while no leader is known
	// begun is the index of the first entry that the RawNode has appended as the leader; 0 before that,
	// and on a follower. Until it is committed, the leader may not know the whole committed log.
	begun    uint64
	applied  uint64 // the last index that was put into Output.Committed
	newest   uint64 // the last index in raft's log, which may not be on disk yet
	changeAt uint64 // the index of the last membership change that was appended under this leader; 0: none
	// uncommitted counts the bytes that this leader has proposed and not committed. Raft's own
	// limit applies to each message, and so could drop the second half of one Propose.
	uncommitted int

	// propose reuses these, so that a produced batch costs no allocation of ours.
	prop     raftpb.Message
	entries  []raftpb.Entry  // of prop
	pointers []*raftpb.Entry // to entries
}

func (n *raftNode) leading() bool { return n.lead == n.id }

func (n *raftNode) propose(data [][]byte) error {
	if size := len(data); cap(n.entries) < size {
		n.entries, n.pointers = make([]raftpb.Entry, size), make([]*raftpb.Entry, size)
		for i := range n.entries {
			n.pointers[i] = &n.entries[i]
		}
	}
	for i, b := range data {
		n.entries[i].Data = b
	}
	n.prop.Type, n.prop.From, n.prop.Entries = raftpb.MsgProp.Enum(), &n.id, n.pointers[:len(data)]
	err := n.Step(&n.prop)
	for i := range data {
		n.entries[i].Data = nil // raft has its own copy; an idle group must not keep the request's memory
	}
	return err
}

// stepDown ends the leadership, or a campaign for it, as a message of a later term
// would.
func (n *raftNode) stepDown() { n.stepDownPast(n.term) }

// stepDownPast is stepDown into a term that is also later than term.
func (n *raftNode) stepDownPast(term uint64) {
	_ = n.Step(&raftpb.Message{Type: raftpb.MsgAppResp.Enum(), From: &n.id, To: &n.id, Term: new(max(n.term, term) + 1), Reject: new(true)})
}

// stand has a leader that has stepped down campaign at once, without waiting for the
// followers' election timeouts.
func (n *raftNode) stand() {
	term := n.BasicStatus().GetTerm()
	_ = n.Step(&raftpb.Message{Type: raftpb.MsgTimeoutNow.Enum(), From: &n.id, To: &n.id, Term: &term})
}

// logger passes on raft's warnings and errors, and drops its other messages.
type logger struct{ log *slog.Logger }

func (logger) Debug(...any)          {}
func (logger) Debugf(string, ...any) {}
func (logger) Info(...any)           {}
func (logger) Infof(string, ...any)  {}

func (l logger) Warning(v ...any)            { l.say(slog.LevelWarn, fmt.Sprint(v...)) }
func (l logger) Warningf(f string, v ...any) { l.say(slog.LevelWarn, fmt.Sprintf(f, v...)) }
func (l logger) Error(v ...any)              { l.say(slog.LevelError, fmt.Sprint(v...)) }
func (l logger) Errorf(f string, v ...any)   { l.say(slog.LevelError, fmt.Sprintf(f, v...)) }

// A fatal error of raft panics in the owning actor, which restarts from the disk.
func (logger) Fatal(v ...any)            { panic(fmt.Sprint(v...)) }
func (logger) Fatalf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }
func (logger) Panic(v ...any)            { panic(fmt.Sprint(v...)) }
func (logger) Panicf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }

func (l logger) say(level slog.Level, text string) {
	l.log.Log(context.Background(), level, "raft", "says", text)
}
