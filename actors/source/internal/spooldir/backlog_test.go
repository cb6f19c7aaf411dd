package spooldir_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/filetest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// lists waits until the source lists these files, each as "NAME UNREAD/SIZE".
func (sp *spool) lists(want ...string) {
	sp.t.Helper()
	filetest.Await(sp.t, sp.src, want, func(list api.FileList) bool {
		var got []string
		for _, f := range list.Files {
			got = append(got, fmt.Sprintf("%s %d/%d", strings.TrimPrefix(f.Path, sp.dir+"/"), f.UnreadBytes, f.SizeBytes))
		}
		return slices.Equal(got, want)
	})
}

func TestFilesThatArriveWhileTheChannelIsFullAreUnread(t *testing.T) {
	tier.Medium(t)
	for _, policy := range []string{"rename", "tracker_dir"} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			sp := newSpool(t, "trackingPolicy", policy, "recursiveDirectorySearch", "true", "ignorePattern", `.*\.tmp`)
			sp.drop("done", "zero\n")
			sp.start(true).wants("zero")
			sp.out.SetFull(true)
			sp.drop("first", "one\ntwo\n")
			sp.out.WaitBlocked(t)
			sp.drop("below/second", "three\nfour\n")
			sp.drop("ignored.tmp", "no\n")
			sp.lists("below/second 11/11", "first 8/8")

			sp.out.SetFull(false)
			sp.out.WaitRecords(t, 5)
			sp.lists()
		})
	}
}

func TestAFileThatIsReadButNotSettledHasNothingUnread(t *testing.T) {
	tier.Medium(t)
	sp := newSpool(t)
	sp.drop("first", "one\ntwo\n")
	sp.start(false).wants("one", "two")
	sp.lists("first 0/8")
}
