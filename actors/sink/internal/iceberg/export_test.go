package iceberg

import (
	"context"
	"testing"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/actors/sink/api"
)

// soleChannel is a topic channel whose cluster is never restored.
type soleChannel struct {
	*session
	state api.State
}

func (c soleChannel) Attach(l checkpoint.Lake) (map[string][]byte, error) {
	return c.state, l.Store("w").Replace(c.run, checkpoint.Stamp{Format: 1, ID: "only"}.Header(), nil)
}

func (soleChannel) Check() error { return nil }

// NewTable returns how to start a sink for the topic t, and how to read the column v of its table.
func NewTable(t *testing.T) (open func(api.Env) (api.Sink, error), read func() []string) {
	r := newRig(t, "t")
	open = func(env api.Env) (api.Sink, error) {
		env.Internal.Checkpoints, env.ScratchDir = soleChannel{&session{rig: r, run: context.Background()}, env.State}, t.TempDir()
		return start(&r.set, env, &faulty{Catalog: r.catalog})
	}
	return open, func() []string { return r.query("t", "v") }
}
