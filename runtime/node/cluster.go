package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/runtime/admin"
)

// clustered is the broker, for changes of the cluster.
func (n *Node) clustered() (*broker.Broker, error) {
	if why := n.waitsFor(); why != "" {
		return nil, fmt.Errorf("%w: %s", admin.ErrStarting, why)
	}
	b := n.Broker()
	if b == nil {
		return nil, fmt.Errorf("%w: this node has no broker", admin.ErrNotFound)
	}
	return b, nil
}

// Cluster is what this node knows of all nodes.
func (n *Node) Cluster() (admin.ClusterStatus, error) {
	b, err := n.clustered()
	if err != nil {
		return admin.ClusterStatus{}, err
	}
	image := b.Controller().Image()
	s := admin.ClusterStatus{
		ID: image.ClusterID, Asked: n.opt.Config.Name, Controller: b.ControllerNode(), Headless: n.headless(), Epoch: int64(image.Epoch),
		Topics: len(image.Topics()), Partitions: image.Partitions(), Leaderless: []string{}, Behind: []string{}, Moves: []admin.Move{},
		Failed: n.failedBrokerActor(), ThrottleBytesPerSecond: throttleOf(image),
	}
	for _, founder := range image.Founders {
		if _, came := image.Broker(founder); !came {
			s.Missing = append(s.Missing, strconv.Itoa(int(founder)))
		}
	}
	leads := map[int32]int{}
	for _, t := range image.Topics() {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			id := partition.ID{Topic: t.Name, Index: p.Index}
			leader, _, inSync, ok := b.Leadership(id)
			switch {
			case !ok:
				s.Leaderless = append(s.Leaderless, id.String())
			case len(inSync) < len(p.Replicas):
				leads[leader]++
				s.Behind = append(s.Behind, id.String())
			default:
				leads[leader]++
			}
			if p.Target != nil {
				s.Moves = append(s.Moves, admin.Move{Topic: t.Name, Partition: p.Index, From: p.Replicas, To: p.Target})
			}
		}
	}
	loads := image.Load()
	for _, peer := range image.Brokers {
		l := loads[peer.Node]
		if peer.Node == b.Node() {
			peer.Name = n.opt.Config.Name // a standalone node registers none
		}
		var pinned []admin.PinnedAgent
		for _, a := range image.Pinned(peer.Node) {
			is := admin.PinnedAgent{Agent: a.Agent}
			if peer.Remove {
				is.Held = a.Held
			}
			pinned = append(pinned, is)
		}
		s.Nodes = append(s.Nodes, admin.ClusterNode{
			Number: peer.Node, Name: nameOf(peer), Kafka: net.JoinHostPort(peer.Host, strconv.Itoa(int(peer.Port))), Rack: peer.Rack,
			State: peer.State.String(), Reached: b.Reachable(image, peer.Node), Leaving: peer.Remove, Leaders: leads[peer.Node], Replicas: l.Replicas, Agents: l.Agents, Pinned: pinned,
			DiskFull: fullDisk(b, peer.Node), Problems: problemsOf(b, peer.Node), ControllerOnly: peer.ControllerOnly,
		})
	}
	return s, nil
}

func fullDisk(b *broker.Broker, node int32) *admin.FullDisk {
	d, full := b.FullDisk(node)
	if !full {
		return nil
	}
	return &admin.FullDisk{Dir: d.Dir, FreeBytes: d.Free, ResumeBytes: d.ResumeAt, Holds: d.Holds}
}

func nameOf(b controller.Broker) string {
	if b.Name != "" {
		return b.Name
	}
	return strconv.Itoa(int(b.Node))
}

// peer finds a node by its name or its number.
func peer(image *controller.Image, name string) (controller.Broker, error) {
	for _, b := range image.Brokers {
		if b.Name == name || strconv.Itoa(int(b.Node)) == name {
			return b, nil
		}
	}
	return controller.Broker{}, fmt.Errorf("%w: no node %q in the cluster", admin.ErrNotFound, name)
}

// waitsFor is what the start of the node waits for; "" when it serves.
func (n *Node) waitsFor() string {
	why := n.waiting.Load()
	if why == nil {
		return ""
	}
	if n.meeting == nil {
		return *why
	}
	if err := cmp.Or(n.meeting.transport.Unreachable(), n.foreignCluster(1)); err != nil {
		return err.Error()
	}
	if b := n.Broker(); b != nil && b.CopyWaits() != "" {
		return b.CopyWaits()
	}
	if obstacle := n.headless(); obstacle != "" {
		return obstacle
	}
	here := []string{n.opt.Config.Name}
	for _, p := range n.meeting.transport.Peers() {
		if p.Up {
			here = append(here, p.Name)
		}
	}
	slices.Sort(here)
	with := strings.Join(here, ", ")
	founders := n.opt.Config.Cluster.Bootstrap
	switch missing := slices.ContainsFunc(founders, func(name string) bool { return !slices.Contains(here, name) }); {
	case missing:
		return fmt.Sprintf("waiting for a quorum of %s; connected: %s", strings.Join(founders, ", "), with)
	case (len(founders) > 0 || n.unled.Load()) && time.Since(n.started) >= headlessAfter:
		return "no active controller, although these nodes are connected: " + with + ". Start any other node of the cluster. " +
			"A node whose data directory was replaced must be started with its original one; if that is lost, see sluice cluster recover"
	case len(founders) > 0:
		return "waiting for a controller election; connected: " + with
	}
	return "waiting to join a cluster; connected: " + with
}

// headlessAfter is after what time a node that has started should have heard of somebody
// who leads the metadata.
const headlessAfter = 15 * time.Second

// headless says why nobody leads the metadata where it takes an operator to change that;
// "" where it does not, or somebody does.
func (n *Node) headless() string {
	s := n.served.Load()
	if s == nil || n.meeting == nil || time.Since(n.started) < headlessAfter || s.broker.Controller().Leased() {
		return ""
	}
	if here, _ := s.broker.Controller().Image().Broker(s.broker.Node()); !here.Up() {
		return "" // it is this node that the others do without
	}
	return s.broker.Obstacle()
}

// fencedOff says why the cluster does not count on this node now; "" when it does.
func (n *Node) fencedOff() string {
	b, err := n.clustered()
	if err != nil || n.meeting == nil {
		return ""
	}
	if err := n.meeting.transport.Unreachable(); err != nil {
		return err.Error()
	}
	here, _ := b.Controller().Image().Broker(b.Node())
	switch {
	case here.State == controller.Fenced:
		return "the cluster has fenced this node: the controller gets no heartbeat from it"
	case here.Up() && !b.Controller().Leased(): // cut off, it is not told that it is fenced
		return cmp.Or(n.headless(), "no controller answers this node: other nodes may take over its partitions and agents")
	}
	return ""
}

// Drain has a node hand over what it leads; see admin.DrainNode.
func (n *Node) Drain(ctx context.Context, d admin.DrainNode) error {
	b, err := n.clustered()
	if err != nil {
		return err
	}
	if d.Node == n.opt.Config.Name {
		d.Node = strconv.Itoa(int(b.Node())) // a standalone node registers no name
	}
	of, err := peer(b.Controller().Image(), d.Node)
	if err != nil {
		return err
	}
	return told(b.Controller().Drain(ctx, controller.Drain{Node: of.Node, Remove: d.Remove, Abandon: d.Abandon, Off: d.Off}))
}

// Move puts replicas of partitions on other nodes.
func (n *Node) Move(ctx context.Context, moves []admin.Move) error {
	b, err := n.clustered()
	if err != nil {
		return err
	}
	var list []controller.Placement
	for _, m := range moves {
		list = append(list, controller.Placement{Topic: m.Topic, Index: m.Partition, Replicas: m.To})
	}
	results, err := b.Controller().MoveReplicas(ctx, list)
	for i, r := range results {
		if err == nil && r.Err != nil {
			err = fmt.Errorf("move %s: %w", moves[i], r.Err)
		}
	}
	return told(err)
}

// Balance spreads replicas and leaders evenly.
func (n *Node) Balance(ctx context.Context, dryRun bool) ([]admin.Move, error) {
	b, err := n.clustered()
	if err != nil {
		return nil, err
	}
	before := b.Controller().Image()
	results, err := b.Controller().Balance(ctx, dryRun)
	if err != nil {
		return nil, told(err)
	}
	var moves []admin.Move
	for _, r := range results {
		if r.Topic == nil {
			continue
		}
		was, ok := before.Topic(r.Topic.Name)
		if !ok {
			continue
		}
		for i := range r.Topic.Partitions {
			p := &r.Topic.Partitions[i]
			to := p.Target
			if to == nil {
				to = p.Replicas
			}
			if int(p.Index) < len(was.Partitions) {
				moves = append(moves, admin.Move{Topic: r.Topic.Name, Partition: p.Index, From: was.Partitions[p.Index].Replicas, To: to})
			}
		}
	}
	return moves, nil
}

// ScaleReplicas gives all partitions of a topic so many replicas.
func (n *Node) ScaleReplicas(ctx context.Context, s admin.ScaleReplicas) error {
	b, err := n.clustered()
	if err != nil {
		return err
	}
	if s.Replicas < 1 || s.Replicas > 1000 {
		return fmt.Errorf("%w: %d replicas: want 1 to 1000", admin.ErrBadConfig, s.Replicas)
	}
	results, err := b.Controller().ScaleReplicas(ctx, []controller.ReplicaCount{{Name: s.Topic, Factor: int16(s.Replicas)}})
	if err == nil && len(results) > 0 {
		err = results[0].Err
	}
	return told(err)
}

// told gives a refusal of the controller the kind that the API tells apart.
func told(err error) error {
	var refused *controller.Refusal
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return fmt.Errorf("%w: %w", admin.ErrNotFound, err)
	case errors.As(err, &refused):
		return fmt.Errorf("%w: %w", admin.ErrBadConfig, err)
	}
	return err
}
