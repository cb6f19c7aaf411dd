//go:build long

package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/runtime/admin"
)

func TestDrainNamesTheLeadershipThatItCannotTransfer(t *testing.T) {
	topics := []admin.TopicStatus{
		{Name: "one", Partitions: []admin.PartitionStatus{{Index: 0, Leader: 1, Replicas: 1}, {Index: 1, Leader: 2, Replicas: 1}, {Index: 2, Leader: 2, Replicas: 1}}},
		{Name: "three", Partitions: []admin.PartitionStatus{{Index: 0, Leader: 2, Replicas: 3}}},
	}
	sole := soleReplicas(topics, []admin.Move{{Topic: "one", Partition: 2, To: []int32{3}}}, 2)
	if !slices.Equal(sole, []string{"one/1"}) {
		t.Errorf("got %q, want only one/1", sole)
	}
	if err := soleReplicasError("n2", sole); !strings.Contains(err.Error(), "sluice cluster move one/1 --to") {
		t.Errorf("%q does not name the next step", err)
	}
}

func TestMoveWarnsOfAFullTarget(t *testing.T) {
	s := admin.ClusterStatus{Nodes: []admin.ClusterNode{{Number: 1, Name: "n1"}, {Number: 2, Name: "n2", DiskFull: &admin.FullDisk{Dir: "/data"}}}}
	var out strings.Builder
	warnFullTargets(&out, s, []string{"n1", "2"})
	if got := out.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "node n2 is full") {
		t.Errorf("got %q, want one warning, of n2", got)
	}
}

func TestAnObstacleIsPrintedOnceWhenItLasts(t *testing.T) {
	s := admin.ClusterStatus{Stuck: []admin.StuckPartition{{Topic: "a", Reason: "no leader"}, {Topic: "b", Reason: "no leader"}}}
	var notice stuckNotice
	for n, want := range []string{"", "stuck: a-0, b-0: no leader", ""} {
		if got := notice.step(s, time.Time{}.Add(time.Duration(n)*stuckAfter)); got != want {
			t.Errorf("look %d: got %q, want %q", n, got, want)
		}
	}
}
