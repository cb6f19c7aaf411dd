package edge

import (
	"fmt"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/topologies"
)

// trial is what a version is judged against during its rollout.
type trial struct {
	excused map[string]bool         // the paths of components that failed before, and that it left alone
	ledgers map[string]agent.Ledger // by agent, when it had started
	changed map[string]bool         // agents
}

func componentPath(a fleet.Agent, c fleet.Component) string {
	return "agent/" + a.Name + "/" + c.Category + "/" + c.Name
}

func newTrial(before, after []fleet.Agent, plan topologies.Plan) *trial {
	t := &trial{map[string]bool{}, map[string]agent.Ledger{}, map[string]bool{}}
	for _, a := range before {
		for _, c := range a.Components {
			t.excused[componentPath(a, c)] = c.Health == fleet.Error
		}
	}
	for _, c := range plan.Changes {
		if c.Action != topologies.Keep {
			delete(t.excused, c.Part())
			t.changed[c.Agent] = true
		}
	}
	for _, a := range after {
		t.ledgers[a.Name] = a.Ledger
	}
	return t
}

func (t *trial) judge(verdict *fleet.HostTopology, agents []fleet.Agent) {
	for _, a := range agents {
		if a.Topology != verdict.Name {
			continue
		}
		was := t.ledgers[a.Name]
		if dead := a.Ledger.DeadLettered - was.DeadLettered; dead > max(a.Ledger.Delivered-was.Delivered, 0) {
			verdict.Failing = fmt.Sprintf("agent/%s: most events become dead letters (%d); see sluice dlq list", a.Name, dead)
		}
		if a.State == agent.Backoff || a.State == agent.Failed {
			verdict.Failing = "agent/" + a.Name + ": " + a.Reason
		}
		for _, c := range a.Components {
			switch path := componentPath(a, c); {
			case c.Paused && t.changed[a.Name]: // no events pass, so nothing would fail
				verdict.Failing = path + " is paused, so the change cannot be checked; resume it, or deploy with --no-wait"
			case t.excused[path]:
			case c.Health == fleet.Error:
				verdict.Failing = path + ": " + c.Reason
			case c.State == agent.Starting:
				verdict.Starting = path
			}
		}
	}
}
