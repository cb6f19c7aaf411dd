package partition

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

func TestOnlyTheAnswerToACommitNoticeIsDropped(t *testing.T) {
	var f ackFilter
	for _, step := range []struct {
		name                string
		entries             int
		term, index, commit uint64
		reject, dropped     bool
	}{
		{name: "an append", entries: 1, term: 1, index: 9, commit: 4},
		{name: "a commit notice", term: 1, index: 9, commit: 5, dropped: true},
		{name: "a probe", term: 1, index: 9, commit: 5},
		{name: "a repeated append", entries: 1, term: 1, index: 9, commit: 6},
		{name: "a notice in a new term", term: 2, index: 9, commit: 7},
		{name: "a rejected notice", term: 2, index: 9, commit: 8, reject: true},
	} {
		f.received(&raftpb.Message{Type: raftpb.MsgApp.Enum(), Commit: &step.commit, Entries: make([]*raftpb.Entry, step.entries)})
		answer := &raftpb.Message{Type: raftpb.MsgAppResp.Enum(), Term: &step.term, Index: &step.index, Reject: &step.reject}
		if got := f.redundant(answer); got != step.dropped {
			t.Errorf("the answer to %s is dropped: got %v, want %v", step.name, got, step.dropped)
		}
	}
}
