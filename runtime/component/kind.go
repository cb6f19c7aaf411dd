package component

import (
	"fmt"
	"runtime/debug"

	sinkapi "github.com/sluicehq/sluice/actors/sink/api"
	sourceapi "github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// SourceKind returns a custom source for daemon.Options.Kinds. k gives its Name, optionally a
// Java-like Class, and its own Properties; those that all sources have are added.
// [sourceapi.Factory] says when factory is called.
func SourceKind(k Kind, factory func(Settings, sourceapi.Env) (sourceapi.Source, error)) Kind {
	return custom(kinds.Source, k, factory)
}

// SinkKind is [SourceKind] for a sink. k.BatchProperty names the property that holds
// its batch size; without one it gets up to 100 events at once.
func SinkKind(k Kind, factory func(Settings, sinkapi.Env) (sinkapi.Sink, error)) Kind {
	return custom(kinds.Sink, k, factory)
}

// InterceptorKind is [SourceKind] for an interceptor, which any source can then use.
// factory is also called to validate a configuration, and an interceptor is never closed: it opens nothing.
func InterceptorKind(k Kind, factory func(Settings, InterceptorEnv) (Interceptor, error)) Kind {
	return custom(kinds.Interceptor, k, factory)
}

func custom[Env, T any](category kinds.Category, k Kind, factory func(Settings, Env) (T, error)) Kind {
	k.Category, k.Factory = category, nil
	if factory != nil {
		k.Factory = guarded(factory)
	}
	return k
}

// guarded turns a factory's panic or nil result into an error. Factories also run
// outside any supervisor, when a definition is validated.
func guarded[Env, T any](factory func(Settings, Env) (T, error)) func(Settings, Env) (T, error) {
	return func(s Settings, env Env) (made T, err error) {
		defer func() {
			if r := recover(); r != nil {
				err = fmt.Errorf("%s: its constructor panicked: %v\n%s", s.Name(), r, debug.Stack())
			}
		}()
		if made, err = factory(s, env); err == nil && any(made) == nil && !onlyValidates(env) {
			err = fmt.Errorf("%s: its constructor returned nil and no error", s.Name())
		}
		return made, err
	}
}

func onlyValidates(env any) bool {
	switch env := env.(type) {
	case sourceapi.Env:
		return env.ValidateOnly
	case sinkapi.Env:
		return env.ValidateOnly
	}
	return false
}
