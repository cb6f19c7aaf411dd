package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/persistence"
)

// whyDegraded says why the answering node should not speak for its cluster; "" if it can.
func (s ClusterStatus) whyDegraded() string {
	self, _ := s.Named(s.Asked)
	switch {
	case s.Stopping:
		return "it is stopping"
	case self.State == "gone":
		return "it has been removed from the cluster"
	case s.Controller < 0, s.NoLease:
		return "it has no contact with a controller"
	}
	return s.Failed
}

// ClusterStatus is a cluster at one moment, as one node sees it.
type ClusterStatus struct {
	ID         string `json:"id"`
	Asked      string `json:"asked"`                  // the node that answers
	Controller int32  `json:"controller" broker:"id"` // the node that changes the metadata; -1: none
	// Headless says why there is none, where an operator has to do something about it.
	Headless string `json:"headless,omitempty"`
	// Failed names an actor of the answering node's broker that is no longer restarted.
	Failed string `json:"failed,omitempty"`
	// ClusterVersion is the release that all nodes have reached. It rises by itself, and never falls.
	ClusterVersion int `json:"clusterVersion,omitempty"`
	// Epoch is how far the node that answers has read the metadata.
	Epoch int64         `json:"epoch"`
	Nodes []ClusterNode `json:"nodes"` // by number
	// Topics counts topics, Partitions their partitions, those of the cluster's
	// own topics included.
	Topics     int `json:"topics"`
	Partitions int `json:"partitions"`
	// Missing are the numbers of nodes that the cluster is to begin with and that have
	// not come yet.
	Missing []string `json:"missing,omitempty"`
	// Leaderless have no leader that is known here; Behind have replicas that are
	// not in sync; Moves are those on their way to other nodes.
	Leaderless []string `json:"leaderless"`
	Behind     []string `json:"behind"`
	Moves      []Move   `json:"moves"`
	// AwaitThirdVoter and NoThirdVoter are the partitions with only two replicas, which stop with either
	// node. The first are getting a third voter; the others cannot get one now.
	AwaitThirdVoter []string `json:"awaitThirdVoter,omitempty"`
	NoThirdVoter    []string `json:"noThirdVoter,omitempty"`
	// Stuck are the partitions that cannot move, or leave a node, as was ordered.
	Stuck []StuckPartition `json:"stuck,omitempty"`
	// CatchingUp are the partitions whose replica on the answering node is not in sync yet.
	CatchingUp []string `json:"catchingUp,omitempty"`
	// ThrottleBytesPerSecond is the Throttle of reassignments; 0: none.
	ThrottleBytesPerSecond int64 `json:"throttleBytesPerSecond,omitempty"`
	// Generation began with the cluster's last restore, failover or forced recovery.
	Generation Generation `json:"generation,omitzero"`
	// Fence is set while the cluster runs no topologies and, unless it is a rehearsal, takes no writes.
	Fence Fence `json:"fence,omitzero"`
	// Stopping is set once the answering node has begun to stop.
	Stopping bool `json:"stopping,omitempty"`
	// NoLease is set while no controller answers the answering node, as for a moment after its start.
	NoLease bool `json:"noLease,omitempty"`
	// Unconfirmed is what the nodes, asked with ?confirm, hold against stopping one of them.
	Unconfirmed []string `json:"unconfirmed,omitempty"`
}

// Named finds a node by its name or its number.
func (s ClusterStatus) Named(name string) (ClusterNode, bool) {
	for _, n := range s.Nodes {
		if n.Name == name || fmt.Sprint(n.Number) == name {
			return n, true
		}
	}
	return ClusterNode{}, false
}

// Problems are what is wrong with the cluster, worst first; none when it is whole.
func (s ClusterStatus) Problems() (list []string) {
	if s.Fence.RefusesWrites() {
		list = append(list, s.Fence.String())
	}
	if s.Stopping {
		list = append(list, fmt.Sprintf("node %s is stopping", s.Asked))
	}
	if s.Failed != "" {
		list = append(list, fmt.Sprintf("on node %s, %s", s.Asked, s.Failed))
	}
	switch {
	case s.Headless != "":
		list = append(list, s.Headless)
	case s.Controller < 0:
		list = append(list, "no active controller: there is no quorum, or this node cannot reach it")
	}
	for _, n := range s.Nodes {
		if n.DiskFull != nil {
			list = append(list, fmt.Sprintf("the disk of node %s is full: %s", n.Name, n.DiskFull))
		}
		for _, p := range n.Problems {
			if n.Name != s.Asked || p.Reason != s.Failed {
				list = append(list, fmt.Sprintf("on node %s, %s", n.Name, p.Reason))
			}
		}
	}
	some := func(one, many string, names []string) {
		const most = 5
		text := " " + strings.Join(names[:min(len(names), most)], " ")
		if len(names) > most {
			text += fmt.Sprintf(" and %d more", len(names)-most)
		}
		switch len(names) {
		case 0:
		case 1:
			list = append(list, one+":"+text)
		default:
			list = append(list, fmt.Sprintf("%d %s:%s", len(names), many, text))
		}
	}
	some("a --bootstrap node that has not joined yet", "--bootstrap nodes that have not joined yet", s.Missing)
	some("a partition without a leader", "partitions without a leader", s.Leaderless)
	for _, n := range s.Nodes {
		switch {
		case n.State == "fenced":
			list = append(list, fmt.Sprintf("node %s is fenced (no heartbeat): after --cluster-lost-after, its replicas of partitions that have a leader are reassigned", n.Name))
		case !n.Reached && n.State != "gone":
			list = append(list, fmt.Sprintf("node %s is unreachable from %s", n.Name, s.Asked))
		}
	}
	some("an under-replicated partition", "under-replicated partitions", s.Behind)
	some("a partition that waits for the copy to its third voter", "partitions that wait for the copy to their third voter", s.AwaitThirdVoter)
	return append(list, s.Unconfirmed...)
}

// StopBlockers are those of the Problems that must clear before the next node of a rolling
// restart stops. Trouble of links, the tier, agents and compaction is not among them.
func (s ClusterStatus) StopBlockers() []string {
	s.Nodes = slices.Clone(s.Nodes)
	for i, n := range s.Nodes {
		s.Nodes[i].Problems = slices.DeleteFunc(slices.Clone(n.Problems), func(p health.Problem) bool { return !delaysStop(p) })
	}
	return s.Problems()
}

// Warnings name what an operator has ordered and may have forgotten: a rehearsal, and drains.
// They also name the partitions without a third voter, the data disks that are full, recent losses, and the streams groups that are not ready.
func (s ClusterStatus) Warnings() (list []string) {
	if s.Fence.Set() && !s.Fence.RefusesWrites() {
		list = append(list, s.Fence.String())
	}
	if n := len(s.NoThirdVoter); n > 0 {
		list = append(list, fmt.Sprintf("%s only two replicas, and would stop with either node (%s): a third voter needs a third node that can take replicas, and this version on every node",
			plural.Irregular(n, "partition has", "partitions have"), plural.Some(s.NoThirdVoter, 5)))
	}
	for _, n := range s.Nodes {
		if n.State == "draining" && n.Reached && !n.Leaving && !n.UntilRestart {
			list = append(list, n.DrainWarning())
		}
		for _, warning := range n.Warnings {
			list = append(list, fmt.Sprintf("on node %s, %s", n.Name, warning))
		}
	}
	return list
}

// ClusterNode is a node of a cluster.
type ClusterNode struct {
	Number int32  `json:"number" broker:"id"`
	Name   string `json:"name"`
	Kafka  string `json:"kafka"` // HOST:PORT as clients reach it
	Rack   string `json:"rack,omitempty"`
	State  string `json:"state"` // alive, draining, fenced, gone
	// Release is the number of the release that it ran when the node which answers last heard it; 0: never.
	Release int `json:"release,omitempty"`
	// Reached says that the node which answers hears of it.
	Reached  bool `json:"reached"`
	Leaving  bool `json:"leaving,omitempty"` // it is to be removed
	Leaders  int  `json:"leaders"`           // partitions that it leads now
	Replicas int  `json:"replicas"`          // those on their way to it included
	Agents   int  `json:"agents"`            // instances of agents
	// Pinned are those of them that hold events on its disk: they leave it last.
	Pinned []PinnedAgent `json:"pinned,omitempty"`
	// DiskFull is set while the node refuses records for lack of disk space.
	DiskFull *FullDisk `json:"diskFull,omitempty"`
	// Problems keep the node from doing its work, although it runs.
	Problems []health.Problem `json:"problems,omitempty"`
	// Warnings name its data disks that are full, while the others take their records, and the streams groups that it coordinates and that are not ready.
	Warnings []string `json:"warnings,omitempty"`
	// ControllerOnly is set for a node that serves no clients and holds no replicas.
	ControllerOnly bool `json:"controllerOnly,omitempty"`
	// Fallback is set for a drained node that has restarted and leads again, because another
	// drain has nowhere else to go.
	Fallback bool `json:"fallback,omitempty"`
	// UntilRestart is set for a node that is draining only until its next start, as one that stops is.
	UntilRestart bool `json:"untilRestart,omitempty"`
}

// DrainWarning says that n is drained, and how to end that.
func (n ClusterNode) DrainWarning() string {
	state := "drained"
	if n.Fallback {
		state = "drained, but leads as a fallback"
	}
	return fmt.Sprintf("node %s is %s; to end the drain: sluice cluster drain %[1]s --off", n.Name, state)
}

// FullDisk is the volume of a node that refuses records.
type FullDisk struct {
	Dir         string `json:"dir"`
	FreeBytes   int64  `json:"freeBytes"`
	ResumeBytes int64  `json:"resumeBytes"` // free bytes from which records are accepted again
	// Holds says which records the node stores: topics, channels, both or none.
	Holds string `json:"holds,omitempty"`
}

// String says how much is free and what to do.
func (d FullDisk) String() string {
	return persistence.DiskStatus{Dir: d.Dir, Full: true, Free: d.FreeBytes, ResumeAt: d.ResumeBytes, Holds: d.Holds}.String()
}

// PinnedAgent is an agent that holds events on the disk of its node.
type PinnedAgent struct {
	Agent string `json:"agent"`
	// Held is how many it has yet to deliver. A node that is to be removed tells
	// that; 0: it has not.
	Held int64 `json:"held,omitempty"`
}

func (a PinnedAgent) String() string {
	if a.Held == 0 {
		return "agent " + a.Agent
	}
	return fmt.Sprintf("agent %s (%d events)", a.Agent, a.Held)
}

// StuckPartition is a partition for which a move, a drain or a removal waits.
type StuckPartition struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Nodes     []int32 `json:"nodes" broker:"id"` // that have a replica, or are to get one
	Reason    string  `json:"reason"`            // with the next step
}

func (p StuckPartition) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.Partition) }

type (
	// Generation is a stretch of a cluster's history without a restore, failover or forced recovery.
	Generation = lineage.Generation
	// Fence keeps a cluster from acting as the current one.
	Fence = lineage.Fence
)

// servingActors are the roots of the actors that clients and replicas depend on. Without the
// watchdog nobody would know how the others are.
var servingActors = []string{"broker", "schema-registry", "watchdog"}

// delaysStop says that p makes it unsafe to stop another node.
func delaysStop(p health.Problem) bool {
	root, _, _ := strings.Cut(p.Actor, "/")
	return p.Blocks || !p.Background && (p.Actor == "" || slices.Contains(servingActors, root))
}

// Cluster is what the node knows of all nodes.
func (c *Client) Cluster(ctx context.Context) (ClusterStatus, error) {
	return get[ClusterStatus](ctx, c, "/api/v1/cluster")
}

// ConfirmedCluster is Cluster with Unconfirmed filled in.
func (c *Client) ConfirmedCluster(ctx context.Context) (ClusterStatus, error) {
	return get[ClusterStatus](ctx, c, "/api/v1/cluster?confirm")
}

// AwaitCluster calls see with what the node knows of all nodes, again and again,
// until see says that it is done or ctx ends. A node that does not answer for a
// moment is asked again.
func (c *Client) AwaitCluster(ctx context.Context, see func(ClusterStatus) (done bool)) error {
	var last error
	for range task.NowAndTicks(ctx.Done(), 200*time.Millisecond) {
		s, err := c.Cluster(ctx)
		if err == nil && see(s) {
			return nil
		}
		last = err
	}
	return cmp.Or(last, ctx.Err())
}

// Inventory lists the state of the node's cluster.
func (c *Client) Inventory(ctx context.Context) (Inventory, error) {
	return get[Inventory](ctx, c, "/api/v1/cluster/inventory")
}

// Inventory is all that copies of a cluster carry, apart from records.
type Inventory struct {
	Lineage lineage.Lineage `json:"lineage"`
	Fence   lineage.Fence   `json:"fence,omitzero"`
	Items   []InventoryItem `json:"items"`
}

// InventoryItem is one entry. Two clusters have the same Digest if they have the same value.
type InventoryItem struct {
	Kind   string `json:"kind"`
	Name   string `json:"name"`
	Digest string `json:"digest"`
}
