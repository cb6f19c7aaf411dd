package journald_test

import (
	"testing"

	"github.com/sluicehq/sluice/actors/source/internal/filetest"
	"github.com/sluicehq/sluice/internal/pipeline/rewind"
)

func TestARewindGoesToATimeOrToTheStartDespiteSkipToEnd(t *testing.T) {
	j := newJournal(t)
	j.Log("a", "b")
	timeOfB := j.Clock
	j.Log("c")
	stored := start(t, j, nil, nil).expect("a", "b", "c").stop()
	j.Log("d")
	skip := settings{"skipToEnd": "true"}
	filetest.Rewind(t, prepare(t, j, stored, skip).src, stored, rewind.Request{Time: j.Clock}, 0)
	filetest.Rewind(t, prepare(t, j, stored, skip).src, stored, rewind.Request{Time: timeOfB}, 2)
	stored = start(t, j, stored, skip).expect("b", "c", "d").stop()
	filetest.Rewind(t, prepare(t, j, stored, skip).src, stored, rewind.Request{}, 4)
	start(t, j, stored, skip).expect("a", "b", "c", "d")
}
