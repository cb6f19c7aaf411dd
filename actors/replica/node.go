package replica

import (
	"context"
	"fmt"
	"log/slog"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// raftNode is raft's machine, and what it has told so far. Invariants:
//
//   - RawNode is nil exactly while the member goes by solo.
//   - term and lead are those of the last Ready, so RawNode may be ahead of them within a turn.
//   - begun, changeAt and uncommitted are of the current leader.
type raftNode struct {
	*raft.RawNode

	id         uint64
	term, lead uint64
	begun      uint64 // index of the first entry of the term, if it is the leader's, or of what it has begun with
	applied    uint64 // what has come out
	newest     uint64 // what raft knows, whether or not it is on disk
	changeAt   uint64 // index of the last change of members that came into the log under this leader
	// uncommitted are the bytes that were proposed in this term and have not come
	// out. Raft's own count would drop a part of a proposal.
	uncommitted int

	prop     raftpb.Message  // a proposal, used again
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
		n.entries[i].Data = nil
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

// stand has a leader that has stepped down be elected again, without waiting for
// the others to miss it.
func (n *raftNode) stand() {
	term := n.BasicStatus().GetTerm()
	_ = n.Step(&raftpb.Message{Type: raftpb.MsgTimeoutNow.Enum(), From: &n.id, To: &n.id, Term: &term})
}

// logger passes on what raft warns of. Its everyday remarks are for nobody.
type logger struct{ log *slog.Logger }

func (logger) Debug(...any)          {}
func (logger) Debugf(string, ...any) {}
func (logger) Info(...any)           {}
func (logger) Infof(string, ...any)  {}

func (l logger) Warning(v ...any)            { l.say(slog.LevelWarn, fmt.Sprint(v...)) }
func (l logger) Warningf(f string, v ...any) { l.say(slog.LevelWarn, fmt.Sprintf(f, v...)) }
func (l logger) Error(v ...any)              { l.say(slog.LevelError, fmt.Sprint(v...)) }
func (l logger) Errorf(f string, v ...any)   { l.say(slog.LevelError, fmt.Sprintf(f, v...)) }

// What raft cannot go on from fails its owner, which starts anew from the disk.
func (logger) Fatal(v ...any)            { panic(fmt.Sprint(v...)) }
func (logger) Fatalf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }
func (logger) Panic(v ...any)            { panic(fmt.Sprint(v...)) }
func (logger) Panicf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }

func (l logger) say(level slog.Level, text string) {
	l.log.Log(context.Background(), level, "raft", "says", text)
}
