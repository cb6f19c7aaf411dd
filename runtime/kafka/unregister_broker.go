package kafka

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/task"
)

// unregisterWait is below the 30 s after which Java's Admin abandons a request. It retries
// REQUEST_TIMED_OUT until its own timeout.
const unregisterWait = 20 * time.Second

// UnregisterBroker (64), version 0: removes a node, as sluice cluster remove does. Unlike in
// Kafka, its replicas move to other nodes first. Success means that the node is gone.
func (h *clusterHandler) unregisterBroker(r *request) {
	id := r.body.(*kmsg.UnregisterBrokerRequest).BrokerID
	ctx, cancel := context.WithTimeout(r.whileConnected(), unregisterWait)
	defer cancel()
	control, node := h.catalog.Controller(), brokerid.Node(id)
	err := control.Drain(ctx, controller.Drain{Node: node, Remove: true})
	if err == nil && !awaitGone(ctx, control, node) {
		err = &controller.Refusal{Code: kerr.RequestTimedOut, Why: fmt.Sprintf("broker %d is still being removed; see sluice cluster info", id)}
	}
	resp := kmsg.NewPtrUnregisterBrokerResponse()
	resp.ErrorCode, resp.ErrorMessage = codeOf(err), explain(err)
	r.answer(resp)
}

// awaitGone reports whether node has left the cluster before ctx ends.
func awaitGone(ctx context.Context, control controller.Ref, node int32) bool {
	var changed task.Broadcast
	defer control.Watch(func(*controller.Image) { changed.Wake() })()
	return changed.Until(ctx, func() bool {
		b, known := control.Image().Broker(node)
		return !known || b.State == controller.Gone
	}) == nil
}
