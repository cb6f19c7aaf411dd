package sink

import (
	"log/slog"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/topologies"
)

// Check says why a sink with these settings could never start. What else it finds
// stands in the Failures of s.
func Check(s topologies.Settings, compat bool) error {
	if makerOf(s.Kind()) == nil {
		return nil
	}
	_, err := build(s, api.Env{Log: slog.New(slog.DiscardHandler), Compat: compat, Counters: new(Counters), ValidateOnly: true}, nil)
	return err
}

// CheckGroup is Check for what lets the sinks of a group take turns.
func CheckGroup(processor string, s topologies.Settings, sinks []string, compat bool) error {
	_, err := newProcessor(processor, s, sinks, compat)
	return err
}
