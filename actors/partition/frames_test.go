package partition

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/internal/encoding/wirebuf"
)

func TestAFrameIsHeldUntilItsLastEntryIsAppliedOrSentOn(t *testing.T) {
	var held heldFrames
	twoAfter := func(index uint64) received {
		return received{&raftpb.Message{Index: &index, Entries: make([]*raftpb.Entry, 2)}, wirebuf.Share(nil)}
	}
	want := func(when string, n int) {
		t.Helper()
		if len(held) != n {
			t.Errorf("%s: %d frames are held, want %d", when, len(held), n)
		}
	}
	held.hold(twoAfter(0), 2)
	want("after a repeated append", 0)
	held.hold(twoAfter(2), 2)
	held.hold(twoAfter(4), 2)
	held.release(5)
	held.sending([]*raftpb.Message{{}})
	want("with the second half applied", 1)
	held.sending([]*raftpb.Message{twoAfter(4).Message})
	want("as the leader", 0)
}
