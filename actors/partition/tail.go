package partition

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/encoding/wirebuf"
	"github.com/sluicehq/sluice/persistence/record"
)

// tail are the batches of the log that are not known to be committed: where
// they lie, and what their headers say of their producers. Who becomes the
// leader has to know them, whether they have reached the disk or not.
type tail struct {
	list []uncommitted // handed to the store since the log was opened
	end  record.Offset // behind the last batch, committed or not
	last uint64        // index of the last entry
	old  uint64        // index of the last entry that was there when the log was opened
}

// uncommitted is one batch. Of those of producers it holds the header, of
// markers all.
type uncommitted struct {
	index, term uint64
	base        record.Offset
	bytes       uint8
	head        [headMax]byte
}

// headMax is enough for a header, and for a marker.
const headMax = 96

// tailKept bounds the capacity that an empty tail keeps after a burst.
const tailKept = 16

// note takes note of a write that was handed to the store. What it replaces has
// lost.
func (t *tail) note(w *replica.Write, applied uint64) {
	for i := range w.Appends {
		a := &w.Appends[i]
		if a.Index <= t.last {
			t.cut(a.Index)
		}
		t.last, t.end = a.Index, a.Base+record.Offset(a.Count)
		if a.Count == 0 || a.Index <= applied {
			continue
		}
		b := record.Batch(a.Payload)
		t.list = append(t.list, uncommitted{index: a.Index, term: a.Term, base: a.Base + record.Offset(a.Skip)})
		u := &t.list[len(t.list)-1]
		switch {
		case b.ProducerID() < 0:
		case !b.Control():
			u.bytes = uint8(copy(u.head[:], b[:record.HeaderSize]))
		case len(b) <= headMax:
			u.bytes = uint8(copy(u.head[:], b))
		}
	}
}

// cut drops what lies at index and behind.
func (t *tail) cut(index uint64) {
	n := len(t.list)
	for n > 0 && t.list[n-1].index >= index {
		n--
	}
	t.list, t.old = t.list[:n], min(t.old, index-1)
}

// applied drops what is committed.
func (t *tail) applied(index uint64) {
	n := 0
	for n < len(t.list) && t.list[n].index <= index {
		n++
	}
	if n > 0 {
		t.list = t.list[:copy(t.list, t.list[n:])]
	}
	if len(t.list) == 0 && cap(t.list) > tailKept {
		t.list = nil
	}
}

// at is the index of the batch at base that was appended in term; 0: none.
func (t *tail) at(base record.Offset, term uint64) uint64 {
	i, ok := slices.BinarySearchFunc(t.list, base, func(u uncommitted, base record.Offset) int { return int(u.base - base) })
	if !ok || t.list[i].term != term {
		return 0
	}
	return t.list[i].index
}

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
