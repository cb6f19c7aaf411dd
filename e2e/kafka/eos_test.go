package kafka

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicehq/sluice/e2e/internal/check"
	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// eosFault is what is done to the node while transactions are written.
type eosFault struct {
	name string
	// proxied: a proxy between clients and node repeats, delays and loses
	// Produce and EndTxn.
	proxied bool
	// killNode: the node is killed -9 when one EndTxn in so many is answered:
	// its decision is on disk, its markers may not be.
	killNode int
	// killActor: likewise the coordinators.
	killActor int
	// plain: clients as they were before every transaction had its own epoch.
	plain bool
	share int // of the transactions, in percent
}

// A plain client has nothing that tells a late request from one in time, so
// nothing is late where there are any.
var eosFaults = []eosFault{
	{name: "quiet", share: 10},
	{name: "proxy", proxied: true, share: 40},
	{name: "actors", proxied: true, killActor: 40, share: 20},
	{name: "node", proxied: true, killNode: 60, share: 20},
	{name: "plain", plain: true, killNode: 60, share: 10},
}

// Of each transaction everything is visible or nothing, whatever is done to the
// node and to the requests meanwhile; and nothing hangs.
func TestTransactionsAreWholeUnderFaults(t *testing.T) {
	tier.Long(t)
	total := harness.Times(1_000, 2_000, 100_000)
	for i, f := range eosFaults {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel() // each has its node, and waits most of the time
			rnd := harness.Choices(t, 800+i)
			e := newEOS(t, f, rnd.Uint64())
			n := total * f.share / 100
			w := check.Workload{
				Seeds: []string{e.clients}, Topic: "eos", Partitions: 5, Writers: harness.Times(6, 6, 16), Transactions: n,
				RecordsMax: 6, Abort: 0.25, Timeout: 20 * time.Second, Seed: rnd.Uint64(),
			}
			if !f.proxied {
				w.Ended = func(int) { e.kills.Ended() }
			}
			if f.plain {
				w.Options = append(w.Options, kgo.MaxVersions(kversion.V3_9_0()))
			}
			e.node.CreateTopic(w.Topic, w.Partitions)
			ctx, cancel := context.WithTimeout(t.Context(), time.Duration(harness.Times(5, 8, 50))*time.Minute)
			defer cancel()
			harness.Transact(t, ctx, w, e.calm, e.faults, e.node.Messages)
			e.node.Stop()
		})
	}
}
