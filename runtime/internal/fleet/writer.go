package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/inprocess"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

// writer appends the batches of hosts to topics, as their principals.
type writer struct {
	node Node
}

func (w writer) serve(ctx context.Context, h *storedHost, address string, f Frame) (any, error) {
	if f.Op == OpSchema && len(f.Data) <= MaxReportBytes {
		return w.node.Schema(ctx, h.Principal, address, string(f.Data)), nil
	}
	var p Partition
	if f.Op != OpTopic && f.Op != OpPosition && f.Op != OpAppend || json.Unmarshal(f.JSON, &p) != nil {
		return nil, fmt.Errorf("sluice %s does not understand call %d; upgrade the cluster", w.node.Version, f.Op)
	}
	b, err := w.node.brokerServices()
	if err != nil {
		return nil, err
	}
	topic, err := w.node.Topic(ctx, inprocess.Identity{Caller: security.Principal(h.Principal), Host: address}, p.Topic)
	switch {
	case errors.Is(err, producer.ErrNoTopic):
		return nil, Refuse("%v", err)
	case err != nil:
		return nil, err
	case p.Index < 0 || p.Index >= topic.Partitions:
		return nil, fmt.Errorf("topic %s has no partition %d", p.Topic, p.Index)
	}
	target, err := b.target(partition.ID{Topic: p.Topic, Index: p.Index})
	switch {
	case err != nil:
		return nil, err
	case f.Op == OpTopic:
		c := target.Config()
		return TopicInfo{topic.ID, topic.Partitions, min(c.MaxMessageBytes, MaxBatchBytes), c.Compact, c.LogAppendTime, c.TimestampBefore, c.TimestampAfter, time.Now().UnixMilli(), c.Schemas}, nil
	case f.Op == OpAppend:
		throttle, err := w.append(h, target, p, f.Data)
		until := time.Now().Add(throttle)
		backoff.Sleep(ctx, throttle) // the batch is written all the same
		return max(time.Until(until), 0), err
	case !h.owns(p.Producer): // it has rejoined; a position that it never reached makes its sink take a new id
		return partitionlog.PositionMax, nil
	}
	return target.Fed(ctx, p.Producer)
}

// owns keeps a host from advancing another's position, which would make the partition drop that one's records.
func (h *storedHost) owns(producer int64) bool {
	return producer&^(ProducersPerHost-1) == partitionlog.FeederID(h.FirstProducer)
}

func (w writer) append(h *storedHost, target producer.Target, p Partition, batch record.Batch) (throttle time.Duration, err error) {
	if throttle, err = w.node.CheckBatch(h.Principal, p.Topic, batch, new(target.Config())); err != nil {
		return 0, err
	}
	if id := batch.ProducerID(); batch.Transactional() || id != -1 && !h.owns(id) {
		return 0, fmt.Errorf("producer id %d does not belong to this host", id)
	}
	done := make(chan error, 1)
	target.Append(partition.Append{Batch: batch, Origin: partition.Sink, All: p.AcksAll, LeaderEpoch: -1, MarkerCoordinatorEpoch: -1,
		Done: func(a partition.Appended) { done <- a.Err }})
	select {
	case err = <-done:
		return throttle, err
	case <-time.After(CallTimeout / 2):
		return 0, fmt.Errorf("%w: not committed in time", partition.ErrInterrupted)
	}
}
