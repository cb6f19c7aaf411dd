//go:build long

package link

import "testing"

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
