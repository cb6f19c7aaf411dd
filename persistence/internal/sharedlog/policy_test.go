package sharedlog

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/persistence/segment"
)

func TestANodeSharesWhileItsLoadLasts(t *testing.T) {
	var load Load
	now := time.Unix(1000, 0)
	for _, phase := range []struct {
		perSecond int64
		want      bool
	}{{1 << 20, false}, {3 << 20, true}, {1 << 20, false}} {
		for i := range 500 {
			now = now.Add(10 * time.Millisecond)
			if got := load.Busy(now, phase.perSecond/100); i >= 100 && got != phase.want {
				t.Fatalf("after %d ms at %d bytes a second: busy is %t", 10*i, phase.perSecond, got)
			}
		}
	}
}

func TestTheBacklogFollowsTheFreeSpace(t *testing.T) {
	const mib = 1 << 20
	segments := []segment.Info{{ID: 1, Bytes: 64 * mib}, {ID: 2, Bytes: 64 * mib}, {ID: 3, Bytes: 64 * mib}}
	for _, c := range []struct {
		Backlog
		admits, due bool
		through     uint32
	}{
		{Backlog{192 * mib, 1 << 40}, true, false, 3},
		{Backlog{512 * mib, 1 << 40}, true, true, 3},
		{Backlog{1024 * mib, 1 << 40}, false, true, 3},
		{Backlog{192 * mib, 300 * mib}, false, true, 2},
		{Backlog{192 * mib, -mib}, false, true, 1},
	} {
		if admits, due, through := c.Admits(mib), c.Due(time.Second), c.Through(segments, 0); admits != c.admits || due != c.due || through != c.through {
			t.Errorf("%+v: admits %t, due %t, through %d", c, admits, due, through)
		}
		if !c.Due(30 * time.Second) {
			t.Errorf("%+v is not due after 30 s", c.Backlog)
		}
	}
}
