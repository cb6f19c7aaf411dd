package edge

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
)

const (
	retiringKey = "fleet-retiring"
	// finishReadingMax is how long a change waits for the sources of the agents that it removes.
	finishReadingMax = 5 * time.Second
)

// retiring are the agents that deployments have taken from the host, and that run on without their
// sources until their channels are empty. No agent is both here and in a running revision.
type retiring struct {
	link *Link
	node Node
	// byTopology is stored, so that a restart goes on delivering.
	byTopology map[string]revision
	drains     map[string]*drain // by agent

	mu sync.Mutex
	// abandoned is by agent, until that is wanted again.
	abandoned map[string]abandonedInput
}

// abandonedInput is what the sources of a removed agent have not read.
type abandonedInput struct {
	agent fleet.AgentDefinition
	bytes int64
	// lostEvents counts input that cannot be read again.
	lostEvents func() int64
}

// addTo reports the abandoned input. After a change of labels no command waits to hear of it.
func (r *retiring) addTo(report *fleet.Report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(r.abandoned)) {
		bytes, events := r.abandoned[name].bytes, r.abandoned[name].lostEvents()
		if events > 0 {
			report.AbandonedEvents += events
			reason := fmt.Sprintf("was removed, and its sources lost at least %d events that waited for a channel", events)
			report.Problems = append(report.Problems, admin.HostProblem{Path: "agent/" + name, Reason: reason})
		}
		if bytes == 0 {
			continue
		}
		report.AbandonedBytes += bytes
		reason := fmt.Sprintf("was removed with %d bytes of its files unread; deploy it again to read them", bytes)
		report.Problems = append(report.Problems, admin.HostProblem{Path: "agent/" + name, Reason: reason})
	}
}

// with returns the retiring agents of old's topology, plus the agents of old that are not in stay.
// It lets their sources finish reading first.
func (r *retiring) with(ctx context.Context, old revision, stays agentSet) revision {
	ctx, cancel := context.WithTimeout(ctx, finishReadingMax)
	defer cancel()
	next := r.byTopology[old.Topology]
	next.Agents = slices.DeleteFunc(slices.Clone(next.Agents), func(a fleet.AgentDefinition) bool { return stays(a) })
	for _, a := range old.Agents {
		running, ok := r.node.Agent(a.Name)
		if !ok || stays(a) {
			continue
		}
		unread, behind := running.FinishReading(ctx)
		input := abandonedInput{agent: a, lostEvents: running.Components.WatchLostInput()}
		if behind {
			input.bytes = unread
			r.link.log.Warn("the sources of a removed agent leave a part of their files unread", "agent", a.Name, "bytes", unread)
		}
		r.mu.Lock()
		r.abandoned[a.Name] = input
		r.mu.Unlock()
		next.Topology, next.Labels = old.Topology, mergeMaps(next.Labels, old.Labels)
		next.Agents = append(next.Agents, withoutSources(a))
	}
	return next
}

func mergeMaps(older, newer map[string]string) map[string]string {
	merged := map[string]string{}
	maps.Copy(merged, older)
	maps.Copy(merged, newer)
	return merged
}

// withoutSources edits files that load.ExtractAgent has written.
func withoutSources(a fleet.AgentDefinition) fleet.AgentDefinition {
	a.Files = slices.Clone(a.Files)
	for i, text := range a.Files {
		var document yaml.Node
		if yaml.Unmarshal([]byte(text), &document) != nil || len(document.Content) == 0 {
			continue // it has run, so it parses
		}
		agents := document.Content[0].Content
		body := agents[len(agents)-1].Content[1]
		for key := 0; key < len(body.Content); key += 2 {
			if body.Content[key].Value == "sources" {
				body.Content = slices.Delete(body.Content, key, key+2)
			}
		}
		if edited, err := yaml.Marshal(&document); err == nil {
			a.Files[i] = string(edited)
		}
	}
	return a
}

func (r *retiring) set(topology string, agents revision) error {
	same := func(a, b fleet.AgentDefinition) bool { return a.Name == b.Name }
	if slices.EqualFunc(agents.Agents, r.byTopology[topology].Agents, same) {
		return nil
	}
	for _, a := range r.byTopology[topology].Agents {
		if !slices.ContainsFunc(agents.Agents, func(b fleet.AgentDefinition) bool { return same(a, b) }) {
			delete(r.drains, a.Name)
		}
	}
	if r.byTopology[topology] = agents; len(agents.Agents) == 0 {
		delete(r.byTopology, topology)
	}
	return save(r.link.store, retiringKey, r.byTopology)
}

// release forgets the agents that are empty or out of time, and those that are wanted again.
// The next deployment of their topology stops them.
func (r *retiring) release(wanted agentSet, now time.Time) {
	r.mu.Lock()
	maps.DeleteFunc(r.abandoned, func(_ string, input abandonedInput) bool {
		return wanted(input.agent) || len(r.byTopology) == 0 && input.bytes == 0 && input.lostEvents() == 0
	})
	r.mu.Unlock()
	for topology, next := range r.byTopology {
		next.Agents = slices.DeleteFunc(slices.Clone(next.Agents), func(a fleet.AgentDefinition) bool { return wanted(a) || r.done(a.Name, now) })
		if err := r.set(topology, next); err != nil {
			r.link.log.Warn("cannot store the list of draining agents", "topology", topology, "err", err)
		}
	}
}

func (r *retiring) done(name string, now time.Time) bool {
	d, seen := r.drains[name]
	if !seen { // after a restart it has yet to be deployed
		r.drains[name] = &drain{lastProgress: now}
		return false
	}
	running, ok := r.node.Agent(name)
	if !ok {
		return true
	}
	running.UploadNow()
	done := d.step(running.Report.Deliverable(), isDelivering(running.Report.Status()) || r.link.Failure() != nil, r.node.Drain, now)
	if done && d.events > 0 {
		r.link.log.Warn("a removed agent has delivered nothing for --drain, and stops; deploy it again to deliver its events", "agent", name, "events", d.events)
	}
	return done
}

// isDelivering reports whether a sink that has events to deliver works.
func isDelivering(s agent.Status) bool {
	return slices.ContainsFunc(s.Sinks, func(k agent.SinkStatus) bool {
		hasEvents := k.Ledger.Held > 0 || slices.ContainsFunc(s.Channels, func(c agent.ChannelStatus) bool { return c.Name == k.Channel && c.Ledger.Held > 0 })
		return hasEvents && k.State == agent.Running && k.Reason == ""
	})
}

// events is how many the retiring agents of a topology have yet to deliver. It is at least 1 while there is such an agent.
func (r *retiring) events(topology string) (events int64) {
	for _, a := range r.byTopology[topology].Agents {
		held := int64(0)
		if running, ok := r.node.Agent(a.Name); ok {
			held = running.Report.Deliverable()
		}
		events += max(held, 1)
	}
	return events
}

// drain decides when a retiring agent stops. A backlog may take any time while it moves.
type drain struct {
	events       int64
	lastProgress time.Time
}

// step reports whether the agent is empty or has been stuck for limit. It is not stuck while
// waiting: a sink works, however slowly, or the host has lost the cluster.
func (d *drain) step(events int64, waiting bool, limit time.Duration, now time.Time) (done bool) {
	if waiting || events < d.events {
		d.lastProgress = now
	}
	d.events = events
	return events == 0 || now.Sub(d.lastProgress) > limit
}
