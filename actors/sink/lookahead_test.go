package sink_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/topologies"
)

var errAllRefused = private.Ambiguous{Err: errors.New("status 400")}

// needing makes sinks that refuse every batch without the event good, and send the others to accepted.
func needing(good string, accepted chan<- []string) func(api.Env) (api.Sink, error) {
	return func(env api.Env) (api.Sink, error) {
		return &played{env: env, deliver: func(_ api.Env, bodies []string) error {
			if !slices.Contains(bodies, good) {
				return errAllRefused
			}
			accepted <- bodies
			return nil
		}}, nil
	}
}

// The 40 refused events are four times the batch size.
func TestALaterEventJoinsARefusedBatchAtItsNextRetry(t *testing.T) {
	tier.Medium(t)
	for _, kind := range []string{"memory", "file"} {
		onStage(t, func(t *testing.T, s *stage) {
			accepted := make(chan []string, 1)
			s.make = needing("000040", accepted)
			c := s.channel(kind)
			s.fill(c, 0, 40)
			defer s.halt(s.start(c, "default", nil, "k1"))
			time.Sleep(10 * time.Second)
			synctest.Wait()
			s.fill(c, 40, 1)
			select {
			case got := <-accepted:
				if len(got) != 41 || !slices.IsSorted(got) {
					t.Errorf("%s: the retry has %q, want all 41 events in order", kind, got)
				}
			case <-time.After(6 * time.Second):
				t.Fatalf("%s: the next retry lacks the later event", kind)
			}
			s.empty(c)
		})
	}
}

func TestOnlyARefusedBatchGrowsAndOnlyUpToALimit(t *testing.T) {
	tier.Medium(t)
	for want, failure := range map[int]error{10: errors.New("status 503"), 10_000: errAllRefused} {
		onStage(t, func(t *testing.T, s *stage) {
			largest := 0
			s.make = func(env api.Env) (api.Sink, error) {
				return &played{env: env, deliver: func(_ api.Env, bodies []string) error {
					largest = max(largest, len(bodies))
					return failure
				}}, nil
			}
			c := s.channel("memory")
			s.fill(c, 0, 11_000)
			k := s.start(c, "default", nil, "k1")
			time.Sleep(time.Minute)
			synctest.Wait()
			s.halt(k)
			if largest != want {
				t.Errorf("%v: the largest batch has %d events, want %d", failure, largest, want)
			}
		})
	}
}

func TestALaterRecordOfATopicJoinsARefusedBatch(t *testing.T) {
	tier.Long(t)
	accepted := make(chan []string, 1)
	build := needing("000040", accepted)
	l := newSerialLake(t)
	l.hdfs = func(_ topologies.Settings, env api.Env) (api.Sink, error) { return build(env) }
	l.produce(40)
	n := l.start()
	l.until("a batch is refused", func() bool { return n.Counters.EventWriteFail.Load() > 0 })
	l.produce(1)
	l.until("a retry has the later record", func() bool { return len(accepted) > 0 })
}
