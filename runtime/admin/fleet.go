package admin

import (
	"context"
	"net/url"

	"github.com/sluicehq/sluice/runtime/internal/fleet"
)

// The types of the routes below /api/v1/fleet.
type (
	// Fleet is the edge hosts of a cluster, with their rollouts and their ledger.
	Fleet = fleet.Fleet
	// FleetHost is one of them.
	FleetHost = fleet.FleetHost
	// FleetRollout is the progress of a topology's newest version over the hosts.
	FleetRollout = fleet.FleetRollout
	// HostPlan names the hosts that a deployment changes.
	HostPlan = fleet.HostPlan
	// JoinTokenRequest says what a new token allows.
	JoinTokenRequest = fleet.JoinTokenRequest
	// JoinToken lets hosts join.
	JoinToken = fleet.JoinToken
)

// FleetQuery chooses hosts. The zero value chooses all.
type FleetQuery struct{ Name, Selector, Topology string }

// Fleet lists edge hosts and rollouts.
func (c *Client) Fleet(ctx context.Context, q FleetQuery) (Fleet, error) {
	return get[Fleet](ctx, c, "/api/v1/fleet?"+url.Values{"name": {q.Name}, "selector": {q.Selector}, "topology": {q.Topology}}.Encode())
}

// RemoveHost forgets an edge host, and cuts it off.
func (c *Client) RemoveHost(ctx context.Context, name string) error {
	return c.command(ctx, "/api/v1/fleet/remove", Named{name})
}

// JoinTokens lists the tokens, without their secrets.
func (c *Client) JoinTokens(ctx context.Context) ([]JoinToken, error) {
	return get[[]JoinToken](ctx, c, "/api/v1/fleet/tokens")
}

// CreateJoinToken returns a new token with its secret.
func (c *Client) CreateJoinToken(ctx context.Context, q JoinTokenRequest) (JoinToken, error) {
	return post[JoinToken](ctx, c, "/api/v1/fleet/token/create", q)
}

// ExpireJoinToken lets no further host join with a token.
func (c *Client) ExpireJoinToken(ctx context.Context, id string) error {
	return c.command(ctx, "/api/v1/fleet/token/expire", Named{id})
}

// RevokeJoinToken also cuts off the hosts that have joined with it.
func (c *Client) RevokeJoinToken(ctx context.Context, id string) error {
	return c.command(ctx, "/api/v1/fleet/token/revoke", Named{id})
}
