// Package servicetest is for tests of services outside a node.
package servicetest

import (
	"log/slog"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/supervise"
)

// Tree returns an empty supervision tree that logs nothing.
func Tree() *supervise.Tree {
	log := slog.New(slog.DiscardHandler)
	return supervise.NewTree(actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return log })), log)
}
