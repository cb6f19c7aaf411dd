package daemon

import (
	"errors"
	"fmt"
	"runtime/debug"

	sinkapi "github.com/sluicehq/sluice/actors/sink/api"
	sourceapi "github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// SourceKind returns a custom source for Options.Kinds. k gives its Name, optionally a
// Java-like Class, and its own Properties; those that all sources have are added.
func SourceKind(k kinds.Kind, factory sourceapi.Factory) kinds.Kind {
	return custom(kinds.Source, k, factory)
}

// SinkKind is [SourceKind] for a sink. k.BatchProperty names the property that holds
// its batch size; without one it gets up to 100 events at once.
func SinkKind(k kinds.Kind, factory sinkapi.Factory) kinds.Kind {
	return custom(kinds.Sink, k, factory)
}

// InterceptorKind is [SourceKind] for an interceptor, which any source can then use.
func InterceptorKind(k kinds.Kind, factory interceptor.Factory) kinds.Kind {
	return custom(kinds.Interceptor, k, factory)
}

func custom[Env, T any](category kinds.Category, k kinds.Kind, factory func(topologies.Settings, Env) (T, error)) kinds.Kind {
	k.Category, k.Factory = category, nil
	if factory != nil {
		k.Factory = guarded(factory)
	}
	return k
}

// guarded turns a factory's panic or nil result into an error. Factories also run
// outside any supervisor, when a definition is validated.
func guarded[Env, T any](factory func(topologies.Settings, Env) (T, error)) func(topologies.Settings, Env) (T, error) {
	return func(s topologies.Settings, env Env) (made T, err error) {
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

// newKindSet is kinds.NewSet, which cannot know the types of the factories.
func newKindSet(custom []kinds.Kind) (*kinds.Set, error) {
	for _, k := range custom {
		var fits bool
		switch k.Factory.(type) {
		case nil:
			fits = true // NewSet says what is wrong
		case sourceapi.Factory:
			fits = k.Category == kinds.Source
		case sinkapi.Factory:
			fits = k.Category == kinds.Sink
		case interceptor.Factory:
			fits = k.Category == kinds.Interceptor
		}
		if !fits {
			return nil, fmt.Errorf("custom kind %q: %w", k.Name, errWrongFactory)
		}
	}
	return kinds.NewSet(custom...)
}

var errWrongFactory = errors.New("make it with SourceKind, SinkKind or InterceptorKind")
