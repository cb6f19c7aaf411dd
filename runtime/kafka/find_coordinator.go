package kafka

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/broker"
)

// FindCoordinator (10), versions 0 to 6: who coordinates a group or a
// transactional id; from version 4 on many of them at once. The first question
// brings the internal topic into being, and the answer waits for it: clients often
// take what they are told of a coordinator that just begins for a failure. Later on
// a coordinator that still reads its log is told too: who asks it will wait. While
// nobody leads the partition that it has its log in there is none
// (COORDINATOR_NOT_AVAILABLE).
func (h *clusterHandler) findCoordinator(r *request) {
	req := r.body.(*kmsg.FindCoordinatorRequest)
	keys := req.CoordinatorKeys
	if r.version < 4 {
		keys = []string{req.CoordinatorKey}
	}
	has, await := h.coordination.HasGroups, h.coordination.AwaitGroups
	if req.CoordinatorType == txnCoordinator {
		has, await = h.coordination.HasTxns, h.coordination.AwaitTxns
	}
	made := has()
	list, loading := h.coordinatorsOf(req.CoordinatorType, keys)
	if made || !loading {
		r.answerCoordinators(list)
		return
	}
	r.background(func() {
		ctx, cancel := context.WithTimeout(r.whileConnected(), createWait)
		defer cancel()
		_ = await(ctx) // else it is told as it is
		list, _ := h.coordinatorsOf(req.CoordinatorType, keys)
		r.answerCoordinators(list)
	})
}

func (r *request) answerCoordinators(list []kmsg.FindCoordinatorResponseCoordinator) {
	resp := kmsg.NewPtrFindCoordinatorResponse()
	resp.Coordinators = list
	if r.version < 4 {
		c := &resp.Coordinators[0]
		resp.NodeID, resp.Host, resp.Port, resp.ErrorCode, resp.ErrorMessage = c.NodeID, c.Host, c.Port, c.ErrorCode, c.ErrorMessage
	}
	r.answer(resp)
}

// The kinds of coordinators.
const (
	groupCoordinator = 0
	txnCoordinator   = 1
)

// coordinatorsOf says who coordinates keys, and whether one of them is only about to.
func (h *clusterHandler) coordinatorsOf(kind int8, keys []string) (list []kmsg.FindCoordinatorResponseCoordinator, loading bool) {
	for _, key := range keys {
		c, begins := h.coordinator(kind, key)
		list, loading = append(list, c), loading || begins
	}
	return list, loading
}

func (h *clusterHandler) coordinator(kind int8, key string) (c kmsg.FindCoordinatorResponseCoordinator, loading bool) {
	c = kmsg.NewFindCoordinatorResponseCoordinator()
	c.Key, c.NodeID, c.Port = key, -1, -1
	var err error
	switch kind {
	case groupCoordinator:
		_, err = h.coordination.Group(key)
	case txnCoordinator:
		_, err = h.coordination.Txn(key)
	default:
		c.ErrorCode = kerr.InvalidRequest.Code
		c.ErrorMessage = kmsg.StringPtr("unsupported coordinator type")
		return c, false
	}
	at := h.catalog.Node()
	var away *broker.NotCoordinatorError
	if errors.As(err, &away) {
		at, err = away.Node, nil
	}
	loading = errors.Is(err, broker.ErrCoordinatorLoading)
	node, ok := h.image().Broker(at)
	if err != nil && !loading || !ok || node.Host == "" {
		c.ErrorCode = kerr.CoordinatorNotAvailable.Code
		if err != nil {
			c.ErrorMessage = kmsg.StringPtr(err.Error())
		}
		return c, loading
	}
	c.NodeID, c.Host, c.Port = node.Node, node.Host, node.Port
	return c, loading
}
