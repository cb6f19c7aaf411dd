package spooldir_test

import (
	"os"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/source/api"
)

// beside is another source on the directory of sp.
func (sp *spool) beside(more ...string) *spool {
	other := newSpool(sp.t, more...)
	other.dir, other.settings["spoolDir"], other.env.Name = sp.dir, sp.dir, "r2"
	return other
}

func (sp *spool) ready() *spool {
	sp.t.Helper()
	sp.do(sp.src.(api.ReadyWaiter).WaitReady(sp.t.Context()))
	return sp
}

func TestASecondSourceForTheSameFilesDoesNotStart(t *testing.T) {
	for _, more := range [][]string{nil, {"trackerDir", t.TempDir()}, {"trackerDir", t.TempDir(), "trackingPolicy", "tracker_dir"}} {
		first := newSpool(t).start(true).ready()
		second := first.beside(more...).start(true)
		if err := second.run.Wait(); err == nil || !strings.Contains(err.Error(), "source a1.r1") {
			t.Errorf("%v: got %v, want a refusal that names the first source", more, err)
		}
		first.drop("a", "one\n")
		first.wants("one")
		first.names("a.COMPLETED")
		first.kill(0)
		second.drop("b", "two\n")
		second.start(true).wants("two")
	}
}

func TestSourcesWithMarkersOfTheirOwnEachGetEveryFile(t *testing.T) {
	first := newSpool(t, "trackingPolicy", "tracker_dir").start(true).ready()
	second := first.beside("trackingPolicy", "tracker_dir", "trackerDir", t.TempDir()).start(true)
	first.drop("a", "one\n")
	first.wants("one")
	second.wants("one")
}

func TestAFileThatTwoPatternsMatchIsLeftAndReported(t *testing.T) {
	first := newSpool(t, "includePattern", "a.*").start(true).ready()
	second := first.beside("includePattern", ".*b").start(true).ready()
	first.drop("ab", "both\n")
	first.drop("a", "first\n")
	first.drop("b", "second\n")
	first.wants("first")
	second.wants("second")
	for _, sp := range []*spool{first, second} {
		if p := sp.src.(api.ProblemReporter).Problem(); p == nil || !strings.Contains(p.Reason, "/ab is not read") {
			t.Errorf("%s has the problem %+v, want one that names the file", sp.env.Name, p)
		}
	}
	second.kill(0)
	first.wants("first", "both")
}

func TestASourceLeavesNoClaimBehind(t *testing.T) {
	sp := newSpool(t, "trackerDir", t.TempDir()).start(true).ready()
	sp.kill(0)
	if left, err := os.ReadDir(sp.dir); err != nil || len(left) > 0 {
		t.Errorf("the directory holds %v, %v", left, err)
	}
}
