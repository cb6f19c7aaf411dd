package taildir_test

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/filetest"
	"github.com/sluicehq/sluice/actors/source/internal/taildir"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/internal/pipeline/rewind"
)

func TestARewoundFileIsReadAgainOnceFromALineStart(t *testing.T) {
	tl := newTail(t, `.*\.log`)
	tl.write("a.log", "one\ntwo\n")
	tl.start().wants("one", "two")
	tl.stop()
	tl.settings["skipToEnd"] = "true"
	rewindTo := func(r rewind.Request, bytes int64) {
		env := tl.env
		env.ValidateOnly = true
		filetest.Rewind(t, sourcetest.New(t, taildir.New, "taildir", tl.settings, env), env.Checkpoints, r, bytes)
	}
	rewindTo(rewind.Request{Time: time.Now().Add(time.Hour)}, 0)
	rewindTo(rewind.Request{Only: []string{"b.log"}}, 0)
	rewindTo(rewind.Request{Value: "6"}, 4)
	tl.start().wants("two")
	tl.stop()
	rewindTo(rewind.Request{}, 8)
	tl.start().wants("one", "two")
	tl.stop()
	tl.write("a.log", "three\n")
	tl.start().wants("three")
}
