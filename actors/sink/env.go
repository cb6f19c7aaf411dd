package sink

import (
	"context"
	"log/slog"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/persistence/record"
)

// Env is what [New] makes a built-in sink with: the fields of [api.Env], which
// documents them, and the node's topics. Those are not part of api.Env because
// they would make every kind depend on the broker.
type Env struct {
	Log        *slog.Logger
	Agent      string
	Name       string
	Compat     bool
	State      State
	Keep       func(ctx context.Context, state State) error
	Replays    bool
	Counters   *Counters
	DeadLetter func(batch *record.Slab, i int, code, reason string)
	// Topics are those of the node; nil: it serves none.
	Topics     Topics
	Sole       bool
	StagingDir string
}

// API returns e as an [api.Factory] takes it.
func (e Env) API() api.Env {
	return api.Env{
		Log: e.Log, Agent: e.Agent, Name: e.Name, Compat: e.Compat, State: e.State, Keep: e.Keep,
		Replays: e.Replays, Counters: e.Counters, DeadLetter: e.DeadLetter, Sole: e.Sole, StagingDir: e.StagingDir,
	}
}
