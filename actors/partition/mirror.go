package partition

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// MirrorMode says what a partition that belongs to a link accepts.
type MirrorMode uint8

// The modes. Only NotMirror accepts batches of producers and coordinators.
const (
	NotMirror MirrorMode = iota
	MirrorCopying
	MirrorStopped
)

// ErrMirror answers writes to a mirror topic.
var ErrMirror = errors.New("the topic is a read-only mirror; sluice link promote makes it writable")

// errMirrorBusy makes the link look at the partition again.
var errMirrorBusy = fmt.Errorf("%w, or the mirror has changed", ErrNotLeader)

const (
	// forgetEntry is the Raft entry at which all replicas drop their producers; see FORMAT.md.
	forgetEntry = 2
	// forgetHostsEntry also drops the sinks of edge hosts, which forgetEntry keeps.
	forgetHostsEntry = 3
	forgetBytes      = 9
	// epochMargin is how far the leader epoch is raised above the source's, so that few of the
	// source's elections cause one here.
	epochMargin = 1000
	// sourceEpochMax leaves room for later elections and restores.
	sourceEpochMax = math.MaxInt32 - 1<<26
	// gapMax bounds a gap between batches, which takes an entry for each 2^31 offsets.
	gapMax = 1 << 46
	// mirroredMax is just below what the store and a message between nodes hold.
	mirroredMax = 255 << 20
)

// fillGaps returns batches with blank ones in between, so that they take all offsets from next on,
// and at least those below end.
func fillGaps(next record.Offset, batches []record.Batch, end record.Offset) (all []record.Batch, err error) {
	skipTo := func(to record.Offset) error {
		if to < next || to-next > gapMax {
			return fmt.Errorf("%w: offset %d cannot follow the log end offset %d", ErrInvalid, to, next)
		}
		for next < to {
			blank := record.Blank(next, min(to, next+math.MaxInt32), -1)
			all, next = append(all, blank), blank.LastOffset()+1
		}
		return nil
	}
	for _, b := range batches {
		if err := checkMirrored(b); err != nil {
			return nil, fmt.Errorf("the batch after offset %d: %w", next-1, err)
		}
		if b.Blank() { // the source's replicas cut their gaps differently
			end = max(end, b.LastOffset()+1)
			continue
		}
		if err := skipTo(b.BaseOffset()); err != nil {
			return nil, err
		}
		all, next = append(all, b), b.LastOffset()+1
	}
	err = skipTo(max(end, next))
	return all, err
}

// checkMirrored refuses only what the log or its state could not hold.
func checkMirrored(b record.Batch) error {
	switch err := b.Validate(); {
	case err != nil:
		return err
	case len(b) > mirroredMax:
		return fmt.Errorf("%w: %d bytes, the limit for a mirror is %d", ErrInvalid, len(b), mirroredMax)
	case b.LastOffsetDelta() < 0, b.LeaderEpoch() > sourceEpochMax, b.ProducerID() >= 0 && b.ProducerEpoch() < 0:
		return fmt.Errorf("%w: last offset delta %d, leader epoch %d, producer epoch %d", ErrInvalid, b.LastOffsetDelta(), b.LeaderEpoch(), b.ProducerEpoch())
	}
	return nil
}

// proposeMirrored is propose for a mirror. A batch must begin exactly at the log end, so a repeat
// is refused, and so is everything after a refused batch.
func (c *core) proposeMirrored(p *pending, mode MirrorMode) {
	switch b := record.Batch(p.Batch); {
	case p.Origin != partitionlog.Mirror && b.Control():
		c.refuse(p, ErrCoordinatorFenced) // the source ends the transaction; this stops the retries
	case p.Origin != partitionlog.Mirror:
		c.refuse(p, ErrMirror)
	case mode != MirrorCopying || b.BaseOffset() != c.next || b.LeaderEpoch() >= c.view.epoch:
		c.refuse(p, errMirrorBusy)
	default:
		p.base, p.end, p.epoch = c.next, b.LastOffset()+1, c.view.epoch
		c.next = p.end
		c.pending = append(c.pending, p)
		c.datas = append(c.datas, b)
	}
}

// raiseEpoch begins an election for an epoch above the source's. A Java consumer ignores a leader
// whose epoch is below one that it has seen.
func (c *core) raiseEpoch(source int32) error {
	if source < c.view.epoch {
		return nil
	}
	return c.member.RaiseTerm(uint64(min(source, sourceEpochMax)) + epochMargin)
}

// settledAs reports whether this node leads a mirror in that mode, with all its batches committed.
func (c *core) settledAs(mode MirrorMode) bool {
	return c.view.leading && c.mirrorMode() == mode && c.next == c.view.hw
}

// forgetting is the state of a forgetEntry.
type forgetting struct {
	done    func(error) // of the leader that proposed it
	applied bool        // and no snapshot is on its way yet
}

// take returns the callback, at most once.
func (f *forgetting) take() (done func(error)) {
	if done, f.done = f.done, nil; done == nil {
		return func(error) {}
	}
	return done
}

// forgetProducers has every replica drop the source's producers, whose ids this cluster assigns
// too. A stopped mirror first aborts their open transactions.
func (c *core) forgetProducers(mode MirrorMode, done func(error)) {
	c.proposeForget(forgetEntry, mode, done)
}

// proposeForget first proposes entries, so that the same snapshot stores them.
func (c *core) proposeForget(kind byte, mode MirrorMode, done func(error), entries ...[]byte) {
	if !c.settledAs(mode) || c.forgetting.done != nil {
		done(errMirrorBusy)
		return
	}
	next := c.next
	if mode == MirrorStopped {
		for _, open := range c.state.NewestProducers(0) {
			marker := partitionlog.AppendMarker(nil, open.ID, open.Epoch, partitionlog.Marker{}, c.now)
			record.SetBaseOffset(marker, next)
			record.SetLeaderEpoch(marker, c.view.epoch)
			entries, next = append(entries, marker), next+1
		}
	}
	if c.member.Propose(append(entries, binary.BigEndian.AppendUint64([]byte{kind}, uint64(next)))...) != nil {
		done(errMirrorBusy)
		return
	}
	c.next, c.forgetting.done = next, done
}

// applyForget is called with stateMu held.
func (c *core) applyForget(entry []byte) {
	end := record.Offset(binary.BigEndian.Uint64(entry[1:]))
	for _, kind := range stateKinds {
		if kind.forget != nil {
			kind.forget(c.state, end)
		}
		if kind.forgetAtCut != nil && entry[0] == forgetHostsEntry {
			kind.forgetAtCut(c.state, end)
		}
	}
	c.forgetting.applied = true
}

// keepForgotten stores the state after a forgetEntry: a sole replica replays only batches.
func (c *core) keepForgotten() {
	if c.forgetting.applied {
		c.forgetting.applied = false
		done := c.forgetting.take()
		c.keepThen(func(_ *core, err error) { done(err) })
	}
}

// boundMirroredProducers takes the place of admission: a mirror cannot refuse a producer, and needs
// only those with open transactions. It is called with stateMu held.
func (c *core) boundMirroredProducers() {
	if c.state.ProducerBytes() > producerBytesMax/4 && c.mirrorMode() == MirrorCopying {
		c.state.Expire(math.MaxInt64, 0)
	}
}
