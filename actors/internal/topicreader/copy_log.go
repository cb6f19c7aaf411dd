package topicreader

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/topic/topiccopy"
)

// relocate returns where the positions of an earlier copy of t lie in the present one.
func (s *Session) relocate(ctx context.Context, t kadm.TopicDetail, now topiccopy.Copy, positions map[int32]topiccopy.Relocation) (map[int32]topiccopy.Start, error) {
	if len(positions) == 0 {
		return nil, nil
	}
	failed := func(err error) error {
		return fmt.Errorf("find the channel's position in the new copy of topic %s: %w", t.Topic, err)
	}
	client, err := s.reader.scanner()
	if err != nil {
		return nil, failed(err)
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	firsts, firstsErr := admin.ListStartOffsets(ctx, t.Topic)
	stable, stableErr := admin.ListCommittedOffsets(ctx, t.Topic)
	ends, endsErr := admin.ListEndOffsets(ctx, t.Topic)
	if err := cmp.Or(firstsErr, stableErr, endsErr, firsts.Error(), stable.Error(), ends.Error()); err != nil {
		return nil, failed(err)
	}
	for partition := range t.Partitions {
		needs, decided := positions[partition].Needs(), stable[t.Topic][partition].Offset
		if err := now.Await(t.Topic, partition, decided, needs); err != nil {
			return nil, err
		}
	}
	deadline, _ := ctx.Deadline()
	searchUntil := time.Now().Add(time.Until(deadline) / 2)
	starts := map[int32]topiccopy.Start{}
	for partition, r := range positions {
		p, exists := t.Partitions[partition]
		if !exists {
			if !r.Presumed { // if it is added, it has other records
				starts[partition] = topiccopy.Start{}
			}
			continue
		}
		log := partitionLog{source{topicPartition{t.Topic, partition}, t.ID}, client.Broker(int(p.Leader))}
		start, end := firsts[t.Topic][partition].Offset, ends[t.Topic][partition].Offset
		outcome, err := r.Decide(copiedLog{ctx, log, admin, start, searchUntil}, start, end)
		if err != nil {
			return nil, failed(err)
		}
		starts[partition] = outcome.Start
	}
	return starts, nil
}

// copiedLog is the topiccopy.Log of one call of relocate. It sees only committed records.
type copiedLog struct {
	ctx   context.Context
	log   partitionLog
	admin *kadm.Client
	start int64
	// searchUntil keeps a long search from failing every attempt.
	searchUntil time.Time
}

func (l copiedLog) LastBefore(end int64) (*kgo.Record, error) {
	records, err := l.log.last(l.ctx, l.start, end)
	if len(records) == 0 {
		return nil, err
	}
	return records[len(records)-1], err
}

func (l copiedLog) Search(from, end int64, visit func(*kgo.Record) bool) error {
	if time.Now().After(l.searchUntil) {
		return nil
	}
	return l.log.scan(l.ctx, from, end, func(r *kgo.Record) bool { return visit(r) && time.Now().Before(l.searchUntil) })
}

func (l copiedLog) EpochEnd(epoch int32) (int64, error) {
	var asked kadm.OffsetForLeaderEpochRequest
	asked.Add(l.log.topic, l.log.partition, epoch)
	answers, err := l.admin.OffsetForLeaderEpoch(l.ctx, asked)
	answer, ok := answers[l.log.topic][l.log.partition]
	if err = cmp.Or(err, answer.Err); err != nil || !ok || answer.LeaderEpoch != epoch {
		return -1, err
	}
	return answer.EndOffset, nil
}

func (l copiedLog) Anchored(a topiccopy.Anchor, end int64) (int64, error) {
	found, err := l.LastBefore(end)
	if !a.Is(found) {
		return -1, err
	}
	return end, err
}
