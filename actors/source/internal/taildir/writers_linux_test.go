package taildir_test

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/taildir"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// idleOut returns once a file that was written after all others has been idle.
func (tl *tail) idleOut(marker string) {
	tl.write(marker+".log", marker)
	tl.out.Wait(tl.t, "an idle file's last line", func() bool { return slices.Contains(tl.out.Bodies(), marker) })
}

func TestAHalfLineWaitsForTheWriterThatHasItsLogOpen(t *testing.T) {
	tier.Medium(t)
	for _, c := range []struct{ rotated, otherUser bool }{{}, {rotated: true}, {otherUser: true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			tl := newTail(t, `.*\.log`, "idleTimeout", "20")
			log, err := os.Create(tl.path("app.log"))
			tl.do(err)
			if c.otherUser {
				if log.Chown(os.Geteuid()+1, -1) != nil {
					t.Skip("needs root")
				}
				t.Cleanup(taildir.HideWriters())
			}
			write := func(text string) {
				_, err := log.WriteString(text)
				tl.do(err)
			}
			write("one\n")
			tl.start().wants("one")
			write("or")
			tl.do(os.Chtimes(log.Name(), time.Time{}, time.Now().Add(-time.Hour)))
			if c.rotated {
				tl.do(os.Rename(log.Name(), log.Name()+".1"))
			}
			tl.idleOut("idle")
			write("der\nno newline")
			tl.do(log.Close())
			tl.wants("one", "idle", "order", "no newline")
			tl.stop()
		})
	}
}

func TestAHalfLineWaitsForAWriterThatReopensItsLog(t *testing.T) {
	tier.Medium(t)
	tl := newTail(t, `.*\.log`, "idleTimeout", "300")
	tl.write("app.log", "one\n")
	tl.start().wants("one")
	tl.wantsNoMore("one") // so its turn has ended
	tl.write("app.log", "or")
	tl.idleOut("idle")
	tl.write("app.log", "der\n")
	tl.wants("one", "the end", "idle", "order")
}
