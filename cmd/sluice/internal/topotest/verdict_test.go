//go:build long

package topotest_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/report"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/standin"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/verdict"
	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/load"
)

// Source r puts into c1, which k1 and k2 share, and into c2, which k3 drains.
const verdictConf = `a.sources = r
a.channels = c1 c2
a.sinks = k1 k2 k3
a.sources.r.type = syslogtcp
a.sources.r.port = 5514
a.sources.r.channels = c1 c2
a.channels.c1.type = memory
a.channels.c2.type = file
a.sinks.k1.type = logger
a.sinks.k1.channel = c1
a.sinks.k2.type = logger
a.sinks.k2.channel = c1
a.sinks.k3.type = logger
a.sinks.k3.channel = c2
`

const verdictMultiplexing = `a.sources.r.selector.type = multiplexing
a.sources.r.selector.header = key
a.sources.r.selector.mapping.0 = c1
a.sources.r.selector.mapping.1 = c2
a.sources.r.selector.optional.1 = c1
`

// verdictCase is ten events of two keys, one a second. Sinks are given as in "k1:012 k3:01",
// and "dead-k1:3" is a dead letter.
type verdictCase struct {
	name, conf, trial, arrived string
	syslog, kill               bool // the kill is from 5.5 s to 6.5 s, with 2 events in c1
	stuck                      string
	instances                  string // of k3
	want                       string // status, lost, duplicated, out of order
	says                       []string
}

func verdictObserve(series verdict.Series, start time.Time, sinks string) *verdict.Observed {
	o := &verdict.Observed{Arrivals: map[testfile.Endpoint][]standin.Arrival{}, DeadLetters: map[string][]standin.Arrival{}}
	for field := range strings.FieldsSeq(sinks) {
		name, digits, _ := strings.Cut(field, ":")
		var all []standin.Arrival
		for _, digit := range digits {
			n := int(digit - '0')
			all = append(all, standin.Arrival{Time: start.Add(time.Duration(n) * time.Second), Body: `{"ID":"` + strings.ToUpper(series.Stamp(n)) + `"}`})
		}
		if queue, dead := strings.CutPrefix(name, "dead-"); dead {
			o.DeadLetters["a/"+queue] = all
		} else {
			o.Arrivals[testfile.Endpoint{Kind: testfile.Sink, Agent: "a", Name: name}] = all
		}
	}
	return o
}

func (c verdictCase) history(t *testing.T) (*verdict.History, error) {
	original, faults, err := load.Read([]flume.File{{Name: "f.conf", Data: []byte(verdictConf + c.conf)}}, load.Options{})
	if err != nil || len(original.Agents) != 1 {
		t.Fatal(err, faults)
	}
	original.Agents[0].Sinks[2].Instances.Text = c.instances
	topology := &standin.Topology{Original: original, Sources: []*standin.Source{{Ref: standin.Ref{Agent: "a", Name: "r"}, Kind: "syslogtcp"}}}
	for _, name := range []string{"k1", "k2", "k3"} {
		topology.Sinks = append(topology.Sinks, &standin.Sink{Ref: standin.Ref{Agent: "a", Name: name}})
	}
	h := &verdict.History{Start: time.Now(), Route: verdict.NewRoute(topology, topology.Sources, nil), Acknowledges: !c.syslog, Keys: 2}
	var trial []testfile.Event
	for n := range 10 {
		e := verdict.Event{Created: time.Duration(n) * time.Second, Done: time.Duration(n) * time.Second, Outcome: standin.Acknowledged}
		if c.syslog {
			e.Outcome = standin.Sent
		}
		h.Events, trial = append(h.Events, e), append(trial, testfile.Event{Headers: map[string]string{"key": fmt.Sprint(n % 2)}})
	}
	if c.kill {
		h.Faults = []verdict.Fault{{Fault: chaos.Fault{Kind: chaos.KillNode, Nodes: []string{"n1"}},
			Start: 5500 * time.Millisecond, End: 6500 * time.Millisecond, Up: 6600 * time.Millisecond,
			Killed: map[string]int64{"agent/a/source/r": 0, "agent/a/channel/c1": 2, "agent/a/channel/c2": 0}}}
	}
	h.Classes, err = verdict.Learn(h.Route, verdictObserve(verdict.Trial, h.Start, c.trial), trial[:4], 2, false)
	return h, err
}

func TestVerdictCountsAndExplains(t *testing.T) {
	const both, all = "k1:0123 k3:0123", "0123456789"
	for _, c := range []verdictCase{
		{name: "sinks share a channel", trial: both, arrived: "k1:01234 k2:56789 k3:" + all, want: "passed 0 0 0"},
		{name: "a null sink shares the channel", conf: "a.sinks.k2.type = null\n", trial: "k2:0123 k3:0123", arrived: "k1:01234 k2:56789 k3:" + all, want: "failed 5 0 0",
			says: []string{"5 events discarded by null sink a.k2"}},
		{name: "a selector drops through a null sink", conf: verdictMultiplexing + "a.sinks.k3.type = null\n", trial: "k1:02 k3:13", arrived: "k1:02468 k3:13579", want: "passed 0 0 0",
			says: []string{"no delivery: 5 events"}},
		{name: "load balancing into a null sink", conf: "a.sources.r.selector.type = load_balancing\na.sinks.k3.type = null\n", trial: "k1:02 k3:13", arrived: "k1:0123456 k3:789", want: "failed 3 0 0"},
		{name: "one replica is missing", trial: both, arrived: "k1:" + all + " k3:012456789", want: "failed 1 0 0",
			says: []string{"event 3, created at 3.00s, for sink a.k3", "no kill of a memory channel explains"}},
		{name: "optional channel", conf: "a.sources.r.selector.optional = c1\n", trial: both, arrived: "k1:01 k3:" + all, want: "passed 0 0 0",
			says: []string{"optional channel, which is no loss: 8 events"}},
		{name: "multiplexing", conf: verdictMultiplexing, trial: "k1:0123 k3:13", arrived: "k1:02468 k3:13579", want: "passed 0 0 0"},
		{name: "multiplexing to the wrong sink", conf: verdictMultiplexing, trial: "k1:0123 k3:13", arrived: "k1:0246 k3:135789", want: "failed 1 0 0"},
		{name: "load balancing selector", conf: "a.sources.r.selector.type = load_balancing\n", trial: "k1:02 k3:13", arrived: "k1:0134 k3:256789", want: "passed 0 0 0"},
		{name: "filter", trial: "k1:02 k3:02", arrived: "k1:02468 k3:02468", want: "passed 0 0 0", says: []string{"drops them: 5 events"}},
		{name: "branch without load", trial: "k3:0123", arrived: "k3:" + all, want: "passed 0 0 0", says: []string{"a.k2 gets none of the load"}},
		{name: "dead letter", trial: both, arrived: "k1:012345678 dead-k1:9 k3:" + all, want: "passed 0 0 0", says: []string{"no loss: 1 event"}},
		{name: "dead letter of another branch", trial: both, arrived: "k1:012345678 dead-k1:9 k3:012345678", want: "failed 1 0 0"},
		{name: "only dead letters", trial: both, arrived: "dead-r.source:" + all, want: "error 0 0 0", says: []string{"proves nothing"}},
		{name: "duplicate across sinks", trial: both, arrived: "k1:012345 k2:456789 k3:" + all, want: "failed 0 2 0", says: []string{"events 4 to 5", "at least once"}},
		{name: "keys may overtake each other", trial: both, arrived: "k1:0246813579 k3:" + all, want: "passed 0 0 0"},
		{name: "order within a key", trial: both, arrived: "k1:2103456789 k3:" + all, want: "failed 0 0 1"},
		{name: "parallel sinks behind a topic", conf: "a.channels.c2.type = kafka\na.channels.c2.kafka.bootstrap.servers = localhost:9092\n", instances: "2",
			trial: both, arrived: "k1:" + all + " k3:2103456789", want: "failed 0 0 1", says: []string{"run one instance"}},
		{name: "not drained", trial: both, arrived: "k1:012 k3:" + all, stuck: "c1 holds 7", want: "error 0 0 0", says: []string{"no verdict on loss", "c1 holds 7"}},
		{name: "acknowledged into memory", kill: true, trial: both, arrived: "k1:01236789 k3:" + all, want: "failed 2 0 0",
			says: []string{"2 events in memory channel a.c1", "(f.conf:7):\n  a.channels.c1.type = file"}},
		{name: "nothing lost by luck", kill: true, trial: both, arrived: "k1:" + all + " k3:" + all, want: "passed 0 0 0", says: []string{"a.c1 had nothing to lose"}},
		{name: "syslog", syslog: true, kill: true, trial: both, arrived: "k1:012789 k3:01234789", want: "failed 4 0 0",
			says: []string{"2 events in memory channel a.c1", "1 event in flight", "1 event sent while source a.r was down", "a.sources.r.type = TAILDIR"}},
		{name: "slow recovery", syslog: true, kill: true, trial: both, arrived: "k1:0123459 k3:" + all, want: "failed 3 0 0", says: []string{"recovery took 2.5s"}},
		{name: "no recovery", syslog: true, kill: true, trial: both, arrived: "k1:012345 k3:" + all, want: "failed 4 0 0", says: []string{"no recovery"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			h, err := c.history(t)
			if err != nil {
				t.Fatal(err)
			}
			var result report.Test
			want := testfile.Guarantees{Lost: new(0), Duplicates: new(0), OrderPerKey: true, Recovery: time.Second}
			verdict.Check(&result, h, verdictObserve(verdict.Load, h.Start, c.arrived), want, c.stuck)
			text := fmt.Sprint(result.Failures, result.Notes)
			if got := fmt.Sprint(result.Status, " ", result.Counts.Lost, result.Counts.Duplicated, result.Counts.OutOfOrder); got != c.want {
				t.Errorf("got %q, want %q\n%s", got, c.want, text)
			}
			for _, part := range c.says {
				if !strings.Contains(text, part) {
					t.Errorf("the report lacks %q:\n%s", part, text)
				}
			}
		})
	}
}

func TestVerdictRefusesATrialRunThatTellsNothing(t *testing.T) {
	if _, err := (verdictCase{trial: "dead-r.source:0123"}).history(t); !errors.Is(err, verdict.ErrNothingArrives) {
		t.Errorf("only dead letters: got %v", err)
	}
	if _, err := (verdictCase{trial: "k1:012 k3:0123"}).history(t); err == nil || !strings.Contains(err.Error(), "cannot be told from a lost one") {
		t.Errorf("events of one key go different ways: got %v", err)
	}
}

func TestVerdictFindsStampsInAnyText(t *testing.T) {
	last := verdict.EventsMax - 1
	body := "zqx zq" + verdict.Load.Stamp(last) + verdict.Trial.Stamp(1) + "\xff" + verdict.Load.Stamp(0) + verdict.Load.Stamp(last) + "zqxb"
	if got := verdict.Load.In(body, nil); !slices.Equal(got, []int{last, 0}) {
		t.Errorf("in the body: got %v", got)
	}
	if got := verdict.Load.In("replaced", map[string]string{"id": verdict.Load.Stamp(5)}); !slices.Equal(got, []int{5}) {
		t.Errorf("in a header: got %v", got)
	}
}
