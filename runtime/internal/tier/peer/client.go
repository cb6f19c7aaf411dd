package peer

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
)

// Path is where nodes ask each other about the tier. It is no route of the admin API.
const Path = "/peer/tier"

const (
	// ReportTimeout bounds a request that does not use the store.
	ReportTimeout = 3 * time.Second
	// WorkTimeout bounds a request that uses the store. It is below peerhttp's own limit.
	WorkTimeout = 80 * time.Second
	// LeadersWait is how long a restore waits for nodes and elections.
	LeadersWait = 30 * time.Second
)

// Encode returns q as one node sends it to another.
func (q Request) Encode() peerhttp.Request {
	return peerhttp.Request{Caller: peerhttp.AsNode, Method: http.MethodPost, Path: Path, Body: metadata.Encode(q)}
}

// Client asks the nodes of a cluster, this one included. It has no state.
type Client struct {
	Network *peerhttp.Network
	Cluster *metadata.Cluster
	Disk    *persistence.Store
}

// AskAll returns the answers, and why one node gave none. Nodes that were declared lost need not.
func (c *Client) AskAll(ctx context.Context, limit time.Duration, q Request) (reports map[int32]Report, err error) {
	reports = map[int32]Report{}
	for _, reply := range peerhttp.AskAll[Report](ctx, c.Network, limit, q.Encode()) {
		if reply.Err == nil {
			reports[reply.Node.ID] = reply.Value
		} else if b, _ := c.Cluster.View().Broker(reply.Node.ID); !b.ControllerOnly && !broker.GivenUp(c.Disk, b.Node, b.Store) {
			err = fmt.Errorf("node %s: %w", reply.Node.Name, reply.Err)
		}
	}
	return reports, err
}

// AwaitAll repeats AskAll until every node answers, or wait is over.
func (c *Client) AwaitAll(ctx context.Context, wait, limit time.Duration, q Request) error {
	return backoff.Retry(ctx, retry.For(wait), func() error {
		_, err := c.AskAll(ctx, limit, q)
		return err
	})
}

// AskController fails with controller.ErrNoController if there is none for retry.StuckMax.
func (c *Client) AskController(ctx context.Context, q Request) (r Report, err error) {
	soon, cancel := context.WithTimeout(ctx, retry.StuckMax)
	defer cancel()
	v, err := c.Cluster.FreshView(soon)
	if err != nil {
		return r, controller.ErrNoController
	}
	to, err := c.Network.Find(strconv.Itoa(int(v.Controller)))
	if err != nil {
		return r, err
	}
	return peerhttp.Ask[Report](ctx, c.Network, to, q.Encode())
}

// AllNodes reports whether every node answers, and agrees.
func (c *Client) AllNodes(ctx context.Context, agrees func(Report) bool) bool {
	reports, err := c.AskAll(ctx, ReportTimeout, Request{})
	for _, r := range reports {
		if !agrees(r) {
			return false
		}
	}
	return err == nil
}

// AskLeaders returns the reports of the partitions whose leaders answer.
func (c *Client) AskLeaders(ctx context.Context, q Request) map[Place]LeaderReport {
	reports, _ := c.AskAll(ctx, ReportTimeout, q)
	return LeaderReports(reports)
}

// LeaderReports keeps the report of the latest leader of each partition.
func LeaderReports(nodes map[int32]Report) map[Place]LeaderReport {
	leaders := map[Place]LeaderReport{}
	for _, node := range nodes {
		for _, r := range node.Leaders {
			if r.Epoch >= leaders[r.Place].Epoch {
				leaders[r.Place] = r
			}
		}
	}
	return leaders
}

// AwaitNone returns when no node that answers is busy, or ctx ends.
func (c *Client) AwaitNone(ctx context.Context, busy func(Report) bool) {
	for {
		reports, _ := c.AskAll(ctx, time.Second, Request{})
		if !slices.ContainsFunc(slices.Collect(maps.Values(reports)), busy) || !backoff.Sleep(ctx, 3*retry.PollMin) {
			return
		}
	}
}
