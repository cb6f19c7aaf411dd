package node

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/service"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/topologies"
)

// deployments are what the controller keeps of them, as this node sees it.
type deployments struct{ n *Node }

// Registry keeps what is deployed over the API; nil where the node serves no
// topics.
func (n *Node) Registry() admin.Registry {
	if n.Broker() == nil {
		return nil
	}
	return deployments{n}
}

// Supervise puts the deploy reconciler into the node's tree.
func (d deployments) Supervise(s *service.Service) error { return s.Start(d.n.tree, nil) }

func (d deployments) control() controller.Ref { return d.n.Broker().Controller() }

func (d deployments) Plan(old, t *topologies.Topology) (topologies.Plan, error) {
	if _, err := agentsOf(t, d.control().Image()); err != nil {
		return topologies.Plan{}, fmt.Errorf("%w: %w", admin.ErrBadConfig, err)
	}
	return d.n.plan(old, t)
}

func (d deployments) MakeTopics(ctx context.Context, old, t *topologies.Topology) error {
	return d.n.makeTopics(ctx, old, t)
}

func (d deployments) Commit(ctx context.Context, t *topologies.Topology, text string) (int, error) {
	return d.commit(ctx, t, text, 0)
}

func (d deployments) commit(ctx context.Context, t *topologies.Topology, text string, ifVersion int) (int, error) {
	agents, err := agentsOf(t, d.control().Image())
	if err != nil {
		return 0, fmt.Errorf("%w: %w", admin.ErrBadConfig, err)
	}
	kept, err := d.control().DeployIf(ctx, controller.Deployment{
		Name: t.Name, Text: text, At: time.Now().UnixMilli(), By: d.n.opt.Config.Name, Agents: agents,
	}, ifVersion)
	if err != nil {
		return 0, err
	}
	return kept.Version, nil
}

// agentsOf are the agents of a topology as far as it matters where they run.
func agentsOf(t *topologies.Topology, image *controller.Image) ([]controller.Agent, error) {
	var agents []controller.Agent
	for i := range t.Agents {
		a := &t.Agents[i]
		placed := a.Placed()
		out := controller.Agent{Name: a.Name, Every: placed.Every, Instances: int32(placed.Instances)}
		out.Pinned = agent.Pinned(a)
		for _, s := range a.Sinks {
			out.Sinks = append(out.Sinks, s.Name)
		}
		if placed.Node != "" {
			var names []string
			for _, b := range image.Brokers {
				if names = append(names, nameOf(b)); nameOf(b) == placed.Node {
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
func (n *Node) tellAlone(t *topologies.Topology) {
	for i := range t.Agents {
		a := &t.Agents[i]
		moves := slices.ContainsFunc(a.Channels, func(c topologies.Component) bool {
			return c.Kind != nil && (c.Kind.Name == "log" || c.Kind.Name == "topic")
		})
		if n.meeting == nil || a.Placed().Node == n.opt.Config.Name || a.Placement.Text == "" && a.Instances.Text == "" && !moves {
			continue
		}
		n.opt.Log.Warn("placement is ignored for an agent from a command-line file; use sluice deploy to place it in the cluster",
			"agent", a.Name, "placement", cmp.Or(a.Placement.Text, "any"))
	}
}

func (d deployments) Forget(ctx context.Context, name string) error {
	_, err := d.control().Deploy(ctx, controller.Deployment{Name: name, At: time.Now().UnixMilli(), By: d.n.opt.Config.Name})
	return err
}

func (d deployments) Rollback(ctx context.Context, name string, version int) (int, error) {
	return d.Undo(ctx, name, version, "")
}

// Undo is Rollback, or Forget for version 0, with mark after the author's name.
func (d deployments) Undo(ctx context.Context, name string, version int, mark string) (int, error) {
	kept, err := d.control().Rollback(ctx, controller.Deployment{Name: name, At: time.Now().UnixMilli(), By: d.n.opt.Config.Name + mark}, version)
	if err != nil {
		return 0, err
	}
	return kept.Version, nil
}

func (d deployments) ScaleSink(ctx context.Context, agent, sink string, instances int) error {
	return d.control().ScaleSink(ctx, controller.ScaleSink{SinkID: controller.SinkID{Agent: agent, Sink: sink}, Instances: int32(instances)})
}

// Shares lists an agent once where several of its instances are assigned to this
// node: one node runs one. An agent that may run elsewhere is not this node's
// without a lease: another one may have begun with it.
func (d deployments) Shares() []admin.Share {
	leased := d.leased() // before the image: a lease says that the image is new enough
	image := d.control().Image()
	self := d.n.Broker().Node()
	var ending []controller.Assignment // they leave when they hold nothing any more
	if here, _ := image.Broker(self); here.Remove {
		ending = image.Pinned(self)
	}
	var shares []admin.Share
	for _, kept := range image.Deployments() {
		s := admin.Share{
			Name: kept.Name, Version: kept.Version, Text: kept.Text, Since: time.UnixMilli(kept.At),
			Nodes: map[string][]admin.Host{}, Scaled: topologies.Scaled{},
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
			s.Nodes[a.Agent] = append(s.Nodes[a.Agent], admin.Host{Node: a.Node, Name: nameOf(b), State: b.State.String(), Epoch: int64(a.Epoch), Waits: a.Waits})
			ends := slices.Contains(ending, a)
			switch {
			case ends && d.n.emptied(a.Agent):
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

func (d deployments) Versions(name string) []admin.Version {
	var list []admin.Version
	for _, kept := range d.control().Image().History(name) {
		v := admin.Version{Version: kept.Version, At: time.UnixMilli(kept.At), By: kept.By, Back: kept.Back, Gone: kept.Text == ""}
		for _, a := range kept.Agents {
			v.Agents = append(v.Agents, a.Name)
		}
		list = append(list, v)
	}
	return list
}

// leased says whether this node may run what others could run in its place.
func (d deployments) leased() bool { return d.n.meeting == nil || d.control().Leased() }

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
	if d.n.meeting == nil {
		return unwatch
	}
	end, ended := make(chan struct{}), make(chan struct{})
	owner := task.Logged(d.n.opt.Log, "lease watcher")
	task.Go(owner, func() {
		defer close(ended)
		task.Retry(end, owner, func() { d.watchLease(end, fn) })
	})
	return func() {
		unwatch()
		close(end)
		<-ended
	}
}

// watchLease calls fn whenever the node has come to a lease, or has lost it.
func (d deployments) watchLease(end <-chan struct{}, fn func()) {
	look := time.NewTicker(leaseEvery)
	defer look.Stop()
	had := d.leased()
	if had {
		fn() // it may have come after the first look at the shares
	}
	for {
		select {
		case <-look.C:
		case <-end:
			return
		}
		if has := d.leased(); has != had {
			had = has
			if has {
				d.n.opt.Log.Info("acquired the lease on movable agents", "held", true)
			} else {
				d.n.opt.Log.Warn("lost the lease on movable agents", "held", false, "why", d.n.fencedOff())
			}
			fn()
		}
	}
}

// Run starts, changes and stops agents of a topology until those named run as t
// says. What ran before runs again when one of them cannot.
func (d deployments) Run(ctx context.Context, t *topologies.Topology, agents []string) error {
	n := d.n
	n.changing.Lock()
	defer n.changing.Unlock()
	here := *t
	here.Agents = slices.DeleteFunc(slices.Clone(t.Agents), func(a topologies.Agent) bool { return !slices.Contains(agents, a.Name) })
	n.mu.Lock()
	draining, old := n.draining, n.deployed[t.Name]
	n.mu.Unlock()
	if draining {
		return admin.ErrDraining
	}
	if !d.leased() {
		bounded, cancel := context.WithTimeout(ctx, stopMax)
		defer cancel()
		ctx = bounded
	}
	ctx, cancel := n.whileLeased(ctx)
	defer cancel()
	if err := n.change(ctx, t.Name, old, &here); err != nil {
		if back := n.change(context.WithoutCancel(ctx), t.Name, &here, old); back != nil {
			n.opt.Log.Error("cannot restore the previous topology", "topology", t.Name, "err", back)
		}
		return fmt.Errorf("%w: %w", admin.ErrBadConfig, err)
	}
	n.runs(&here)
	n.opt.Log.Info("topology applied", "topology", t.Name, "agents here", agents)
	return nil
}

// runs notes what this node runs of a topology.
func (n *Node) runs(here *topologies.Topology) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(here.Agents) == 0 {
		delete(n.deployed, here.Name)
	} else {
		n.deployed[here.Name] = here
	}
}

// Yield takes no longer than stopMax, however many agents there are.
func (d deployments) Yield(ctx context.Context) (stopped []string) {
	if d.leased() {
		return nil
	}
	n := d.n
	n.changing.Lock()
	defer n.changing.Unlock()
	ctx, cancel := context.WithTimeout(ctx, stopMax)
	defer cancel()
	var wait task.Group
	defer wait.Wait()
	for _, kept := range d.control().Image().Deployments() {
		n.mu.Lock()
		draining, old := n.draining, n.deployed[kept.Name]
		n.mu.Unlock()
		if draining || old == nil {
			continue
		}
		here := *old
		here.Agents = nil
		for _, a := range old.Agents {
			if stays(kept.Agents, a.Name) {
				here.Agents = append(here.Agents, a)
				continue
			}
			wait.Start(func() { n.remove(ctx, a.Name) })
		}
		if len(here.Agents) < len(old.Agents) {
			n.runs(&here)
			stopped = append(stopped, kept.Name)
		}
	}
	return stopped
}

// whileLeased is ctx until this node loses its lease: agents that others are about to
// run wait for no change that takes long.
func (n *Node) whileLeased(ctx context.Context) (context.Context, context.CancelFunc) {
	d := deployments{n}
	if n.meeting == nil || n.Broker() == nil || !d.leased() {
		return context.WithCancel(ctx)
	}
	return while(ctx, n.opt.Log, d.leased)
}

// while is ctx until so does not hold any more, which is looked at every leaseEvery.
func while(ctx context.Context, log *slog.Logger, so func() bool) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	task.Go(task.Logged(log, "condition watcher"), func() {
		defer cancel()
		look := time.NewTicker(leaseEvery)
		defer look.Stop()
		for so() {
			select {
			case <-look.C:
			case <-ctx.Done():
				return
			}
		}
	})
	return ctx, cancel
}

func (d deployments) Released(ctx context.Context, s admin.Share) error {
	self := d.n.Broker().Node()
	for _, a := range d.control().Image().Assignments() {
		if a.Topology != s.Name || a.Waits != self && a.Node != self {
			continue
		}
		is := controller.AgentReleased{Topology: a.Topology, Agent: a.Agent, Instance: a.Instance, Node: self}
		if slices.Contains(s.Ending, a.Agent) {
			is.Held, _ = d.n.held(a.Agent)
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

// held is how many events an agent of this node has yet to deliver.
func (n *Node) held(agent string) (int64, error) {
	a, runs := n.agent(agent)
	if !runs {
		return 0, fmt.Errorf("agent %s does not run", agent)
	}
	return a.Held()
}

// emptied says whether an agent takes nothing new and has delivered all it held.
func (n *Node) emptied(agent string) bool {
	a, runs := n.agent(agent)
	if !runs || len(a.Definition().Sources) > 0 {
		return false
	}
	a.UploadNow()
	held, err := a.Held()
	return err == nil && held == 0
}
