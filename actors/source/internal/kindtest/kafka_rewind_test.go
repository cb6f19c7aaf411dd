package kindtest_test

import (
	"testing"

	"github.com/sluicehq/sluice/actors/source/internal/filetest"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/internal/pipeline/rewind"
)

func TestARewindMovesTheGroupAndTheCheckpoint(t *testing.T) {
	c := newCluster(t, 1)
	c.fill(0, 0, 20)
	env, out := sourcetest.Env(t), &sourcetest.Out{}
	run := sourcetest.Start(t, sourcetest.New(t, builtIn.New, "kafka", c.settings(), env), out)
	out.WaitRecords(t, 20)
	run.Stop()
	env.Checkpoints = out.Checkpoints(len(out.Batches()))
	filetest.Rewind(t, sourcetest.New(t, builtIn.New, "kafka", c.settings(), env), env.Checkpoints, rewind.Request{Value: "25"}, 0)
	filetest.Rewind(t, sourcetest.New(t, builtIn.New, "kafka", c.settings(), env), env.Checkpoints, rewind.Request{Value: "5"}, 15)
	if group, stored := c.committed(), env.Checkpoints["t/0"][0].Pos; group != 5 || stored != 5 {
		t.Errorf("the group is at %d and the checkpoint at %d, want 5", group, stored)
	}
}
