package admin

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"time"
)

// On returns a client whose requests the node or edge host of that name answers; "" is c.
func (c *Client) On(node string) *Client {
	if node == "" {
		return c
	}
	directed, client := *c, *c.http
	client.Transport = directing{node, cmp.Or(client.Transport, http.DefaultTransport)}
	directed.http, directed.node = &client, cmp.Or(c.node, node)
	return &directed
}

type directing struct {
	node string
	next http.RoundTripper
}

func (d directing) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	query := r.URL.Query()
	query.Set("node", d.node)
	r.URL.RawQuery = query.Encode()
	return d.next.RoundTrip(r)
}

// FleetQuery chooses hosts. The zero value chooses all.
type FleetQuery struct{ Name, Selector, Topology string }

// Fleet lists edge hosts and rollouts.
func (c *Client) Fleet(ctx context.Context, q FleetQuery) (Fleet, error) {
	return get[Fleet](ctx, c, fleetPath+"?"+url.Values{"name": {q.Name}, "selector": {q.Selector}, "topology": {q.Topology}}.Encode())
}

// RemoveHost forgets an edge host, and cuts it off.
func (c *Client) RemoveHost(ctx context.Context, name string) error {
	return c.command(ctx, fleetPath+"/remove", named{name})
}

// JoinTokens lists the tokens, without their secrets.
func (c *Client) JoinTokens(ctx context.Context) ([]JoinToken, error) {
	return get[[]JoinToken](ctx, c, fleetPath+"/tokens")
}

// CreateJoinToken returns a new token with its secret.
func (c *Client) CreateJoinToken(ctx context.Context, q JoinTokenRequest) (JoinToken, error) {
	return post[JoinToken](ctx, c, fleetPath+"/token/create", q)
}

// ExpireJoinToken lets no further host join with a token.
func (c *Client) ExpireJoinToken(ctx context.Context, id string) error {
	return c.command(ctx, fleetPath+"/token/expire", named{id})
}

// RevokeJoinToken also cuts off the hosts that have joined with it.
func (c *Client) RevokeJoinToken(ctx context.Context, id string) error {
	return c.command(ctx, fleetPath+"/token/revoke", named{id})
}

// DeployInStages is DeployAndWait with the stages and the soak time of the rollout to edge
// hosts, which may be empty. Fleet shows how that goes on.
func (c *Client) DeployInStages(ctx context.Context, d Definition, wait time.Duration, stages, soak string) (Outcome, error) {
	return c.DeployWithBudget(ctx, d, wait, stages, soak, "")
}

// DeployWithBudget is DeployInStages with a failure budget, such as 3 or 10%; "" is the default.
func (c *Client) DeployWithBudget(ctx context.Context, d Definition, wait time.Duration, stages, soak, budget string) (Outcome, error) {
	query := url.Values{"wait": {wait.String()}, "rollout": {stages}, "soak": {soak}, "failureBudget": {budget}}
	return post[Outcome](ctx, c.waiting(wait), "/api/v1/deploy?"+query.Encode(), d)
}
