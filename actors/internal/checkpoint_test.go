// The tests of the small packages below this folder share one binary.
package internal_test

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
)

func TestWhoseStateCounts(t *testing.T) {
	now := time.Unix(1e9, 0)
	in := func(id string, began time.Duration, stateTopic string) checkpoint.Writer {
		return checkpoint.Writer{Generation: lineage.Generation{ID: id, Began: now.Add(began)}, StateTopic: stateTopic}
	}
	original, restored, restoredAgain := in("a", 0, "s"), in("b", time.Hour, "s"), in("c", 2*time.Hour, "s")
	rereader := in("a", 0, "new")
	var none checkpoint.Stamp
	first := original.Next(none, none, "1", now)
	second := original.Next(first, first, "2", now)
	retried := original.Next(second, first, "2 again", now)
	takenOver := restored.Next(first, first, "2 elsewhere", now)
	reread := rereader.Next(none, second, "from the start", now.Add(-time.Hour))
	for name, c := range map[string]struct {
		writer    checkpoint.Writer
		own, lake checkpoint.Stamp
		want      checkpoint.Step
	}{
		"a new lake":                            {original, second, none, checkpoint.Continue},
		"a restart":                             {original, second, second, checkpoint.Continue},
		"a crash before the checkpoint":         {original, second, first, checkpoint.Continue},
		"a failover before the checkpoint":      {restored, retried, first, checkpoint.Continue},
		"a disk snapshot":                       {original, first, second, checkpoint.Adopt},
		"a snapshot of an earlier release":      {original, none, second, checkpoint.Adopt},
		"a backup":                              {restored, first, second, checkpoint.Adopt},
		"a backup from before the deployment":   {in("b", time.Hour, "new"), none, second, checkpoint.Adopt},
		"a commit that another has passed over": {restoredAgain, retried, takenOver, checkpoint.Adopt},
		"the old primary":                       {original, second, takenOver, checkpoint.Refuse},
		"the old primary, without its state":    {rereader, none, takenOver, checkpoint.Refuse},
		"the state topic was deleted":           {rereader, none, second, checkpoint.Continue},
		"and then the node crashed":             {rereader, reread, second, checkpoint.Continue},
		"a backup from before that":             {restored, second, reread, checkpoint.Adopt},
	} {
		if got := c.writer.Decide(c.own, c.lake); got != c.want {
			t.Errorf("%s: step %d, want %d", name, got, c.want)
		}
	}
}

func TestAHeaderThatCannotBeReadIsNotTakenForNone(t *testing.T) {
	for _, header := range []string{"x", "{}", `{"v":2,"id":"a"}`} {
		if _, err := checkpoint.Parse(header); err == nil {
			t.Errorf("%s is accepted", header)
		}
	}
}

func TestTheStateOfARunningCloneIsNotAdopted(t *testing.T) {
	var none checkpoint.Stamp
	w, now := checkpoint.Writer{Generation: lineage.Generation{ID: "a"}, StateTopic: "s"}, time.Unix(1e9, 0)
	first := w.Next(none, none, "1", now)
	second := w.Next(first, first, "2", now)
	if !w.HasClone(first, second, first) {
		t.Error("a checkpoint that another has written meanwhile shows no clone")
	}
	if w.HasClone(first, second, none) || w.HasClone(first, second, second) {
		t.Error("a snapshot, or a state topic that has lost records, is taken for a clone")
	}
	ours := w.Next(first.Fork(second, now), second, "ours", now)
	theirs := w.Next(second.Fork(ours, now), ours, "theirs", now)
	if w.Decide(ours, theirs) != checkpoint.Continue || w.Decide(theirs, ours) != checkpoint.Continue {
		t.Error("after a restart, one copy adopts the other's state")
	}
	if w.Decide(ours, w.Next(ours, ours, "later", now)) != checkpoint.Adopt {
		t.Error("a later snapshot does not adopt its own series")
	}
}
