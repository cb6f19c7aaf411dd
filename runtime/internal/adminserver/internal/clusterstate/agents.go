package clusterstate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/pipeline/topicpattern"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/topologies"
)

// counts are a component's counters at one moment.
type counts struct{ in, out, at int64 }

// describeAgents converts a node's agents, and attaches its failures to what they concern.
func describeAgents(local Local, now time.Time) (agents []admin.AgentState, failures []admin.Failure) {
	node := local.Node.Name
	failures = slices.Clone(local.Failures)
	for _, status := range local.Agents {
		a := admin.AgentState{
			Condition: admin.Condition{Health: admin.HealthOK}, ID: node + ":agent/" + status.Name, Name: status.Name, Node: node,
			Topology: status.Topology, State: status.State, Ledger: status.Ledger,
		}
		add := func(category string, p agent.Part, c admin.ComponentState) {
			c.Path = "agent/" + a.Name + "/" + category + "/" + p.Name
			c.Condition, c.ID, c.Category, c.Name, c.Kind = admin.Condition{Health: admin.HealthOK}, node+":"+c.Path, category, p.Name, p.Kind
			c.State, c.Restarts, c.Dropped, c.DeadLetters = p.State, p.Restarts, p.Ledger.Dropped, p.Ledger.DeadLettered
			c.Errors, c.Paused = c.Errors+p.Restarts, c.Paused || p.Paused
			linkToTopics(&c, local, a.Name)
			a.Components = append(a.Components, c)
			restarted := p.State == agent.Running && p.Restarts > 0 && p.Failure != ""
			if restarted && !period.RestartNotice.FiredOnceIf(now.Sub(p.Since) >= period.RestartNotice.Duration(), p.Since) {
				reason := restartNotice + fmt.Sprintf("%s; last failure: %s", plural.Count(p.Restarts, "time"), p.Failure)
				failures = append(failures, admin.Failure{Condition: admin.Condition{Health: admin.HealthWarning, Reason: reason}, Path: c.Path, Since: p.Since})
			}
		}
		for _, s := range status.Sources {
			add(Source, s.Part, admin.ComponentState{
				In: s.Counts.EventReceived, Out: s.Counts.EventAccepted, Channels: s.Channels, Blocked: s.BlockedBy != "",
				Errors:      s.Counts.EventReadFail + s.Counts.ChannelWriteFail + s.Counts.GenericProcessingFail,
				UnreadBytes: unreadBytes(s),
			})
			if s.BlockedBy != "" { // no failure of its own: the channel has one
				a.Components[len(a.Components)-1].Worsen(admin.HealthWarning, "blocked: channel "+s.BlockedBy+" is full")
			}
		}
		for _, c := range status.Channels {
			add(Channel, c.Part, admin.ComponentState{
				In: c.PutSuccess, Out: c.TakeSuccess, Size: c.Size, Capacity: c.Capacity, OldestSeconds: float64(c.OldestMs) / 1000,
				Fill:   max(fraction(c.Size, c.Capacity), fraction(c.Bytes, c.ByteCapacity)),
				Errors: c.PutError + c.TakeError, Paused: sinksPaused(status, c.Name),
			})
		}
		for _, k := range status.Sinks {
			add(Sink, k.Part, admin.ComponentState{
				In: k.Ledger.Received, Out: k.Counts.EventDrainSuccess, Channels: []string{k.Channel}, Tables: worstTables(k.Tables),
				Errors: max(k.Counts.EventWriteFail, k.Counts.ConnectionFailed) + k.Counts.ChannelReadFail, // most failed connections fail a write too
			})
		}
		agents = append(agents, a)
	}
	for i := range failures {
		attach(&failures[i], node, agents)
	}
	return agents, failures
}

// restartNotice begins the warning about a component that has restarted lately.
const restartNotice = "restarted "

func unreadBytes(s agent.SourceStatus) int64 {
	if s.Files == nil {
		return 0
	}
	return s.Files.UnreadBytes
}

func worstTables(tables []agent.TableStatus) []agent.TableStatus {
	rank := func(t agent.TableStatus) int { return 2*one(t.Cause != "") + one(t.Warning != "") }
	tables = slices.SortedStableFunc(slices.Values(tables), func(a, b agent.TableStatus) int { return rank(b) - rank(a) })
	return tables[:min(len(tables), listMax)]
}

// sinksPaused reports whether a channel has sinks, and all are paused.
func sinksPaused(status agent.Status, channel string) (paused bool) {
	for _, k := range status.Sinks {
		if k.Channel == channel && !k.Paused {
			return false
		}
		paused = paused || k.Channel == channel
	}
	return paused
}

func fraction(part, whole int64) float64 {
	if whole <= 0 {
		return 0
	}
	return min(max(float64(part)/float64(whole), 0), 1)
}

// attach sets f's subject, and marks it.
func attach(f *admin.Failure, node string, agents []admin.AgentState) {
	f.Node, f.Subject = node, nodeID(node)
	if name, ok := strings.CutPrefix(f.Path, admin.GroupPath); ok {
		f.Subject = groupID(name)
	}
	id := node + ":" + f.Path
	for i := range agents {
		a := &agents[i]
		if id != a.ID && !strings.HasPrefix(id, a.ID+"/") {
			continue
		}
		f.Subject, f.Topology = a.ID, a.Topology
		a.Worsen(f.Health, f.Reason)
		if at := slices.IndexFunc(a.Components, func(c admin.ComponentState) bool { return c.ID == id }); at >= 0 {
			f.Subject = id
			a.Components[at].Worsen(f.Health, f.Reason)
		}
	}
}

// linkToTopics sets the topics and the group of a component that uses this cluster.
func linkToTopics(c *admin.ComponentState, local Local, agentName string) {
	if c.Kind != "kafka" && c.Kind != "topic" {
		return
	}
	s, ok := settingsOf(c, local.Definitions, agentName)
	if !ok {
		return
	}
	if c.Kind == "topic" && topicpattern.Is(s.String("topic")) { // its group knows the topics
		c.Group = cmp.Or(s.String("group"), defaultGroup(local.Definitions, agentName, c.Name))
		return
	}
	if c.Kind == "topic" {
		c.Topics = []string{s.String("topic")}
		return
	}
	if !local.OwnCluster(s.String("kafka.bootstrap.servers")) {
		return
	}
	if c.Category != Sink {
		c.Group = s.String("kafka.consumer.group.id")
	}
	switch {
	case c.Category != Source:
		c.Topics = []string{s.String("kafka.topic")}
	case s.String("kafka.topics.regex") == "": // otherwise its group knows them
		c.Topics = strings.Fields(strings.ReplaceAll(s.String("kafka.topics"), ",", " "))
	}
}

// defaultGroup is that of a topic channel, which keeps it when it is renamed.
func defaultGroup(agents []topologies.Agent, agentName, channel string) string {
	for _, a := range agents {
		if c, ok := a.Channel(channel); ok && a.Name == agentName {
			return "sluice." + a.Identity.IDOr(agentName) + "." + c.Identity.IDOr(channel)
		}
	}
	return ""
}

func settingsOf(c *admin.ComponentState, agents []topologies.Agent, agentName string) (topologies.Settings, bool) {
	for _, a := range agents {
		if a.Name != agentName {
			continue
		}
		for _, defined := range map[string][]topologies.Component{Source: a.Sources, Channel: a.Channels, Sink: a.Sinks}[c.Category] {
			if defined.Name == c.Name {
				return defined.SettingsWithGroup().Afresh(), true
			}
		}
	}
	return topologies.Settings{}, false
}

func (j *join) addAgents() {
	j.s.components = map[string]counts{}
	for i, answer := range j.answers {
		if answer.report == nil {
			continue
		}
		j.s.Nodes[i].Agents = len(answer.report.Agents)
		for _, a := range answer.report.Agents {
			a.Components = slices.Clone(a.Components) // a late report is used more than once
			for k := range a.Components {
				c := &a.Components[k]
				was, is := j.baseline.components[c.ID], counts{c.In, c.Out, answer.report.at}
				if was.at == 0 || is.in < was.in || is.out < was.out { // new, or redeployed
					was = j.previous.components[c.ID]
				}
				c.InRate, c.OutRate = rate(was.in, is.in, was.at, is.at), rate(was.out, is.out, was.at, is.at)
				j.s.components[c.ID] = is
			}
			j.s.Agents = append(j.s.Agents, a)
			j.s.Ledger.Add(a.Ledger)
		}
	}
	slices.SortFunc(j.s.Agents, func(a, b admin.AgentState) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Node, b.Node))
	})
}

// Component finds the instances of the component at path: all, or with local only that of the node itself.
// An empty topology is any.
func (c *Collector) Component(ctx context.Context, topology, path string, local bool) (view admin.ComponentView, err error) {
	s, err := c.Snapshot(ctx)
	if err != nil {
		return view, err
	}
	for i := range s.Agents {
		switch a := &s.Agents[i]; {
		case topology != "" && a.Topology != topology || !strings.HasPrefix(path, "agent/"+a.Name+"/") || local && a.Node != s.Node:
		case a.Hosts == 0:
			addInstance(&view, a, path)
		default:
			var instances []fleet.Agent
			instances, view.Unreachable = c.o.Fleet.Instances(ctx, a.Topology, a.Name)
			for _, reported := range instances {
				addInstance(&view, hostAgent(reported), path)
			}
		}
	}
	for _, n := range s.Nodes {
		if !local && !n.Reporting && !slices.Contains(view.Unreachable, n.Name) {
			view.Unreachable = append(view.Unreachable, n.Name)
		}
	}
	view.Sum.ID = definitionID(topology, path)
	slices.SortStableFunc(view.Instances, func(a, b admin.ComponentInstance) int { return cmp.Compare(b.Health.Rank(), a.Health.Rank()) })
	return view, nil
}

func addInstance(v *admin.ComponentView, a *admin.AgentState, path string) {
	if at := slices.IndexFunc(a.Components, func(c admin.ComponentState) bool { return c.Path == path }); at >= 0 {
		c := &a.Components[at]
		v.Instances = append(v.Instances, admin.ComponentInstance{ComponentState: *c, Node: a.Node, Backlog: backlog(a, c)})
		addComponent(&v.Sum.ComponentState, c)
		v.Sum.Backlog += backlog(a, c)
	}
}

// backlog is the events in the channel c, or in those that c writes or reads.
func backlog(a *admin.AgentState, c *admin.ComponentState) int64 {
	if c.Category == Channel {
		return c.Size
	}
	var events int64
	for i := range a.Components {
		if other := &a.Components[i]; other.Category == Channel && slices.Contains(c.Channels, other.Name) {
			events += other.Size
		}
	}
	return events
}

// edgeAgents are the deployed agents that run on hosts, by name. They tell which topologies
// a host's problem concerns.
type edgeAgents map[string]edgePlacement

type edgePlacement struct {
	topology string
	selector topologies.Selector
}

func edgeAgentsOf(deployed []deploy.Deployed) edgeAgents {
	all := edgeAgents{}
	for _, d := range deployed {
		for name, text := range d.Selectors {
			selector, _ := topologies.ParseSelector(text) // it was checked when it was deployed
			all[name] = edgePlacement{d.Name, selector}
		}
	}
	return all
}

// topologiesOf names those that a host runs, or should. A name may repeat.
func (e edgeAgents) topologiesOf(h *admin.FleetHost) (names []string) {
	for _, t := range h.Topologies {
		if h.Local {
			t.Name += " (local)" // as in the overview
		}
		names = append(names, t.Name)
	}
	for _, a := range e {
		if !h.Local && a.selector.Matches(h.Labels) {
			names = append(names, a.topology)
		}
	}
	return names
}

// concerned names the topology that path belongs to, or else all those of the host.
func (e edgeAgents) concerned(h *admin.FleetHost, path string, all []string) []string {
	kind, rest, _ := strings.Cut(path, "/")
	name, _, _ := strings.Cut(rest, "/")
	a, deployed := e[name]
	switch {
	case h.Local:
		return all
	case kind == "topology":
		return []string{rest}
	case kind == "agent" && deployed:
		return []string{a.topology}
	}
	return all
}
