package channel

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/health"
)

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

// Trouble is why a Kafka, log or topic channel cannot use its topic, and since when; "" if it can.
// A Kafka or log channel that works names the records that it had to skip, without a time.
func (r Ref) Trouble() (reason string, since time.Time) {
	if r.spec.topic != nil {
		stats := r.spec.topic.Stats()
		return stats.Problem, stats.ProblemSince
	}
	if r.spec.Remote != nil {
		if p := r.spec.Remote.health.problem(); p != nil {
			return p.Reason, p.Since
		}
		if consumer := r.spec.Remote.health.consumer.Load(); consumer != nil {
			return consumer.Skipped(), time.Time{}
		}
	}
	return "", time.Time{}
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
