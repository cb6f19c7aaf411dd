//go:build long

package topotest_test

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/internal/chaos"
)

func TestScheduleDependsOnlyOnTheSeed(t *testing.T) {
	const lasts = 400 * time.Millisecond
	var faults []testfile.Fault
	for _, kind := range []chaos.Kind{chaos.KillNode, chaos.KillActor, chaos.FailSink, chaos.Partition} {
		faults = append(faults, testfile.Fault{At: time.Second, Every: time.Second, Spec: chaos.Fault{Kind: kind, For: chaos.Duration(lasts)}})
	}
	faults = append(faults, testfile.Fault{At: 3 * time.Second, Spec: chaos.Fault{Kind: chaos.PauseNode, Nodes: []string{"n2"}}})
	targets := topotest.FaultTargets{Nodes: []string{"n1", "n2", "n3"}, Actors: []string{"r1", "c1", "k1"}, Sinks: []string{"k1"}}
	expand := func(seed uint64) []topotest.FaultStep {
		steps, err := topotest.Schedule(faults, 30*time.Second, seed, targets)
		if err != nil {
			t.Fatal(err)
		}
		return steps
	}
	steps := expand(7)
	if !reflect.DeepEqual(steps, expand(7)) || reflect.DeepEqual(steps, expand(8)) {
		t.Fatal("want the same schedule for one seed, and another for the next")
	}
	if len(steps) != 4*29+1 {
		t.Errorf("got %d steps, want 29 of each repeated fault and one more", len(steps))
	}
	seen, healed := map[string]bool{}, map[chaos.Kind]time.Duration{}
	for _, s := range steps {
		if err := s.Fault.Validate(); err != nil {
			t.Errorf("%s: %v", s.Fault, err)
		}
		if s.At < healed[s.Fault.Kind] || s.Fault.Kind == chaos.PauseNode && s.At != 3*time.Second {
			t.Errorf("%s starts at %s", s.Fault, s.At)
		}
		seen[s.Fault.String()], healed[s.Fault.Kind] = true, s.At+lasts
	}
	want := "map[fail-sink k1:true kill-actor c1:true kill-actor k1:true kill-actor r1:true kill-node n1:true kill-node n2:true " +
		"kill-node n3:true partition n1:true partition n2:true partition n3:true pause-node n2:true]"
	if got := fmt.Sprint(seen); got != want {
		t.Errorf("got the targets %s, want %s", got, want)
	}
}
