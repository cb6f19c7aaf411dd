// Package kindtest makes and feeds built-in sinks for their tests, through the
// table of kinds that a node uses. Tests that need nothing more of a kind lie here, because
// each test binary that has this table links every kind.
package kindtest

import (
	"testing"

	"github.com/sluicehq/sluice/actors/sink"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Maker makes sinks of a kind with settings.
func Maker(kind string, texts map[string]string) func(sink.Env) (sink.Sink, error) {
	return func(env sink.Env) (sink.Sink, error) {
		return sink.New(topologies.SettingsOf(kinds.Sink, kind, texts), env)
	}
}

// DeliverTo delivers one event with a header.
func DeliverTo(t *testing.T, s sink.Sink, body string) error {
	slab := record.NewSlab(100)
	defer slab.Release()
	slab.Append([]byte(body))
	slab.SetHeader(0, "host", []byte("h1"))
	return s.Deliver(t.Context(), &sink.Batch{Views: []record.View{slab.View()}, First: -1})
}
