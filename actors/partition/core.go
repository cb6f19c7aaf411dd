package partition

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/repaired"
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
	host   host
	log    journal
	member *replica.Member
	kept   kept
	view   view
	now    int64 // ms since the epoch
	ticks  int

	// What raft said last. A leader is told of when it knows what is committed:
	// then view.leading.
	term, lead uint64
	leads      bool
	unclean    bool // neither votes nor serves

	keepEvery int           // batches between two snapshots
	several   bool          // there may be members on other nodes
	applied   uint64        // index of the last entry applied
	next      record.Offset // of the next batch
	tail      tail
	acks      ackFilter
	frames    heldFrames
	datas     [][]byte // of one turn's proposals

	settled  []outcome // of open appends, to be answered
	held     []heldAppend
	trims    []trim
	heads    []headProposal
	reads    []reading
	readID   uint64
	wish     *wish
	yieldAt  int // not before this tick once more
	handover *handover
	contacts map[uint64]contact // of the leader with other members
	before   uint64             // what was committed when the status was made last
	// contactsIn is the epoch that contacts are of; -1: none.
	contactsIn int32

	needsSpace func(voters []uint64) bool // see begin
	retention  retentionLimit
	throttle   throttling
	forgetting forgetting
	hasRecords bool   // false: not known; see startsOver
	gapTerm    uint32 // the electionTerm of the last committed batch
	repairLoss repaired.Loss
	skippedTo  record.Offset // by this leader, which takes appends before it has applied that gap
	refillTerm uint64        // in which this replica began a refill

	blanksTo       record.Offset        // the end of the last blank batch that this replica has applied
	producerExpiry func() time.Duration // see begin

	cleaned       cleaned
	cleanedStored bool
	progress      map[uint64]progress // of a leader's followers that are behind
	failed        error               // once set, no entry is written and no message sent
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
	c := &core{shared: s, host: b.host, log: b.log, several: b.several, now: b.now, contacts: map[uint64]contact{}, contactsIn: -1, keepEvery: b.keepBatches, needsSpace: b.needsSpace}
	c.throttle.Throttle = b.throttle
	c.producerExpiry = b.producerExpiry
	if c.keepEvery == 0 {
		c.keepEvery = keepBatches
	}
	alone, err := c.beganAlone(&b)
	if err != nil {
		return nil, err
	}
	applied, hw, err := c.restore(alone)
	if err != nil {
		return nil, err
	}
	if c.member, err = b.member(c, applied); err != nil {
		return nil, err
	}
	c.unclean = c.member.Unclean() // its log may say so as well
	end, last := b.log.Next(), b.log.LastEntry().Index
	c.next, c.tail = end, tail{end: end, last: last, old: last}
	c.applied = min(applied, last)
	start := b.log.Start()
	if c.several {
		if start, err = c.startKnown(start); err != nil {
			return nil, err
		}
	}
	if start, err = c.replayHeads(start); err != nil {
		return nil, err
	}
	if start, err = c.evictLost(start); err != nil {
		return nil, err
	}
	if err := c.loadRepairLoss(); err != nil {
		return nil, err
	}
	c.view = view{start: start, hw: max(hw, start), end: end, epoch: -1}
	c.view.stable = c.state.LastStable(c.view.hw)
	if err := c.loadGapTerm(); err != nil {
		return nil, err
	}
	c.serving.Store(!c.unclean)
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
		case p.end <= c.view.hw && c.epochAt(p.base) == p.epoch:
			c.acknowledge(p, p.base)
		case alone || p.end <= c.view.hw:
			c.refuse(p, ErrInterrupted)
		default:
			p.opened = c.ticks
			c.open = append(c.open, p)
		}
	}
	for _, p := range repeats {
		switch {
		case p == nil:
		case p.base < c.view.hw:
			c.acknowledge(p, p.base)
		default:
			c.refuse(p, ErrInterrupted)
		}
	}
	for _, p := range c.open {
		p.opened = c.ticks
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
		c.frames.hold(m, c.applied)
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
	if m.GetType() == raftpb.MsgUnreachable && c.leads {
		c.note() // who is gone is not in sync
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
	if !c.view.leading {
		c.refuse(p, ErrNotLeader)
		return
	}
	if err := c.checkLeader(p.LeaderEpoch, p.Origin); err != nil {
		c.refuse(p, err)
		return
	}
	if p.All && c.short() {
		c.refuse(p, ErrTooFew)
		return
	}
	if mode := c.mirrorMode(); mode != NotMirror || p.Origin == partitionlog.Mirror {
		c.proposeMirrored(p, mode)
		return
	}
	dup, err := c.checkAndPropose(b, p.Origin, p.Guard, c.next, c.now)
	switch {
	case err != nil:
		c.refuseSurely(p, err)
	case dup >= c.view.hw:
		p.base = dup
		c.repeats = append(c.repeats, p)
	case dup != none:
		c.acknowledge(p, dup)
	default:
		record.SetBaseOffset(b, c.next)
		record.SetLeaderEpoch(b, c.view.epoch)
		p.base, p.epoch = c.next, c.view.epoch
		c.next += record.Offset(b.LastOffsetDelta()) + 1
		p.end = c.next
		c.pending = append(c.pending, p)
		c.datas = append(c.datas, b)
	}
}

// takeBack refuses the proposals from number from on: raft did not take them.
func (c *core) takeBack(from int, why error) {
	if errors.Is(why, replica.ErrNotLeader) || errors.Is(why, replica.ErrBusy) {
		why = fmt.Errorf("%w: %w", ErrNotLeader, why) // or it is being handed over, or too few are there
	}
	c.next = c.pending[from].base
	for i, p := range c.pending[from:] {
		c.pending[from+i] = nil
		c.refuse(p, why)
	}
	c.pending = c.pending[:from]
	c.proposeAgain(c.pending, c.now)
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
			c.tail.note(w, c.applied)
		}
		c.stampCleaned(out.Messages)
		c.charge(out.Messages)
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
	c.read(out.Reads)
	if c.several && !c.leads {
		c.next = c.tail.end
	}
	skipped := c.skipRemovedOffsets()
	c.view.end, c.view.alone = max(c.next, c.view.hw), c.member.Alone()
	c.refillBegins.Store(c.refillProposed())
	c.publishWithHolds()
	c.answerCommitted()
	c.answerHeads()
	c.keepForgotten()
	c.keep()
	if changed || sendsSnapshot {
		c.sharePeak()
	}
	if changed {
		c.changed()
	} else if c.wish != nil && c.wish.stays && c.member.MembersStored() {
		c.carry()
	}
	if c.member.Unclean() != c.unclean {
		c.note() // a group that falls quiet gets no tick that would do it
	}
	if cut > 0 {
		c.trimTo(cut, (*core).answerTrims)
	}
	if skipped {
		return c.driveFrom(cleaned{})
	}
	return nil
}

// heed takes note of who leads.
func (c *core) heed() error {
	leads, term, lead := c.member.Leading(), c.member.Term(), c.member.Leader()
	if leads == c.leads && term == c.term && lead == c.lead {
		return nil
	}
	c.leaderChanges(lead)
	if c.leads && (!leads || term != c.term) {
		c.depose()
	}
	begins := leads && (!c.leads || term != c.term)
	c.leads, c.term, c.lead = leads, term, lead
	c.view.leader = lead
	if lead != 0 {
		// Raft counts terms from 1, Kafka epochs from 0.
		c.view.epoch = int32(term) - 1
	}
	if !begins {
		c.note()
		return nil
	}
	c.view.leader = 0
	if c.member.Alone() && !c.unclean { // one that was may have to go on elsewhere
		c.beginEpoch(c.view.epoch, c.next)
		c.noteSkip(c.next)
		c.next = c.member.State().Next() // the term may begin with a leap
		c.ready()
		return nil
	}
	return c.inherit()
}

// ready says that this node leads, and knows what is committed.
func (c *core) ready() {
	c.view.leading, c.view.leader = true, c.node
	c.note()
}

// inherit takes note of what the log holds beyond what is known to be
// committed: it is proposed again with the first entry of the new term.
func (c *core) inherit() error {
	c.next = c.tail.end
	c.dropProposed()
	if c.tail.old > c.applied {
		var list []persistence.Entry
		err := c.log.Entries(c.view.hw, func(e persistence.Entry) bool {
			if e.Index > c.applied && e.Index <= c.tail.old {
				list = append(list, e)
			}
			return e.Index < c.tail.old
		})
		if err != nil {
			return fmt.Errorf("become leader: %w", err)
		}
		for _, e := range list {
			b, err := c.log.Read(e, nil)
			if err != nil {
				return fmt.Errorf("become leader: %w", err)
			}
			c.proposed(record.Batch(b).BaseOffset(), b, c.now)
			record.PutBuffer(b)
		}
	}
	for i := range c.tail.list {
		if u := &c.tail.list[i]; u.bytes > 0 {
			c.proposed(u.base, u.head[:u.bytes], c.now)
		}
	}
	return nil
}

// depose ends what only a leader can do.
func (c *core) depose() {
	c.skippedTo = 0
	c.view.leading = false
	c.dropProposed()
	for i, p := range c.pending {
		c.pending[i] = nil
		if p == nil {
			continue
		}
		p.opened, p.index = c.ticks, c.tail.at(p.base, uint64(p.epoch)+1)
		c.open = append(c.open, p)
	}
	c.pending = c.pending[:0]
	for i, p := range c.repeats {
		c.repeats[i] = nil
		if p != nil {
			c.refuse(p, ErrInterrupted)
		}
	}
	c.repeats = c.repeats[:0]
	c.dropAsked()
	c.handedOver(nil)
}

// dropAsked sends those to the next leader who have asked this one for anything but an append.
func (c *core) dropAsked() {
	c.dropHeld()
	c.dropHeads()
	c.forgetting.take()(ErrNotLeader)
	c.dropTrims(ErrNotLeader)
	c.dropReads(ErrNotLeader)
	c.dropWish(ErrNotLeader)
}

// apply takes note of committed entries. changed says that members did; cut is
// where the log is to begin.
func (c *core) apply(entries []*raftpb.Entry) (changed bool, cut record.Offset) {
	if len(entries) == 0 {
		return false, 0
	}
	changed, cut = c.commit(entries)
	if cut = min(cut, c.view.hw); cut > c.view.start {
		// Readers do not see what is below from now on; the disk follows.
		c.view.start = cut
		c.forget(cut)
	} else {
		cut = 0
	}
	last := entries[len(entries)-1]
	c.applied = last.GetIndex()
	if c.leads && !c.view.leading && last.GetTerm() == c.term {
		c.ready()
	}
	c.tail.applied(c.applied)
	c.member.Applied(c.applied)
	c.frames.release(c.applied)
	return changed, cut
}

// answerCommitted answers those whose batches are below the high watermark.
func (c *core) answerCommitted() {
	n := 0
	for n < len(c.pending) && c.pending[n].end <= c.view.hw {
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
		if p.base >= c.view.hw {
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
	c.now = now
	c.ticks++
	c.member.Tick()
	c.expireOpen()
	c.expireReads()
	c.expireHandover()
	// A group that has fallen quiet gets no later tick to refresh its ISR.
	if c.ticks%noteTicks == 0 || c.wish != nil || c.member.Quiet() {
		c.note()
		c.carry()
	}
}

// wantsTime says whether ticks are needed.
func (c *core) wantsTime() bool {
	return !c.member.Alone() && !c.member.Quiet() || c.wish != nil || c.handover != nil || len(c.open)+len(c.reads)+len(c.held) > 0
}

// close ends the replica: whoever waits is answered. No write is on its way.
func (c *core) close() {
	end := c.view.hw
	if c.member.Alone() {
		end = c.log.Next()
	}
	c.closeAt(end)
}

// closeAt is close for a log that is committed up to end.
func (c *core) closeAt(end record.Offset) {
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
	c.view.leader = 0
	c.serving.Store(false)
	c.publish(c.view)
}
