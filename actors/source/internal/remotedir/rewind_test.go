package remotedir

import (
	"testing"

	"github.com/sluicehq/sluice/actors/source/internal/filetest"
	"github.com/sluicehq/sluice/internal/pipeline/rewind"
)

func TestARewindReadsTheChosenFilesAgain(t *testing.T) {
	for _, policy := range [][]string{nil, {"trackingPolicy", "rename"}} {
		inRig(t, func(r *rig) {
			r.put("/in/a", "1\n")
			r.put("/in/b", "2\n")
			r.restart(policy...)
			r.cancel()
			r.cancel = func() {}
			r.bodies = nil
			filetest.Rewind(r.t, r.source, r.checkpoints, rewind.Request{Only: []string{"b"}}, 2)
			r.restart(policy...)
			r.want("2")
		})
	}
}
