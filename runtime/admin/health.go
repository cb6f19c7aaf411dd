package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/health"
)

// Readiness is the answer of /readyz?verbose.
type Readiness struct {
	Ready   bool        `json:"ready"`
	Reasons []Reason    `json:"reasons"` // blocking ones make Ready false
	Parts   []PartState `json:"parts"`   // all of them
	// NeedsRestart is true while /livez fails.
	NeedsRestart bool `json:"needsRestart,omitempty"`
}

// Healthy says that the node is ready, and that all its work gets done.
func (r Readiness) Healthy() bool {
	return r.Ready && !slices.ContainsFunc(r.Reasons, func(why Reason) bool { return why.Unhealthy })
}

// Reason is one line of a node's readiness: the state of something that is not as it should be. It is
// derived from the Status for each answer, and also stands for what is no problem, such as a start,
// a stop or a warning.
type Reason struct {
	Part   string      `json:"part"`
	State  agent.State `json:"state"`
	Reason string      `json:"reason"`
	Since  time.Time   `json:"since,omitzero"`
	// Blocks is true when the node is not ready for it.
	Blocks bool `json:"blocks"`
	// Unhealthy is true for one of Status.Problems: work does not get done, even if the node is ready.
	Unhealthy bool `json:"unhealthy,omitempty"`
}

// PartState is how a part of the node is, by the name that it has in a Reason.
type PartState struct {
	Part  string      `json:"part"`
	State agent.State `json:"state"`
}

// reasonFor is the line that p gets in the node's readiness.
func reasonFor(p health.Problem) Reason {
	part := cmp.Or(p.Subject, p.Actor)
	if part == "" || strings.HasPrefix(part, "broker/") {
		part = "broker"
	}
	return Reason{Part: part, State: agent.Backoff, Reason: p.Reason, Blocks: p.Blocks, Unhealthy: true}
}

func ofAgent(p health.Problem) bool { return strings.HasPrefix(p.Actor, "agent/") }

// Ready says whether the node does all it was asked to.
func (s Status) Ready() bool {
	return !slices.ContainsFunc(s.Reasons(), func(r Reason) bool { return r.Blocks })
}

// Reasons are everything that is not as it should be, blocking or not: parts
// that do not run or wait for something, full channels, refused reloads.
func (s Status) Reasons() []Reason {
	var out []Reason
	if s.Draining {
		out = append(out, Reason{Part: "node", State: agent.Stopping, Reason: "stopping", Blocks: true})
	}
	if s.Waiting != "" && !s.Draining {
		out = append(out, Reason{Part: "node", State: agent.Starting, Reason: s.Waiting, Since: s.Started, Blocks: true})
	}
	if s.Fenced != "" && !s.Draining {
		out = append(out, Reason{Part: "node", State: agent.Backoff, Reason: s.Fenced, Blocks: true})
	}
	out = s.appendNodeProblems(out)
	if !s.Store.Writable {
		out = append(out, Reason{Part: "store", State: agent.Failed, Reason: s.Store.Reason, Blocks: true})
	}
	if s.Insecure {
		out = append(out, Reason{Part: "node", State: agent.Running, Reason: "started with --insecure-public or KAFKA_* variables: listeners without authentication may be open to other machines"})
	}
	if s.Audit != nil && s.Audit.Failure != "" {
		out = append(out, Reason{Part: "node", State: agent.Running, Reason: "cannot write the audit log: " + s.Audit.Failure})
	}
	out = append(out, s.Warnings...)
	for _, d := range s.Store.PossiblyLost {
		out = append(out, Reason{Part: "store", State: agent.Running, Reason: "records may be lost: " + d})
	}
	for _, d := range s.Deployed {
		switch {
		case d.Down:
			out = append(out, Reason{Part: "topology/" + d.Name, State: agent.Failed,
				Reason: "not running: " + d.ReloadError, Since: d.ReloadFailed, Blocks: true})
		case d.ReloadError != "":
			out = append(out, Reason{Part: "topology/" + d.Name, State: agent.Running,
				Reason: "reload rejected, the previous version is still running: " + d.ReloadError, Since: d.ReloadFailed})
		}
	}
	if s.Kafka != nil && s.Kafka.Starting > 0 {
		// A node that has led all it had once is ready: topics come and go.
		out = append(out, Reason{Part: "broker", State: agent.Starting, Blocks: !s.Kafka.Led,
			Reason: fmt.Sprintf("%d partitions have no leader yet", s.Kafka.Starting)})
	}
	if s.Kafka != nil {
		out = append(out, s.Kafka.MissingACLs...)
	}
	for _, a := range s.Agents {
		at := "agent/" + a.Name
		if Blocking(a.State) {
			out = append(out, Reason{Part: at, State: a.State, Reason: "the agent is " + string(a.State), Blocks: true})
		}
		EachPart(a, func(category string, p agent.Part) {
			if r, ok := reasonOf(at+"/"+category+"/"+p.Name, p); ok {
				r.Blocks = r.Blocks && !(category == "sink" && replaced(a, p.Name))
				out = append(out, r)
			}
		})
		for _, c := range a.Channels {
			if c.Capacity > 0 && c.Size >= c.Capacity {
				out = append(out, Reason{Part: at + "/channel/" + c.Name, State: c.State,
					Reason: fmt.Sprintf("full: %d of %d events", c.Size, c.Capacity), Since: c.Since})
			}
		}
		if a.Ledger.Unaccounted != 0 {
			out = append(out, Reason{Part: at, State: a.State,
				Reason: fmt.Sprintf("the ledger does not balance: %d events unaccounted for", a.Ledger.Unaccounted)})
		}
	}
	return s.appendAgentProblems(out)
}

// appendNodeProblems adds the problems that are not of an agent to reasons.
func (s Status) appendNodeProblems(reasons []Reason) []Reason {
	if s.Failed != "" {
		reasons = append(reasons, Reason{Part: "broker", State: agent.Failed, Reason: s.Failed, Blocks: true, Unhealthy: true})
	}
	for _, p := range s.Problems {
		if !ofAgent(p) && p.Reason != s.Failed {
			reasons = append(reasons, reasonFor(p))
		}
	}
	return reasons
}

// appendAgentProblems adds the others. A component that is down has a reason already.
func (s Status) appendAgentProblems(reasons []Reason) []Reason {
	for _, p := range s.Problems {
		if !ofAgent(p) {
			continue
		}
		if i := slices.IndexFunc(reasons, func(r Reason) bool { return r.Part == p.Actor }); i >= 0 && p.Cause == health.ActorDown {
			reasons[i].Unhealthy = true
		} else {
			reasons = append(reasons, reasonFor(p))
		}
	}
	return reasons
}

// replaced says that another sink of the same group does the work of the one
// called name.
func replaced(a agent.Status, name string) bool {
	at := slices.IndexFunc(a.Sinks, func(k agent.SinkStatus) bool { return k.Name == name })
	group := a.Sinks[at].Group
	return group != "" && slices.ContainsFunc(a.Sinks, func(k agent.SinkStatus) bool {
		return k.Group == group && !Blocking(k.State)
	})
}

func reasonOf(path string, p agent.Part) (Reason, bool) {
	why := p.Reason
	if Blocking(p.State) && why == "" {
		why = p.Failure
	}
	if Blocking(p.State) && why == "" {
		why = "not running"
	}
	if why == "" {
		return Reason{}, false
	}
	return Reason{Part: path, State: p.State, Reason: why, Since: p.Since, Blocks: Blocking(p.State)}, true
}

// Blocking reports whether a component in this state keeps its node from being ready.
func Blocking(s agent.State) bool {
	switch s {
	case agent.Running, agent.Done, agent.Stopped:
		return false
	}
	return true
}

// EachPart calls fn for the sources, channels and sinks of a, in this order.
func EachPart(a agent.Status, fn func(category string, p agent.Part)) {
	for _, s := range a.Sources {
		fn("source", s.Part)
	}
	for _, c := range a.Channels {
		fn("channel", c.Part)
	}
	for _, k := range a.Sinks {
		fn("sink", k.Part)
	}
}

// Parts are the states of the node, its store, its broker, and of every agent
// with its sources, channels and sinks.
func (s Status) Parts() []PartState {
	own := []string{"node", "store"}
	if s.Kafka != nil {
		own = append(own, "broker")
	}
	var list []PartState
	reasons := s.Reasons()
	for _, name := range own { // running, unless there is a reason
		p := PartState{name, agent.Running}
		if i := slices.IndexFunc(reasons, func(r Reason) bool { return r.Part == name }); i >= 0 {
			p.State = reasons[i].State
		}
		list = append(list, p)
	}
	for _, a := range s.Agents {
		at := "agent/" + a.Name
		list = append(list, PartState{at, a.State})
		EachPart(a, func(category string, p agent.Part) {
			list = append(list, PartState{at + "/" + category + "/" + p.Name, p.State})
		})
	}
	return list
}

// Ready is the node's readiness with its reasons.
func (c *Client) Ready(ctx context.Context) (Readiness, error) {
	return get[Readiness](ctx, c, "/readyz?verbose")
}
