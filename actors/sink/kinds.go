// Package sink is the actor that takes records out of a channel and delivers them. What a kind of
// sink implements is in package api; builtin lists sluice's own.
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package sink

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/java"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// The embedding manual's test of a custom sink spells these two with this package's name.
type (
	// Sink is [api.Sink].
	Sink = api.Sink
	// Env is [api.Env].
	Env = api.Env
)

// New makes a sink of a custom kind, for a test of that kind.
func New(settings topologies.Settings, env api.Env) (api.Sink, error) {
	return Kinds{}.New(settings, env)
}

// Kinds are the built-in sinks. They are passed in so that this package links no connector.
// A custom kind or Java class needs no entry: its kinds.Kind says how it is made.
type Kinds struct {
	// Factories are the constructors, by their names in topologies/kinds.
	Factories map[string]api.Factory

	// The two functions read the stored state of a file sink, which need not be running.
	// They are needed only by StagedEvents and EachRowFile.

	// StagedIn counts the committed events in the named files of the sink's staging directory.
	StagedIn func(state map[string][]byte, names map[string]bool) (events int64)
	// RowFile describes one entry of the state; events is 0 unless that is an unpublished row file.
	RowFile func(key string, value []byte) (location string, events int64)
}

// Has reports whether New can make a sink of the kind, which may be nil.
func (k Kinds) Has(kind *kinds.Kind) bool { return k.factory(kind) != nil }

func (k Kinds) factory(kind *kinds.Kind) api.Factory {
	if kind == nil {
		return nil
	}
	if custom, ok := kind.Factory.(api.Factory); ok {
		return custom
	}
	if _, ok := javaclass.Of(kind); ok {
		return java.New
	}
	return k.Factories[kind.Name]
}

// New makes a sink of the kind that the settings have.
func (k Kinds) New(settings topologies.Settings, env api.Env) (api.Sink, error) {
	factory := k.factory(settings.Kind())
	if factory == nil {
		return nil, fmt.Errorf("%s: unknown sink type", settings.Name())
	}
	return factory(settings, env)
}

// Check says why a sink with these settings could never start. What else it finds
// stands in the Failures of s.
func (k Kinds) Check(s topologies.Settings, compat bool) error {
	if !k.Has(s.Kind()) {
		return nil
	}
	_, err := k.New(s, api.Env{Log: slog.New(slog.DiscardHandler), Compat: compat, Counters: new(api.Counters), ValidateOnly: true})
	return err
}

// CheckGroup is Check for what lets the sinks of a group take turns.
func CheckGroup(processor string, s topologies.Settings, sinks []string, compat bool) error {
	_, err := newProcessor(processor, s, sinks, compat)
	return err
}

// Verify tries the destination of a sink (see api.Verifier), and says what that has shown
// and what it has not. The error is errors.ErrUnsupported if there is nothing to try.
func (k Kinds) Verify(ctx context.Context, agent string, c *topologies.Component, compat bool) (checked, unchecked string, err error) {
	if !k.Has(c.Kind) || c.Kind.Has(kinds.Local) { // those do not know api.Env.VerifyOnly
		return "", "", errors.ErrUnsupported
	}
	made, err := k.New(c.Settings.Afresh(), api.Env{
		Log: slog.New(slog.DiscardHandler), Agent: agent, Name: c.Name, Compat: compat, Counters: new(api.Counters),
		Keep:       func(context.Context, api.State) error { return nil },
		VerifyOnly: true, ValidateOnly: c.Kind.Factory != nil,
	})
	if err != nil {
		return "", "", err
	}
	v, ok := made.(api.Verifier)
	if !ok {
		return "", "", errors.ErrUnsupported
	}
	defer discard(made)
	if err := v.Verify(ctx); err != nil {
		return "", "", err
	}
	if partial, ok := v.(api.PartialVerifier); ok {
		checked, unchecked = partial.Verified()
		return checked, unchecked, nil
	}
	return "reachable, authenticated, writable", "", nil
}

func discard(s api.Sink) {
	if a, ok := s.(api.Abandoner); ok {
		a.Abandon()
	} else {
		_ = s.Close() // it has delivered nothing
	}
}
