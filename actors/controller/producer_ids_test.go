package controller

import (
	"testing"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
)

func TestTwoClustersShareNoProducerIDs(t *testing.T) {
	found := func(id string) *machine {
		m := newMachine(Settings{MinProducerID: 1e12}, emptyImage())
		m.stage(change{Cluster: &clusterMade{ID: id}})
		return m
	}
	east, west := found("east"), found("west")
	wantApart := func(when string) {
		t.Helper()
		a, b := east.allocateProducers(AllocateProducers{})[0].First, west.allocateProducers(AllocateProducers{})[0].First
		if max(a-b, b-a) < 1e7 || min(a, b) < 1e12 {
			t.Errorf("%s: blocks begin at %d and %d, want them far apart and above 10^12", when, a, b)
		}
	}
	east.stage(change{Producers: &producersGiven{3000}}) // by an earlier release
	wantApart("in the first generation")
	west.alterLineage(AlterLineage{Begin: &NewGeneration{ID: "g", Cause: lineage.Restore}}, Input{Now: 1e12})
	east.alterLineage(AlterLineage{Adopt: west.now().Lineage()}, Input{Now: 1e12 + 60e3})
	wantApart("after a reverse")
	if a, b := east.now().LegacyProducerIDs(), west.now().LegacyProducerIDs(); a != 3000 || b != 0 {
		t.Errorf("got %d and %d legacy ids, want 3000 and 0", a, b)
	}
}
