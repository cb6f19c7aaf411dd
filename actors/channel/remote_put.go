package channel

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/internal/health"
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

const (
	// putFailureShown is how long a failed put counts as trouble. It has to expire:
	// a load balancer sends no more events to an agent that is not ready.
	putFailureShown = 15 * time.Second
	forever         = time.Duration(math.MaxInt64)
)

// remoteHealth knows whether the topic of a Kafka or log channel can be used.
type remoteHealth struct {
	consumer atomic.Pointer[kafkaclient.Consumer] // nil without a sink
	producer atomic.Pointer[kafkaclient.Monitor]  // nil without a source
	failure  atomic.Pointer[remoteFailure]
}

type remoteFailure struct {
	health.Problem
	shown time.Duration
}

func (h *remoteHealth) fail(err error, shown time.Duration) {
	h.failure.Store(&remoteFailure{health.Problem{Reason: err.Error(), Since: time.Now()}, shown})
}

func (h *remoteHealth) recover() { h.failure.Store(nil) }

func (h *remoteHealth) problem() (p *health.Problem) {
	if consumer := h.consumer.Load(); consumer != nil {
		p = consumer.Problem()
	}
	if producer := h.producer.Load(); p == nil && producer != nil {
		p = producer.Problem()
	}
	if f := h.failure.Load(); p == nil && f != nil && time.Since(f.Since) < f.shown {
		p = &f.Problem
	}
	return p
}

// Trouble is why a Kafka, log or topic channel cannot use its topic; nil if it can.
// A Kafka or log channel that works names the records that it had to skip, without a time.
func (r Ref) Trouble() *health.Problem {
	if r.spec.topic != nil {
		return r.spec.topic.Stats().Problem
	}
	if r.spec.Remote == nil {
		return nil
	}
	if p := r.spec.Remote.health.problem(); p != nil {
		return p
	}
	if consumer := r.spec.Remote.health.consumer.Load(); consumer != nil {
		return kafkaclient.SkipProblem(consumer)
	}
	return nil
}

// ExpectPuts tells the channel that it has a source. A Kafka channel then checks that it
// could write; one that only has sinks need not have a producer's settings.
func (r Ref) ExpectPuts() {
	k := r.spec.Remote
	if k == nil || k.own != nil || k.java != nil || k.zooKeeper.FindsBrokers() { // then the first put finds them
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.stopped || k.health.producer.Load() != nil {
		return
	}
	monitor, err := kafkaclient.Watch(k.producing.Options, k.log.With("client", "producer"))
	if err != nil {
		k.health.fail(err, forever)
		return
	}
	k.health.producer.Store(monitor)
}

// Verify tries the channel's topic as its producer (write) or its consumer would, without
// writing or consuming a record. It says what that has shown and what it has not.
func (k *Remote) Verify(ctx context.Context, write bool) (checked, unchecked string, err error) {
	access := k.consuming.ReadAccess()
	if write {
		access = kafkaclient.Access{Options: k.producing.Options, ZooKeeper: k.zooKeeper, Topics: []string{k.topic}, Write: true, AutoCreate: true}
	}
	return access.Verify(ctx)
}
