package ownership

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/tierstore"
)

var noon = time.Unix(1e9, 0)

func TestDecide(t *testing.T) {
	first := lineage.Founded("east")
	after := func(cause lineage.Cause, hours time.Duration) lineage.Lineage {
		return first.Begin(hours.String(), cause, noon, noon.Add(hours*time.Hour), 0)
	}
	own := Claim{Dir: 1, Lineage: first}
	restored := Claim{Dir: 2, Replaces: []tierstore.IncarnationID{1}, Lineage: after(lineage.Restore, 1)}
	sibling := Claim{Dir: 3, Replaces: restored.Replaces, Lineage: after(lineage.Restore, 2)}
	failedOver, beforeUpgrade := Claim{Dir: 9, Lineage: after(lineage.Failover, 0)}, Claim{Dir: 9, Lineage: after(lineage.Failover, 0)}
	beforeUpgrade.Lineage[1].Takeover = false
	told := Claim{Dir: 1, Lineage: first, Fence: Successor{Lineage: failedOver.Lineage}.Fence()}
	store := func(writer Liveness, claims ...Claim) Store {
		return Store{Claims: claims, Sequence: 5, Writer: writer}
	}
	for name, c := range map[string]struct {
		self  Self
		store Store
		want  Action
	}{
		"a restart":                        {Self{own, Restarted, 5}, store(Undecided, own), Write},
		"a catalog is on its way":          {Self{own, Running, 6}, store(Alive, own), Write},
		"a rollback":                       {Self{own, Restarted, 4}, store(Undecided, own), CatchUp},
		"overtaken while it was cut off":   {Self{own, Running, 4}, store(Undecided, own), StopForWriter},
		"a reboot, at first":               {Self{own, Remounted, 5}, store(Undecided, own), Wait},
		"a reboot":                         {Self{own, Remounted, 5}, store(Gone, own), Write},
		"a clone":                          {Self{own, Remounted, 5}, store(Alive, own), StopForWriter},
		"a copy":                           {Self{own, Copied, 5}, store(Gone, own), CatchUp},
		"a copy from before the tier":      {Self{Claim{Lineage: first}, Copied, 5}, store(Gone, own), CatchUp},
		"a reboot before the tier":         {Self{Claim{Lineage: first}, Remounted, 5}, store(Gone, own), Write},
		"a reboot after a failover":        {Self{own, Remounted, 5}, store(Undecided, failedOver), StopForSite},
		"a copy with only a predecessor":   {Self{restored, Copied, 5}, store(Gone, own), Write},
		"replaced":                         {Self{own, Restarted, 9}, store(Gone, own, restored), StopForCopy},
		"replaced by an earlier release":   {Self{own, Running, 9}, store(Gone, Claim{Dir: 2, Replaces: restored.Replaces}), StopForCopy},
		"a backup of a replaced one":       {Self{own, Restored, 9}, store(Gone, restored), CatchUp},
		"the earlier of two restores":      {Self{restored, Running, 5}, store(Gone, restored, sibling), StopForCopy},
		"the later of two restores":        {Self{sibling, Running, 5}, store(Gone, restored, sibling), Write},
		"restored after a failover":        {Self{restored, Running, 5}, store(Gone, failedOver), StopForSite},
		"a failover to another store":      {Self{own, Restarted, 5}, store(Gone, told), StopForSite},
		"a failover of an earlier release": {Self{own, Running, 5}, store(Gone, beforeUpgrade), Write},
		"a standby":                        {Self{Claim{Dir: 1, Lineage: first, Standby: true}, Running, 5}, store(Gone, failedOver), Write},
		"a neighbour":                      {Self{Claim{Dir: 1, Lineage: lineage.Founded("north")}, Copied, 5}, store(Gone, failedOver), Write},
	} {
		if got := Decide(c.self, c.store).Action; got != c.want {
			t.Errorf("%s: got action %d, want %d", name, got, c.want)
		}
	}
}

func TestWatch(t *testing.T) {
	beat := func(age time.Duration) Heartbeat { return Heartbeat{At: noon.Add(-age), Period: 10 * time.Second} }
	for name, c := range map[string]struct {
		first, then Heartbeat
		after       time.Duration
		want        Liveness
	}{
		"a new heartbeat":              {beat(0), beat(-10 * time.Second), 10 * time.Second, Alive},
		"after an outage of the store": {beat(time.Hour), beat(time.Hour), 25 * time.Second, Undecided},
		"a fast clock, and silence":    {beat(-time.Hour), beat(-time.Hour), 26 * time.Second, Gone},
		"a clean stop, while watching": {beat(time.Second), Heartbeat{At: noon, Stopped: true}, time.Second, Alive},
		"a clean stop":                 {Heartbeat{At: noon, Stopped: true}, Heartbeat{At: noon, Stopped: true}, 0, Gone},
		"none":                         {Heartbeat{}, Heartbeat{}, 0, Gone},
	} {
		var w Watch
		w.Step(c.first, noon)
		if got := w.Step(c.then, noon.Add(c.after)); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
