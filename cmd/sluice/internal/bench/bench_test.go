//go:build long

package bench

import (
	"testing"

	"github.com/sluicehq/sluice/actors/agent"
	sinks "github.com/sluicehq/sluice/actors/sink/builtin"
	sources "github.com/sluicehq/sluice/actors/source/builtin"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/load"
)

func TestTheWorkloadsAreConfigurationsWithoutFault(t *testing.T) {
	for name, w := range Workloads {
		files := []flume.File{{Name: "flume.conf", Data: []byte(w.conf())}}
		top, faults, err := load.Read(files, load.Options{Options: flume.Options{Sys: map[string]string{"dir": "/tmp/x", "input": "/tmp/x/input.log", "port": "4000"}}})
		if err != nil {
			t.Fatal(err)
		}
		faults = append(faults, agent.Kinds{Sources: sources.Kinds(), Sinks: sinks.Kinds(nil)}.Check(top, faults)...)
		if top == nil || len(top.Agents) != 1 || topologies.Failed(faults, "") {
			t.Errorf("workload %s: %v", name, faults)
			continue
		}
		for _, f := range faults {
			// c and d push into memory, which a crash empties: that is their point.
			if f.Severity == topologies.Warning && f.Code != "SL0331" {
				t.Errorf("workload %s: %v", name, f)
			}
		}
	}
}

func TestTheMedianOfRunsIsTheMiddleOne(t *testing.T) {
	got := medians([]measured{{Seconds: 9}, {Seconds: 1, Twice: 4}, {Seconds: 2}})
	if got.Seconds != 2 || got.Runs != 3 || got.Twice != 4 {
		t.Errorf("got %+v, want 2 s of 3 runs, and the most duplicates", got)
	}
	if even := medians([]measured{{Seconds: 1}, {Seconds: 2}}); even.Seconds != 1.5 {
		t.Errorf("got %v, want 1.5", even.Seconds)
	}
}
