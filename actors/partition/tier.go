package partition

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// A tiered partition has two starts. view.start, trim entries and the Raft log know only the local
// one. The log start that clients see is in the tiered.Head, which entries without records replace.
// While the tier is not empty, a leader has head.Start <= view.start <= head.End.

// headProposal is a Head that the leader has proposed, and that is not committed yet.
type headProposal struct {
	head tiered.Head
	done func(tiered.Head, error)
}

// tierHead returns the committed Head.
func (s *shared) tierHead() tiered.Head {
	if h := s.head.Load(); h != nil {
		return *h
	}
	return tiered.Head{}
}

// startOf returns the log start over both tiers.
func (s *shared) startOf(v view) record.Offset {
	if h := s.head.Load(); h != nil && !h.Empty() {
		return min(h.Start, v.hw)
	}
	return v.start
}

// trimState trims state to the local start. It keeps the leader epochs of tiered records.
func (s *shared) trimState(state *partitionlog.State, local record.Offset) {
	state.TrimLocal(local, s.startOf(view{start: local, hw: local}))
}

// applyHead applies a committed entry, and returns the least local start that it allows. A snapshot
// may have brought a later Head already. It is called with stateMu held.
func (s *shared) applyHead(data []byte) record.Offset {
	h := tiered.ParseHead(data)
	if h.After(s.tierHead()) {
		s.head.Store(&h)
		s.trimState(s.state, s.state.Start())
	}
	if h.Resumes() {
		s.state.Trim(h.End) // with the epochs, which are not those of the tiered records
		return h.End
	}
	return h.Start
}

// newestHead is the Head once all proposals are committed.
func (c *core) newestHead() tiered.Head {
	if n := len(c.heads); n > 0 {
		return c.heads[n-1].head
	}
	return c.tierHead()
}

// knowsHead reports that this replica leads, and has applied the entries of all earlier leaders.
func (c *core) knowsHead() bool {
	term, _ := c.member.State().Term(c.applied) // 0 after an error
	return c.view.leading && term == c.term && !c.refillProposed()
}

// tierLeader implements tiered.Log.Confirm, after the quorum has answered.
func (c *core) tierLeader() (tiered.Leader, error) {
	if !c.knowsHead() || c.newestHead().Manifest != c.tierHead().Manifest || c.newestHead().Lineage != c.tierHead().Lineage {
		return tiered.Leader{}, fmt.Errorf("%s: %w", c.id, ErrNotLeader)
	}
	return tiered.Leader{
		Term: uint32(c.term), Head: c.tierHead(), LocalStart: c.view.start, HighWatermark: c.view.hw, Peak: c.meter.peak(),
		HeadMayBeStale: c.headMayBeStale(), Dropped: droppedByRepairs(c.log),
	}, nil
}

// proposeHead implements tiered.Log.Commit.
func (c *core) proposeHead(term uint32, next tiered.Head, done func(tiered.Head, error)) {
	was := c.newestHead()
	// Records may have been deleted during the upload, and must not come back with it.
	next.Term, next.Sequence, next.Start = term, was.Sequence+1, max(next.Start, was.Start)
	local := c.view.start
	for _, t := range c.trims {
		local = max(local, t.to)
	}
	if was.Empty() {
		next.Start = max(next.Start, local)
	}
	// The end moves back to upload records again, which must not have been evicted meanwhile.
	leavesGap := next.Manifest != tiered.FileID{} && next.End < was.End && max(next.Start, next.End) < local
	if leavesGap || uint64(term) != c.term || !c.knowsHead() || c.member.Propose(next.Append(nil)) != nil {
		done(was, fmt.Errorf("%s: %w: %w", c.id, tiered.ErrNotProposed, ErrNotLeader))
		return
	}
	c.heads = append(c.heads, headProposal{next, done})
}

// answerHeads tells those whose proposals are committed.
func (c *core) answerHeads() {
	for len(c.heads) > 0 && !c.heads[0].head.After(c.tierHead()) {
		p := c.heads[0]
		c.heads = c.heads[1:]
		p.done(p.head, nil)
	}
}

// dropHeads answers the proposals whose outcome this replica will not learn as the leader.
func (c *core) dropHeads() {
	all := c.heads
	c.heads = nil
	for _, p := range all {
		p.done(p.head, fmt.Errorf("%s: %w", c.id, ErrNotLeader))
	}
}

// beginAt deletes the records below to, in both tiers. It does not wait for the store.
func (c *core) beginAt(to record.Offset, done func(record.Offset, error)) {
	next := c.newestHead()
	if next.Empty() && c.tierHead().Empty() {
		c.beginLocallyAt(to, done)
		return
	}
	next.Start = to
	c.proposeHead(uint32(c.term), next, func(h tiered.Head, err error) {
		if err != nil {
			h.Start = -1
		}
		done(h.Start, err)
	})
}

// evict frees the local copy of the records below to, as far as they are tiered.
func (c *core) evict(to record.Offset) {
	to = min(to, c.tierHead().End, c.newestHead().End, c.view.hw)
	if to > c.view.start && c.knowsHead() {
		c.beginLocallyAt(to, func(_ record.Offset, err error) {
			period.LocalRetention.FiredIf(err == nil) // else the next check tries again
		})
	}
}

// replayHeads applies the entries that came after the snapshot, and returns the local start.
func (c *core) replayHeads(start record.Offset) (record.Offset, error) {
	for _, e := range c.member.State().RecordlessEntries() {
		if e.Index <= c.applied && mayBeHead(e) {
			data, err := c.log.Read(e, nil)
			if err != nil {
				return start, err
			}
			c.stateMu.Lock()
			start = max(start, c.applyHead(data))
			c.stateMu.Unlock()
		}
	}
	return start, nil
}

// evictLost moves the local start past the tiered records that a repair has dropped. Readers would
// otherwise skip them, although the tier has them.
func (c *core) evictLost(start record.Offset) (record.Offset, error) {
	head := c.tierHead()
	if head.Empty() {
		return start, nil
	}
	next, err := c.log.LostBelow(head.End)
	return max(start, next), err
}

// evictSkipped is evictLost for the gap after an unclean election, and returns the least local start.
// If the tier ends within that gap, it has records that every replica has lost.
func (c *core) evictSkipped(gap record.Batch) record.Offset {
	head := c.tierHead()
	if head.Empty() || head.End <= max(gap.BaseOffset(), c.view.start) || head.End > gap.LastOffset() {
		return 0
	}
	if c.leads && !c.member.Alone() {
		// Followers may have an older Head. If this fails, each evicts as far as its own says.
		_ = c.member.Propose(c.newestHead().Append(nil), appendTrim(head.End))
	}
	return head.End
}

func mayBeHead(e persistence.Entry) bool {
	return e.Bytes == tiered.HeadBytes && raftpb.EntryType(e.Type) == raftpb.EntryNormal
}

// hasHead reports whether w stores a Head entry.
func hasHead(w *replica.Write) bool {
	for i := range w.Appends {
		if a := &w.Appends[i]; a.Count == 0 && tiered.IsHead(a.Payload) {
			return true
		}
	}
	return false
}

// headPrefix is what precedes the state in a snapshot: nothing, unless the partition is tiered.
func headPrefix(h *tiered.Head) []byte {
	if h == nil {
		return nil
	}
	b := h.Append(nil)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, segment.Table))
}

// decodeSnapshot returns the state of a snapshot, and makes its Head the current one.
func (s *shared) decodeSnapshot(b []byte) (*partitionlog.State, error) {
	var head *tiered.Head
	if size := tiered.HeadBytes + crc32.Size; len(b) >= size && b[0] == tiered.HeadKind {
		head = new(tiered.ParseHead(b[:tiered.HeadBytes]))
		if !slices.Equal(b[:size], headPrefix(head)) {
			return nil, fmt.Errorf("%w: checksum mismatch in the tier's state", partitionlog.ErrSnapshot)
		}
		b = b[size:]
	}
	s.head.Store(head)
	return partitionlog.Decode(b)
}

// emptyState is decodeSnapshot for a log without a snapshot.
func (s *shared) emptyState() *partitionlog.State {
	s.head.Store(nil)
	return partitionlog.New()
}

// seed makes a new log continue a tier that an earlier release has restored. Every founder does the same, as if all had
// installed one snapshot; a replica that comes later gets it from the leader.
func (p *part) seed(log *persistence.Log) error {
	h := p.Restored
	if h.Term == 0 || p.Unclean || log.LastEntry().Index > 0 {
		return nil
	}
	if _, unclean, err := log.Get(persistence.UncleanKey(log)); unclean || err != nil {
		return err
	}
	k := kept{generations: map[byte]uint32{}, chunks: map[byte]uint16{}}
	w := k.writes(log, persistence.KeySnapshot, partitionlog.New().Append(headPrefix(&h)))[0]
	w.Appends = []persistence.Append{{Log: log, Index: 1, Term: uint64(h.Term), Base: h.End, Anew: true}}
	w.Trims, w.Each, w.Strict = []persistence.Trim{{Log: log, To: h.End}}, true, true
	return p.Store.Do(w)
}
