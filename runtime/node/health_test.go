package node

import (
	"testing"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/supervise"
)

func TestARestartHelpsOnlyAnActorThatCannotRecoverOnASoundStore(t *testing.T) {
	hung := supervise.Problem{Path: "broker/controller", Cause: supervise.Down, Hung: true}
	for _, c := range []struct {
		actor  supervise.Problem
		beside string
		helps  bool
	}{
		{hung, "broken_link", true},
		{hung, "slow_disk", false},
		{hung, "damaged_store", false},
		{supervise.Problem{Path: "broker/controller", Cause: supervise.Down}, "", false},
		{supervise.Problem{Path: "tier", Cause: supervise.Stalled}, "", false},
		{supervise.Problem{Path: "agent/a/sink/k", Cause: supervise.Down, Hung: true}, "", false},
		{supervise.Problem{Path: "agent/a/sink/k", Cause: supervise.Down, Failed: true}, "", true},
	} {
		problems := append(broker.ActorProblems([]supervise.Problem{c.actor}), broker.Problem{Cause: c.beside})
		if got := nodeProblems(problems)[0].NeedsRestart; got != c.helps {
			t.Errorf("%+v beside %q: a restart helps: %v, want %v", c.actor, c.beside, got, c.helps)
		}
	}
}
