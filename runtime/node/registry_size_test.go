package node

import (
	"log/slog"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
)

func TestAShrunkRegistryKeepsTheSystemsOwnProcesses(t *testing.T) {
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
	shrinkRegistry(system)
	for _, id := range []string{"deadletter", "eventstream"} {
		if _, ok := system.ProcessRegistry.GetLocal(id); !ok {
			t.Errorf("%s is not registered", id)
		}
	}
}
