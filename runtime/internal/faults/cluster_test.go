package faults

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/transport"
)

func threeNodes() *peerhttp.Network {
	return peerhttp.New(peerhttp.Options{Members: func() []peerhttp.Member {
		return []peerhttp.Member{{ID: 1, Name: "n1", Self: true}, {ID: 2, Name: "n2"}, {ID: 3, Name: "n3"}}
	}})
}

func parseFault(t *testing.T, text string) (f chaos.Fault) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &f); err != nil {
		t.Fatal(err)
	}
	return f
}

func TestPlanNamesTheTargetsOrTheMistake(t *testing.T) {
	for text, want := range map[string]string{
		`{"kind":"partition","groups":[["2"]]}`:                       "partition n2 | n1,n3 -> n1 n2 n3",
		`{"kind":"partition","groups":[["n1"],["n3"]],"oneWay":true}`: "partition n1 | n3 (one-way) -> n1 n3",
		`{"kind":"drop"}`: "drop 10% -> n1 n2 n3",
		`{"kind":"delay","nodes":["3"],"from":["1"]}`:   "delay 200ms from n1 on n3 -> n3",
		`{"kind":"kill-node","nodes":["n2"]}`:           "kill-node n2 -> n2",
		`{"kind":"kill-node"}`:                          "needs a node; name one or more of n1, n2, n3",
		`{"kind":"kill-node","nodes":["n9"]}`:           "the nodes are [n1 n2 n3]",
		`{"kind":"kill-node","for":"61m"}`:              "for: 1h1m is out of range; use 10ms to 1h",
		`{"kind":"kill-node","for":"-1s","delay":"1s"}`: "delay: does not apply to kill-node; remove it\nfor: -1s is out of range",
		`{"kind":"partition","groups":[["n1"],["1"]]}`:  "node n1 is named twice",
		`{"kind":"partition","groups":[["1","2","3"]]}`: "nothing would be cut",
		`{"kind":"partition","groups":[["n1"],[]]}`:     "a group is empty",
		`{"kind":"partition"}`:                          "needs at least one group",
		`{"kind":"drop","nodes":["n1"],"from":["1"]}`:   "sends no messages to itself",
		`{"kind":"drop","percent":101}`:                 "percent: 101 is out of range",
		`{"kind":"pause-actor"}`:                        "needs an actor's path",
		`{"kind":"shift-clock"}`:                        "needs an offset",
		`{"kind":"corrupt-record"}`:                     "needs the topic",
		`{"kind":"corrupt-record","for":"1s"}`:          "for: does not apply",
		`{"kind":"stall-disk","acceptLoss":true}`:       "acceptLoss: does not apply",
		`{"kind":"explode"}`:                            `unknown fault "explode"`,
	} {
		f, targets, err := plan(parseFault(t, text), threeNodes())
		got := f.String() + " -> " + strings.Join(namesOf(targets), " ")
		if errors.Is(err, ErrInvalid) {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestNetworkFaultsHitTheirLinksUntilTheyExpire(t *testing.T) {
	const dropped = -1
	for text, want := range map[string]map[[2]int32]time.Duration{ // by sender and receiver
		`{"kind":"partition","groups":[["n1"]]}`:                      {{1, 2}: dropped, {1, 3}: dropped, {2, 1}: dropped, {3, 1}: dropped},
		`{"kind":"partition","groups":[["n1"]],"oneWay":true}`:        {{1, 2}: dropped, {1, 3}: dropped},
		`{"kind":"partition","groups":[["n1"],["n2"]]}`:               {{1, 2}: dropped, {2, 1}: dropped},
		`{"kind":"drop","nodes":["n2"],"percent":100}`:                {{1, 2}: dropped, {3, 2}: dropped},
		`{"kind":"delay","nodes":["n2"],"from":["n3"],"delay":"5ms"}`: {{3, 2}: 5 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			peers, networks := threeNodes(), map[int32]*Network{1: {}, 2: {}, 3: {}}
			f, targets, err := plan(parseFault(t, text), peers)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range targets {
				r := NewRegistry(m.Name, slog.New(slog.DiscardHandler))
				networks[m.ID].Register(r, peers.Find)
				if _, err := r.Inject("x", f); err != nil {
					t.Fatal(err)
				}
			}
			for _, want := range []map[[2]int32]time.Duration{want, nil} {
				for _, link := range [][2]int32{{1, 2}, {1, 3}, {2, 1}, {2, 3}, {3, 1}, {3, 2}} {
					effect := networks[link[1]].Filter(transport.Frame{From: link[0]})
					if effect != (transport.Fate{Drop: want[link] == dropped, Delay: max(0, want[link])}) {
						t.Errorf("%s: link %v has %+v, want %v", text, link, effect, want[link])
					}
				}
				time.Sleep(chaos.DefaultFor + time.Second)
			}
		})
	}
}

func TestDropLosesItsShare(t *testing.T) {
	var n Network
	r := NewRegistry("n1", slog.New(slog.DiscardHandler))
	defer r.Close()
	n.Register(r, threeNodes().Find)
	if _, err := r.Inject("x", chaos.Fault{Kind: chaos.Drop, Percent: 25, For: chaos.Duration(time.Hour)}); err != nil {
		t.Fatal(err)
	}
	lost := 0.0
	for range 10_000 {
		if n.Filter(transport.Frame{From: 2}).Drop {
			lost++
		}
	}
	if math.Abs(lost-2500) > 500 { // over 11 standard deviations
		t.Errorf("lost %v of 10000 frames, want a quarter", lost)
	}
}

func TestRegistryHealsEachFaultOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		r, healed := NewRegistry("n1", slog.New(slog.NewTextHandler(&log, nil))), ""
		r.Register(chaos.PauseActor, func(f chaos.Fault) (func(), error) { return func() { healed += f.Actor }, nil })
		inject := func(actor string, lasts time.Duration) error {
			_, err := r.Inject(actor, chaos.Fault{Kind: chaos.PauseActor, Actor: actor, For: chaos.Duration(lasts)})
			return err
		}
		if err := errors.Join(inject("a", time.Second), inject("b", time.Minute), inject("c", time.Minute)); err != nil {
			t.Fatal(err)
		}
		if err := inject("a", time.Second); !errors.Is(err, ErrConflict) {
			t.Errorf("the same fault twice: %v", err)
		}
		time.Sleep(2 * time.Second)
		r.Heal("c")
		if left := r.List(); len(left) != 1 || left[0].ID != "b" || left[0].Left() != 58*time.Second {
			t.Errorf("left: %+v", left)
		}
		r.Close()
		time.Sleep(time.Hour)
		if err := inject("d", time.Second); healed != "acb" || err == nil {
			t.Errorf("healed %q; after Close: %v", healed, err)
		}
		if strings.Count(log.String(), "fault injected") != 3 || strings.Count(log.String(), "fault ended") != 3 {
			t.Errorf("the log:\n%s", &log)
		}
	})
}

// countingProcess counts the kills and pauses that it is asked for.
type countingProcess struct{ stops atomic.Int32 }

func (*countingProcess) WakeSocket() string     { return "" }
func (*countingProcess) Check(chaos.Kind) error { return nil }

func (p *countingProcess) Stop(context.Context, chaos.Active) error {
	p.stops.Add(1)
	return nil
}

func TestAStoppingNodeIsNotKilled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, p := NewRegistry("n1", slog.New(slog.DiscardHandler)), &countingProcess{}
		n := NewNode(r, true)
		n.OwnProcess(p)
		kill := chaos.Active{ID: "x", Nodes: []string{"n1"}, Fault: chaos.Fault{Kind: chaos.KillNode}.WithDefaults()}
		for _, stops := range []bool{false, true} {
			if _, err := n.Inject(kill); err != nil {
				t.Fatal(err)
			}
			if stops {
				r.Close() // after the answer, before the kill
			}
			time.Sleep(time.Second)
		}
		if _, err := n.Inject(kill); !errors.Is(err, ErrConflict) || p.stops.Load() != 1 {
			t.Errorf("%d kills, want only the one before the stop; during the stop: %v", p.stops.Load(), err)
		}
	})
}

func TestANodeWithoutTheOutOfBandChannelIsNotAsked(t *testing.T) {
	registered := []peerhttp.Member{{ID: 1, Self: true, Up: true}, {ID: 2, Up: true}, {ID: 3}}
	if got := withHeard(registered, []transport.Peer{{Node: 3, Up: true}}); !got[0].Up || got[1].Up || !got[2].Up {
		t.Errorf("members: %+v, want 1 and 3 up", got)
	}
}
