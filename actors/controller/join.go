package controller

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/release"
)

// AskToJoin has a new node registered by whoever leads the metadata, asking one
// of peers after the other until one leads or knows who does. path is that of
// the controllers, "broker/controller". It is for a node that has no metadata of
// its own yet; what it gets tells it how to begin.
func AskToJoin(ctx context.Context, system *actor.ActorSystem, path string, peers func() []int32, b Broker) (Joined, error) {
	err := error(ErrNoController)
	begun := false // somebody has a controller, if none that leads
	for {
		hint := int32(0)
		for _, node := range peers() {
			var j Joined
			if j, err = joinAt(ctx, system, path, node, b); err == nil {
				return j, nil
			}
			begun = begun || errors.Is(err, ErrNotController)
			hint = max(j.Leader, 0)
			if hint == 0 || hint == node {
				continue
			}
			if j, err = joinAt(ctx, system, path, hint, b); err == nil {
				return j, nil
			}
		}
		if err != nil && !retriable(err) {
			return Joined{}, fmt.Errorf("join the cluster: %w", err)
		}
		if !backoff.Sleep(ctx, askBackoff.Max) {
			if begun {
				err = ErrNotController
			}
			return Joined{}, fmt.Errorf("join the cluster: %w: %w", context.Cause(ctx), err)
		}
	}
}

// joinAt asks one node.
func joinAt(ctx context.Context, system *actor.ActorSystem, path string, node int32, b Broker) (Joined, error) {
	ctx, cancel := context.WithTimeout(ctx, farMax)
	defer cancel()
	j, err := ask.For[Joined](ctx, system, actor.NewPID(strconv.Itoa(int(node)), path), Join{b, release.Current})
	if err != nil {
		return Joined{}, err
	}
	if j.Err == nil && len(j.Founders) == 0 {
		return Joined{}, errNoBootstrapVoters
	}
	return j, j.Err
}
