package clusterstate

import (
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
)

// hostFailuresMax bounds the hosts that a snapshot names.
const hostFailuresMax = 20

// HostReport is what an edge host says of its agents.
func HostReport(local Local) (r fleet.Report) {
	agents, failures := describeAgents(local, time.Now())
	for _, f := range failures {
		r.Problems = append(r.Problems, admin.HostProblem{Path: f.Path, Reason: f.Reason, Error: f.Health == admin.HealthError})
	}
	condition := func(state agent.State, c admin.Condition) fleet.Condition {
		return fleet.Condition{State: state, Health: string(c.Health), Reason: servertext.OneLine(c.Reason)}
	}
	for _, a := range agents {
		reported := fleet.Agent{Topology: a.Topology, Name: a.Name, Condition: condition(a.State, a.Condition), Ledger: a.Ledger}
		for _, c := range a.Components {
			reported.Components = append(reported.Components, fleet.Component{
				Category: c.Category, Name: c.Name, Kind: c.Kind, Condition: condition(c.State, c.Condition), Channels: c.Channels, Topics: c.Topics,
				Restarts: c.Restarts, In: c.In, Out: c.Out, Dropped: c.Dropped, DeadLetters: c.DeadLetters,
				Size: c.Size, Capacity: c.Capacity, Fill: c.Fill, OldestSeconds: c.OldestSeconds, Errors: c.Errors, Paused: c.Paused, Blocked: c.Blocked,
				UnreadBytes: c.UnreadBytes,
			})
		}
		r.Agents = append(r.Agents, reported)
	}
	r.AddComponents(r.Agents)
	if slices.ContainsFunc(failures, func(f admin.Failure) bool { return strings.HasPrefix(f.Reason, restartNotice) }) {
		r.Causes = append(r.Causes, fleet.CauseRestarted)
	}
	return r
}

// edgeAgent converts the sum of an agent over its hosts.
func edgeAgent(sum fleet.Agent) admin.AgentState {
	prefix := "fleet/" + sum.Topology + ":"
	a := admin.AgentState{
		Condition: admin.Condition{Health: admin.Health(sum.Health), Reason: sum.Reason}, ID: prefix + "agent/" + sum.Name, Name: sum.Name, Topology: sum.Topology, State: sum.State,
		Ledger: sum.Ledger, Components: make([]admin.ComponentState, 0, len(sum.Components)), Instances: sum.Hosts, Hosts: sum.Hosts, FailingHosts: sum.FailingHosts, SampleHost: sum.SampleHost,
	}
	for _, c := range sum.Components {
		path := "agent/" + a.Name + "/" + c.Category + "/" + c.Name
		a.Components = append(a.Components, admin.ComponentState{
			Condition: admin.Condition{Health: admin.Health(c.Health), Reason: c.Reason}, ID: prefix + path, Path: path, Category: c.Category, Name: c.Name, Kind: c.Kind, State: c.State,
			Restarts: c.Restarts, In: c.In, Out: c.Out, InRate: c.InRate, OutRate: c.OutRate, Dropped: c.Dropped, DeadLetters: c.DeadLetters,
			Size: c.Size, Capacity: c.Capacity, Fill: c.Fill, OldestSeconds: c.OldestSeconds, Channels: c.Channels, Topics: c.Topics,
			Errors: c.Errors, Paused: c.Paused, Blocked: c.Blocked, Unhealthy: c.Unhealthy, UnreadBytes: c.UnreadBytes,
		})
	}
	return a
}

// hostAgent converts an agent of one host.
func hostAgent(reported fleet.Agent) *admin.AgentState {
	a := edgeAgent(reported)
	a.Node = a.SampleHost
	for i := range a.Components {
		c := &a.Components[i]
		c.ID, c.Reason = a.Node+":"+c.Path, strings.TrimPrefix(c.Reason, a.Node+": ")
	}
	return &a
}

func (s *Snapshot) addFleet(f fleet.View) {
	for _, h := range f.Refused[:min(len(f.Refused), hostFailuresMax)] {
		s.Failures = append(s.Failures, admin.Failure{Condition: admin.Condition{Health: admin.HealthWarning, Reason: "host " + h.Name + " is refused: " + h.Reason}, Subject: clusterID})
	}
	if len(f.Hosts) == 0 {
		return
	}
	s.Fleet = new(f.Totals)
	s.Ledger.Add(f.Ledger)
	for _, sum := range f.Agents {
		s.Agents = append(s.Agents, edgeAgent(sum))
	}
	unwell := slices.DeleteFunc(f.Hosts, func(h admin.FleetHost) bool { return h.Health == fleet.OK })
	for i, h := range unwell {
		if i == hostFailuresMax {
			reason := plural.Irregular(len(unwell)-i, "more host needs", "more hosts need") + " attention; see sluice fleet list"
			s.Failures = append(s.Failures, admin.Failure{Condition: admin.Condition{Health: admin.Health(h.Health), Reason: reason}, Subject: clusterID})
			break
		}
		s.Failures = append(s.Failures, admin.Failure{Condition: admin.Condition{Health: admin.Health(h.Health), Reason: h.Reason}, Subject: "host:" + h.Name, Node: h.Name})
	}
}
