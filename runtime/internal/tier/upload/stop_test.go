package upload

import (
	"testing"

	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
)

func TestAStopServesWhileItsBacklogIsWorthWaitingFor(t *testing.T) {
	for name, c := range map[string]struct {
		then  peer.LeaderReport
		waits bool
	}{
		"shrinks":         {peer.LeaderReport{Stored: 50, End: 110}, true},
		"no upload ended": {peer.LeaderReport{End: 500}, true},
		"uploaded":        {peer.LeaderReport{Stored: 100, End: 110}, false},
		"grows":           {peer.LeaderReport{Stored: 50, End: 500}, false},
		"fails":           {peer.LeaderReport{End: 100, Failure: "denied"}, false},
		"exempt":          {peer.LeaderReport{End: 100, Exempt: true}, false},
	} {
		var b stopBacklog
		if got := b.step(map[peer.Place]peer.LeaderReport{{}: {End: 100}}); len(got) != 1 || got[0] != (peer.Demand{To: 100, Final: true}) {
			t.Fatalf("the first step demands %v, want all 100 records", got)
		}
		if got := b.step(map[peer.Place]peer.LeaderReport{{}: c.then}); len(got) > 0 != c.waits {
			t.Errorf("%s: demands %v, want any: %v", name, got, c.waits)
		}
		if got := b.step(nil); got != nil {
			t.Errorf("%s: demands %v of a partition without a leader", name, got)
		}
	}
}
