package channel

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// putMax is how long the topic may take to acknowledge a batch, once it no longer moves.
const putMax = 30 * time.Second

// put returns when the topic has every record of s. After an error it may have
// some.
func (k *Remote) put(ctx context.Context, s *record.Slab) error {
	writer, err := k.writer(ctx)
	if err != nil {
		return err
	}
	events := k.partial.missing(s)
	records := make([]*kgo.Record, len(events))
	for n, i := range events {
		if records[n], err = k.record(s, i); err != nil {
			return err
		}
	}
	limited, cancel := stall.WithProgress(ctx, putMax, context.DeadlineExceeded, writer.Progress)
	defer cancel()
	if monitor := k.health.producer.Load(); monitor != nil {
		defer monitor.Writing(writer.Progress)()
	}
	if err := k.make(limited, writer.Client); err != nil {
		return err
	}
	failed := writer.Write(limited, records)
	var missing []int
	for n, r := range records {
		if failed[r] == nil {
			k.note(r.Partition, span{unknown, r.Offset + 1})
		} else if missing = append(missing, events[n]); err == nil {
			err = fmt.Errorf("produce to topic %s: %w", k.topic, clientprops.Explain(failed[r]))
		}
	}
	switch {
	case err == nil:
		k.health.recover()
		return nil
	case k.own != nil && errors.Is(err, kerr.UnknownTopicOrPartition):
		k.own.made.Store(false) // somebody has deleted it
	case ctx.Err() == nil && clientprops.Refusal(err) == "":
		k.health.fail(err, putFailureShown)
	}
	k.partial.keep(s, missing)
	return err
}

// partialPut remembers what the topic lacks of the last batch that failed. Its source
// may offer it again for ever, as with one oversized event; the other events must not
// be written each time.
type partialPut struct{ last atomic.Pointer[failedBatch] }

type failedBatch struct {
	batch   *record.Slab // retained, so that no other batch has its address
	missing []int
}

func (p *partialPut) keep(s *record.Slab, missing []int) {
	s.Retain()
	p.replace(&failedBatch{s, missing})
}

func (p *partialPut) replace(next *failedBatch) {
	if before := p.last.Swap(next); before != nil {
		before.batch.Release()
	}
}

// missing lists the events of s that are not known to be in the topic.
func (p *partialPut) missing(s *record.Slab) []int {
	if last := p.last.Load(); last != nil && last.batch == s && p.last.CompareAndSwap(last, nil) {
		s.Release()
		return last.missing
	}
	all := make([]int, s.Len())
	for i := range all {
		all[i] = i
	}
	return all
}
