package standby

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

func TestOnlyALaterTakeoverFencesACluster(t *testing.T) {
	now := time.Unix(1e9, 0)
	after := func(l lineage.Lineage, cause lineage.Cause) lineage.Lineage {
		now = now.Add(time.Hour)
		return l.Begin(now.String(), cause, now, now, 0)
	}
	first := lineage.Founded("east")
	failedOver := after(first, lineage.Failover)
	failedBack := after(failedOver, lineage.Promotion)
	for name, c := range map[string]struct {
		here   standing
		theirs lineage.Lineage
		want   bool
	}{
		"no failover":            {standing{lineage: first}, first, false},
		"old primary":            {standing{lineage: first}, failedOver, true},
		"old backup":             {standing{lineage: after(first, lineage.Restore)}, failedOver, true},
		"restoring":              {standing{lineage: first, fence: lineage.Fence{Kind: lineage.Restoring}}, failedOver, true},
		"restored successor":     {standing{lineage: first}, after(failedOver, lineage.Restore), true},
		"restored standby":       {standing{lineage: first}, after(first, lineage.Restore), false},
		"successor, failed back": {standing{lineage: failedOver}, failedBack, true},
		"primary, failed back":   {standing{lineage: failedBack}, failedOver, false},
		"reversing":              {standing{lineage: first, standby: true}, failedOver, false},
		"rehearsal":              {standing{lineage: first, fence: lineage.Fence{Kind: lineage.Rehearsal}}, failedOver, false},
		"another cluster":        {standing{lineage: lineage.Founded("north")}, failedOver, false},
	} {
		fence, got := c.here.fenceFor(linkmeta.Notice{Link: "main", Address: "west:9092", Lineage: c.theirs, Promoted: true})
		if got != c.want || got && !strings.Contains(fence.Why, "run sluice link reverse main --from west:9092") {
			t.Errorf("%s: got %+v, want a fence: %v", name, fence, c.want)
		}
	}
}

func TestAStartWaitsOnlyForStandbysThatItHasNotHeard(t *testing.T) {
	west := map[string]linkmeta.Contact{"west": {}}
	for name, c := range map[string]struct {
		here  standing
		heard map[string]heardNotice
		want  time.Duration
	}{
		"no standby":     {standing{}, nil, 0},
		"possible":       {standing{mayHaveStandby: true}, nil, possibleWait},
		"known":          {standing{contacts: west}, nil, contactWait},
		"silent":         {standing{contacts: map[string]linkmeta.Contact{"west": {Silent: true}}}, nil, possibleWait},
		"heard":          {standing{contacts: west, mayHaveStandby: true}, map[string]heardNotice{"west": {}}, 0},
		"heard another":  {standing{contacts: west}, map[string]heardNotice{"north": {}}, contactWait},
		"fenced":         {standing{contacts: west, fence: lineage.Fence{Kind: lineage.Superseded}}, nil, 0},
		"restoring":      {standing{contacts: west, fence: lineage.Fence{Kind: lineage.Restoring}}, nil, contactWait},
		"itself standby": {standing{contacts: west, standby: true}, nil, 0},
	} {
		if got, _ := c.here.startWait(c.heard); got != c.want {
			t.Errorf("%s: waits %v, want %v", name, got, c.want)
		}
	}
}

func TestTheWarningOfAStandbyThatIsAheadEndsWithItsNotices(t *testing.T) {
	h := heardNotice{linkmeta.Notice{Ahead: true}, time.Unix(1e9, 0)}
	if soon, late := h.warning(h.at.Add(time.Second)), h.warning(h.at.Add(time.Minute)); soon == "" || late != "" {
		t.Errorf("after a second %q, after a minute %q", soon, late)
	}
}
