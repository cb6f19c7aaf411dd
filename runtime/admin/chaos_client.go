package admin

import (
	"context"

	"github.com/sluicehq/sluice/runtime/chaos"
)

const chaosPath = "/api/v1/chaos"

// Faults lists the injected faults that are in effect in the cluster.
func (c *Client) Faults(ctx context.Context) (chaos.Status, error) {
	return get[chaos.Status](ctx, c, chaosPath)
}

// InjectFault starts a fault, which heals by itself when its time is up. It returns ErrNoChaos
// unless the node asked and the nodes affected run with --allow-chaos. A killed or paused
// node stops just after it has answered.
func (c *Client) InjectFault(ctx context.Context, f chaos.Fault) (chaos.Active, error) {
	return post[chaos.Active](ctx, c, chaosPath+"/inject", f)
}

// HealFaults ends the fault with this id, or all faults if id is "".
func (c *Client) HealFaults(ctx context.Context, id string) (chaos.HealResult, error) {
	return post[chaos.HealResult](ctx, c, chaosPath+"/heal", chaos.HealRequest{ID: id})
}
