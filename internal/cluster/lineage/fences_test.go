package lineage

import (
	"testing"
	"time"
)

func TestAStandbysFenceWaitsForARestore(t *testing.T) {
	old := Founded("east")
	restoring := Fence{Kind: Restoring, By: "tier"}
	superseded := Fence{Kind: Superseded, By: "link", Successor: "west"}
	fs := Fences{Current: restoring}.With(superseded, old).With(restoring, old)
	if fs != (Fences{restoring, superseded}) {
		t.Errorf("during the restore: %+v", fs)
	}
	if got := fs.With(Fence{}, old); got != (Fences{Current: superseded}) {
		t.Errorf("after the restore: %+v, want the standby's fence", got)
	}
	if got := fs.With(Fence{}, old.Begin("west", Failover, time.Time{}, time.Unix(1, 0), 0)); got != (Fences{}) {
		t.Errorf("after a restore that has that failover: %+v, want none", got)
	}
}
