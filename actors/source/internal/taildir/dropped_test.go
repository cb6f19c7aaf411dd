package taildir_test

import (
	"os"
	"testing"
)

func TestTaildirDeliversNothingOfAFileThatItsGroupsNoLongerName(t *testing.T) {
	for name, rotate := range map[string]bool{"in place": false, "rotated": true} {
		t.Run(name, func(t *testing.T) {
			tl := newTail(t, `.*\.log`, "copyTruncate", "true").start()
			tl.write("private.log", "one\n")
			tl.wants("one")
			tl.stop()
			tl.write("private.log", "two\n")
			if rotate {
				tl.do(os.Rename(tl.path("private.log"), tl.path("private.log.1")))
			}
			tl.write("app.log", "named\n")
			tl.settings["filegroups.g"] = tl.path(`(app|zz-last)\.log`)
			tl.start().wantsNoMore("named")

			tl.settings["filegroups.g"] = tl.path(`.*\.log`)
			tl.restart().wantsNoMore("two")
		})
	}
}

func TestTaildirFinishesARenamedFileAcrossTwoRestarts(t *testing.T) {
	tl := newTail(t, `.*\.log`).start()
	tl.write("app.log", "one\n")
	tl.wants("one")
	tl.stop()
	tl.do(os.Rename(tl.path("app.log"), tl.path("app.old")))
	for _, line := range []string{"two", "three"} {
		tl.write("app.old", line+"\n")
		tl.start().wants(line)
		tl.stop()
	}
}
