package partition

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/internal/wirebuf"
)

// received is a message of another member. The entries of an append lie in frame, if it is set.
type received struct {
	*raftpb.Message
	frame *wirebuf.Shared
}

// heldFramesMax is twice the appends that a leader has in flight to a follower.
const heldFramesMax = 128

// heldFrames are the frames that a follower's entries lie in. Raft applies an entry only after
// it is stored, as is every earlier write, so nothing refers to its frame from then on.
// A frame that is not held, or is forgotten, is left to the garbage collector.
type heldFrames []heldFrame

type heldFrame struct {
	last  uint64 // index of the last entry
	frame *wirebuf.Shared
}

// hold keeps the frame of an append, unless that repeats applied entries: an idle partition would never release it.
func (h *heldFrames) hold(m received, applied uint64) {
	if last := m.GetIndex() + uint64(len(m.GetEntries())); m.frame != nil && last > applied && len(*h) < heldFramesMax {
		*h = append(*h, heldFrame{last, m.frame})
	}
}

// release returns the frames whose entries are all applied.
func (h *heldFrames) release(applied uint64) {
	*h = slices.DeleteFunc(*h, func(f heldFrame) bool {
		if f.last <= applied {
			f.frame.Release()
		}
		return f.last <= applied
	})
}

// sending forgets all frames if this member has become the leader, whose appends refer to
// entries until the socket has them. So does a rejection: those entries may never be applied.
func (h *heldFrames) sending(messages []*raftpb.Message) {
	if len(*h) > 0 && slices.ContainsFunc(messages, func(m *raftpb.Message) bool { return len(m.GetEntries()) > 0 || m.GetReject() }) {
		*h = nil
	}
}
