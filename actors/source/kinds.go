// Package source is the actor that brings records in: it runs a source and puts what that reads
// into channels. What a kind of source implements is in package api; builtin lists sluice's own.
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package source

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/actors/source/internal/java"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Kinds are the constructors of built-in sources, by their names in topologies/kinds. They are
// passed in so that this package links no connector. A custom kind or Java class needs no entry:
// its kinds.Kind says how it is made.
type Kinds map[string]api.Factory

// Has reports whether New can make a source of the kind, which may be nil.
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
	return k[kind.Name]
}

// New makes a source of the kind that the settings have.
func (k Kinds) New(settings topologies.Settings, env api.Env) (api.Source, error) {
	factory := k.factory(settings.Kind())
	if factory == nil {
		return nil, fmt.Errorf("%s: unknown source type", settings.Name())
	}
	return factory(settings, env)
}

// Check says why a source with these settings could never start, with one error at
// most of each interceptor, the selector and itself. What else they find stands in
// the Failures of s. It touches nothing.
func (k Kinds) Check(s topologies.Settings, channels []string, compat bool) []error {
	quiet := slog.New(slog.DiscardHandler)
	errs := interceptor.Check(s, interceptor.Env{Compat: compat})
	if _, err := newSelector(s, channels, compat); err != nil {
		errs = append(errs, err)
	}
	if !k.Has(s.Kind()) {
		return errs
	}
	env := api.Env{Log: quiet, Compat: compat, AllowExec: true, Counters: new(api.Counters), ValidateOnly: true}
	if _, err := k.New(s, env); err != nil {
		errs = append(errs, err)
	}
	return errs
}

// Verify tries the origin of a source (see api.Verifier), and says what that has shown
// and what it has not. The error is errors.ErrUnsupported if there is nothing to try.
func (k Kinds) Verify(ctx context.Context, agent string, c *topologies.Component, compat bool) (checked, unchecked string, err error) {
	made, err := k.New(c.Settings.Afresh(), api.Env{
		Log: slog.New(slog.DiscardHandler), Agent: agent, Name: c.Name, Compat: compat, AllowExec: true, Counters: new(api.Counters), ValidateOnly: true,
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
