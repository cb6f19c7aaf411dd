//go:build long

package syncer

import (
	"fmt"
	"testing"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

func TestAnOffsetGoesBackOnlyIfTheSourceHasTheLastWord(t *testing.T) {
	for name, c := range map[string]struct {
		standby                     bool
		theirs, ours, written, want int64 // want is 0 for no commit
	}{
		"forward":                   {false, 7, 5, 5, 7},
		"beyond the copy":           {false, 20, 5, 5, 10},
		"equal":                     {false, 5, 5, 0, 0},
		"a seek at the source":      {false, 3, 5, 5, 3},
		"read further here":         {false, 3, 5, 3, 0},
		"read further on a standby": {true, 3, 5, 3, 3},
	} {
		p := CommitPlanner{Mirrors: map[string]mirror.Topic{"orders": mirrorNamed("orders")}, Reports: copiedTo(0, cluster.Offsets{input: 10}).Reports}
		p.Link.Standby = c.standby
		update, err := p.Plan(groupAt(c.theirs)["job"], groupAt(c.ours)["job"], cluster.Offsets{input: c.written})
		wantError(t, name, err, "")
		wantEqual(t, name, update.Commits[input].Offset, c.want)
	}
}

func TestAStandbyCopiesTheGroupsOfLogChannelsWhateverItsFilter(t *testing.T) {
	l := standbyLink
	l.Groups = []string{"job"}
	wanted := session.GroupFilter(l)
	wantEqual(t, "wanted", []bool{wanted("job"), wanted("other"), wanted("sluice.channel.a.c")}, []bool{true, false, true})
}

func TestAStandbyStoresWhoseOffsetsItHasCopied(t *testing.T) {
	stored := map[string]linkmeta.Item{"user alice": {}, "group-offsets orders job": {}, "group-offsets orders gone": {}}
	written := map[string]cluster.Offsets{"job": {input: 1}, "new job": {input: 2}, "\xff": {input: 3}}
	var got []string
	for _, change := range planCopiedOffsets(written, stored) {
		got = append(got, fmt.Sprint(change.Key, ": ", change.Sum != ""))
	}
	wantEqual(t, "changes", got, []string{"group-offsets orders gone: false", "group-offsets orders new job: true"})

	for i := range copiedOffsetsMax {
		written[fmt.Sprint(i)] = cluster.Offsets{input: 1}
	}
	wantEqual(t, "one deletion, and all that fit beside job", len(planCopiedOffsets(written, stored)), copiedOffsetsMax)
}

func TestAStandbyClaimsOnlyNewOffsetsAheadOfTheirCommit(t *testing.T) {
	added, own := partition.ID{Topic: "added"}, partition.ID{Topic: "own"}
	update := &cluster.Group{Commits: map[partition.ID]cluster.Commit{added: {Offset: 7}, own: {Offset: 9}}}
	written := cluster.Offsets{}
	claimNewOffsets(written, update, &cluster.Group{Commits: map[partition.ID]cluster.Commit{own: {Offset: 3}}})
	wantEqual(t, "the claimed offsets", written, cluster.Offsets{added: 7})
}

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
		p := CommitPlanner{Link: standbyLink, Mirrors: map[string]mirror.Topic{"orders": mirrorNamed("orders"), "stock": promoted}, Reports: copiedTo(0, cluster.Offsets{input: 10}).Reports}
		theirs, ours := groupAt(c.theirs)["job"], groupAt(c.ours)["job"]
		theirs.Active = c.active
		ours.Commits[partition.ID{Topic: "stock"}] = cluster.Commit{}
		update, err := p.Plan(theirs, ours, cluster.Offsets{input: c.written})
		wantError(t, name, err, "")
		wantEqual(t, name, []any{update.Commits[input].Offset, theirs.Kept, theirs.Ahead}, []any{c.want, c.want == 0, false})
	}
}

func TestAPromotionRenewsEqualOffsets(t *testing.T) {
	p := CommitPlanner{Mirrors: map[string]mirror.Topic{"orders": mirrorNamed("orders")}, Reports: copiedTo(0, cluster.Offsets{input: 10}).Reports}
	for _, renew := range []bool{false, true} {
		theirs := groupAt(5)["job"]
		theirs.Renew = renew
		update, err := p.Plan(theirs, groupAt(5)["job"], cluster.Offsets{})
		wantError(t, "plan", err, "")
		wantEqual(t, "committed", update.Has(input), renew)
	}
}
