//go:build long

package link

import (
	"fmt"
	"testing"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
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
		p := commitPlanner{mirrors: map[string]mirror{"orders": mirrorNamed("orders")}, reports: copiedTo(0, offsets{input: 10}).reports}
		p.link.Standby = c.standby
		update, err := p.plan(groupAt(c.theirs)["job"], groupAt(c.ours)["job"], offsets{input: c.written})
		wantError(t, name, err, "")
		wantEqual(t, name, update.commits[input].offset, c.want)
	}
}

func TestAStandbyCopiesTheGroupsOfLogChannelsWhateverItsFilter(t *testing.T) {
	l := standbyLink
	l.Groups = []string{"job"}
	wanted := groupFilter(l)
	wantEqual(t, "wanted", []bool{wanted("job"), wanted("other"), wanted("sluice.channel.a.c")}, []bool{true, false, true})
}

func TestAStandbyStoresWhoseOffsetsItHasCopied(t *testing.T) {
	stored := map[string]linkmeta.Item{"user alice": {}, "group-offsets orders job": {}, "group-offsets orders gone": {}}
	written := map[string]offsets{"job": {input: 1}, "new job": {input: 2}, "\xff": {input: 3}}
	var got []string
	for _, change := range planCopiedOffsets(written, stored) {
		got = append(got, fmt.Sprint(change.Key, ": ", change.Sum != ""))
	}
	wantEqual(t, "changes", got, []string{"group-offsets orders gone: false", "group-offsets orders new job: true"})

	for i := range copiedOffsetsMax {
		written[fmt.Sprint(i)] = offsets{input: 1}
	}
	wantEqual(t, "one deletion, and all that fit beside job", len(planCopiedOffsets(written, stored)), copiedOffsetsMax)
}

func TestAStandbyClaimsOnlyNewOffsetsAheadOfTheirCommit(t *testing.T) {
	added, own := partition.ID{Topic: "added"}, partition.ID{Topic: "own"}
	update := &group{commits: map[partition.ID]commit{added: {offset: 7}, own: {offset: 9}}}
	written := offsets{}
	claimNewOffsets(written, update, &group{commits: map[partition.ID]commit{own: {offset: 3}}})
	wantEqual(t, "the claimed offsets", written, offsets{added: 7})
}
