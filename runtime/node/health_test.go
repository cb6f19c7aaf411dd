package node

import (
	"testing"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/internal/health"
)

func TestARestartHelpsOnlyAnActorThatCannotRecoverOnASoundStore(t *testing.T) {
	hung := health.Problem{Actor: "broker/controller", Cause: health.ActorDown, NeedsRestart: true}
	for _, c := range []struct {
		actor  health.Problem
		beside string
		helps  bool
	}{
		{hung, "broken_link", true},
		{hung, "slow_disk", false},
		{hung, "damaged_store", false},
		{health.Problem{Actor: "broker/controller", Cause: health.ActorDown}, "", false},
		{health.Problem{Actor: "tier", Cause: health.Stalled}, "", false},
		{health.Problem{Actor: "agent/a/sink/k", Cause: health.ActorDown, NeedsRestart: true}, "", false},
		{health.Problem{Actor: "agent/a/sink/k", Cause: health.ActorDown, Failed: true, NeedsRestart: true}, "", true},
	} {
		problems := append(broker.ActorProblems([]health.Problem{c.actor}), health.Problem{Cause: c.beside})
		if got := shownProblems(problems)[0].NeedsRestart; got != c.helps {
			t.Errorf("%+v beside %q: a restart helps: %v, want %v", c.actor, c.beside, got, c.helps)
		}
	}
}
