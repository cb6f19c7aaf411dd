//go:build long

package link

import (
	"testing"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/linkapi"
)

func TestAGroupThatHasMovedFollowsOnlyTheProgressOfTheSource(t *testing.T) {
	for name, c := range map[string]struct {
		active                      bool
		theirs, ours, written, want int64 // want is 0 for no commit
	}{
		"progress at the source":    {false, 7, 5, 5, 7},
		"a reset at the source":     {false, 0, 5, 5, 0},
		"a seek of its members":     {true, 3, 5, 5, 3},
		"read further here":         {true, 3, 5, 3, 0},
		"a reset after a read here": {false, 9, 5, 3, 0},
		"the same after a restart":  {false, 9, 5, notWritten, 0},
	} {
		promoted := mirrorNamed("stock")
		promoted.Link, promoted.State = standbyLink.Name, linkapi.Promoted
		p := commitPlanner{link: standbyLink, mirrors: map[string]mirror{"orders": mirrorNamed("orders"), "stock": promoted}, reports: copiedTo(0, offsets{input: 10}).reports}
		theirs, ours := groupAt(c.theirs)["job"], groupAt(c.ours)["job"]
		theirs.active = c.active
		ours.commits[partition.ID{Topic: "stock"}] = commit{}
		update, err := p.plan(theirs, ours, offsets{input: c.written})
		wantError(t, name, err, "")
		wantEqual(t, name, []any{update.commits[input].offset, theirs.kept, theirs.ahead}, []any{c.want, c.want == 0, false})
	}
}

func TestAPromotionRenewsEqualOffsets(t *testing.T) {
	p := commitPlanner{mirrors: map[string]mirror{"orders": mirrorNamed("orders")}, reports: copiedTo(0, offsets{input: 10}).reports}
	for _, renew := range []bool{false, true} {
		theirs := groupAt(5)["job"]
		theirs.renew = renew
		update, err := p.plan(theirs, groupAt(5)["job"], offsets{})
		wantError(t, "plan", err, "")
		wantEqual(t, "committed", update.has(input), renew)
	}
}

func TestTheQuietTimeOfARecentAttemptCounts(t *testing.T) {
	earlier := look{activity{ends: offsets{input: 5}, groups: groupAt(1)}, second(0), second(2)}
	for name, c := range map[string]struct {
		end, committed int64
		at, since      int64
	}{
		"unchanged": {5, 1, 3, 0},
		"written":   {6, 1, 3, 3},
		"consumed":  {5, 2, 3, 3},
		"long ago":  {5, 1, 60, 60},
	} {
		now := look{activity{ends: offsets{input: c.end}, groups: groupAt(c.committed)}, second(c.at), second(c.at)}
		wantEqual(t, name, now.continuing(earlier).since, second(c.since))
	}
}
