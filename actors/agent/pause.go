package agent

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/sink"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/topologies"
)

// Errors of Pause and Resume.
var (
	ErrNoComponent  = errors.New("no such component")
	ErrPauseRefused = errors.New("refused")
	ErrPauseMayLose = errors.New("events could be lost")
)

// pausableSources lose nothing while paused: they read on later, or their senders retry.
var pausableSources = []string{"avro", "http", "journald", "kafka", "otlp", "seq", "spooldir", "sql", "stress", "taildir", "thrift"}

// pause is an operator's order to hold a component. It is stored; see FORMAT.md.
type pause struct {
	By    string    `json:"by"`
	Since time.Time `json:"since"`
	// ID is that of the component, which the pause follows through a rename. Empty means its name.
	ID string `json:"id,omitempty"`
}

// pauses are those of one agent, by "CATEGORY/NAME". A change replaces the map.
type pauses map[string]pause

func pausesKey(agent string) []byte { return persistence.NodeKey("paused/" + agent) }

// SharedPauses keeps the pauses of agents that can move between nodes.
type SharedPauses interface {
	// Load returns what was last saved on any node; nil: the node's own store decides.
	Load(agent string) []byte
	// Save returns when value is durable. It does nothing for an agent that cannot move.
	Save(agent string, value []byte) error
}

func loadPauses(env Env, a *topologies.Agent) (pauses, error) {
	ps := pauses{}
	if env.Pauses != nil {
		if value := env.Pauses.Load(a.Name); value != nil {
			err := json.Unmarshal(value, &ps)
			return ps, err
		}
	}
	value, ok, err := env.Store.Get(pausesKey(a.StateName()))
	if ok {
		err = json.Unmarshal(value, &ps)
	}
	return ps, err
}

func (ps pauses) save(store *persistence.Store, agent string) error {
	value, err := json.Marshal(ps)
	if err != nil {
		return err
	}
	// Admitted, because resuming a sink is how a full disk gets room again.
	return store.Do(&persistence.Write{Sets: []persistence.KV{{Key: pausesKey(agent), Value: value}}, Admitted: true, Strict: true})
}

// ofSource returns nil if the source runs. A deployment may have changed its kind since the pause.
func (ps pauses) ofSource(name, kind string) *pause {
	if p, ok := ps["source/"+name]; ok && slices.Contains(pausableSources, kind) {
		return &p
	}
	return nil
}

// ofSink returns nil if the sink runs. The sinks of a group pause together.
func (ps pauses) ofSink(spec *sink.Spec) *pause {
	for _, m := range spec.Members {
		for _, component := range []string{"channel/" + m.Channel.Name(), "sink/" + m.Name} {
			if p, ok := ps[component]; ok {
				return &p
			}
		}
	}
	return nil
}

// mark shows p, which may be nil, in a status. A paused component is not retried, so its backoff is moot.
func (p *pause) mark(status *Part) {
	status.Paused = p != nil
	if status.Paused && status.State != Failed {
		status.State, status.Since, status.Reason = Stopped, p.Since, "paused by "+p.By
	}
}

// Pause holds "source/NAME" or "sink/NAME", or for "channel/NAME" the sinks of that channel. by
// names who asks. A batch in flight is finished. A pause lasts until Resume or until the component is
// removed, but a memory channel that would lose events by stopping is still drained.
// Without acceptLoss it refuses to fill a channel whose sources may then drop events.
func (g *Agent) Pause(component, by string, acceptLoss bool) error {
	g.changing.Lock()
	defer g.changing.Unlock()
	sinks, err := g.Components.sinksOf(component)
	if err != nil {
		return err
	}
	category, name, _ := strings.Cut(component, "/")
	switch kind, lossy := g.Components.sources[name].kind, lossySources(g.Components.sources, sinks); {
	case category == "source" && !slices.Contains(pausableSources, kind):
		return fmt.Errorf("%w: a %s source could lose events while it is paused", ErrPauseRefused, kind)
	case category == "channel" && sinks == nil:
		return fmt.Errorf("%w: channel %s has no sink to pause; pause its sources instead", ErrPauseRefused, name)
	case lossy != nil && !acceptLoss:
		return fmt.Errorf("%w once the channel is full: %s; accept that to pause anyway", ErrPauseMayLose, strings.Join(lossy, ", "))
	}
	next := maps.Clone(g.Components.paused)
	next[component] = pause{By: by, Since: time.Now(), ID: componentIDs(g.Components.definition)[component]}
	return g.changePauses(next, component, "paused", by)
}

// Resume ends the pause of a component, and those of the sinks that Pause would hold.
func (g *Agent) Resume(component, by string) error {
	g.changing.Lock()
	defer g.changing.Unlock()
	sinks, err := g.Components.sinksOf(component)
	if err != nil {
		return err
	}
	next := maps.Clone(g.Components.paused)
	delete(next, component)
	for _, m := range sinks {
		delete(next, "sink/"+m.Name)
		if _, held := next["channel/"+m.Channel.Name()]; held && strings.HasPrefix(component, "sink/") {
			return fmt.Errorf("%w: channel %s is paused; resume that instead", ErrPauseRefused, m.Channel.Name())
		}
	}
	return g.changePauses(next, component, "resumed", by)
}

// defines reports whether a has the component "CATEGORY/NAME".
func defines(a *topologies.Agent, component string) bool {
	return slices.ContainsFunc(slices.Concat(a.Sources, a.Channels, a.Sinks), func(c topologies.Component) bool {
		return component == string(c.Kind.Category)+"/"+c.Name
	})
}

// sinksOf returns the sinks that pause with a component. The caller holds Agent.changing.
func (cs *Components) sinksOf(component string) (sinks []*sink.Member, err error) {
	if cs.halted || !defines(cs.definition, component) {
		return nil, fmt.Errorf("%w: agent %s does not run %.100q", ErrNoComponent, cs.env.name, component)
	}
	for _, p := range cs.sinks {
		if (pauses{component: {}}).ofSink(p.spec) != nil {
			sinks = append(sinks, p.spec.Members...)
		}
	}
	return sinks, nil
}

// lossySources describes those that do not wait for room in the channels of sinks.
func lossySources(sources map[string]runningSource, sinks []*sink.Member) (lossy []string) {
	for _, name := range slices.Sorted(maps.Keys(sources)) {
		p := sources[name]
		for i, c := range p.spec.Channels {
			switch {
			case !slices.ContainsFunc(sinks, func(m *sink.Member) bool { return m.Channel.Name() == c.Name() }):
			case p.spec.Optional(i):
				lossy = append(lossy, fmt.Sprintf("%s is optional for source %s", c.Name(), name))
			case !slices.Contains(pausableSources, p.kind):
				lossy = append(lossy, fmt.Sprintf("source %s (%s) cannot make its senders retry", name, p.kind))
			}
		}
	}
	return lossy
}

// prunePauses forgets the pauses of components that a lacks, so that none meets a later one of its name.
// The caller holds Agent.changing.
func (g *Agent) prunePauses(a *topologies.Agent, apply func(pauses) error) {
	next := maps.Clone(g.Components.paused)
	maps.DeleteFunc(next, func(component string, _ pause) bool { return !defines(a, component) })
	if len(next) == len(g.Components.paused) {
		return
	}
	if err := apply(next); err != nil {
		g.env.Log.Warn("cannot forget the pause of a removed component", "agent", g.env.name, "err", err)
	}
}

func (g *Agent) changePauses(next pauses, component, what, by string) error {
	if err := g.sharePauses(next); err != nil {
		return fmt.Errorf("store that %s is %s: %w", component, what, err)
	}
	category, name, _ := strings.Cut(component, "/")
	g.env.Log.Info(category+" "+what, "agent", g.env.name, category, name, "by", by)
	return nil
}

// sharePauses is applyPauses for this node and those that run the agent later.
func (g *Agent) sharePauses(ps pauses) error {
	if g.env.Pauses != nil {
		value, err := json.Marshal(ps)
		if err == nil {
			err = g.env.Pauses.Save(g.env.name, value)
		}
		if err != nil {
			return err
		}
	}
	return g.Components.applyPauses(ps)
}

// applyPauses stores ps, and makes the running components follow it. The caller holds Agent.changing.
func (cs *Components) applyPauses(ps pauses) error {
	if err := ps.save(cs.env.Store, cs.env.stateName()); err != nil {
		return err
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.paused = ps
	for name, p := range cs.sources {
		p.spec.Paused.Store(ps.ofSource(name, p.kind) != nil)
	}
	for _, p := range cs.sinks {
		p.spec.Paused.Store(ps.ofSink(p.spec) != nil)
	}
	return nil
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
