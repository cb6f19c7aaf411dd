package node

import (
	"context"
	"math"
	"strconv"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/admin"
)

const reassignmentRate = "reassignment.throttled.rate"

var allBrokers = controller.Resource{Kind: controller.BrokerResource}

// Throttle sets or deletes reassignment.throttled.rate for all nodes.
func (n *Node) Throttle(ctx context.Context, t admin.Throttle) error {
	b, err := n.clustered()
	if err != nil {
		return err
	}
	op := controller.ConfigOp{Name: reassignmentRate, Op: controller.Delete}
	if t.BytesPerSecond != 0 {
		op.Op, op.Value = controller.Set, new(strconv.FormatInt(t.BytesPerSecond, 10))
	}
	results, err := b.Controller().AlterConfigs(ctx, []controller.Alteration{{Resource: allBrokers, Ops: []controller.ConfigOp{op}}}, false)
	if err == nil {
		err = results[0].Err
	}
	return told(err)
}

// throttleOf is the rate that Throttle has set; 0: none.
func throttleOf(image *controller.Image) int64 {
	rate, err := strconv.ParseInt(image.Configs(allBrokers)[reassignmentRate], 10, 64)
	if err != nil || rate == math.MaxInt64 {
		return 0
	}
	return rate
}
