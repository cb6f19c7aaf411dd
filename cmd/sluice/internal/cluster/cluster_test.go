//go:build long

package cluster

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/failure"
	"github.com/sluicehq/sluice/runtime/admin"
)

func TestAPartitionIsNamedByTopicAndNumber(t *testing.T) {
	if topic, index, err := partitionArg("orders.eu/12"); err != nil || topic != "orders.eu" || index != 12 {
		t.Errorf("orders.eu/12: got %s %d %v", topic, index, err)
	}
	for _, bad := range []string{"orders", "orders/", "/1", "orders/-1", "orders/x", "orders/1/2"} {
		if _, _, err := partitionArg(bad); err == nil || failure.ExitCode(err) != cli.ExitUsage {
			t.Errorf("%q: got %v, want a usage error", bad, err)
		}
	}
}

func TestProblemsOfAClusterAreToldWorstFirst(t *testing.T) {
	s := admin.ClusterStatus{
		Asked: "n1", Controller: -1, Leaderless: []string{"a-0", "a-1", "a-2", "a-3", "a-4", "a-5"}, Behind: []string{"b-0"},
		Nodes: []admin.ClusterNode{{Number: 1, Name: "n1", State: "alive", Reached: true}, {Number: 2, Name: "n2", State: "alive"}, {Number: 3, Name: "n3", State: "fenced"}, {Number: 4, Name: "n4", State: "gone"}},
	}
	want := []string{
		"no active controller",
		"6 partitions without a leader: a-0 a-1 a-2 a-3 a-4 and 1 more",
		"node n2 is unreachable from n1",
		"node n3 is fenced",
		"an under-replicated partition: b-0",
	}
	got := s.Problems()
	if len(got) != len(want) {
		t.Fatalf("got %d problems %q, want %d", len(got), got, len(want))
	}
	for i := range want {
		if !strings.HasPrefix(got[i], want[i]) {
			t.Errorf("problem %d: got %q, want %q", i, got[i], want[i])
		}
	}
	if s.Headless = "it is known why"; s.Problems()[0] != s.Headless {
		t.Errorf("got %q first, want why nobody leads the metadata", s.Problems()[0])
	}
	var out strings.Builder
	if err := Write(&out, s); err != nil || !strings.Contains(out.String(), "n2    2       unreachable") {
		t.Errorf("info: %v\n%s", err, out.String())
	}
	if whole := (admin.ClusterStatus{Controller: 1, Nodes: s.Nodes[:1]}); len(whole.Problems()) != 0 {
		t.Errorf("a whole cluster has problems: %q", whole.Problems())
	}
}

func TestTheClusterVersionNamesTheNodesThatHoldItBack(t *testing.T) {
	s := admin.ClusterStatus{ClusterVersion: 6, Nodes: []admin.ClusterNode{
		{Name: "n1", Release: 7, Reached: true}, {Name: "n2", Release: 6, Reached: true}, {Name: "n3"}, {Name: "n4", State: "gone"},
	}}
	want := "cluster version 6; it rises to 7 once all nodes run that release: n2 runs release 6, so upgrade it; n3 is not reached, so start or remove it"
	if got := versionText(s); got != want {
		t.Errorf("during an upgrade: got %q, want %q", got, want)
	}
	s.ClusterVersion, s.Nodes[1].Release = 7, 7
	if got := versionText(s); got != "cluster version 7" {
		t.Errorf("after it, with a node down: got %q", got)
	}
}

func TestTheReleaseOfANodeIsShownAsFarAsTheAnswerTellsIt(t *testing.T) {
	for name, c := range map[string]struct {
		status   admin.ClusterStatus
		releases []string
		last     string
	}{
		"an upgraded node answers": {
			admin.ClusterStatus{Asked: "n1", ClusterVersion: 7, Nodes: []admin.ClusterNode{{Name: "n1", Release: 7}, {Name: "n2"}}},
			[]string{"7", "-"}, "cluster version 7",
		},
		"65756b96 answers": {
			admin.ClusterStatus{Asked: "n2", Nodes: []admin.ClusterNode{{Name: "n1"}, {Name: "n2"}}},
			[]string{"-", "6 or older"}, "n2 runs release 6 or older, which reports no releases and no cluster version; ask an upgraded node for them",
		},
	} {
		var out strings.Builder
		if err := Write(&out, c.status); err != nil {
			t.Fatal(err)
		}
		lines := strings.Split(out.String(), "\n")
		column := strings.Index(lines[2], "RELEASE")
		if got := []string{lines[3][column:], lines[4][column:]}; !slices.Equal(got, c.releases) || lines[6] != c.last {
			t.Errorf("%s: got\n%s\nwant the releases %q, and %q", name, &out, c.releases, c.last)
		}
	}
}
