package node_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/agent"
)

func TestAPlanSaysWhatAChannelThatStopsHolds(t *testing.T) {
	dir := place(t)
	appendLines(t, filepath.Join(dir, "in", "app.log"), 0, 1000)
	n := start(t, filepath.Join(dir, "data"))
	defer stop(t, n)
	deploy(t, n, tailToSinks(dir, "c1", []string{"k1 c1"}, "")) // k1 has no directory
	until(t, "all lines in the channel", func() bool { return n.Reporter.Status().Agents[0].Channels[0].Size == 1000 })
	for sink, want := range map[string]string{
		"k1 c2": "restart c2: renamed from c1; holds 1000 events, which are kept|",
		"k2 c2": "start c2: |stop c1: holds 1000 events: what its sinks cannot deliver is kept|", // with another directory
	} {
		plan, err := n.Agents.Plan(topology(t, tailToSinks(dir, "c2", []string{sink}, "")))
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, c := range plan.Changes {
			if c.Category == "channel" {
				got += string(c.Action) + " " + c.Name + ": " + c.Why + "|"
			}
		}
		if got != want {
			t.Errorf("with the sink %s: %q, want %q", sink, got, want)
		}
	}
}

func TestASinkSaysWhereTheEventsAreThatItCannotDeliver(t *testing.T) {
	dir := place(t)
	makeOut(t, dir, "k1")
	appendLines(t, filepath.Join(dir, "in", "app.log"), 0, 20)
	n := start(t, filepath.Join(dir, "data"))
	defer stop(t, n)
	deploy(t, n, tailToSinks(dir, "c1", []string{"k1 c1"},
		"a1.sinks.k1.sink.serializer = org.apache.flume.sink.hdfs.AvroEventSerializer$Builder\n")) // no event names a schema
	until(t, "all lines set aside", func() bool { return n.Reporter.Status().Agents[0].Sinks[0].Ledger.DeadLettered == 20 })
	want := "20 events could not be delivered and were written to the dead-letter file " + filepath.Join(dir, "data", "dead-letters", "a1", "k1.jsonl")
	if r := reasons(n, "k1"); len(r) != 1 || r[0].State != agent.Running || r[0].Blocks || !strings.HasPrefix(r[0].Reason, want) {
		t.Errorf("readiness: %+v, want %q, which does not block", r, want)
	}
	if a, err := n.Actors.InspectActor("agent/a1/sink/k1"); err != nil || !strings.HasPrefix(a.Reason, want) {
		t.Errorf("the actor: %q, %v; want %q", a.Reason, err, want)
	}
}
