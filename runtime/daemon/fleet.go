package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/runtime/internal/fleet/edge"
)

// Join is how an edge host finds its cluster, and what deployments may do on it.
type Join = edge.Config

// fleetRole is a daemon's part in a fleet: a node serves hosts, and an edge agent is one.
type fleetRole struct {
	service *fleet.Service // nil on an edge agent
	edge    *edge.Agent    // nil on a node
}

// newFleetRole also returns the policy of a host that takes deployments.
func newFleetRole(o Options) (r fleetRole, policy *edge.Policy, err error) {
	switch {
	case o.Config.Fleet != "" && o.Ephemeral:
		return r, nil, errors.New("fleet is a setting of sluice serve; an agent takes --join")
	case o.Join == nil:
		return r, nil, nil
	case !o.Ephemeral || o.Config.Cluster.On():
		return r, nil, errors.New("a node of a cluster cannot be an edge host")
	case !o.Join.Local && o.Config.Kafka.Listen != "":
		return r, nil, errors.New("--kafka: a host that takes deployments runs no broker")
	case !o.Join.Local:
		policy = &edge.Policy{Config: *o.Join, Dir: o.Config.Dir, Properties: o.Properties}
		err = policy.CheckRoots()
	}
	return fleetRole{edge: edge.NewAgent(*o.Join, o.Version, o.Log)}, policy, cmp.Or(o.Join.Check(), err)
}

// startFleet comes last in a start: the fleet uses the deployments.
func (d *Daemon) startFleet(ctx context.Context) error {
	if s := d.fleet.service; s != nil {
		addr, err := s.Start(d.o.Config.Fleet)
		if addr != "" {
			d.server.Announce("fleet", addr)
		}
		return portTaken(err, "--fleet")
	}
	if d.fleet.edge == nil {
		return nil
	}
	err := d.fleet.edge.Open(d.node.Store)
	if err == nil {
		agents := func() []agent.Status { return d.node.Reporter.BriefStatus().Agents }
		err = d.fleet.edge.Start(ctx, edge.Node{
			Deployments: d.deploys, Describe: d.server.HostReport, Observe: d.server.HostSnapshot, Agents: agents, Agent: d.node.Agents.Agent, Peers: d.node.Kafka.Peers,
			Tree: d.node.FleetNode().Tree, Drain: d.o.Config.Drain, Policy: fleet.Digest(fmt.Append(nil, d.o.Join.AllowRead, d.o.Join.AllowWrite, d.o.Config.AllowExec))[:8],
		})
	}
	if fleet.IsRefusal(err) {
		return badConfig{err}
	}
	return err
}

// disconnectHosts is a step of the node's stop.
func (d *Daemon) disconnectHosts() {
	if d.fleet.service != nil {
		d.fleet.service.Close()
	}
}

// stopNode stops the node, and has an edge host announce that unless a fatal error is the cause.
func (d *Daemon) stopNode(ctx context.Context) error {
	if host := d.fleet.edge; host != nil && d.failed.Err() == nil {
		host.BeginStop(ctx)
		defer host.EndStop(ctx)
	}
	return d.node.Stop(ctx)
}

// leftBehind says which events a stop has lost, or left on a host that will not start again.
func (d *Daemon) leftBehind() error {
	if host := d.fleet.edge; host != nil {
		return errors.Join(d.node.Agents.LeftBehind(), host.LeftBehind())
	}
	return d.node.Agents.LeftBehind()
}

// leave comes after the node's stop: the sinks of an edge host drain through its link.
func (r fleetRole) leave() {
	if r.edge != nil {
		r.edge.Stop()
	}
}

// reasons are for the status. An edge agent that has topologies needs no cluster to be ready.
func (r fleetRole) reasons() (all []admin.Reason) {
	if r.service != nil {
		for _, w := range r.service.Warnings() {
			all = append(all, admin.Reason{Part: "fleet", State: agent.Running, Reason: w})
		}
	}
	if r.edge == nil {
		return all
	}
	if err := r.edge.Failure(); err != nil {
		all = append(all, admin.Reason{Part: "node", State: agent.Running, Reason: err.Error(), Blocks: r.edge.Idle()})
	}
	for _, t := range r.edge.Topologies() {
		if t.Error != "" {
			all = append(all, admin.Reason{Part: "topology/" + t.Name, State: agent.Failed, Blocks: t.Version == 0,
				Reason: fmt.Sprintf("version %d does not run: %s", t.Wanted, t.Error)})
		}
	}
	return all
}
