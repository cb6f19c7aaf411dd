package taildir_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/taildir"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// captureLog returns a check that the runs from now on have logged each text.
func (tl *tail) captureLog() (wantsLogged func(texts ...string)) {
	file, err := os.Create(filepath.Join(tl.t.TempDir(), "log"))
	tl.do(err)
	tl.t.Cleanup(func() { _ = file.Close() })
	tl.env.Log = slog.New(slog.NewTextHandler(file, nil))
	return func(texts ...string) {
		tl.t.Helper()
		log, err := os.ReadFile(file.Name())
		tl.do(err)
		for _, text := range texts {
			if !strings.Contains(string(log), text) {
				tl.t.Errorf("the log lacks %q:\n%s", text, log)
			}
		}
	}
}

// twoRuns has delivered "one" and then "two". older is the position file in between.
func twoRuns(t *testing.T) (tl *tail, path, older string) {
	path = filepath.Join(t.TempDir(), "pos", "p.json")
	tl = newTail(t, `.*\.log`, "positionFile", path, "batchSize", "1")
	tl.write("a.log", "one\n")
	tl.start().wants("one")
	tl.stop()
	older, _ = tl.positions()
	tl.write("a.log", "two\n")
	tl.start().wants("two")
	tl.stop()
	return tl, path, older
}

func TestAChangeOfThePositionFileTakesEffectOnceDespiteCrashes(t *testing.T) {
	tier.Medium(t)
	for _, change := range []string{"delete", "empty", "no entries", "older copy", "new name"} {
		t.Run(change, func(t *testing.T) {
			tl, path, older := twoRuns(t)
			want := []string{"one", "two"}
			switch change {
			case "delete":
				tl.do(os.Remove(path))
			case "empty":
				tl.do(os.Truncate(path, 0))
			case "no entries":
				tl.do(os.WriteFile(path, []byte("\ufeff[]\r\n"), 0o644))
			case "older copy":
				tl.do(os.WriteFile(path, []byte(older), 0o644))
				want = want[1:]
			case "new name":
				tl.settings["positionFile"] = path + ".new"
			}
			wantsLogged := tl.captureLog()
			tl.start().wants(want...)
			wantsLogged("as in Flume")
			tl.crash(0)
			tl.start().wantsOnly(want...)
		})
	}
}

func TestRemovingAnEntryRereadsOnlyThatLog(t *testing.T) {
	tl, path, _ := twoRuns(t)
	withoutB, _ := tl.positions()
	tl.write("b.log", "b\n")
	tl.start().wants("b")
	tl.stop()
	tl.do(os.WriteFile(path, []byte(withoutB+"\n"), 0o644))
	tl.start().wantsOnly("b")
}

func TestANewDirectoryIsToldFromADeletedPositionFileWithoutCreationTimes(t *testing.T) {
	t.Cleanup(taildir.GiveBirths(func() int64 { return 0 }))
	tl, path, _ := twoRuns(t)
	tl.do(os.Remove(path))
	tl.start().wants("one", "two")
	tl.stop()
	tl.do(os.RemoveAll(filepath.Dir(path)))
	tl.do(os.Mkdir(filepath.Dir(path), 0o755))
	tl.start().wantsNoMore()
}

func TestAccidentsOfThePositionFileRepeatNothing(t *testing.T) {
	tier.Medium(t)
	for accident, logged := range map[string]string{
		"new container": "sluice source rewind", "earlier release": "sluice source rewind", "other logs": "another source",
		"deleted while running": "stop the agent first", "moved": "", "renamed source": "sluice source rewind", "store deleted": "",
	} {
		t.Run(accident, func(t *testing.T) {
			tl, path, _ := twoRuns(t)
			wantsLogged := tl.captureLog()
			switch accident {
			case "new container":
				tl.do(os.Rename(filepath.Dir(path), filepath.Dir(path)+".old"))
				tl.do(os.Mkdir(filepath.Dir(path), 0o755))
			case "earlier release":
				tl.do(os.Remove(filepath.Join(tl.env.Dir, "taildir-receipt.json")))
				tl.do(os.Remove(path))
			case "other logs":
				tl.do(os.WriteFile(path, []byte(`[{"inode":1,"pos":1,"file":"/other.log"}]`), 0o644))
			case "deleted while running":
				tl.write("b.log", "")
				tl.start().eventually("the position file", func() bool {
					_, entries := tl.positions()
					return len(entries) == 2
				})
				tl.do(os.Remove(path))
				tl.stop()
			case "renamed source":
				tl.env.Name = "r2"
				tl.settings["positionFile"] = path + ".r2"
			case "moved":
				tl.settings["positionFile"] = path + ".new"
				tl.do(os.Rename(path, path+".new"))
			case "store deleted":
				tl.do(os.RemoveAll(tl.env.Dir))
				tl.env.Checkpoints = nil
			}
			tl.start().wantsOnly()
			wantsLogged(logged)
		})
	}
}

func (tl *tail) eventually(what string, holds func() bool) {
	tl.t.Helper()
	poll := time.Tick(time.Millisecond)
	for end := time.Now().Add(time.Minute); !holds(); <-poll {
		if time.Now().After(end) {
			tl.t.Fatalf("still waiting for %s", what)
		}
	}
}

func TestSkipToEndWarnsOfALogThatAppearedWhileTheSourceWasDown(t *testing.T) {
	tl, _, _ := twoRuns(t)
	tl.settings["skipToEnd"] = "true"
	tl.write("b.log", "skipped\n")
	tl.write("a.log", "three\n")
	wantsLogged := tl.captureLog()
	tl.start().wants("three")
	wantsLogged("skipToEnd skips", "b.log bytes=8")
}

func TestALogThatInheritsAnInodeDoesNotInheritItsEntry(t *testing.T) {
	tl, _, _ := twoRuns(t)
	tl.do(os.RemoveAll(tl.env.Dir))
	tl.env.Checkpoints = nil
	born := time.Now().Add(time.Hour).UnixNano()
	t.Cleanup(taildir.GiveBirths(func() int64 { return born }))
	tl.start().wants("one", "two")
	tl.stop()
}
