package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
)

// Clustered is what the API shows and changes of all nodes together. Every node
// can be asked.
type Clustered interface {
	// Cluster is a snapshot of what this node knows of the others.
	Cluster() (ClusterStatus, error)
	// Drain has a node hand over what it leads, or takes that back. With Remove
	// everything leaves it, and then the node itself.
	Drain(ctx context.Context, d DrainNode) error
	// Move puts replicas of partitions on other nodes.
	Move(ctx context.Context, moves []Move) error
	// Balance spreads replicas and leaders evenly; the answer is what moves.
	Balance(ctx context.Context, dryRun bool) ([]Move, error)
	// ScaleReplicas gives all partitions of a topic so many replicas.
	ScaleReplicas(ctx context.Context, s ScaleReplicas) error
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

// ClusterNode is a node of a cluster.
type ClusterNode struct {
	Number int32  `json:"number" broker:"id"`
	Name   string `json:"name"`
	Kafka  string `json:"kafka"` // HOST:PORT as clients reach it
	Rack   string `json:"rack,omitempty"`
	State  string `json:"state"` // alive, draining, fenced, gone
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
	Problems []NodeProblem `json:"problems,omitempty"`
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

// Move is a partition with where it is, and where it shall be.
type Move struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	From      []int32 `json:"from,omitempty" broker:"id"`
	To        []int32 `json:"to" broker:"id"` // nil takes back a move that is under way
}

func (m Move) String() string { return fmt.Sprintf("%s-%d", m.Topic, m.Partition) }

// StuckPartition is a partition for which a move, a drain or a removal waits.
type StuckPartition struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Nodes     []int32 `json:"nodes" broker:"id"` // that have a replica, or are to get one
	Reason    string  `json:"reason"`            // with the next step
}

func (p StuckPartition) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.Partition) }

// DrainNode names a node by its name or its number. With Abandon agents leave it
// before they have delivered what they hold on its disk.
type DrainNode struct {
	Node    string `json:"node"`
	Remove  bool   `json:"remove,omitempty"`
	Abandon bool   `json:"abandon,omitempty"`
	Off     bool   `json:"off,omitempty"`
}

// Throttle limits what each node sends to, and receives for, the replicas that reassignments add.
type Throttle struct {
	BytesPerSecond int64 `json:"bytesPerSecond"` // 0: no limit
}

// ScaleReplicas is how many replicas each partition of a topic shall have.
type ScaleReplicas struct {
	Topic    string `json:"topic"`
	Replicas int    `json:"replicas"`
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
			if n.Name != s.Asked || p.Text != s.Failed {
				list = append(list, fmt.Sprintf("on node %s, %s", n.Name, p.Text))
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

func (s *Server) cluster(w http.ResponseWriter, r *http.Request) {
	c, err := s.node.Cluster.Cluster()
	if err == nil && r.URL.Query().Has("confirm") && len(c.Nodes) > 1 && len(c.StopBlockers()) == 0 {
		c.Unconfirmed = unconfirmed(r.Context(), s.node.Peers, c.Epoch)
	}
	if withheld := s.withheld.Load(); withheld != nil && fromEarlierClient(r) {
		withheld.explain(&c, time.Now())
	}
	conclude(w, c, err)
}

// balancing is the request to spread everything evenly.
type balancing struct {
	DryRun bool `json:"dryRun,omitempty"`
}

func (s *Server) clusterBalance(ctx context.Context, b balancing) ([]Move, error) {
	moves, err := s.node.Cluster.Balance(ctx, b.DryRun)
	if moves == nil {
		moves = []Move{}
	}
	return moves, err
}

// Cluster is what the node knows of all nodes.
func (c *Client) Cluster(ctx context.Context) (ClusterStatus, error) {
	return get[ClusterStatus](ctx, c, "/api/v1/cluster")
}

// Drain has a node hand over what it leads; see DrainNode.
func (c *Client) Drain(ctx context.Context, d DrainNode) error {
	return c.command(ctx, "/api/v1/cluster/drain", d)
}

// Move puts replicas of partitions on other nodes.
func (c *Client) Move(ctx context.Context, moves []Move) error {
	return c.command(ctx, "/api/v1/cluster/move", moves)
}

// Balance spreads replicas and leaders evenly; the answer is what moves.
func (c *Client) Balance(ctx context.Context, dryRun bool) ([]Move, error) {
	return post[[]Move](ctx, c, "/api/v1/cluster/balance", balancing{dryRun})
}

// ScaleReplicas gives all partitions of a topic so many replicas.
func (c *Client) ScaleReplicas(ctx context.Context, q ScaleReplicas) error {
	return c.command(ctx, "/api/v1/scale/replicas", q)
}

// Throttle sets the rate of all reassignments, also of those under way.
func (c *Client) Throttle(ctx context.Context, t Throttle) error {
	return c.command(ctx, "/api/v1/cluster/throttle", t)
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
