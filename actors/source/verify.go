package source

import (
	"context"
	"errors"
	"log/slog"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/topologies"
)

// Verify tries the origin of a source (see api.Verifier), and says what that has shown
// and what it has not. The error is errors.ErrUnsupported if there is nothing to try.
func Verify(ctx context.Context, agent string, c *topologies.Component, compat bool) (checked, unchecked string, err error) {
	made, err := New(c.Settings.Afresh(), Env{
		Log: slog.New(slog.DiscardHandler), Agent: agent, Name: c.Name, Compat: compat, AllowExec: true, Counters: new(Counters), ValidateOnly: true,
	})
	if err != nil { // such as a missing truststore, of which Check only warns
		return "", "", err
	}
	v, ok := made.(api.Verifier)
	if !ok {
		return "", "", errors.ErrUnsupported
	}
	if err := v.Verify(ctx); err != nil {
		return "", "", err
	}
	if partial, ok := v.(api.PartialVerifier); ok {
		checked, unchecked = partial.Verified()
		return checked, unchecked, nil
	}
	return "reachable, authenticated, readable", "", nil
}
