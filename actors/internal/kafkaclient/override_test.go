package kafkaclient

import "testing"

func TestOnlyADeliberateChangeOfTheGroupOverridesACheckpoint(t *testing.T) {
	last := commitment{Before: 10, Now: 20, Cluster: "c", Group: "g"}
	const checkpoint = 30
	for name, c := range map[string]struct {
		last commitment
		now  groupState
		want groupChange
	}{
		"a restart":                     {last, groupState{"c", "g", 20, false}, unchanged},
		"a crash during a commit":       {last, groupState{"c", "g", 10, false}, unchanged},
		"a power cut":                   {last, groupState{"c", "g", 25, false}, unchanged},
		"a cut-over":                    {last, groupState{"d", "g", 20, false}, unchanged},
		"an upgrade":                    {commitment{Before: 20, Now: 20}, groupState{"c", "g", 20, false}, unchanged},
		"an unconfirmed first commit":   {commitment{Before: none, Now: 20}, groupState{"c", "h", none, false}, offsetMissing},
		"a long stop":                   {last, groupState{"c", "g", none, true}, offsetExpired},
		"a deleted group":               {last, groupState{"c", "g", none, false}, offsetDeleted},
		"a reset":                       {last, groupState{"c", "g", 15, true}, offsetMoved},
		"a reset to the end":            {last, groupState{"c", "g", 40, false}, offsetMoved},
		"a reset before any commit":     {commitment{Before: none, Now: none}, groupState{"c", "g", 0, false}, offsetMoved},
		"a crash after a reset":         {commitment{Before: 5, Now: 5, Overridden: true}, groupState{"c", "g", 5, false}, offsetMoved},
		"a new group after a long stop": {last, groupState{"c", "h", none, true}, otherGroup},
		"a new group before any commit": {commitment{Before: none, Now: none, Group: "g"}, groupState{"c", "h", none, false}, otherGroup},
		"another cluster":               {last, groupState{"d", "g", none, true}, otherCluster},
	} {
		if got := c.last.changeTo(c.now, checkpoint); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
