//go:build long

package edge

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
)

// discardingStore keeps nothing.
type discardingStore struct{}

func (discardingStore) Get([]byte) ([]byte, bool, error) { return nil, false, nil }
func (discardingStore) Do(*persistence.Write) error      { return nil }

func TestARenameStrandsNothingAndCountsNothingTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		status := func(name, channel string, l agent.Ledger) agent.Status {
			time.Sleep(time.Second)
			return agent.Status{Name: name, StateName: "web", Started: time.Now(), Channels: []agent.ChannelStatus{
				{Part: agent.Part{Name: channel, Ledger: l}, StateName: "disk", NextOffset: 10, Replayed: true},
			}}
		}
		var running []agent.Status
		l := newLedger(slog.New(slog.DiscardHandler))
		must(t, l.open(discardingStore{}, func() []agent.Status { return running }))
		expect := func(when string, want agent.Ledger, stranded int64) (r fleet.Report) {
			t.Helper()
			if l.addTo(&r); r.Ledger != want || r.Stranded != stranded {
				t.Fatalf("%s: %+v and %d stranded, want %+v and %d", when, r.Ledger, r.Stranded, want, stranded)
			}
			return r
		}
		before := agent.Ledger{Received: 10, Delivered: 6, Held: 4}
		l.Account(func() agent.Status {
			s := status("web", "disk", before)
			s.Renaming = true
			return s
		})
		expect("between the two", before, 0)

		running = []agent.Status{status("front", "spool", agent.Ledger{Carried: 4, Delivered: 3, Held: 1})}
		after := agent.Ledger{Received: 10, Delivered: 9, Held: 1}
		expect("under the new names", after, 0)

		running = nil
		says(t, expect("after its removal", after, 1).Problems, "agent/front")
	})
}
