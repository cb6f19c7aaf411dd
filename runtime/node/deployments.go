package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// deployments are what the controller keeps of them, as this node sees it. They have no
// state, and exist only on a node with a broker.
type deployments struct {
	env     *environment
	host    *agentHost
	cluster *membership
}

var _ deploy.FullRegistry = deployments{}

// Registry keeps what is deployed over the API; nil where the node serves no
// topics.
func (h *agentHost) Registry() deploy.Registry {
	if h.cluster.Broker() == nil {
		return nil
	}
	return deployments{h.env, h, h.cluster}
}

// Supervise puts the deploy reconciler into the node's tree.
func (d deployments) Supervise(s *supervise.Service) error { return s.Start(d.env.tree, nil) }

func (d deployments) control() controller.Ref { return d.cluster.Broker().Catalog.Controller() }

func (d deployments) Plan(old, t *topologies.Topology) (topologies.Plan, error) {
	if err := d.cluster.fenceError(); err != nil {
		return topologies.Plan{}, err
	}
	if _, err := d.agentsOf(t); err != nil {
		return topologies.Plan{}, fmt.Errorf("%w: %w", admin.ErrBadConfig, err)
	}
	p, err := d.host.plan(d.host.interrupted, old, t)
	d.warnOfNewNodes(p, t)
	d.host.topics.warnOfMissingACLs(p, t)
	return p, err
}

func (d deployments) MakeTopics(ctx context.Context, old, t *topologies.Topology) error {
	return d.host.declare(ctx, old, t)
}

func (d deployments) Commit(ctx context.Context, t *topologies.Topology, text string) (int, error) {
	return d.commit(ctx, t, text, 0)
}

func (d deployments) commit(ctx context.Context, t *topologies.Topology, text string, ifVersion int) (int, error) {
	agents, err := d.agentsOf(t)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", admin.ErrBadConfig, err)
	}
	if err := fleet.Prepare(ctx, d.control(), t, text); err != nil {
		return 0, err
	}
	return d.store(ctx, controller.Deployment{Name: t.Name, Text: text, By: d.env.Config.Name, Agents: agents}, 0, ifVersion)
}

// store makes next, or else version back, the newest of its topology.
func (d deployments) store(ctx context.Context, next controller.Deployment, back, ifVersion int) (version int, err error) {
	next.At = time.Now().UnixMilli()
	kept, err := fleet.Store(ctx, d.control(), next, back, ifVersion)
	if refusal, ok := errors.AsType[*controller.Refusal](err); ok && errors.Is(refusal, kerr.InvalidUpdateVersion) {
		err = fmt.Errorf("%w: %s", deploy.ErrConflict, refusal.Why)
	}
	if err != nil {
		return 0, err
	}
	return kept.Version, nil
}

// agentsOf are the agents of a topology as far as it matters where they run.
func (d deployments) agentsOf(t *topologies.Topology) ([]controller.Agent, error) {
	image := d.control().Image()
	var agents []controller.Agent
	for i := range t.Agents {
		a := &t.Agents[i]
		if _, edge := a.OnHosts(); edge {
			continue
		}
		placed := a.Placed()
		out := controller.Agent{Name: a.Name, Every: placed.Every, Instances: int32(placed.Instances)}
		out.Pinned = agent.Pinned(a)
		for _, s := range a.Sinks {
			out.Sinks = append(out.Sinks, s.Name)
		}
		if placed.Node != "" {
			var names []string
			for _, b := range image.Brokers {
				if names = append(names, d.cluster.displayName(b)); d.cluster.displayName(b) == placed.Node || nameOf(b) == placed.Node {
					out.Node = b.Node
				}
			}
			if out.Node == 0 {
				return nil, fmt.Errorf("%s: agent %q: there is no node %q; the nodes are %s", a.Placement.Pos, a.Name, placed.Node, strings.Join(names, ", "))
			}
		}
		agents = append(agents, out)
	}
	return agents, nil
}

// tellAlone says of agents that this node was started with, and not the cluster
// given, what does not come true for them. A file that each node reads when it
// starts, and in a form of its own perhaps, could not be one topology of all.
func (h *agentHost) tellAlone(t *topologies.Topology) {
	for i := range t.Agents {
		a := &t.Agents[i]
		moves := slices.ContainsFunc(a.Channels, func(c topologies.Component) bool {
			return c.Kind.Has(kinds.NeedsBroker)
		})
		if h.cluster.meeting == nil || a.Placed().Node == h.env.Config.Name || a.Placement.Text == "" && a.Instances.Text == "" && !moves {
			continue
		}
		h.env.Log.Warn("placement is ignored for an agent from a command-line file; use sluice deploy to place it in the cluster",
			"agent", a.Name, "placement", cmp.Or(a.Placement.Text, "any"))
	}
}

func (d deployments) Forget(ctx context.Context, name string) error {
	_, err := d.Undo(ctx, name, 0, "")
	return err
}

func (d deployments) Rollback(ctx context.Context, name string, version int) (int, error) {
	return d.Undo(ctx, name, version, "")
}

// Undo is Rollback, or Forget for version 0, with mark after the author's name.
func (d deployments) Undo(ctx context.Context, name string, version int, mark string) (int, error) {
	return d.store(ctx, controller.Deployment{Name: name, By: d.env.Config.Name + mark}, version, 0)
}

func (d deployments) ScaleSink(ctx context.Context, agent, sink string, instances int) error {
	return d.control().ScaleSink(ctx, controller.ScaleSink{SinkID: controller.SinkID{Agent: agent, Sink: sink}, Instances: int32(instances)})
}

// Shares lists an agent once where several of its instances are assigned to this
// node: one node runs one. An agent that may run elsewhere is not this node's
// without a lease: another one may have begun with it.
func (d deployments) Shares() []deploy.Share {
	leased := d.cluster.leased() // before the image: a lease says that the image is new enough
	image := d.control().Image()
	self := d.cluster.Broker().Catalog.Node()
	var ending []controller.Assignment // they leave when they hold nothing any more
	if here, _ := image.Broker(self); here.Remove {
		ending = image.Pinned(self)
	}
	var shares []deploy.Share
	for _, kept := range image.Deployments() {
		s := deploy.Share{
			Name: kept.Name, Version: kept.Version, Text: kept.Text, Since: time.UnixMilli(kept.At),
			Nodes: map[string][]deploy.Host{}, Scaled: topologies.Scaled{},
		}
		for _, a := range kept.Agents {
			for _, sink := range a.Sinks {
				if n := image.SinkInstances(a.Name, sink); n > 0 {
					s.Scaled[a.Name+"/"+sink] = int(n)
				}
			}
		}
		for _, a := range image.Assignments() {
			if a.Topology != kept.Name {
				continue
			}
			b, _ := image.Broker(a.Node)
			s.Nodes[a.Agent] = append(s.Nodes[a.Agent], deploy.Host{Node: a.Node, Name: d.cluster.displayName(b), State: b.State.String(), Epoch: int64(a.Epoch), Waits: a.Waits})
			ends := slices.Contains(ending, a)
			switch {
			case image.Fence().Set() && a.Waits != self:
			case ends && d.host.emptied(a.Agent):
				s.Leaving = append(s.Leaving, a.Agent)
			case ends:
				s.Agents, s.Ending = append(s.Agents, a.Agent), append(s.Ending, a.Agent)
			case a.Node == self && a.Waits == 0 && (leased || stays(kept.Agents, a.Agent)) && !slices.Contains(s.Agents, a.Agent):
				s.Agents = append(s.Agents, a.Agent)
			case a.Waits == self && !slices.Contains(s.Leaving, a.Agent):
				s.Leaving = append(s.Leaving, a.Agent)
			}
		}
		shares = append(shares, s)
	}
	return shares
}

func (d deployments) Versions(name string) []deploy.Version {
	var list []deploy.Version
	for _, kept := range d.control().Image().History(name) {
		v := deploy.Version{Version: kept.Version, At: time.UnixMilli(kept.At), By: kept.By, Author: kept.Author, Back: kept.Back, Gone: kept.Text == ""}
		for _, a := range kept.Agents {
			v.Agents = append(v.Agents, a.Name)
		}
		list = append(list, v)
	}
	return list
}

// stays says whether an agent runs on the node that it is on, or nowhere.
func stays(agents []controller.Agent, name string) bool {
	return slices.ContainsFunc(agents, func(a controller.Agent) bool {
		return a.Name == name && (a.Every || a.Pinned || a.Node != 0)
	})
}

// leaseEvery is how often a node looks whether it has a lease. With stopMax it
// is less than what others wait beyond the end of one.
const leaseEvery = 200 * time.Millisecond

// stopMax is how long agents may take to stop whose node has no lease any more.
const stopMax = 2 * time.Second

func (d deployments) Watch(fn func()) (stop func()) {
	unwatch := d.control().Watch(func(*controller.Image) { fn() })
	if d.cluster.meeting == nil {
		return unwatch
	}
	stopLoop := startLoop(d.env.Log, "lease watcher", func(end <-chan struct{}) { d.watchLease(end, fn) })
	return func() {
		unwatch()
		stopLoop()
	}
}

// watchLease calls fn whenever the node has come to a lease, or has lost it.
func (d deployments) watchLease(end <-chan struct{}, fn func()) {
	look := time.NewTicker(leaseEvery)
	defer look.Stop()
	had := d.cluster.leased()
	if had {
		fn() // it may have come after the first look at the shares
	}
	for {
		select {
		case <-look.C:
		case <-end:
			return
		}
		if has := d.cluster.leased(); has != had {
			had = has
			if has {
				d.env.Log.Info("acquired the lease on movable agents", "held", true)
			} else {
				d.env.Log.Warn("lost the lease on movable agents", "held", false, "why", d.cluster.fencedOff())
			}
			fn()
		}
	}
}

func (d deployments) Run(ctx context.Context, t *topologies.Topology, agents []string) error {
	return d.host.runShare(ctx, t, agents)
}

// runShare starts, changes and stops agents of a topology until those named run as t
// says. What ran before runs again when one of them cannot.
func (h *agentHost) runShare(ctx context.Context, t *topologies.Topology, agents []string) error {
	h.changing.Lock()
	defer h.changing.Unlock()
	old, draining := h.topology(t.Name)
	if draining {
		return admin.ErrDraining
	}
	if !h.cluster.leased() {
		bounded, cancel := context.WithTimeout(ctx, stopMax)
		defer cancel()
		ctx = bounded
	}
	ctx, cancel := h.cluster.whileLeased(ctx)
	defer cancel()
	here, err := h.runOrRestore(ctx, old, t, func(agent string) bool { return slices.Contains(agents, agent) })
	if err != nil {
		return err
	}
	h.runs(here)
	h.env.Log.Info("topology applied", "topology", t.Name, "agents here", agents)
	return nil
}

// runs notes what this node runs of a topology.
func (h *agentHost) runs(here *topologies.Topology) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.local, here.Name)
	if len(here.Agents) == 0 {
		delete(h.deployed, here.Name)
	} else {
		h.deployed[here.Name] = here
	}
}

func (d deployments) Yield(ctx context.Context) []string { return d.host.yield(ctx) }

// yield takes no longer than stopMax, however many agents there are. Under a fence it stops all.
func (h *agentHost) yield(ctx context.Context) (stopped []string) {
	fenced := h.cluster.fence().Set()
	if h.cluster.leased() && !fenced {
		return nil
	}
	h.changing.Lock()
	defer h.changing.Unlock()
	ctx, cancel := context.WithTimeout(ctx, stopMax)
	defer cancel()
	var wait task.Group
	defer wait.Wait()
	for _, kept := range h.cluster.metadata().Deployments() {
		old, draining := h.topology(kept.Name)
		if draining || old == nil {
			continue
		}
		here := *old
		here.Agents = nil
		for _, a := range old.Agents {
			if stays(kept.Agents, a.Name) && !fenced {
				here.Agents = append(here.Agents, a)
				continue
			}
			wait.Start(func() { h.remove(ctx, a.Name) })
		}
		if len(here.Agents) < len(old.Agents) {
			h.runs(&here)
			stopped = append(stopped, kept.Name)
		}
	}
	return stopped
}

// whileLeased is ctx until this node loses its lease: agents that others are about to
// run wait for no change that takes long.
func (m *membership) whileLeased(ctx context.Context) (context.Context, context.CancelFunc) {
	if m.meeting == nil || m.Broker() == nil || !m.leased() {
		return context.WithCancel(ctx)
	}
	return while(ctx, m.env.Log, m.leased)
}

// while is ctx until so does not hold any more, which is looked at every leaseEvery.
func while(ctx context.Context, log *slog.Logger, so func() bool) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	task.Go(task.Logged(log, "condition watcher"), func() {
		defer cancel()
		for range task.NowAndTicks(ctx.Done(), leaseEvery) {
			if !so() {
				return
			}
		}
	})
	return ctx, cancel
}

func (d deployments) Released(ctx context.Context, s deploy.Share) error {
	self := d.cluster.Broker().Catalog.Node()
	for _, a := range d.control().Image().Assignments() {
		if a.Topology != s.Name || a.Waits != self && a.Node != self {
			continue
		}
		is := controller.AgentReleased{Topology: a.Topology, Agent: a.Agent, Instance: a.Instance, Node: self}
		if slices.Contains(s.Ending, a.Agent) {
			is.Held = d.host.held(a.Agent)
			if is.Held == 0 || is.Held == a.Held {
				continue
			}
		} else if !slices.Contains(s.Leaving, a.Agent) {
			continue
		}
		if err := d.control().AgentReleased(ctx, is); err != nil {
			return err
		}
	}
	return nil
}

// held is how many events an agent of this node has yet to deliver; 0 if that is unknown.
func (h *agentHost) held(agent string) (events int64) {
	if a, runs := h.Agent(agent); runs {
		events, _ = a.Report.Held()
	}
	return events
}

// emptied says whether an agent takes nothing new and has delivered all it held.
func (h *agentHost) emptied(agent string) bool {
	a, runs := h.Agent(agent)
	if !runs || len(a.Components.Definition().Sources) > 0 {
		return false
	}
	a.UploadNow()
	held, err := a.Report.Held()
	return err == nil && held == 0
}

// Text returns a stored version of a definition; 0 is the deployed one.
func (d deployments) Text(name string, version int) (text string, is int) {
	history := d.control().Image().History(name)
	for i, v := range history {
		if v.Text != "" && (v.Version == version || version == 0 && i == len(history)-1) {
			return v.Text, v.Version
		}
	}
	return "", 0
}

// CommitOver is Commit on the condition that version base is deployed, or none for 0.
func (d deployments) CommitOver(ctx context.Context, t *topologies.Topology, text string, base int) (int, error) {
	return d.commit(ctx, t, text, cmp.Or(base, controller.NotDeployed))
}
