package taildir_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/filetest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// lists waits until the source lists these files, here by name, each as "NAME UNREAD/SIZE NOTE".
func (tl *tail) lists(want ...string) {
	tl.t.Helper()
	filetest.Await(tl.t, tl.src, want, func(list api.FileList) bool {
		var got []string
		for _, f := range list.Files {
			got = append(got, strings.TrimSpace(fmt.Sprintf("%s %d/%d %s", filepath.Base(f.Path), f.UnreadBytes, f.SizeBytes, f.Note)))
		}
		slices.Sort(got)
		return slices.Equal(got, want)
	})
}

func TestWhatWasReadBeforeARestartIsNotUnread(t *testing.T) {
	tl := newTail(t, ".*log")
	tl.write("a.log", "one\ntw")
	tl.start().wants("one")
	tl.lists("a.log 2/6") // a line without its end
	tl.restart().lists("a.log 2/6")
	tl.write("a.log", "o\n")
	tl.lists("a.log 0/8")
}

func TestUnreadBytesAreCountedWhileTheChannelIsFull(t *testing.T) {
	tier.Long(t) // a blocked source lists its directories once a second
	tl := newTail(t, ".*log", "batchSize", "1")
	tl.write("a.log", "one\n")
	tl.write("cut.log", "a long line\n")
	tl.start().out.WaitRecords(t, 2)
	tl.out.SetFull(true)
	tl.write("a.log", strings.Repeat("line\n", 100))
	tl.out.WaitBlocked(t)

	tl.do(os.Rename(filepath.Join(tl.dir, "a.log"), filepath.Join(tl.dir, "a.old")))
	tl.write("a.old", "late\n")
	tl.write("b.log", "a new file\n")
	tl.do(os.WriteFile(filepath.Join(tl.dir, "cut.log"), []byte("new\n"), 0o644))
	tl.lists("a.log 505/509 renamed or deleted", "b.log 11/11", "cut.log 4/4")
	if got := tl.src.(api.FileLister).Files(1); got.Count != 3 || got.UnreadBytes != 520 || len(got.Files) != 1 {
		t.Errorf("with a limit of 1: %+v, want one of 3 files with 520 unread bytes", got)
	}

	tl.out.SetFull(false)
	tl.out.WaitRecords(t, 105)
	tl.lists("a.log 0/509 renamed or deleted", "b.log 0/11", "cut.log 0/4")
}
