package replica_test

import (
	"testing"

	"github.com/sluicehq/sluice/actors/replica"
)

func needsPlantedBugs(t *testing.T) {
	t.Helper()
	if !replica.Plantable {
		t.Skip("skipped: planted bugs are compiled only with -tags plantedbugs")
	}
}

func TestPlantedBugsHaveNoEffectInANormalBuild(t *testing.T) {
	if replica.Plantable {
		t.Skip("skipped: built with -tags plantedbugs")
	}
	// Both bugs change every history, from its first write on.
	sound := newHistory(t, 1, replica.NoBug)
	sound.live()
	for _, bug := range []replica.Bug{replica.AckEarly, replica.VoteForgotten} {
		x := newHistory(t, 1, bug)
		if x.live(); x.digest != sound.digest || x.fault != "" {
			t.Errorf("bug %d changed the history: %s", bug, x.fault)
		}
	}
}
