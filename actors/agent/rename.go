package agent

import (
	"cmp"
	"context"
	"path/filepath"
	"strings"

	"github.com/sluicehq/sluice/actors/agent/internal/rename"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// StateName is the name under which the agent's state is stored. It never changes.
func (g *Agent) StateName() string { return g.identity.StateOr(g.name) }

// Handover is Stop for an agent that starts again under another name, with its state.
func (g *Agent) Handover(ctx context.Context) {
	g.mu.Lock()
	g.renaming = true
	g.mu.Unlock()
	g.stop(ctx, g.drainInTime)
	g.reportLoss(g.LeftBehind())
}

// nameOf returns the last name of the component with this state name.
func (g *Agent) nameOf(category kinds.Category, state string) string {
	_, name := g.env.Identities.NameOf(g.StateName(), category, state)
	return name
}

// fates says what becomes of each name. A rename stops the old one and starts the new one, so a
// name that passes to another component is restarted.
func fates(plan topologies.Plan) map[kinds.Category]map[string]topologies.Action {
	fate := map[kinds.Category]map[string]topologies.Action{
		kinds.Source: {}, kinds.Channel: {}, kinds.Sink: {},
	}
	for _, c := range plan.Changes {
		add := func(name string, action topologies.Action) {
			if _, twice := fate[c.Category][name]; twice {
				action = topologies.Restart
			}
			fate[c.Category][name] = action
		}
		if _, before := c.NameBefore(); before != c.Name {
			add(before, topologies.Stop)
			add(c.Name, topologies.Start)
		} else {
			add(c.Name, c.Action)
		}
	}
	return fate
}

// sourceSettings adds a source's own group, and keeps the files that an edge host has placed for it
// where they were before a rename.
func (g *Agent) sourceSettings(c *topologies.Component) topologies.Settings {
	s := c.SettingsWithGroup()
	for property, v := range s.Values() {
		if dir, name := filepath.Split(v.Text); rename.PlacedByHost(property, v) && name == g.name+"."+c.Name {
			s = s.With(property, topologies.Value{Text: dir + g.StateName() + "." + c.StateName()})
		}
	}
	return s
}

// componentIDs returns the ID of each "CATEGORY/NAME" of a.
func componentIDs(a *topologies.Agent) map[string]string {
	ids := map[string]string{}
	for category, components := range a.ByCategory() {
		for _, c := range components {
			ids[string(category)+"/"+c.Name] = c.Identity.IDOr(c.Name)
		}
	}
	return ids
}

// renamedIn returns ps by the names that their components have in a.
func (ps pauses) renamedIn(a *topologies.Agent) pauses {
	names := map[string]string{}
	for component, id := range componentIDs(a) {
		category, _, _ := strings.Cut(component, "/")
		names[category+"/"+id] = component
	}
	next := pauses{}
	for component, p := range ps {
		category, name, _ := strings.Cut(component, "/")
		p.ID = cmp.Or(p.ID, name)
		// A removed component's pause must not pass to another with its name. prunePauses drops it.
		next[cmp.Or(names[category+"/"+p.ID], "removed "+component)] = p
	}
	return next
}
