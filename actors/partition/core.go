package partition

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/internal/producers"
	"github.com/sluicehq/sluice/actors/partition/internal/members"
	"github.com/sluicehq/sluice/actors/partition/internal/mirror"
	"github.com/sluicehq/sluice/actors/partition/internal/reads"
	"github.com/sluicehq/sluice/actors/partition/internal/retention"
	"github.com/sluicehq/sluice/actors/partition/internal/tierstate"
	"github.com/sluicehq/sluice/actors/partition/internal/view"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/raftstate"
	"github.com/sluicehq/sluice/persistence/record"
)

// core is one replica of a partition as a step function. Appends, writes that
// are stored, messages of other members, ticks and the time go in by its
// methods; then drive carries out what they have brought about: writes and
// messages go to its host, answers to whoever appended, the rest to shared. It
// has no goroutine and no clock.
type core struct {
	*shared
	host    host
	log     journal
	member  *replica.Member
	view    view.View
	several bool // there may be members on other nodes

	tail    tail
	acks    ackFilter
	frames  heldFrames
	datas   [][]byte  // of one turn's proposals
	settled []outcome // of open appends, to be answered
	held    []heldAppend
	failed  error // once set, no entry is written and no message sent

	kept      kept
	keepEvery int // batches between two snapshots

	cleaned       cleaned
	cleanedStored bool
	progress      map[uint64]progress // of a leader's followers that are behind

	// The parts; see doc.go.
	check    producers.Checker
	confirms reads.Confirmer
	trims    retention.Trims
	heads    tierstate.Heads
	mirror   mirror.Leader
	isr      members.Tracker
	reassign members.Reassigner
	throttle members.Throttler
}

// host is what a core is driven by.
type host interface {
	// submit takes writes of the member, in this order. They come back by stored.
	submit(list []*replica.Write)
	// write takes another one. When it is done then is called as a step of the
	// core, or of the one that came after it.
	write(w *persistence.Write, then func(*core, error))
	// send takes messages to other members, which may be changed afterwards; the data of their entries is not.
	send(list []*raftpb.Message)
}

// journal is what a core wants of its log: a *persistence.Log.
type journal interface {
	raftstate.Log
	Rewritten() record.Offset
	Repaired(yield func(first, next record.Offset) bool)
	LostBelow(to record.Offset) (record.Offset, error)
	Entries(from record.Offset, fn func(persistence.Entry) bool) error
	ReadBatches(from, to record.Offset, max int, buf []byte) ([]byte, error)
}

// begin is what a core is made of.
type begin struct {
	host    host
	log     journal
	several bool
	now     int64
	// keepBatches is how many batches come between two snapshots; 0: keepBatches.
	keepBatches int
	// founders are the members that the group began with.
	founders []uint64
	unclean  bool // see Env
	// member opens the member: the entries up to applied are known.
	member func(c *core, applied uint64) (*replica.Member, error)
	// needsSpace says that a change to these voters has to wait for disk space; nil: never.
	needsSpace func(voters []uint64) bool
	throttle   Throttle // see Env
	// producerExpiry is producer.id.expiration.ms; nil: unlimited.
	producerExpiry func() time.Duration
}

// openCore takes a replica up from its log.
func openCore(s *shared, b begin) (*core, error) {
	c := newCore(s, &b)
	alone, err := c.beganAlone(&b)
	if err != nil {
		return nil, err
	}
	applied, hw, err := c.restore(alone)
	if err != nil {
		return nil, err
	}
	member, err := b.member(c, applied)
	if err != nil {
		return nil, err
	}
	c.connect(member)
	c.view.Unclean = c.member.Unclean() // its log may say so as well
	end, last := b.log.Next(), b.log.LastEntry().Index
	c.view.Next, c.tail = end, tail{end: end, last: last, old: last}
	c.view.Applied = min(applied, last)
	start := b.log.Start()
	if c.several {
		if start, err = retention.StartKnown(c.log, c.view.Applied, start); err != nil {
			return nil, err
		}
	}
	if start, err = c.heads.Replay(c.member.State().RecordlessEntries(), start); err != nil {
		return nil, err
	}
	if start, err = c.heads.EvictLost(start); err != nil {
		return nil, err
	}
	if err := c.heads.LoadRepairLoss(); err != nil {
		return nil, err
	}
	c.view.Start, c.view.HW, c.view.End, c.view.Epoch = start, max(hw, start), end, -1
	c.view.Stable = c.producers.State.LastStable(c.view.HW)
	if err := c.heads.LoadGapTerm(); err != nil {
		return nil, err
	}
	c.serving.Store(!c.view.Unclean)
	if err := c.drive(); err != nil {
		return nil, err
	}
	if start > b.log.Start() {
		c.trimTo(start, func(*core, error) {})
	}
	c.takeOver()
	return c, nil
}

// takeOver sees to the appends that an earlier life has left. In a group of one
// what is below the end is in the log, and the rest never will be; in one of
// several it may be open still.
func (c *core) takeOver() {
	pending, repeats := c.pending, c.repeats
	c.pending, c.repeats = nil, nil
	alone := c.member.Alone()
	for _, p := range pending {
		switch {
		case p == nil: // it was being answered when the earlier life ended
		case p.end <= c.view.HW && c.producers.EpochAt(p.base) == p.epoch:
			c.acknowledge(p, p.base)
		case alone || p.end <= c.view.HW:
			c.refuse(p, ErrInterrupted)
		default:
			p.opened = c.view.Ticks
			c.open = append(c.open, p)
		}
	}
	for _, p := range repeats {
		switch {
		case p == nil:
		case p.base < c.view.HW:
			c.acknowledge(p, p.base)
		default:
			c.refuse(p, ErrInterrupted)
		}
	}
	for _, p := range c.open {
		p.opened = c.view.Ticks
	}
	for _, p := range c.doubted {
		c.refuse(p, ErrInterrupted)
	}
	c.doubted = nil
}

// stored takes back a write of the member.
func (c *core) stored(w *replica.Write) { c.member.Stored(w) }

// receive is step for a message whose frame can be reused.
func (c *core) receive(m received) {
	// A stamped message gets a turn of its own, so that it is known which entries came from it.
	source, stamped := stampOf(m.Message)
	if c.failed != nil || stamped && c.drive() != nil {
		return // the next drive reports it
	}
	if !c.member.Leading() { // the only member of a group steps its messages later
		c.frames.hold(m, c.view.Applied)
	}
	c.step(m.Message)
	if stamped {
		c.failed = c.driveFrom(source)
	}
}

// step takes a message of another member.
func (c *core) step(m *raftpb.Message) {
	c.acks.received(m)
	c.member.Step(m)
	if m.GetType() == raftpb.MsgUnreachable && c.view.Leads {
		c.isr.Note() // who is gone is not in sync
	}
}

// accept proposes the batches that may be appended, all together.
func (c *core) accept(list []*pending) {
	before := len(c.pending)
	for i, p := range list {
		list[i] = nil
		c.propose(p)
	}
	if len(c.datas) == 0 {
		return
	}
	err := c.member.Propose(c.datas...)
	clear(c.datas)
	c.datas = c.datas[:0]
	if err != nil {
		c.takeBack(before, err)
	}
}

// propose checks p, stamps its batch and takes it into the proposal.
func (c *core) propose(p *pending) {
	b := record.Batch(p.Batch)
	if !c.view.Leading {
		c.refuse(p, ErrNotLeader)
		return
	}
	if err := c.checkLeader(p.LeaderEpoch, p.Origin); err != nil {
		c.refuse(p, err)
		return
	}
	if p.All && c.isr.Short() {
		c.refuse(p, ErrTooFew)
		return
	}
	if mode := c.mirrorMode(); mode != NotMirror || p.Origin == partitionlog.Mirror {
		c.proposeMirrored(p, mode)
		return
	}
	dup, err := c.check.Check(b, p.Origin, p.Guard, c.view.Next, c.view.Stable, c.view.Now)
	switch {
	case err != nil:
		c.refuseSurely(p, err)
	case dup >= c.view.HW:
		p.base = dup
		c.repeats = append(c.repeats, p)
	case dup != none:
		c.acknowledge(p, dup)
	default:
		record.SetBaseOffset(b, c.view.Next)
		record.SetLeaderEpoch(b, c.view.Epoch)
		p.base, p.epoch = c.view.Next, c.view.Epoch
		c.view.Next += record.Offset(b.LastOffsetDelta()) + 1
		p.end = c.view.Next
		c.pending = append(c.pending, p)
		c.datas = append(c.datas, b)
	}
}

// proposeMirrored is propose for a mirror.
func (c *core) proposeMirrored(p *pending, mode MirrorMode) {
	b := record.Batch(p.Batch)
	if err := c.mirror.Check(b, p.Origin, mode); err != nil {
		c.refuse(p, err)
		return
	}
	p.base, p.end, p.epoch = c.view.Next, b.LastOffset()+1, c.view.Epoch
	c.view.Next = p.end
	c.pending = append(c.pending, p)
	c.datas = append(c.datas, b)
}

// takeBack refuses the proposals from number from on: raft did not take them.
func (c *core) takeBack(from int, why error) {
	if errors.Is(why, replica.ErrNotLeader) || errors.Is(why, replica.ErrBusy) {
		why = fmt.Errorf("%w: %w", ErrNotLeader, why) // or it is being handed over, or too few are there
	}
	c.view.Next = c.pending[from].base
	for i, p := range c.pending[from:] {
		c.pending[from+i] = nil
		c.refuse(p, why)
	}
	c.pending = c.pending[:from]
	c.proposeAgain(c.pending, c.view.Now)
}

// drive carries out what raft wants, until it wants nothing more.
func (c *core) drive() error {
	if c.failed == nil {
		c.failed = c.driveFrom(cleaned{})
	}
	return c.failed
}

// driveFrom is drive for new entries from a log that has lost the deletes of source.
func (c *core) driveFrom(source cleaned) error {
	out, err := c.member.Turn()
	if err == nil {
		err = c.checkSource(out, source)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", c.id, err)
	}
	if out.Installed != nil {
		if err := c.install(out.Installed); err != nil {
			return fmt.Errorf("%s: %w", c.id, err)
		}
	}
	c.host.submit(out.Writes)
	sendsSnapshot := slices.ContainsFunc(out.Messages, isSnapshot)
	if c.several {
		for _, w := range out.Writes {
			c.tail.note(w, c.view.Applied)
		}
		c.stampCleaned(out.Messages)
		c.throttle.Charge(out.Messages)
		c.frames.sending(out.Messages)
		c.host.send(slices.DeleteFunc(out.Messages, c.acks.redundant))
		c.member.Sent()
	}
	if err := c.heed(); err != nil {
		return fmt.Errorf("%s: %w", c.id, err)
	}
	if out.Loss != nil {
		c.noteSkip(out.Loss.End)
		if err := c.recount(out.Loss.End); err != nil {
			return fmt.Errorf("%s: %w", c.id, err)
		}
	}
	changed, cut := c.apply(out.Committed)
	if c.several && !c.view.Leads {
		c.view.Next = c.tail.end
	}
	skipped := c.skipRemovedOffsets()
	c.view.End, c.view.Alone = max(c.view.Next, c.view.HW), c.member.Alone()
	c.heads.PublishWithHolds(func() { c.publish(&c.view) })
	c.confirms.Read(out.Reads) // only now: who is confirmed reads what is published
	c.answerCommitted()
	c.heads.Answer()
	c.mirror.KeepForgotten()
	c.keep()
	if changed || sendsSnapshot {
		c.sharePeak()
	}
	if changed {
		c.reassign.Changed()
	} else {
		c.reassign.StepIfStored()
	}
	if c.member.Unclean() != c.view.Unclean {
		c.isr.Note() // a group that falls quiet gets no tick that would do it
	}
	if cut > 0 {
		c.trimTo(cut, (*core).answerTrims)
	}
	if skipped {
		return c.driveFrom(cleaned{})
	}
	return nil
}

// apply takes note of committed entries. changed says that members did; cut is
// where the log is to begin.
func (c *core) apply(entries []*raftpb.Entry) (changed bool, cut record.Offset) {
	if len(entries) == 0 {
		return false, 0
	}
	changed, cut = c.commit(entries)
	if cut = min(cut, c.view.HW); cut > c.view.Start {
		// Readers do not see what is below from now on; the disk follows.
		c.view.Start = cut
		c.forget(cut)
	} else {
		cut = 0
	}
	last := entries[len(entries)-1]
	c.view.Applied = last.GetIndex()
	if c.view.Leads && !c.view.Leading && last.GetTerm() == c.view.Term {
		c.ready()
	}
	c.tail.applied(c.view.Applied)
	c.member.Applied(c.view.Applied)
	c.frames.release(c.view.Applied)
	return changed, cut
}

// answerCommitted answers those whose batches are below the high watermark.
func (c *core) answerCommitted() {
	n := 0
	for n < len(c.pending) && c.pending[n].end <= c.view.HW {
		p := c.pending[n]
		c.pending[n] = nil
		n++
		c.acknowledge(p, p.base)
	}
	if n > 0 {
		rest := copy(c.pending, c.pending[n:])
		clear(c.pending[rest:])
		c.pending = c.pending[:rest]
	}
	for i := 0; i < len(c.repeats); {
		p := c.repeats[i]
		if p.base >= c.view.HW {
			i++
			continue
		}
		last := len(c.repeats) - 1
		c.repeats[i], c.repeats[last] = c.repeats[last], nil
		c.repeats = c.repeats[:last]
		c.acknowledge(p, p.base)
	}
	c.answerSettled()
	c.answerHeld()
}

// records is what an entry holds: a batch has records, all else none.
func records(data []byte) (count int, newest int64) {
	if len(data) < record.HeaderSize {
		return 0, 0
	}
	return replica.RecordsOfBatch(data)
}

// tick lets time pass.
func (c *core) tick(now int64) {
	c.view.Now = now
	c.view.Ticks++
	c.member.Tick()
	c.expireOpen()
	c.confirms.Expire()
	c.reassign.ExpireTransfer()
	// A group that has fallen quiet gets no later tick to refresh its ISR.
	if c.view.Ticks%noteTicks == 0 || c.reassign.Reassigning() || c.member.Quiet() {
		c.isr.Note()
		c.reassign.Step()
	}
}

// wantsTime says whether ticks are needed.
func (c *core) wantsTime() bool {
	return !c.member.Alone() && !c.member.Quiet() || c.reassign.Reassigning() || c.reassign.Transferring() || len(c.open)+c.confirms.Waiting()+len(c.held) > 0
}

// close ends the replica: whoever waits is answered. No write is on its way.
func (c *core) close() {
	end := c.view.HW
	if c.member.Alone() {
		end = c.log.Next()
	}
	c.closeAt(end)
}

// closeAt is close for a log that is committed up to end.
func (c *core) closeAt(end record.Offset) {
	if end > c.view.HW { // no leader shows a high watermark below what it has acknowledged
		resigned := c.view
		resigned.Leading = false
		c.publish(&resigned)
	}
	for i, p := range c.pending {
		c.pending[i] = nil
		switch {
		case p == nil:
		case p.end <= end:
			c.acknowledge(p, p.base)
		default:
			c.refuse(p, ErrInterrupted)
		}
	}
	c.pending = c.pending[:0]
	for i, p := range c.repeats {
		c.repeats[i] = nil
		switch {
		case p == nil:
		case p.base < end:
			c.acknowledge(p, p.base)
		default:
			c.refuse(p, ErrInterrupted)
		}
	}
	c.repeats = c.repeats[:0]
	c.leaveOpen(func(*pending) bool { return true })
	c.answerSettled()
	c.depose()
	c.view.Leader = 0
	c.serving.Store(false)
	c.publish(&c.view)
}
