package source

import (
	"log/slog"

	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/topologies"
)

// Check says why a source with these settings could never start, with one error at
// most of each interceptor, the selector and itself. What else they find stands in
// the Failures of s. It touches nothing.
func Check(s topologies.Settings, channels []string, compat bool) []error {
	quiet := slog.New(slog.DiscardHandler)
	errs := interceptor.Check(s, interceptor.Env{Compat: compat})
	if _, err := newSelector(s, channels, compat); err != nil {
		errs = append(errs, err)
	}
	if factoryOf(s.Kind()) == nil {
		return errs
	}
	env := Env{Log: quiet, Compat: compat, AllowExec: true, Counters: new(Counters), ValidateOnly: true}
	if _, err := New(s, env); err != nil {
		errs = append(errs, err)
	}
	return errs
}
