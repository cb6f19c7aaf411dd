package topicreader

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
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
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	var mirrored Position
	var mirroredAt time.Time
	for failures := 0; ; {
		ctx, cancel := context.WithTimeout(s.ctx, watchTimeout)
		err := s.refresh(ctx)
		if done := s.progress.position((*offsets).done); !maps.Equal(done, mirrored) || time.Since(mirroredAt) > mirrorRefresh {
			if s.mirror(ctx) {
				mirrored, mirroredAt = done, time.Now()
			}
		}
		cancel()
		if failures++; err == nil {
			failures = 0
		}
		if failures != 1 && s.ctx.Err() == nil { // one failure may be a leader change
			s.reader.report(err)
		}
		select {
		case <-tick.C:
		case <-s.ctx.Done():
			return
		}
	}
}

func (s *Session) refresh(ctx context.Context) error {
	name := s.reader.cfg.Topic
	topic, err := s.describe(ctx)
	if err != nil {
		return err
	}
	if topic.ID != s.topicID {
		s.end(fmt.Errorf("topic %s was recreated; reading the new one", name))
		return nil
	}
	for partition := range topic.Partitions {
		if s.progress.add(partition) {
			s.consumer.AddConsumePartitions(map[string]map[int32]kgo.Offset{name: {partition: kgo.NewOffset().At(0)}})
		}
	}
	ends, err := kadm.NewClient(s.client).ListEndOffsets(ctx, name)
	ends.Each(func(end kadm.ListedOffset) {
		s.progress.change(end.Partition, func(o *offsets) { o.end = max(o.end, end.Offset) })
	})
	s.reader.update(func(stats *Stats) { stats.Lag = s.progress.commit(nil) })
	if err = errors.Join(err, ends.Error()); err != nil {
		return fmt.Errorf("list offsets of topic %s: %w", name, err)
	}
	return nil
}

// mirror copies the committed positions to the consumer group, and says whether it could.
func (s *Session) mirror(ctx context.Context) bool {
	cfg, done := &s.reader.cfg, kadm.Offsets{}
	for partition, offset := range s.progress.position((*offsets).done) {
		done.AddOffset(cfg.Topic, partition, offset, -1)
	}
	err := kadm.NewClient(s.client).CommitAllOffsets(ctx, cfg.Group, done)
	if err != nil {
		cfg.Log.Debug("cannot commit offsets to the channel's group; its lag is out of date", "group", cfg.Group, "err", err)
	}
	return err == nil
}
