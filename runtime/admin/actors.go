package admin

import (
	"context"
	"net/url"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/chaos"
)

// ActorNode is an actor in the supervision tree.
type ActorNode struct {
	Name        string      `json:"name"` // the last part of its path
	Path        string      `json:"path"`
	Kind        string      `json:"kind"` // node, agent, source, channel, sink, …
	State       agent.State `json:"state"`
	Reason      string      `json:"reason,omitempty"`
	Since       time.Time   `json:"since"`
	Restarts    int64       `json:"restarts"`
	Failure     string      `json:"failure,omitempty"`  // the last one
	FailedAt    time.Time   `json:"failedAt,omitzero"`  // when it was
	Stack       string      `json:"stack,omitempty"`    // of that failure: a Java exception or a panic
	RetryAt     time.Time   `json:"retryAt,omitzero"`   // when it comes back, in BACKOFF
	Mailbox     int         `json:"mailbox"`            // messages waiting
	Messages    int64       `json:"messages"`           // taken from it so far
	BusySeconds float64     `json:"busySeconds"`        // spent on them
	Children    []ActorNode `json:"children,omitempty"` // in order of name
	// Client is set for producer and consumer actors.
	Client *ActorClient `json:"client,omitempty"`
	// Ended is set at the root: per kind, the summed Restarts, Messages and BusySeconds of the
	// actors that have ended, which keeps the metrics' counters monotonic.
	Ended []ActorNode `json:"-"`
}

// Walk calls fn for a and everything below it, parents first.
func (a ActorNode) Walk(fn func(n ActorNode, depth int)) { a.walk(fn, 0) }

func (a ActorNode) walk(fn func(ActorNode, int), depth int) {
	fn(a, depth)
	for _, c := range a.Children {
		c.walk(fn, depth+1)
	}
}

// Find is the node at path.
func (a ActorNode) Find(path string) (ActorNode, bool) {
	var found ActorNode
	ok := false
	a.Walk(func(n ActorNode, _ int) {
		if n.Path == path {
			found, ok = n, true
		}
	})
	return found, ok
}

// ActorClient is the Kafka client that a producer or consumer actor serves.
type ActorClient struct {
	ID         string   `json:"id"`   // client.id, truncated to 128 bytes
	Peer       string   `json:"peer"` // host:port, or the path of a source, channel or sink of this node
	Topics     []string `json:"topics,omitempty"`
	MoreTopics bool     `json:"moreTopics,omitempty"` // Topics is incomplete

	Requests int64 `json:"requests"`
	Records  int64 `json:"records"`
	Bytes    int64 `json:"bytes"` // of record batches
	// Rates are averages over the last 5 to 10 seconds.
	RequestsPerSecond float64 `json:"requestsPerSecond"`
	RecordsPerSecond  float64 `json:"recordsPerSecond"`
	BytesPerSecond    float64 `json:"bytesPerSecond"`
}

// ActorTree is the node's supervision tree.
func (c *Client) ActorTree(ctx context.Context) (ActorNode, error) {
	return get[ActorNode](ctx, c, "/api/v1/actors")
}

// InspectActor is the part of the tree at path.
func (c *Client) InspectActor(ctx context.Context, path string) (ActorNode, error) {
	return get[ActorNode](ctx, c, "/api/v1/actor?path="+url.QueryEscape(path))
}

// RestartActor restarts the actor at path.
func (c *Client) RestartActor(ctx context.Context, path string) error {
	return c.command(ctx, "/api/v1/actor/restart", Named{path})
}

// KillActor makes the actor at path fail.
func (c *Client) KillActor(ctx context.Context, path string) error {
	return c.command(ctx, "/api/v1/actor/kill", Named{path})
}

// Faults lists the injected faults that are in effect in the cluster.
func (c *Client) Faults(ctx context.Context) (chaos.Status, error) {
	return get[chaos.Status](ctx, c, "/api/v1/chaos")
}

// InjectFault starts a fault, which heals by itself when its time is up. It returns ErrNoChaos
// unless the node asked and the nodes affected run with --allow-chaos. A killed or paused
// node stops just after it has answered.
func (c *Client) InjectFault(ctx context.Context, f chaos.Fault) (chaos.Active, error) {
	return post[chaos.Active](ctx, c, "/api/v1/chaos/inject", f)
}

// HealFaults ends the fault with this id, or all faults if id is "".
func (c *Client) HealFaults(ctx context.Context, id string) (chaos.HealResult, error) {
	return post[chaos.HealResult](ctx, c, "/api/v1/chaos/heal", chaos.HealRequest{ID: id})
}
