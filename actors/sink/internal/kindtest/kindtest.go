// Package kindtest makes and feeds built-in sinks for their tests, through the
// table of kinds that a node uses. Tests that need nothing more of a kind lie here, because
// each test binary that has this table links every kind.
package kindtest

import (
	"testing"

	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/builtin"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Maker makes sinks of a kind with settings.
func Maker(kind string, texts map[string]string) func(api.Env) (api.Sink, error) {
	return MakerOver(nil, kind, texts)
}

// MakerOver is Maker for a node that has these topics.
func MakerOver(topics producer.Topics, kind string, texts map[string]string) func(api.Env) (api.Sink, error) {
	return func(env api.Env) (api.Sink, error) {
		return builtin.Kinds(topics).New(topologies.SettingsOf(kinds.Sink, kind, texts), env)
	}
}

// DeliverTo delivers one event with a header.
func DeliverTo(t *testing.T, s api.Sink, body string) error {
	slab := record.NewSlab(100)
	defer slab.Release()
	slab.Append([]byte(body))
	slab.SetHeader(0, "host", []byte("h1"))
	return s.Deliver(t.Context(), &api.Batch{Views: []record.View{slab.View()}, First: -1})
}
