package topicreader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/internal/kafka/laggroup"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/topic/offsetgap/gapquery"
	"github.com/sluicehq/sluice/internal/topic/scaling"
)

const (
	watchEvery   = time.Second
	watchTimeout = 5 * time.Second
	// mirrorRefresh is how often unchanged offsets are committed to the group, where they
	// would otherwise expire.
	mirrorRefresh     = time.Minute
	lastMirrorTimeout = time.Second
)

// watch follows the topic's partitions and publishes the lag until the Session ends.
func (s *Session) watch() {
	var mirrored Position
	var mirroredAt time.Time
	failures := 0
	for range task.NowAndTicks(s.ctx.Done(), watchEvery) {
		ctx, cancel := context.WithTimeout(s.ctx, watchTimeout)
		err := s.refresh(ctx)
		done := s.progress.position((*offsets).done)
		s.checkTombstones(ctx, done)
		if !maps.Equal(done, mirrored) || time.Since(mirroredAt) > mirrorRefresh {
			if s.mirror(ctx, done) {
				mirrored, mirroredAt = done, time.Now()
			}
		}
		cancel()
		s.commitGaps()
		if failures++; err == nil {
			failures = 0
		}
		if failures != 1 && s.ctx.Err() == nil { // one failure may be a leader change
			s.reader.report(err)
		}
	}
}

func (s *Session) refresh(ctx context.Context) error {
	topics, err := s.describe(ctx)
	if err != nil {
		return err
	}
	for _, from := range s.slots.Load().sources {
		if t, exists := topics[from.topic]; !exists {
			s.end(fmt.Errorf("topic %s is gone; reading the others", from.topic))
			return nil
		} else if t.ID != from.id {
			s.end(fmt.Errorf("topic %s was recreated; reading the new one", from.topic))
			return nil
		} else if int(from.partition) == len(t.Partitions) && s.removed(ctx, from) {
			s.end(fmt.Errorf("topic %s has shrunk; reading its other partitions", from.topic))
			return nil
		}
	}
	histories, err := scaling.Describe(ctx, s.client, topics.Names())
	if s.checkRegrown(histories); err != nil || s.ctx.Err() != nil {
		return err
	}
	moves, err := s.followCopies(ctx, topics)
	if err = cmp.Or(err, s.commitMoves(moves)); err != nil {
		return err
	}
	added, err := s.track(ctx, topics)
	if err != nil {
		return err
	}
	if len(added) > 0 {
		position, err := s.resume(ctx, added, topics.Names())
		if err != nil {
			s.end(err)
			return err
		}
		s.progress.add(position)
	}
	if err := s.admit(ctx, topics); err != nil {
		return err
	}
	ends, err := kadm.NewClient(s.client).ListEndOffsets(ctx, topics.Names()...)
	s.noteEnds(ctx, ends)
	s.reader.update(func(stats *Stats) { stats.Lag = s.progress.commit(nil) })
	if err = errors.Join(err, ends.Error()); err != nil {
		return fmt.Errorf("list offsets of topic %s: %w", s.reader.cfg.Topic, err)
	}
	return moves.waiting
}

// noteEnds takes up where the partitions end, and the offset gaps in what is left to read.
func (s *Session) noteEnds(ctx context.Context, ends kadm.ListedOffsets) {
	slots, done := s.slots.Load(), s.progress.position((*offsets).done)
	var behind kadm.Offsets
	ends.Each(func(end kadm.ListedOffset) {
		if slot, ok := slots.byName[topicPartition{end.Topic, end.Partition}]; ok && done[slot] < end.Offset {
			behind.AddOffset(end.Topic, end.Partition, done[slot], -1)
		}
	})
	gaps, err := gapquery.From(ctx, s.client, behind)
	ends.Each(func(end kadm.ListedOffset) {
		slot, ok := slots.byName[topicPartition{end.Topic, end.Partition}]
		if !ok {
			return
		}
		s.progress.change(slot, func(o *offsets) {
			o.end = max(o.end, end.Offset)
			if err == nil && end.Err == nil { // else the last ones hold until the next refresh
				o.gapsAhead = gaps[end.Topic][end.Partition]
			}
		})
	})
}

// commitGaps moves committed positions past the markers and gaps that follow them. No delivery
// does that in an idle partition, and once retention had deleted them they would be reported as lost.
func (s *Session) commitGaps() {
	s.mu.Lock()
	defer s.mu.Unlock()
	past := Position{}
	for slot := range s.slots.Load().sources {
		stored := cmp.Or(string(s.journal.values[s.offsetKey(slot)]), "0")
		s.progress.change(slot, func(o *offsets) {
			// A stored position that differs was taken back by the sink, and must stay.
			if o.done() > o.committed && stored == strconv.FormatInt(o.committed, 10) {
				o.committed, o.delivered = o.read, o.read
				past[slot] = o.read
			}
		})
	}
	if len(past) > 0 {
		_ = s.writeInTime(s.changes(past, nil)) // a failure ends the Session, with its cause
	}
}

// mirror copies the committed positions to the consumer group, and says whether it could.
func (s *Session) mirror(ctx context.Context, position Position) bool {
	cfg, done := &s.reader.cfg, kadm.Offsets{}
	for slot, offset := range position {
		from := s.slots.Load().sources[slot]
		done.Add(kadm.Offset{Topic: from.topic, Partition: from.partition, At: offset, LeaderEpoch: -1, Metadata: laggroup.Metadata})
	}
	before, _ := kadm.NewClient(s.client).FetchOffsets(ctx, cfg.Group) // only for the warning
	err := kadm.NewClient(s.client).CommitAllOffsets(ctx, cfg.Group, done)
	if err != nil {
		cfg.Log.Debug("cannot commit offsets to the channel's group; its lag is out of date", "group", cfg.Group, "err", err)
	} else if wasReset(before, done) {
		cfg.Log.Warn("the offsets of the channel's group were reset, which has no effect: they only show the lag. To read the topic again, undeploy the topology and delete its state topic",
			"group", cfg.Group, "stateTopic", cfg.StateTopic)
	}
	return err == nil
}

// wasReset reports whether somebody else has committed an offset that is not the channel's.
func wasReset(group kadm.OffsetResponses, done kadm.Offsets) (reset bool) {
	done.Each(func(own kadm.Offset) {
		found, ok := group.Lookup(own.Topic, own.Partition)
		if ok && found.Err == nil && found.At >= 0 && found.At != own.At && found.Metadata != laggroup.Metadata {
			reset = true
		}
	})
	return reset
}
