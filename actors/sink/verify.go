package sink

import (
	"context"
	"errors"
	"log/slog"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Verify tries the destination of a sink (see api.Verifier), and says what that has shown
// and what it has not. The error is errors.ErrUnsupported if there is nothing to try.
func Verify(ctx context.Context, agent string, c *topologies.Component, compat bool) (checked, unchecked string, err error) {
	if makerOf(c.Kind) == nil || c.Kind.Has(kinds.Local) { // those do not know api.Env.VerifyOnly
		return "", "", errors.ErrUnsupported
	}
	made, err := build(c.Settings.Afresh(), api.Env{
		Log: slog.New(slog.DiscardHandler), Agent: agent, Name: c.Name, Compat: compat, Counters: new(Counters),
		Keep:       func(context.Context, State) error { return nil },
		VerifyOnly: true, ValidateOnly: c.Kind.Factory != nil,
	}, nil)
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

func discard(s Sink) {
	if a, ok := s.(Abandoner); ok {
		a.Abandon()
	} else {
		_ = s.Close() // it has delivered nothing
	}
}
