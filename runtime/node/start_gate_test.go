package node

import (
	"testing"
	"time"
)

func TestACopiedDirectoryWaitsForNodesThatMayBeAhead(t *testing.T) {
	one, two, three := []int32{1}, []int32{1, 2}, []int32{1, 2, 3}
	const year = 365 * 24 * time.Hour
	for name, c := range map[string]struct {
		gate  startGate
		view  peerView
		waits bool
	}{
		"an ordinary restart":            {startGate{}, peerView{connected: one}, false},
		"a majority of backups":          {startGate{voters: three, restored: true}, peerView{waited: year, connected: two}, true},
		"a majority of copies, at first": {startGate{voters: three}, peerView{connected: two}, true},
		"a majority of copies, later":    {startGate{voters: three}, peerView{waited: peersWait, connected: two}, false},
		"a copy beside an original":      {startGate{voters: three}, peerView{connected: two, started: true}, false},
		"all copies":                     {startGate{voters: three}, peerView{connected: three}, false},
		"a lone copy, at first":          {startGate{voters: one, alone: true}, peerView{connected: one}, true},
		"a lone copy, later":             {startGate{voters: one, alone: true}, peerView{waited: peersWait, connected: one}, false},
	} {
		if waits, why := c.gate.step(c.view); waits != c.waits {
			t.Errorf("%s: waits is %v (%q), want %v", name, waits, why, c.waits)
		}
	}
}

func TestALongWaitForPeersMakesNoControllerOverdue(t *testing.T) {
	for waited, want := range map[time.Duration]bool{0: true, time.Hour: false} {
		m := &membership{env: &environment{started: time.Now().Add(-time.Hour)}}
		m.gatedFor.Store(int64(waited))
		if got := m.controllerOverdue(); got != want {
			t.Errorf("an hour after the start, of which it waited %v for peers: overdue is %v", waited, got)
		}
	}
}
