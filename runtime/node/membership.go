package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// membership is the node's place in its cluster: the connections to the other nodes, the broker
// that holds the metadata, and what keeps the node from serving. A standalone node is a cluster of one.
//
// It has no lock: Open sets the plain fields, and only the start writes the atomic ones. The broker is
// set once and stays, also after Stop. It is set before caughtUp is, and both before waiting becomes nil.
type membership struct {
	env          *environment
	meeting      *meeting // nil: the node is alone
	rehearsal    bool     // see broker.IsRehearsal
	broker       atomic.Pointer[broker.Broker]
	waiting      atomic.Pointer[string] // what Serve waits for; nil when it is done
	gated        atomic.Pointer[string] // what awaitPeers or the tier waits for
	gatedFor     atomic.Int64           // how long it has waited, in nanoseconds
	caughtUp     atomic.Bool            // the metadata is at least as new as this start of the node
	noController atomic.Bool            // those who could take the node in know of nobody who leads

	routeProblem atomic.Pointer[string] // see routeCheck
	refusal      atomic.Pointer[error]  // see broker.Env.Refused
}

// Broker is what serves topics on this node; nil where nothing does.
func (m *membership) Broker() *broker.Broker { return m.broker.Load() }

// Metadata returns the cluster's metadata, with every change that was made before the call.
func (m *membership) Metadata(ctx context.Context) (*controller.Image, error) {
	b := m.Broker()
	if b == nil {
		return nil, admin.ErrStarting
	}
	if err := b.Catalog.Controller().CatchUp(ctx); err != nil {
		return nil, err
	}
	return b.Catalog.Controller().Image(), nil
}

// ClusterID is the id of the cluster that the node is in; "" without a broker.
func (m *membership) ClusterID() string {
	if b := m.Broker(); b != nil {
		return b.Catalog.Controller().Image().ClusterID
	}
	return ""
}

// metadata returns the cluster's metadata, or nil while the node has no broker.
func (m *membership) metadata() *controller.Image {
	if b := m.Broker(); b != nil {
		return b.Catalog.Controller().Image()
	}
	return nil
}

// currentMetadata is nil until the node has heard from a quorum: the metadata on its disk may
// have users that were deleted, and passwords that were changed, while it was down.
func (m *membership) currentMetadata() *controller.Image {
	if !m.caughtUp.Load() {
		return nil
	}
	return m.metadata()
}

// clustered is the broker, for changes of the cluster.
func (m *membership) clustered() (*broker.Broker, error) {
	if why := m.waitsFor(); why != "" {
		return nil, fmt.Errorf("%w: %s", admin.ErrStarting, why)
	}
	b := m.Broker()
	if b == nil {
		return nil, fmt.Errorf("%w: this node has no broker", admin.ErrNotFound)
	}
	return b, nil
}

// displayName is nameOf, but knows this node's name: a standalone node registers none.
func (m *membership) displayName(b controller.Broker) string {
	if b.Node == m.env.Config.BrokerID() {
		return m.env.Config.Name
	}
	return nameOf(b)
}

// waitsFor is what the start of the node waits for; "" when it serves.
func (m *membership) waitsFor() string {
	why := m.waiting.Load()
	if why == nil {
		return ""
	}
	if m.meeting == nil {
		return *cmp.Or(m.gated.Load(), why)
	}
	if err := m.meeting.transport.Unreachable(); err != nil {
		return err.Error()
	}
	if peers := m.foreignPeers(); len(peers) > 0 && m.foreignCluster(1) != nil {
		return peers[0]
	}
	if problem := m.routeProblem.Load(); problem != nil && *problem != "" && !m.reachesCluster() {
		return m.waitsForNodes() + ". " + *problem
	}
	return m.waitsForNodes()
}

// waitsForNodes says which nodes the start waits for, or for what of them.
func (m *membership) waitsForNodes() string {
	if gated := m.gated.Load(); gated != nil {
		return *gated
	}
	if b := m.Broker(); b != nil && b.Registrar.CopyWaits() != "" {
		return b.Registrar.CopyWaits()
	}
	if err := m.refusal.Load(); err != nil && *err != nil {
		return fmt.Sprintf("cannot register with the controller: %v", *err)
	}
	if obstacle := m.whyNoController(); obstacle != "" {
		return obstacle
	}
	here, ids := []string{m.env.Config.Name}, []int32{m.env.Config.BrokerID()}
	for _, p := range m.meeting.transport.Peers() {
		if p.Up {
			here, ids = append(here, p.Name), append(ids, p.Node)
		}
	}
	slices.Sort(here)
	with := strings.Join(here, ", ")
	voters := m.env.Config.Cluster.Bootstrap
	noCluster := len(here) > 1 && len(m.meeting.transport.InCluster()) == 0 && m.meeting.clusterID() == "" && m.controllerOverdue()
	switch missing := slices.ContainsFunc(m.env.Config.Cluster.Founders(), func(id int32) bool { return !slices.Contains(ids, id) }); {
	case missing:
		return fmt.Sprintf("waiting for a quorum of %s; connected: %s", strings.Join(voters, ", "), with)
	case noCluster:
		return "none of the connected nodes is in a cluster: " + with + ". If it exists, start one of its nodes. " +
			"To create it, give each initial node the same --bootstrap (SLUICE_BOOTSTRAP), such as " + cmp.Or(strings.Join(voters, ","), strings.Join(here, ","))
	case (len(voters) > 0 || m.noController.Load()) && m.controllerOverdue():
		return "no active controller, although these nodes are connected: " + with + ". Start any other node of the cluster. " +
			"A node whose data directory was replaced must be started with its original one; if that is lost, see sluice cluster recover"
	case len(voters) > 0:
		return "waiting for a controller election; connected: " + with
	}
	at := cmp.Or(strings.Join(routeAddresses(m.env.Config.Cluster), ", "), "--nats-url")
	return "waiting to join a cluster; connected: " + with + ". Start its nodes at " + at + ", or check their addresses and keys"
}

// noControllerAfter is after what time a node that has started should have heard of somebody
// who leads the metadata.
const noControllerAfter = 15 * time.Second

// controllerOverdue does not count the wait for peers, during which there can be no election.
func (m *membership) controllerOverdue() bool {
	return time.Since(m.env.started)-time.Duration(m.gatedFor.Load()) >= noControllerAfter
}

// whyNoController says why nobody leads the metadata where it takes an operator to change that;
// "" where it does not, or somebody does.
func (m *membership) whyNoController() string {
	b := m.Broker()
	if b == nil || m.meeting == nil || !m.controllerOverdue() || b.Catalog.Controller().Leased() {
		return ""
	}
	if here, _ := b.Catalog.Controller().Image().Broker(b.Catalog.Node()); !here.Up() {
		return "" // it is this node that the others do without
	}
	return b.Registrar.Obstacle()
}

// fencedOff says why the cluster does not count on this node now; "" when it does.
func (m *membership) fencedOff() string {
	b, err := m.clustered()
	if err != nil || m.meeting == nil {
		return ""
	}
	if err := m.meeting.transport.Unreachable(); err != nil {
		return err.Error()
	}
	here, _ := b.Catalog.Controller().Image().Broker(b.Catalog.Node())
	switch {
	case here.State == controller.Fenced:
		return "the cluster has fenced this node: the controller gets no heartbeat from it"
	case here.Up() && (b.Watchdog.Isolated() || !b.Catalog.Controller().Leased()): // cut off, it is not told that it is fenced
		return cmp.Or(m.whyNoController(), "no controller answers this node: other nodes may take over its partitions and agents")
	}
	return ""
}

// withOthers is the broker of a node that serves with others; nil where it does not.
func (m *membership) withOthers() *broker.Broker {
	if m.meeting == nil || m.waiting.Load() != nil {
		return nil
	}
	return m.Broker()
}

// leased says whether this node may run what others could run in its place.
func (m *membership) leased() bool {
	return m.meeting == nil || m.Broker().Catalog.Controller().Leased()
}

// members are the nodes in the metadata, and this one even before it has registered.
func (m *membership) members() []peerhttp.Member {
	self := peerhttp.Member{ID: m.env.Config.BrokerID(), Name: m.env.Config.Name, Self: true, Up: true}
	b := m.Broker()
	if b == nil || m.meeting == nil {
		return []peerhttp.Member{self}
	}
	var list []peerhttp.Member
	registered := false
	image := b.Catalog.Controller().Image()
	for _, member := range image.Brokers {
		switch {
		case member.Node == self.ID:
			list, registered = append(list, self), true
		case member.State != controller.Gone:
			up := b.Leaders.Reachable(image, member.Node)
			list = append(list, peerhttp.Member{ID: member.Node, Name: nameOf(member), Up: up})
		}
	}
	if !registered {
		list = append(list, self)
	}
	return list
}

// removedButRunning lets sluice cluster remove ask a node what it has left on its disk.
func (m *membership) removedButRunning() (list []peerhttp.Member) {
	b := m.Broker()
	if b == nil || m.meeting == nil {
		return nil
	}
	image := b.Catalog.Controller().Image()
	for _, p := range m.meeting.transport.Peers() {
		if member, known := image.Broker(p.Node); known && member.State == controller.Gone && p.Up {
			list = append(list, peerhttp.Member{ID: member.Node, Name: nameOf(member), Up: true})
		}
	}
	return list
}

// releaseOf is the release that a node ran when this one last heard it; 0 if it never has.
func (m *membership) releaseOf(node int32) release.Number {
	if node == m.env.Config.BrokerID() {
		return release.Current
	}
	if m.meeting != nil {
		for _, p := range m.meeting.transport.Peers() {
			if p.Node == node {
				return p.Release
			}
		}
	}
	return 0
}

// fence is what keeps the cluster from acting. A node without a broker has no metadata, but may be a rehearsal.
func (m *membership) fence() lineage.Fence {
	if image := m.metadata(); image != nil && image.Fence().Set() {
		return image.Fence()
	}
	if m.rehearsal {
		return broker.RehearsalFence()
	}
	return lineage.Fence{}
}

// fenceError refuses a deployment under a fence.
func (m *membership) fenceError() error {
	if f := m.fence(); f.Set() {
		return fmt.Errorf("%w: no topology runs while %s", admin.ErrBadConfig, f)
	}
	return nil
}

// reportFence adds the fence to the node's health.
func (m *membership) reportFence(s *admin.Status) {
	switch f := m.fence(); {
	case f.RefusesWrites():
		s.Problems = append(s.Problems, health.Problem{Cause: health.ClusterFenced, Reason: f.String(), Blocks: true})
	case f.Set():
		s.Warnings = append(s.Warnings, admin.Reason{Part: "node", State: agent.Running, Reason: f.String()})
	}
}
