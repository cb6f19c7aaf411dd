package tierstate

import (
	"fmt"

	"github.com/sluicehq/sluice/actors/internal/producers"
	"github.com/sluicehq/sluice/actors/partition/internal/mirror"
	"github.com/sluicehq/sluice/actors/partition/internal/retention"
	"github.com/sluicehq/sluice/actors/partition/internal/view"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/raftstate"
	"github.com/sluicehq/sluice/persistence/record"
)

// Log is what Heads read of the replica's log.
type Log interface {
	raftstate.Log
	Repaired(yield func(first, next record.Offset) bool)
	LostBelow(to record.Offset) (record.Offset, error)
	Entries(from record.Offset, fn func(persistence.Entry) bool) error
}

// Heads changes the State by the entries of the log, and proposes new ones. A restart of the actor replaces it.
//
//   - A leader proposes a new Head only when it has applied the entries of all earlier leaders.
//   - A new Head brings no deleted record back, and leaves no gap between the tier and the local log.
//   - Only records that both the committed and the newest Head cover are evicted.
type Heads struct {
	View      *view.View
	Raft      retention.Raft
	TermOf    func(index uint64) (uint64, error) // of an entry
	Log       Log
	State     *State
	Trims     *retention.Trims
	Producers *producers.Table

	heads      []headProposal
	hasRecords bool   // false: not known; see startsOver
	gapTerm    uint32 // the electionTerm of the last committed batch
	repairLoss persistence.RepairLoss
	refillTerm uint64 // in which this replica began a refill
}

// headProposal is a Head that the leader has proposed, and that is not committed yet.
type headProposal struct {
	head tierstore.Head
	done func(tierstore.Head, error)
}

// Waiting is the number of proposals that are not answered.
func (h *Heads) Waiting() int { return len(h.heads) }

// newestHead is the Head once all proposals are committed.
func (h *Heads) newestHead() tierstore.Head {
	if n := len(h.heads); n > 0 {
		return h.heads[n-1].head
	}
	return h.State.Head()
}

// knowsHead reports that this replica leads, and has applied the entries of all earlier leaders.
func (h *Heads) knowsHead() bool {
	term, _ := h.TermOf(h.View.Applied) // 0 after an error
	return h.View.Leading && term == h.View.Term && !h.refillProposed()
}

// Leader implements tierstore.Log.Confirm, after the quorum has answered.
func (h *Heads) Leader(peak lineage.Peak) (tierstore.Leader, error) {
	if !h.knowsHead() || h.newestHead().Manifest != h.State.Head().Manifest || h.newestHead().Lineage != h.State.Head().Lineage {
		return tierstore.Leader{}, fmt.Errorf("%s: %w", h.View.ID, view.ErrNotLeader)
	}
	return tierstore.Leader{
		Term: uint32(h.View.Term), Head: h.State.Head(), LocalStart: h.View.Start, HighWatermark: h.View.HW, Peak: peak,
		HeadMayBeStale: h.headMayBeStale(), Dropped: DroppedByRepairs(h.Log),
	}, nil
}

// Propose implements tierstore.Log.Commit.
func (h *Heads) Propose(term uint32, next tierstore.Head, done func(tierstore.Head, error)) {
	was := h.newestHead()
	// Records may have been deleted during the upload, and must not come back with it.
	next.Term, next.Sequence, next.Start = term, was.Sequence+1, max(next.Start, was.Start)
	local := h.Trims.NewestStart()
	if was.Empty() {
		next.Start = max(next.Start, local)
	}
	// The end moves back to upload records again, which must not have been evicted meanwhile.
	leavesGap := next.Manifest != tierstore.FileID{} && next.End < was.End && max(next.Start, next.End) < local
	if leavesGap || uint64(term) != h.View.Term || !h.knowsHead() || h.Raft.Propose(next.Append(nil)) != nil {
		done(was, fmt.Errorf("%s: %w: %w", h.View.ID, tierstore.ErrNotProposed, view.ErrNotLeader))
		return
	}
	h.heads = append(h.heads, headProposal{next, done})
}

// Answer tells those whose proposals are committed.
func (h *Heads) Answer() {
	for len(h.heads) > 0 && !h.heads[0].head.After(h.State.Head()) {
		p := h.heads[0]
		h.heads = h.heads[1:]
		p.done(p.head, nil)
	}
}

// Drop answers the proposals whose outcome this replica will not learn as the leader.
func (h *Heads) Drop() {
	all := h.heads
	h.heads = nil
	for _, p := range all {
		p.done(p.head, fmt.Errorf("%s: %w", h.View.ID, view.ErrNotLeader))
	}
}

// BeginAt deletes the records below to, in both tiers. It does not wait for the object store.
func (h *Heads) BeginAt(to record.Offset, done func(record.Offset, error)) {
	next := h.newestHead()
	if next.Empty() && h.State.Head().Empty() {
		h.Trims.BeginLocallyAt(to, done)
		return
	}
	next.Start = to
	h.Propose(uint32(h.View.Term), next, func(head tierstore.Head, err error) {
		if err != nil {
			head.Start = -1
		}
		done(head.Start, err)
	})
}

// Evict frees the local copy of the records below to, as far as they are tiered.
func (h *Heads) Evict(to record.Offset) {
	to = min(to, h.State.Head().End, h.newestHead().End, h.View.HW)
	if to > h.View.Start && h.knowsHead() {
		h.Trims.BeginLocallyAt(to, func(_ record.Offset, err error) {
			period.LocalRetention.FiredIf(err == nil) // else the next check tries again
		})
	}
}

// Replay applies the entries that came after the snapshot, and returns the local start.
func (h *Heads) Replay(recordless []persistence.Entry, start record.Offset) (record.Offset, error) {
	for _, e := range recordless {
		if e.Index <= h.View.Applied && MayBeHead(e) {
			data, err := h.Log.Read(e, nil)
			if err != nil {
				return start, err
			}
			h.Producers.Mu.Lock()
			start = max(start, h.State.ApplyHead(h.Producers.State, data))
			h.Producers.Mu.Unlock()
		}
	}
	return start, nil
}

// EvictLost moves the local start past the tiered records that a repair has dropped. Readers would
// otherwise skip them, although the tier has them.
func (h *Heads) EvictLost(start record.Offset) (record.Offset, error) {
	head := h.State.Head()
	if head.Empty() {
		return start, nil
	}
	next, err := h.Log.LostBelow(head.End)
	return max(start, next), err
}

// Committed takes note of a committed batch, and returns the least local start that it allows.
func (h *Heads) Committed(b record.Batch) record.Offset {
	h.gapTerm = electionTerm(b)
	if b.Blank() {
		return h.evictSkipped(b)
	}
	h.hasRecords = true
	return 0
}

// evictSkipped is EvictLost for the gap after an unclean election, and returns the least local start.
// If the tier ends within that gap, it has records that every replica has lost.
func (h *Heads) evictSkipped(gap record.Batch) record.Offset {
	head := h.State.Head()
	if head.Empty() || head.End <= max(gap.BaseOffset(), h.View.Start) || head.End > gap.LastOffset() {
		return 0
	}
	if h.View.Leads && !h.Raft.Alone() {
		// Followers may have an older Head. If this fails, each evicts as far as its own says.
		_ = h.Raft.Propose(h.newestHead().Append(nil), retention.TrimEntry(head.End))
	}
	return head.End
}

// A partition that was restored without records starts over with nothing but an offset gap. If it is
// tiered, it serves nobody until its leader has asked the tier: consumers would skip the tiered
// records, and producers could be given their offsets.

// LossGap is the least gap after an unclean election.
const LossGap = 1 << 24

// startsOver reports that the log of a tiered topic is such a gap.
func (h *Heads) startsOver() bool {
	if h.hasRecords || h.View.Start > 0 || h.View.End < LossGap || h.State.Tiered() || !h.State.Enabled() {
		return false
	}
	err := h.Log.Entries(0, func(e persistence.Entry) bool {
		h.hasRecords = e.Records() && e.Bytes > record.HeaderSize
		return !h.hasRecords
	})
	return err == nil && !h.hasRecords
}

// LoadRepairLoss reads what a repair of the store has noted.
func (h *Heads) LoadRepairLoss() error {
	value, _, err := h.Log.Get(h.Log.StateKey(persistence.KeyRepair))
	if err != nil {
		return err
	}
	h.repairLoss, err = persistence.DecodeRepairLoss(value)
	if !h.State.Enabled() {
		h.repairLoss.MinHeadTerm = 0
	}
	return err
}

// DroppedByRepairs returns the offsets that repairs have dropped from log.
func DroppedByRepairs(log Log) (ranges []tierstore.Range) {
	for first, end := range log.Repaired {
		ranges = append(ranges, tierstore.Range{First: first, End: end})
	}
	return ranges
}

// headMayBeStale reports that a repair may have lost the newest Head. Such a log waits for the tier too.
func (h *Heads) headMayBeStale() bool {
	return h.repairLoss.MinHeadTerm > 0 && h.State.Head().Term < h.repairLoss.MinHeadTerm
}

// HoldsDeletes reports that no records may be deleted before the tier was asked.
func (h *Heads) HoldsDeletes() bool {
	s := h.State
	return (h.headMayBeStale() || s.awaitsGapCheck()) && s.AwaitsTier() || s.AwaitsBackupCheck() && !s.Refilling()
}

// Resume makes head the tier of a log that ends at end, and skips the offsets up to next. The
// records below head.End are deleted, so the tier must have them.
func (h *Heads) Resume(end record.Offset, head tierstore.Head, next record.Offset, done func(tierstore.Head, error)) {
	next, head.Refilling = max(next, head.End, end), h.State.Refilling()
	entries, err := mirror.GapEntries(end, mirror.GapEnd(max(end, head.End), next, h.View.Epoch), next)
	if err != nil {
		done(head, err)
		return
	}
	// The tier has the outcome of the transactions that are open here, unless only the Head was lost.
	if !h.headMayBeStale() || next > end {
		entries = append(entries, mirror.ForgetEntry(mirror.ForgetKind, next))
	}
	entries = append(entries, head.Append(nil))
	settled := h.knowsHead() && h.View.Next == end && h.View.HW == end && len(h.heads)+h.Trims.Waiting() == 0
	if !settled || uint64(head.Term) != h.View.Term || !head.After(h.State.Head()) || h.Raft.Propose(entries...) != nil {
		done(head, fmt.Errorf("%s: %w", h.View.ID, view.ErrNotLeader))
		return
	}
	h.View.Next, h.heads = next, append(h.heads, headProposal{head, done})
}

// An unclean election ends the log with an offset gap, and the tier may have records inside that.
// Consumers that crossed the gap would skip them, and a record after it would keep them out of the
// log. So the partition serves nobody until its leader has asked the tier, and committed a Head.

// electionTerm returns the term of the unclean election that has appended b, or 0. The gaps of
// failovers and of restores from the tier have no leader epoch.
func electionTerm(b record.Batch) uint32 {
	if !b.Blank() {
		return 0
	}
	return uint32(max(b.LeaderEpoch()+1, 0))
}

// LoadGapTerm finds such a gap when the replica is opened.
func (h *Heads) LoadGapTerm() error {
	if !h.State.Enabled() {
		return nil
	}
	last, found, err := h.Log.Before(h.View.HW)
	if !found || last.Bytes > record.HeaderSize {
		return err
	}
	batch, err := h.Log.Read(last, nil)
	if err == nil {
		h.gapTerm = electionTerm(batch)
	}
	return err
}

// PublishWithHolds publishes the view. Readers see a hold before its gap, and the start of a log
// that continues from the tier before the hold's end.
func (h *Heads) PublishWithHolds(publish func()) {
	h.State.refillBegins.Store(h.refillProposed())
	startsOver := h.startsOver() || h.headMayBeStale()
	unchecked := h.gapTerm > 0 && h.gapTerm > h.State.Head().Term
	if startsOver {
		h.State.startedOver.Store(true)
	}
	if unchecked {
		h.State.gapUnchecked.Store(true)
	}
	publish()
	if h.State.startedOver.Load() || h.State.gapUnchecked.Load() {
		h.State.startedOver.Store(startsOver)
		h.State.gapUnchecked.Store(unchecked)
	}
}

// A partition that has lost all its replicas may have a copy in the tier, whose records need their
// old offsets. So its first leader makes no offset gap, and commits a Head with Refilling instead.
// Until a later Head clears that, the log is a mirror of the tier and serves no client, whoever
// leads it and however often it restarts.

// BeginRefill implements replica.Config.Refill.
func (h *Heads) BeginRefill(term uint64, stored func() bool) []byte {
	if stored == nil || !stored() {
		return nil
	}
	h.refillTerm = term
	return tierstore.Head{Term: uint32(term), Sequence: 1, Refilling: true}.Append(nil)
}

// refillProposed reports that the Head of BeginRefill is not committed yet.
func (h *Heads) refillProposed() bool {
	return h.refillTerm == h.View.Term && uint64(h.State.Head().Term) < h.View.Term
}
