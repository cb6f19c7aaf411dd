package deploy

import "testing"

func TestAPlainRollbackSkipsFailedDeployments(t *testing.T) {
	deployed := Version{}
	undo := func(to int) Version { return Version{Back: to, Gone: to == 0, By: "n1" + undoMark} }
	for name, c := range map[string]struct {
		history []Version
		want    int
	}{
		"one failed":           {[]Version{deployed, deployed, deployed, undo(2)}, 1},
		"two failed":           {[]Version{deployed, deployed, deployed, undo(2), deployed, undo(4)}, 1},
		"then one ran":         {[]Version{deployed, deployed, undo(1), deployed}, 3},
		"only the first ran":   {[]Version{deployed, deployed, undo(1)}, 0},
		"the first failed":     {[]Version{deployed, undo(0), deployed}, 0},
		"a rollback by hand":   {[]Version{deployed, deployed, {Back: 1}}, 2},
		"an undeployed before": {[]Version{deployed, {Gone: true}, deployed}, 1},
	} {
		for i := range c.history {
			c.history[i].Version = i + 1
		}
		if got := previousVersion(c.history); got != c.want {
			t.Errorf("%s: goes to version %d, want %d", name, got, c.want)
		}
	}
}
