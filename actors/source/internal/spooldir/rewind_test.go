package spooldir_test

import (
	"testing"

	"github.com/sluicehq/sluice/actors/source/internal/filetest"
	"github.com/sluicehq/sluice/actors/source/internal/spooldir"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/internal/pipeline/rewind"
)

func TestARewindReadsCompletedAndPartlyReadFilesAgain(t *testing.T) {
	for _, policy := range []string{"rename", "tracker_dir"} {
		sp := newSpool(t, "trackingPolicy", policy, "batchSize", "1")
		sp.drop("a", "1\n")
		sp.drop("b", "2\n3\n")
		sp.start(false).wants("1", "2", "3")
		sp.kill(2)
		sp.out.Settle(sp.src, 2)
		filetest.Rewind(t, sourcetest.New(t, spooldir.New, "spooldir", sp.settings, sp.env), sp.env.Checkpoints, rewind.Request{}, 4)
		sp.start(false).wants("1", "2", "3")
	}
}
