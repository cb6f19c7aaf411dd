package iceberg_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg"
	"github.com/sluicehq/sluice/actors/sink/sinktest"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

// asJSON makes records of the topic t of the suite's lines.
type asJSON struct{ api.Durable }

func (s asJSON) Deliver(ctx context.Context, b *api.Batch) error {
	slab := record.NewSlab(0)
	defer slab.Release()
	slab.SetCommon("topic", []byte("t"))
	slab.SetCommon("timestamp", []byte("1700000000000"))
	_ = b.Each(func(from *record.Slab, i int) error {
		slab.Append(fmt.Appendf(nil, `{"v":%q}`, from.Body(i)))
		return nil
	})
	return s.Durable.Deliver(ctx, &api.Batch{Views: []record.View{{Slab: slab, Count: slab.Len()}}})
}

func tableTarget(t *testing.T) sinktest.Target {
	open, read := iceberg.NewTable(t)
	return sinktest.Target{
		Portable: true,
		New: func(env api.Env) (api.Sink, error) {
			s, err := open(env)
			if err != nil {
				return nil, err
			}
			return asJSON{s.(api.Durable)}, nil
		},
		Read: func(*testing.T) []string { return read() },
	}
}

func TestTheSinkKeepsTheContract(t *testing.T) {
	tier.Medium(t)
	sinktest.Run(t, tableTarget)
}
