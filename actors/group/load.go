package group

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// loadChunk is how many bytes of the log are read at once, loadRetry how long to
// wait for a partition that cannot be read yet.
const (
	loadChunk = 1 << 20
	loadRetry = 100 * time.Millisecond
	// closedLook is how often who waits for the log looks whether anybody waits
	// for him.
	closedLook = time.Second
)

// read makes the state that the log tells. It tries until the log can be read or
// the leadership of epoch is over; a coordinator without its past is none.
func (c *coordinator) read(life int, epoch int32) loaded {
	for attempt := 0; ; attempt++ {
		m, err := c.readOnce(life, epoch)
		if err == nil {
			return m
		}
		if c.inbox.Closed() || !c.leads(epoch) {
			return loaded{}
		}
		wait := backoff.Policy{Min: loadRetry, Max: 30 * time.Second}.Delay(attempt)
		c.Logger.Warn("group coordinator cannot read its log", "partition", c.Log.ID(), "err", err, "retry", wait)
		time.Sleep(wait)
	}
}

// leads says that the leadership of epoch is not over.
func (c *coordinator) leads(epoch int32) bool { return c.Log.Leading() && c.Log.LeaderEpoch() == epoch }

// readOnce reads all that the log holds when it begins, also what is not
// committed yet: it will be, or the leadership is over.
func (c *coordinator) readOnce(life int, epoch int32) (loaded, error) {
	world := c.World()
	state := NewState(c.Config, world, freshID)
	_, state.ahead = c.clock.Read()
	// An injected clock shift must not age the committed offsets until they expire.
	state.ahead -= max(0, c.Tree.Faults().ClockOffset().Milliseconds())
	state.firstEpoch = epoch == 0
	began := time.Now()
	next, end := c.Log.LogStart(), c.Log.LogEnd()
	for next < end {
		if err := c.awaitCommit(epoch, next+1); err != nil {
			return loaded{}, err
		}
		after, err := replay(state, c.Log, next, end, c.Logger)
		if err != nil {
			return loaded{}, err
		}
		if after == next {
			return loaded{}, fmt.Errorf("missing batch at offset %d, below the log end offset %d", next, end)
		}
		next = after
		state.dropDeleted()
	}
	c.Logger.Debug("groups read", "partition", c.Log.ID(), "groups", len(state.groups), "records", end, "took", time.Since(began))
	return loaded{life, state, world, next}, nil
}

// dropDeleted forgets what replayed tombstones have left of groups, so that reading a log
// takes memory for the groups that exist and not for all that it names.
func (s *State) dropDeleted() {
	for _, g := range s.groups {
		if g.classic != nil {
			s.settle(g)
		}
	}
}

// awaitCommit returns when the log is committed up to an offset, or with an error
// when the leadership of epoch is over.
func (c *coordinator) awaitCommit(epoch int32, to record.Offset) error {
	if c.leads(epoch) && c.Log.HighWatermark() >= to {
		return nil
	}
	woken := make(chan struct{}, 1)
	w := &partition.Watcher{Wake: func() {
		select {
		case woken <- struct{}{}:
		default:
		}
	}}
	c.Log.Watch(w)
	defer c.Log.Unwatch(w)
	for c.leads(epoch) {
		if c.Log.HighWatermark() >= to {
			return nil
		}
		select {
		case <-woken:
		case <-time.After(closedLook):
			if c.inbox.Closed() {
				return partition.ErrNotLeader
			}
		}
	}
	return partition.ErrNotLeader
}

// replay takes a chunk of the log over, and returns the offset behind it.
func replay(s *State, log partition.Ref, from, to record.Offset, logger *slog.Logger) (record.Offset, error) {
	buf, err := log.Read(from, to, loadChunk, record.GetBuffer(loadChunk))
	defer func() { record.PutBuffer(buf) }()
	if err != nil {
		return from, err
	}
	for rest := buf; len(rest) > 0; {
		var b record.Batch
		if b, rest, err = record.Split(rest); err != nil {
			return from, err
		}
		if err := replayBatch(s, b, from, logger); err != nil {
			return from, fmt.Errorf("batch at %d: %w", b.BaseOffset(), err)
		}
		from = b.LastOffset() + 1
	}
	return from, nil
}

// replayBatch takes over the records of a batch from an offset on.
func replayBatch(s *State, b record.Batch, from record.Offset, logger *slog.Logger) error {
	if b.Control() && b.Count() == 0 {
		// Compaction empties a marker once all offsets of its transaction are aborted or superseded.
		s.ReplayMarker(Marker{b.ProducerID(), false})
		return nil
	}
	if b.Control() {
		m, err := partitionlog.ParseMarker(b)
		if err != nil {
			return err
		}
		s.ReplayMarker(Marker{b.ProducerID(), m.Commit})
		return nil
	}
	producer := int64(-1)
	if b.Transactional() {
		producer = b.ProducerID()
	}
	payload, pooled, err := b.Payload(record.DefaultLimits)
	if err != nil {
		return err
	}
	if pooled {
		defer record.PutBuffer(payload)
	}
	it := record.Iterate(payload, b.Count())
	for it.Next() {
		if b.BaseOffset()+record.Offset(it.OffsetDelta()) < from {
			continue
		}
		if err := s.Replay(it.Key(), it.Value(), producer); err != nil {
			logger.Warn("group coordinator skips a record that it cannot decode",
				"offset", b.BaseOffset()+record.Offset(it.OffsetDelta()), "err", err)
		}
	}
	return it.Err()
}
