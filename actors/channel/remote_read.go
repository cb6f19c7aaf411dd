package channel

import (
	"context"
	"log/slog"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// remoteReader is one run of a channel over its topic.
type remoteReader struct {
	*Remote
	consumer *kafkaclient.Consumer
	to       Ref
	asker    *ask.Asker
	carrier  recordfield.Carrier
	bad      bool // it was told of a value that is no Flume event
}

const (
	remotePoll  = 1000            // records at once
	remotePause = 1 * time.Second // after an error
)

// read moves records from the topic into the channel until ctx ends.
func (k *Remote) read(ctx context.Context, to Ref) {
	if !k.awaitOwnTopic(ctx) {
		return
	}
	r := &remoteReader{Remote: k, to: to, asker: ask.NewAsker(to.system)}
	defer r.asker.Close()
	config := k.consuming
	if k.own == nil && to.spec.Store != nil {
		config.State = readState{to.spec, keyRead, k.log}
		config.FirstStart = readState{to.spec, keyFirstStart, k.log}
	}
	config.Compat = to.spec.Compat
	r.consumer = kafkaclient.NewConsumer(config)
	var deleting task.Group
	defer deleting.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if k.own != nil {
		deleting.Start(func() {
			defer cancel()
			r.deleteSettled(ctx)
		})
	}
	k.health.consumer.Store(r.consumer)
	defer k.health.consumer.Store(nil)
	limit := min(remotePoll, max(1, to.Capacity()/4))
	if err := r.consumer.Run(ctx, limit, func(b kafkaclient.Batch) error { return r.arrive(ctx, b) }); err != nil {
		k.log.Error("cannot read the channel's topic", "channel", to.Name(), "err", err)
		k.health.fail(err, forever)
	}
}

// readState is the kafkaclient.State of a Kafka channel.
type readState struct {
	spec *Spec
	key  string
	log  *slog.Logger
}

const (
	keyRead       = "read"
	keyFirstStart = "first"
)

func (s readState) Load() ([]byte, bool, error) { return s.spec.Store.Get(s.spec.key(s.key)) }

func (s readState) Save(value []byte) {
	s.spec.Store.Submit(&persistence.Write{
		Sets: []persistence.KV{{Key: s.spec.key(s.key), Value: value}},
		Done: func(err error) {
			if err != nil { // the next commit tries again
				s.log.Debug("cannot store the channel's place in its topic", "err", err)
			}
		},
	})
}

// awaitOwnTopic creates the topic of a log channel, and retries until ctx ends.
func (k *Remote) awaitOwnTopic(ctx context.Context) bool {
	for k.own != nil && ctx.Err() == nil {
		writer, err := k.writer(ctx)
		if err == nil {
			err = k.make(ctx, writer.Client)
		}
		if err == nil {
			k.health.recover()
			break
		}
		k.log.Warn("cannot create the channel's topic", "topic", k.topic, "err", err, "retry", remotePause)
		k.health.fail(err, forever)
		backoff.Sleep(ctx, remotePause)
	}
	return ctx.Err() == nil
}

// deleteSettled trims the topic of a log channel at intervals, until ctx ends.
func (r *remoteReader) deleteSettled(ctx context.Context) {
	var deleted map[kafkaclient.Partition]int64
	for backoff.Sleep(ctx, clearEvery) {
		settled := r.consumer.Committed()
		if maps.Equal(settled, deleted) {
			continue
		}
		writer, err := r.writer(ctx)
		if err == nil {
			err = deleteRecords(ctx, writer.Client, settled)
		}
		if err == nil {
			deleted = settled
		} else if ctx.Err() == nil {
			r.log.Warn("cannot delete committed events from the channel's topic; will retry", "topic", r.topic, "err", err)
		}
	}
}

// arrive puts records of one partition where the sinks take them.
func (r *remoteReader) arrive(ctx context.Context, b kafkaclient.Batch) error {
	if len(b.Records) == 0 { // the channel keeps no positions that a jump could outdate
		if r.own != nil {
			r.own.left.rewind(b.Partition.Index, b.Next.Offset)
		}
		r.consumer.Settle(b.Partition, b.Next)
		return nil
	}
	r.note(b.Partition.Index, span{unknown, b.HighWatermark})
	size := 0
	for _, x := range b.Records {
		size += len(x.Value) + len(x.Key)
	}
	slab := record.NewSlab(size)
	slab.SetTime(time.Now().UnixMilli())
	var needs recordfield.Needs
	if r.own == nil {
		needs = recordfield.Wanted(r.to.spec.RecordFields).Needs()
	}
	for _, x := range b.Records {
		r.add(slab, x, needs)
	}
	bytes := room(slab)
	// Giving up on one batch and going on with the next would commit past it.
	for r.to.reserve(ctx, r.asker, new(Reserve), slab.Len(), bytes, 0) != nil {
		if !backoff.Sleep(ctx, remotePause) {
			slab.Release()
			return ctx.Err()
		}
	}
	partition, next := b.Partition, b.Next // the mark must not keep the records alive
	mark := Mark{Settled: func(uint64) { r.consumer.Settle(partition, next) }}
	r.to.spec.inbox.put(arrival{batch: slab, bytes: bytes, mark: mark, foreign: true, partition: partition.Index, next: next.Offset})
	r.to.system.Root.Send(r.to.pid, Stored{})
	return nil
}

// add makes an event of x as Flume's channel reads it. What is no Flume event
// is kept as it is: nothing is lost.
func (r *remoteReader) add(slab *record.Slab, x *kgo.Record, needs recordfield.Needs) {
	i, err := slab.Len(), error(nil)
	if r.flume {
		i, err = slab.AddFlumeEvent(x.Value)
	}
	raw := !r.flume || err != nil
	if raw {
		i = slab.Len()
		slab.Append(x.Value)
	}
	if err != nil && !r.bad {
		r.bad = true
		r.log.Warn("record is not a Flume event, so its value is used as the body; check parseAsFlumeEvent",
			"topic", x.Topic, "partition", x.Partition, "offset", x.Offset, "err", err)
	}
	var own []kgo.RecordHeader
	if len(needs.Fields) > 0 {
		own = recordfield.Collisions(slab, i)
	}
	if x.Key != nil {
		slab.SetHeader(i, "key", x.Key)
	}
	recordfield.Preserve(slab, i, needs.Fields, x, own)
	if raw { // a Flume event brings what it has of an earlier record
		r.carrier.Carry(slab, i, x, needs)
	}
}
