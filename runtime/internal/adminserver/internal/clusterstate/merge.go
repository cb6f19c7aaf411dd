package clusterstate

import (
	"slices"
	"strings"

	"github.com/sluicehq/sluice/runtime/admin"
)

// merger folds the instances of each agent into one, which keeps the IDs of the first.
type merger struct {
	agents []admin.AgentState
	ids    map[string]string // from an instance's agent or component to the merged one
}

// definitionOf is equal for the instances of one agent. Nodes that run their own files may use
// the same names for different things, so the components count too.
func definitionOf(a *admin.AgentState) string {
	words := []string{a.Topology, a.Name}
	for i := range a.Components {
		words = append(words, a.Components[i].Path, a.Components[i].Kind)
	}
	return strings.Join(words, "\x00")
}

func mergeAgents(instances []admin.AgentState) *merger {
	m := &merger{agents: []admin.AgentState{}, ids: map[string]string{}}
	index := map[string]int{}
	for i := range instances {
		a := &instances[i]
		if a.Hosts > 0 { // a sum already
			m.agents = append(m.agents, *a)
			continue
		}
		key := definitionOf(a)
		if _, ok := index[key]; !ok {
			index[key] = len(m.agents)
			m.agents = append(m.agents, admin.AgentState{ID: a.ID, Name: a.Name, Topology: a.Topology, Components: make([]admin.ComponentState, len(a.Components))})
		}
		sum := &m.agents[index[key]]
		addAgent(sum, a)
		m.ids[a.ID] = sum.ID
		for k := range a.Components {
			m.ids[a.Components[k].ID] = sum.Components[k].ID
		}
	}
	return m
}

func addAgent(sum *admin.AgentState, a *admin.AgentState) {
	if a.Health.Rank() > sum.Health.Rank() {
		sum.Condition, sum.State, sum.Node = a.Condition, a.State, a.Node
	}
	sum.Instances++
	sum.Ledger.Add(a.Ledger)
	for k := range a.Components {
		addComponent(&sum.Components[k], &a.Components[k])
	}
}

// add sums counts and rates, and keeps the worst state, fill and age.
func addComponent(sum *admin.ComponentState, c *admin.ComponentState) {
	if sum.ID == "" {
		*sum = *c
		sum.Topics, sum.Unhealthy = slices.Clone(c.Topics), one(c.Health != admin.HealthOK)
		sum.Tables = nil
		return
	}
	if c.Health.Rank() > sum.Health.Rank() {
		sum.Condition, sum.State = c.Condition, c.State
	}
	sum.Paused, sum.Blocked = sum.Paused || c.Paused, sum.Blocked || c.Blocked
	sum.Unhealthy += one(c.Health != admin.HealthOK)
	sum.In, sum.Out, sum.InRate, sum.OutRate = sum.In+c.In, sum.Out+c.Out, sum.InRate+c.InRate, sum.OutRate+c.OutRate
	sum.Restarts, sum.Errors = sum.Restarts+c.Restarts, sum.Errors+c.Errors
	sum.Dropped, sum.DeadLetters = sum.Dropped+c.Dropped, sum.DeadLetters+c.DeadLetters
	sum.Size, sum.Capacity = sum.Size+c.Size, sum.Capacity+c.Capacity
	sum.UnreadBytes += c.UnreadBytes
	sum.Fill, sum.OldestSeconds = max(sum.Fill, c.Fill), max(sum.OldestSeconds, c.OldestSeconds)
	for _, topic := range c.Topics {
		if len(sum.Topics) < listMax && !slices.Contains(sum.Topics, topic) {
			sum.Topics = append(sum.Topics, topic)
		}
	}
}

func (m *merger) id(instance string) string {
	if id, ok := m.ids[instance]; ok {
		return id
	}
	return instance
}

// edges sums the instances' edges, which may lead to different topics.
func (m *merger) edges(all []admin.FlowEdge) []admin.FlowEdge {
	merged, index := []admin.FlowEdge{}, map[[2]string]int{}
	for _, e := range all {
		e.From, e.To = m.id(e.From), m.id(e.To)
		if at, ok := index[[2]string{e.From, e.To}]; ok {
			merged[at].Rate += e.Rate
			continue
		}
		index[[2]string{e.From, e.To}] = len(merged)
		merged = append(merged, e)
	}
	return merged
}

// failures lists those of one instance for each subject and severity, and counts the other instances.
func (m *merger) failures(all []admin.Failure) (merged []admin.Failure) {
	type key struct {
		subject string
		health  admin.Health
	}
	index, counted := map[key]int{}, map[key]bool{}
	for _, f := range all {
		instance := key{f.Subject, f.Health}
		f.Subject = m.id(f.Subject)
		switch at, ok := index[key{f.Subject, f.Health}]; {
		case !ok:
			index[key{f.Subject, f.Health}] = len(merged)
			merged = append(merged, f)
		case merged[at].Node == f.Node:
			merged = append(merged, f)
		case !counted[instance]:
			counted[instance] = true
			merged[at].Others++
		}
	}
	return merged
}
