package sink_test

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/actors/sink"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// dlqStart starts sinks that take batches of 10, in a failover group if there are several.
func dlqStart(s *stage, c channel.Ref, after int, limit deadletter.Limit, names ...string) (sink.Ref, *deadletter.Queue) {
	s.t.Helper()
	q := deadletter.NewStore(s.Dir, nil).Queue(deadletter.Name{Agent: "a1", Component: "k1"})
	q.SetLimit(limit)
	processor := "default"
	if len(names) > 1 {
		processor = "failover"
	}
	spec := &sink.Spec{
		Agent: "a1", Name: "k1", Processor: processor, Settings: topologies.SettingsOf(kinds.Processor, processor, nil),
		Kinds: s.kinds(), Store: s.Store, Tree: s.Tree, Log: s.Log, DeadLetters: q.Path(), DeadLetterQueue: q,
	}
	for _, name := range names {
		spec.Members = append(spec.Members, &sink.Member{
			Name: name, Settings: topologies.SettingsOf(kinds.Sink, "null", nil), Channel: c, Batch: 10, DeadLetterAfter: after,
		})
	}
	ref, err := sink.Spawn(s.Root(), spec)
	if err != nil {
		s.t.Fatal(err)
	}
	return ref, q
}

func dlqLetters(q *deadletter.Queue) (letters []deadletter.Letter) {
	text, _ := os.ReadFile(q.Path()) // none yet
	for line := range strings.Lines(string(text)) {
		letters = append(letters, deadletter.Decode([]byte(line)))
	}
	return letters
}

func TestDLQOnlyTheFailingEventsOfABatchBecomeDeadLetters(t *testing.T) {
	tier.Slow(t)
	for _, kind := range []string{"memory", "file"} {
		onStage(t, func(t *testing.T, s *stage) {
			bad := []string{"000003", "000004", "000019"}
			var got []string
			alone, largest := map[string]int{}, 0
			s.make = func(env api.Env) (api.Sink, error) {
				return &played{env: env, deliver: func(_ api.Env, bodies []string) error {
					if slices.ContainsFunc(bodies, func(b string) bool { return slices.Contains(bad, b) }) {
						alone[strings.Join(bodies, " ")]++
						return errors.New("status 500")
					}
					if got = append(got, bodies...); bodies[0] > "000019" {
						largest = max(largest, len(bodies))
					}
					return nil
				}}, nil
			}
			c := s.channel(kind)
			s.fill(c, 0, 50)
			r, q := dlqStart(s, c, 3, deadletter.Limit{}, "k1")
			<-time.After(5 * time.Minute)
			s.halt(r)
			if want := slices.DeleteFunc(channeltest.Numbered(0, 50), func(b string) bool { return slices.Contains(bad, b) }); !slices.Equal(got, want) || largest != 10 {
				t.Errorf("%s: delivered %q, at the end in batches of %d", kind, got, largest)
			}
			letters := dlqLetters(q)
			for i, l := range letters {
				if string(l.Body) != bad[i] || l.Code != "delivery_failed" || l.Reason != "status 500 (failures: 3)" || alone[bad[i]] != 3 {
					t.Errorf("%s: %+v after %d failures alone", kind, l, alone[bad[i]])
				}
			}
			if snap := s.Inspect(c); len(letters) != 3 || snap.Dead != 3 || snap.Delivered != 47 {
				t.Errorf("%s: %d letters, and the channel says %+v", kind, len(letters), snap)
			}
		})
	}
}

func TestDLQAnOutageGivesUpEventsSlowlyAndFailoverComesFirst(t *testing.T) {
	for _, tc := range []struct {
		sinks       []string
		after       int
		least, most int // letters after a minute
	}{
		{[]string{"down"}, 0, 0, 0},
		{[]string{"down"}, 2, 1, 60 / (2 * 5)},
		{[]string{"down", "up"}, 1, 0, 0},
	} {
		onStage(t, func(t *testing.T, s *stage) {
			s.make = func(env api.Env) (api.Sink, error) {
				return &played{env: env, deliver: func(env api.Env, _ []string) error {
					if env.Name == "down" {
						return errors.New("connection refused")
					}
					return nil
				}}, nil
			}
			c := s.channel("memory")
			r, q := dlqStart(s, c, tc.after, deadletter.Limit{}, tc.sinks...)
			for i := range 60 {
				s.fill(c, i, 1)
				<-time.After(time.Second)
			}
			s.halt(r)
			if n := len(dlqLetters(q)); n < tc.least || n > tc.most {
				t.Errorf("%+v: %d letters", tc, n)
			}
		})
	}
}

func TestDLQAFullQueuePausesItsSinkUntilThereIsRoom(t *testing.T) {
	onStage(t, func(t *testing.T, s *stage) {
		s.make = func(env api.Env) (api.Sink, error) { return &tombstones{env: env, fails: new(int)}, nil }
		c := s.channel("file")
		s.fill(c, 0, 30)
		r, q := dlqStart(s, c, 0, deadletter.Limit{MaxBytes: 1}, "k1")
		<-time.After(time.Minute)
		if status, held := s.part("sink/k1"), s.Inspect(c).Held; status.State != supervise.Backoff || !strings.Contains(status.Reason, "queue is full") || held != 20 {
			t.Errorf("the sink is %s (%s), and the channel holds %d; want the first batch committed", status.State, status.Reason, held)
		}
		q.SetLimit(deadletter.Limit{})
		s.empty(c)
		if state, n := s.part("sink/k1").State, len(dlqLetters(q)); state != supervise.Running || n != 3 {
			t.Errorf("the sink is %s with %d letters, want 3", state, n)
		}
		s.halt(r)
	})
}
