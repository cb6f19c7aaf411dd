package fleet

import (
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/runtime/admin"
)

// Report is a host's state. Nothing in it is trusted.
type Report struct {
	admin.HostSummary
	Agents   []Agent   `json:"agents,omitempty"`
	Time     time.Time `json:"time"`
	Assigned string    `json:"assigned"` // of the last Orders
	// LastGood is by topology.
	LastGood map[string]LastGood `json:"lastGood"`
}

// Agent is an agent on one host, or the sum over all hosts that run its definition.
type Agent struct {
	Topology string `json:"topology"`
	Name     string `json:"name"`
	Condition
	Ledger     agent.Ledger `json:"ledger"`
	Components []Component  `json:"components"`

	// The node sets these.
	Hosts        int    `json:"hosts,omitempty"`
	FailingHosts int    `json:"failingHosts,omitempty"`
	SampleHost   string `json:"sampleHost,omitempty"` // the worst
}

// Condition is how an agent or a component is doing; in a sum, the worst.
type Condition struct {
	State  agent.State `json:"state"`
	Health string      `json:"health"`
	Reason string      `json:"reason,omitempty"`
}

// Component is a source, channel or sink. The fields are those of the admin API's overview.
type Component struct {
	Category string `json:"category"`
	Name     string `json:"name"`
	Kind     string `json:"kind"`
	Condition
	Channels      []string `json:"channels,omitempty"`
	Topics        []string `json:"topics,omitempty"`
	Restarts      int64    `json:"restarts,omitempty"`
	In            int64    `json:"in,omitempty"`
	Out           int64    `json:"out,omitempty"`
	Dropped       int64    `json:"dropped,omitempty"`
	DeadLetters   int64    `json:"deadLetters,omitempty"`
	Size          int64    `json:"size,omitempty"`
	Capacity      int64    `json:"capacity,omitempty"`
	InRate        float64  `json:"inRate,omitempty"`
	OutRate       float64  `json:"outRate,omitempty"`
	Fill          float64  `json:"fill,omitempty"`
	OldestSeconds float64  `json:"oldestSeconds,omitempty"`
	UnreadBytes   int64    `json:"unreadBytes,omitempty"`
	Errors        int64    `json:"errors,omitempty"`
	Paused        bool     `json:"paused,omitempty"`
	Blocked       bool     `json:"blocked,omitempty"`
	Unhealthy     int      `json:"unhealthy,omitempty"` // hosts; the node sets it
}

// decodeReport reads the report of a host, and makes it safe to keep, sum and show.
func decodeReport(text []byte, host string) (r Report, err error) {
	if err := json.Unmarshal(text, &r); err != nil {
		return r, err
	}
	r.Agents, r.Topologies, r.Problems = firstOf(r.Agents, MaxComponents), firstOf(r.Topologies, MaxComponents), firstOf(r.Problems, MaxProblems)
	clampFloats(&r.InRate, &r.OutRate)
	r.Ahead, r.Skips = nil, nil
	cleanText(&r.Policy, &r.ReadFailure)
	maps.DeleteFunc(r.LastGood, func(name string, _ LastGood) bool {
		return len(r.LastGood) > MaxComponents+MaxStopped || name != servertext.OneLine(name)
	})
	maps.DeleteFunc(r.Topics, func(name string, _ int64) bool {
		return len(r.Topics) > MaxComponents || controller.CheckName(name) != nil
	})
	for i := range r.Topologies {
		cleanText(&r.Topologies[i].Name, &r.Topologies[i].Error, &r.Topologies[i].Failing, &r.Topologies[i].Starting, &r.Topologies[i].Unchecked)
	}
	r.Filtered = firstOf(r.Filtered, MaxComponents)
	for i := range r.Filtered {
		cleanText(&r.Filtered[i].Topology)
		r.Filtered[i].Events = clampCount(r.Filtered[i].Events)
	}
	for i := range r.Problems {
		cleanText(&r.Problems[i].Path, &r.Problems[i].Reason)
	}
	room := MaxComponents
	for i := range r.Agents {
		a := &r.Agents[i]
		cleanText(&a.Topology, &a.Name)
		a.clean(host)
		a.Hosts, a.FailingHosts, a.SampleHost = 1, 0, host
		if a.Health == Error {
			a.FailingHosts = 1
		}
		a.Components = firstOf(slices.DeleteFunc(a.Components, func(c Component) bool {
			return c.Category != "source" && c.Category != "channel" && c.Category != "sink"
		}), room)
		room -= len(a.Components)
		for k := range a.Components {
			c := &a.Components[k]
			c.clean(host)
			c.Unhealthy = min(rank(c.Health), 1)
			c.UnreadBytes = clampCount(c.UnreadBytes)
			cleanText(&c.Name, &c.Kind)
			clampFloats(&c.InRate, &c.OutRate, &c.Fill, &c.OldestSeconds)
			for _, names := range [][]string{c.Channels, c.Topics} {
				for n := range names {
					cleanText(&names[n])
				}
			}
		}
	}
	cleanStats(&r.HostSummary)
	return r, nil
}

// firstOf copies, so that the rest is not kept alive.
func firstOf[T any](list []T, n int) []T { return slices.Clone(list[:min(len(list), n)]) }

func cleanText(texts ...*string) {
	for _, t := range texts {
		*t = servertext.OneLine(*t)
	}
}

// clampFloats keeps sums finite: JSON cannot encode infinity.
func clampFloats(values ...*float64) {
	for _, v := range values {
		*v = min(max(*v, 0), 1e12)
	}
}

func (c *Condition) clean(host string) {
	cleanText((*string)(&c.State), &c.Reason)
	if rank(c.Health) < 0 {
		c.Health = Warning
	}
	if c.Reason != "" {
		c.Reason = host + ": " + c.Reason
	}
}

// agentSums adds up agents by topology and name.
type agentSums map[[2]string]*Agent

func (s agentSums) add(agents []Agent) {
	for _, a := range agents {
		key := [2]string{a.Topology, a.Name}
		sum := s[key]
		if sum == nil {
			s[key] = new(a)
			s[key].Components = slices.Clone(a.Components)
			continue
		}
		if cmp.Or(rank(a.Health)-rank(sum.Health), strings.Compare(sum.SampleHost, a.SampleHost)) > 0 {
			sum.Condition, sum.SampleHost = a.Condition, a.SampleHost
		}
		sum.Hosts, sum.FailingHosts = sum.Hosts+a.Hosts, sum.FailingHosts+a.FailingHosts
		sum.Ledger.Add(a.Ledger)
		for _, c := range a.Components {
			if i := slices.IndexFunc(sum.Components, func(o Component) bool { return o.Name == c.Name && o.Category == c.Category }); i >= 0 {
				sum.Components[i].add(c)
			} else if len(sum.Components) < MaxComponents {
				sum.Components = append(sum.Components, c)
			}
		}
	}
}

// addAway counts a host that should run these agents, and tells nothing of them.
func (s agentSums) addAway(h *admin.FleetHost, assigned []Assignment) {
	for _, t := range assigned {
		for _, a := range t.Agents {
			key := [2]string{t.Topology, a.Name}
			sum := cmp.Or(s[key], &Agent{Topology: t.Topology, Name: a.Name, SampleHost: h.Name, Condition: Condition{State: agent.Stopped}})
			s[key] = sum
			sum.Hosts++
			if h.Health == Error {
				sum.FailingHosts++
			}
			if rank(h.Health) > rank(sum.Health) {
				sum.Health, sum.Reason = h.Health, h.Name+": "+h.Reason
			}
		}
	}
}

func (s agentSums) sorted() (agents []Agent) {
	for _, a := range s {
		agents = append(agents, *a)
	}
	slices.SortFunc(agents, func(a, b Agent) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Topology, b.Topology)) })
	return agents
}

func (c *Component) add(o Component) {
	if cmp.Or(rank(o.Health)-rank(c.Health), strings.Compare(c.Reason, o.Reason)) > 0 {
		c.Condition = o.Condition
	}
	c.Paused, c.Blocked = c.Paused || o.Paused, c.Blocked || o.Blocked
	c.Errors, c.Unhealthy = c.Errors+o.Errors, c.Unhealthy+o.Unhealthy
	c.In, c.Out, c.InRate, c.OutRate = c.In+o.In, c.Out+o.Out, c.InRate+o.InRate, c.OutRate+o.OutRate
	c.Restarts, c.Dropped, c.DeadLetters = c.Restarts+o.Restarts, c.Dropped+o.Dropped, c.DeadLetters+o.DeadLetters
	c.Size, c.Capacity = c.Size+o.Size, c.Capacity+o.Capacity
	c.UnreadBytes += o.UnreadBytes
	c.Fill, c.OldestSeconds = max(c.Fill, o.Fill), max(c.OldestSeconds, o.OldestSeconds)
	for _, topic := range o.Topics {
		if len(c.Topics) < MaxComponents && !slices.Contains(c.Topics, topic) {
			c.Topics = append(slices.Clip(c.Topics), topic)
		}
	}
}

// HostAgents yields each agent of each host that is connected to this node. SampleHost is its host.
func (s *Service) HostAgents() iter.Seq[Agent] {
	return func(endOtherSessions func(Agent) bool) {
		for _, session := range s.gateway.sessions.list("") {
			session.mu.Lock()
			report, closed := session.report, session.closed
			session.mu.Unlock()
			if report == nil || closed {
				continue
			}
			for _, a := range report.Agents {
				if !endOtherSessions(a) {
					return
				}
			}
		}
	}
}

func (s *Service) localInstances(topology, name string) (instances []Agent) {
	for a := range s.HostAgents() {
		if a.Topology == topology && a.Name == name {
			instances = append(instances, a)
		}
	}
	return instances
}

// Instances returns an agent as each host reports it, by host. unreachable are the nodes that
// do not answer, and the topology's hosts that are offline.
func (s *Service) Instances(ctx context.Context, topology, name string) (instances []Agent, unreachable []string) {
	for _, reply := range askNodes[[]Agent](ctx, s.node.Peers, observeTimeout, "instances", url.Values{"topology": {topology}, "agent": {name}}) {
		instances = append(instances, reply.Value...)
		if reply.Err != nil {
			unreachable = append(unreachable, reply.Node.Name)
		}
	}
	for _, h := range s.View(ctx, Query{Topology: topology}).Hosts {
		if h.State != admin.HostConnected && !h.Stopping {
			unreachable = append(unreachable, h.Name)
		}
	}
	slices.SortFunc(instances, func(a, b Agent) int { return cmp.Compare(a.SampleHost, b.SampleHost) })
	return slices.CompactFunc(instances, func(a, b Agent) bool { return a.SampleHost == b.SampleHost }), unreachable // a host may be changing nodes
}
