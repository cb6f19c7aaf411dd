package sink_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/sink"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// lingering is a sink, or a group, that counts what it gets.
type lingering struct {
	sink.Ref
	batches, events atomic.Int64
}

// linger starts a sink for each channel, with batches of 100.
func (s *stage) linger(settings topologies.Settings, replays bool, channels ...channel.Ref) *lingering {
	s.t.Helper()
	l := new(lingering)
	counting := only(settings.Kind().Name, func(topologies.Settings, api.Env) (api.Sink, error) {
		return &played{deliver: func(_ api.Env, bodies []string) error {
			l.batches.Add(1)
			l.events.Add(int64(len(bodies)))
			return nil
		}}, nil
	})
	spec := &sink.Spec{
		Agent: "a1", Name: "g1", Processor: "default", Settings: topologies.SettingsOf(kinds.Processor, "load_balance", nil),
		Kinds: counting, Store: s.Store, Tree: s.Tree, Log: s.Log,
	}
	if len(channels) > 1 {
		spec.Processor = "load_balance"
	}
	for i, c := range channels {
		spec.Members = append(spec.Members, &sink.Member{Name: string(rune('a' + i)), Settings: settings, Channel: c, Batch: 100, Replays: replays})
	}
	var err error
	if l.Ref, err = sink.Spawn(s.Root(), spec); err == nil {
		err = l.AwaitOpen(s.t.Context())
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return l
}

// trickle puts events one by one, 20 a second.
func (s *stage) trickle(c channel.Ref, events int) {
	for i := range events {
		s.fill(c, i, 1)
		time.Sleep(50 * time.Millisecond)
	}
	synctest.Wait()
}

func waitsAMinute() topologies.Settings {
	return topologies.SettingsOf(kinds.Sink, "null", map[string]string{kinds.BatchDuration: "60000"})
}

func TestATrickleIsSentOnceInTheBatchDuration(t *testing.T) {
	const seconds, rampBatches = 10, 4
	for name, c := range map[string]struct {
		kind      string
		settings  map[string]string
		replays   bool
		perSecond int64
	}{
		"by default":               {"http", nil, true, 1},
		"turned off":               {"http", map[string]string{kinds.BatchDuration: "0"}, true, 20},
		"the only copy":            {"http", nil, false, 10},
		"the only copy, by choice": {"http", map[string]string{kinds.BatchDuration: "500"}, false, 2},
		"uncompressed":             {"avro", nil, true, 10},
		"compressed":               {"kafka", map[string]string{"kafka.producer.compression.type": "lz4"}, true, 1},
		"linger.ms":                {"kafka", map[string]string{"kafka.producer.linger.ms": "500"}, false, 2},
	} {
		onStage(t, func(t *testing.T, s *stage) {
			ch := s.channel("memory")
			l := s.linger(topologies.SettingsOf(kinds.Sink, c.kind, c.settings), c.replays, ch, ch)
			s.trickle(ch, 20*seconds)
			time.Sleep(time.Second)
			if got, want := l.batches.Load(), c.perSecond*seconds; got < want || got > want+rampBatches || l.events.Load() != 20*seconds {
				t.Errorf("%s: %d events in %d batches, want %d in %d to %d", name, l.events.Load(), got, 20*seconds, want, want+rampBatches)
			}
		})
	}
}

func TestAStopSendsTheBatchThatWaits(t *testing.T) {
	for _, kind := range []string{"memory", "file"} {
		onStage(t, func(t *testing.T, s *stage) {
			ch := s.channel(kind)
			l := s.linger(waitsAMinute(), true, ch)
			s.trickle(ch, 5)
			if got := l.events.Load(); got != 1 {
				t.Fatalf("%s: %d events sent before the stop, want the first", kind, got)
			}
			began := time.Now()
			if err := l.Halt(t.Context()); err != nil {
				t.Fatal(err)
			}
			if left, err := ch.Inspect(t.Context()); err != nil || left.Delivered != 5 || time.Since(began) > 100*time.Millisecond {
				t.Errorf("%s: the stop took %v and committed %d events (%v), want 5 at once", kind, time.Since(began), left.Delivered, err)
			}
		})
	}
}

func TestAWaitingBatchHoldsUpNeitherASmallChannelNorABacklog(t *testing.T) {
	onStage(t, func(t *testing.T, s *stage) {
		quiet, small := s.channel("memory"), s.Spawn(&channel.Spec{Agent: "a1", Name: "c2", Capacity: 20})
		l := s.linger(waitsAMinute(), true, quiet, small)
		s.trickle(quiet, 5)
		began := time.Now()
		for i := range 100 {
			s.fill(small, 5*i, 5)
		}
		synctest.Wait()
		if got := l.events.Load(); got != 501 || time.Since(began) > 0 {
			t.Errorf("%d events sent in %v, want 501 at once", got, time.Since(began))
		}
		s.fill(quiet, 5, 1000)
		synctest.Wait()
		if got := l.events.Load(); got != 1505 {
			t.Errorf("%d events sent after a backlog of full batches, want 1505", got)
		}
	})
}
