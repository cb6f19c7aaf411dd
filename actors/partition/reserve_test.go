package partition_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// reserver answers each Reserve with the next limit that it is sent; 0 refuses.
type reserver chan record.Offset

var errNotReserved = errors.New("not reserved")

func (reserver) Unused(own record.Offset, _ bool) record.Offset { return own }

func (r reserver) Reserve(ctx context.Context, _ record.Offset) (record.Offset, error) {
	select {
	case limit := <-r:
		if limit > 0 {
			return limit, nil
		}
	case <-ctx.Done():
	}
	return 0, errNotReserved
}

// withReserver runs test with the only replica of a partition in a cluster.
func withReserver(t *testing.T, test func(t *testing.T, n *node, r partition.Ref, limits reserver)) {
	synctest.Test(t, func(t *testing.T) {
		defer func() { <-time.After(time.Minute) }() // the actor system's timers end
		n, limits := newNode(t, t.TempDir(), func(o *persistence.Options) { o.SkipChild = true }), make(reserver)
		exchange := replica.NewExchange(1, port{&wires{}, 1}, slog.New(slog.DiscardHandler))
		defer exchange.Close()
		defer n.close()
		r := n.start(partition.ID{Topic: "orders"}, func(e *partition.Env) { e.Exchange, e.Offsets = exchange, limits })
		synctest.Wait()
		test(t, n, r, limits)
	})
}

func TestBatchesWaitInOrderForOffsetsToBeReserved(t *testing.T) {
	withReserver(t, func(t *testing.T, _ *node, r partition.Ref, limits reserver) {
		first := produceLater(r, batch("a"))
		limits <- 3
		if a := <-first; a.Err != nil {
			t.Fatal(a.Err)
		}
		mustProduce(t, r, batch("b"))
		beyond := produceLater(r, batch("c", "d"))
		synctest.Wait()
		fits := produceLater(r, batch("e"))
		synctest.Wait()
		if end := r.LogEnd(); end != 2 {
			t.Fatalf("the log ends at %d before more than 3 offsets are reserved, want 2", end)
		}
		limits <- 5
		if err := errors.Join((<-beyond).Err, (<-fits).Err); err != nil {
			t.Fatal(err)
		}
		if got, want := values(t, r), []string{"0 a", "1 b", "2 c", "3 d", "4 e"}; !slices.Equal(got, want) {
			t.Errorf("the log has %q, want %q", got, want)
		}
	})
}

func TestABatchThatWaitsForOffsetsIsAlwaysAnswered(t *testing.T) {
	for name, c := range map[string]struct {
		then func(*node, partition.Ref, reserver)
		want error
	}{
		"a refusal": {func(_ *node, _ partition.Ref, limits reserver) { limits <- 0 }, errNotReserved},
		"a stop":    {func(n *node, r partition.Ref, _ reserver) { n.stop(r) }, partition.ErrNotLeader},
		"a restart": {func(n *node, r partition.Ref, _ reserver) { _ = n.tree.Restart(r.PID().Id) }, partition.ErrInterrupted},
		"the topic shrinks": {func(_ *node, r partition.Ref, limits reserver) {
			config := r.Config()
			config.Retired = true
			r.Configure(config)
			limits <- 10
		}, partition.ErrRetired},
	} {
		t.Run(name, func(t *testing.T) {
			withReserver(t, func(t *testing.T, n *node, r partition.Ref, limits reserver) {
				done := produceLater(r, batch("a"))
				synctest.Wait()
				c.then(n, r, limits)
				if a := <-done; !errors.Is(a.Err, c.want) || r.LogEnd() != 0 {
					t.Errorf("got %v and a log that ends at %d, want %v and 0", a.Err, r.LogEnd(), c.want)
				}
			})
		})
	}
}
