package admin

import (
	"context"
	"fmt"
)

// Move is a partition with where it is, and where it shall be.
type Move struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	From      []int32 `json:"from,omitempty" broker:"id"`
	To        []int32 `json:"to" broker:"id"` // nil takes back a move that is under way
}

func (m Move) String() string { return fmt.Sprintf("%s-%d", m.Topic, m.Partition) }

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

// Balancing is the request to spread everything evenly.
type Balancing struct {
	DryRun bool `json:"dryRun,omitempty"`
}

// Unfence asks to lift a fence whose cause is gone for good.
type Unfence struct {
	// AcceptLoss gives up what only the other side has. Without it the request is refused.
	AcceptLoss bool `json:"acceptLoss"`
	// Force allows it although the standby that has taken over is running, which is then fenced.
	Force bool `json:"force,omitempty"`
}

// Drain has a node transfer its leaderships; see DrainNode.
func (c *Client) Drain(ctx context.Context, d DrainNode) error {
	return c.command(ctx, "/api/v1/cluster/drain", d)
}

// Move puts replicas of partitions on other nodes.
func (c *Client) Move(ctx context.Context, moves []Move) error {
	return c.command(ctx, "/api/v1/cluster/move", moves)
}

// Balance spreads replicas and leaders evenly; the answer is what moves.
func (c *Client) Balance(ctx context.Context, dryRun bool) ([]Move, error) {
	return post[[]Move](ctx, c, "/api/v1/cluster/balance", Balancing{dryRun})
}

// ScaleReplicas gives all partitions of a topic so many replicas.
func (c *Client) ScaleReplicas(ctx context.Context, q ScaleReplicas) error {
	return c.command(ctx, "/api/v1/scale/replicas", q)
}

// Throttle sets the rate of all reassignments, also of those under way.
func (c *Client) Throttle(ctx context.Context, t Throttle) error {
	return c.command(ctx, "/api/v1/cluster/throttle", t)
}

// Unfence lifts the cluster's fence, if it has one, and returns the generation in which it goes on.
func (c *Client) Unfence(ctx context.Context, q Unfence) (Generation, error) {
	return post[Generation](ctx, c, "/api/v1/cluster/unfence", q)
}
