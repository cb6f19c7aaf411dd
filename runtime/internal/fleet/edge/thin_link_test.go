//go:build long

package edge

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/client/stall/stalltest"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
)

func TestAReportOvertakesABatchWhichCanStillBeCancelled(t *testing.T) {
	var link *stalltest.Proxy
	join := serveBehind(t, func(address string) string {
		link = stalltest.NewProxy(t, address, 32<<10)
		return link.Addr
	})
	c, err := join("h", current)
	must(t, err)
	c.mux.Split(false)

	producer := partitionlog.FeederID(c.welcome.FirstProducer)
	var packer record.Packer
	packer.Add(nil, make([]byte, 1_000_000), nil, time.Now().UnixMilli())
	batch, err := packer.Batch(record.None, producer, 0, 7)
	must(t, err)
	write := func(ctx context.Context) error {
		return c.call(ctx, fleet.OpAppend, fleet.Partition{Topic: "t"}, batch, new(any))
	}
	expectPosition := func(want int64) {
		t.Helper()
		var got int64
		must(t, c.call(t.Context(), fleet.OpPosition, fleet.Partition{Topic: "t", Producer: producer}, nil, &got))
		if got != want {
			t.Fatalf("the partition is at position %d, want %d", got, want)
		}
	}

	ctx, cancel := context.WithCancel(t.Context())
	written, before := make(chan error, 1), link.Sent.Load()
	go func() { written <- write(ctx) }()
	for poll := time.Tick(time.Millisecond); link.Sent.Load() == before; {
		select {
		case <-poll:
		case err := <-written:
			t.Fatalf("the batch ends with %v before any of it is sent", err)
		}
	}
	must(t, c.call(t.Context(), fleet.OpReport, fleet.Report{}, nil, new(fleet.Orders)))
	cancel()
	if err := <-written; !errors.Is(err, context.Canceled) {
		t.Fatalf("the batch behind the report ends with %v, want it cancelled", err)
	}
	expectPosition(-1)

	c.mux.Split(true)
	before = link.Sent.Load()
	must(t, write(t.Context()))
	expectPosition(7)
	if sent := link.Sent.Load() - before; sent > 20_000 {
		t.Errorf("a megabyte of zeros crosses as %d bytes, want it compressed", sent)
	}
}
