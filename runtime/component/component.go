// Package component declares custom sources, sinks and interceptors. An interceptor needs no
// other import. A source also needs actors/source/api and a sink actors/sink/api, which have
// their interfaces, environments, errors and recover helpers. See docs/pipelines/embedding.md.
//
// The types here are aliases, so code that names the originals can be mixed with code that does not.
package component

import (
	"fmt"
	"runtime/debug"

	sinkapi "github.com/sluicehq/sluice/actors/sink/api"
	sourceapi "github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// What a kind declares, and what its constructor reads.
type (
	// Kind has a component's names and properties. [SourceKind], [SinkKind] or
	// [InterceptorKind] adds the constructor.
	Kind = kinds.Kind
	// Property is one setting of a kind, with its type, default and bounds.
	Property = kinds.Property
	// Settings are the values of one component's properties, with their defaults. The getters
	// collect what is wrong, and the constructor returns Err.
	Settings = topologies.Settings
)

// Type is how a property's text is read.
type Type = kinds.Type

// The values of Property.Type.
const (
	String   = kinds.String
	Int      = kinds.Int
	Long     = kinds.Long
	Bool     = kinds.Bool
	Duration = kinds.Duration // a number of Property.Unit, which is "ms" or "s"
	List     = kinds.List     // split at white space
	Enum     = kinds.Enum     // one of Property.Values, in any case
	Path     = kinds.Path
	Regex    = kinds.Regex // java.util.regex
	Charset  = kinds.Charset
)

// The values of Property.Support, for a property that does not simply work. Property.Note says why.
const (
	Noted   = kinds.Noted   // works, with a difference
	Ignored = kinds.Ignored // read and without effect
	Missing = kinds.Missing // refused
)

// The flags of Kind.Abilities that a node heeds in a custom kind.
const (
	Pushed        = kinds.Pushed        // a source that cannot read its events again
	SetsTimestamp = kinds.SetsTimestamp // a source that gives events a timestamp header
	Listens       = kinds.Listens       // a source whose port stays open while a stopping node drains its sinks
	ListsFiles    = kinds.ListsFiles    // a source that is a FileLister
	Local         = kinds.Local         // a sink without a remote destination to verify
	StagesLocally = kinds.StagesLocally // a sink that may hold committed events in Env.StagingDir
	NeedsTopic    = kinds.NeedsTopic    // a sink that works only behind a topic channel
)

// BatchDuration names the property that limits how long a sink's partial batch waits for more
// events. Declare it as a [Duration]; without it, a batch does not wait.
const BatchDuration = kinds.BatchDuration

// Events in memory.
type (
	// Slab is a batch of events, each with a body and headers.
	Slab = record.Slab
	// View is a run of a slab's events. A sink's batch consists of views.
	View = record.View
	// Offset is an event's position in its channel.
	Offset = record.Offset
)

// NewSlab returns an empty batch with room for size bytes. It grows as needed.
func NewSlab(size int) *Slab { return record.NewSlab(size) }

// The contract of an interceptor.
type (
	// Interceptor changes or drops a batch's events in place, in its method Intercept(*Slab) error.
	// One goroutine calls it at a time. After an error the batch is tried again later.
	Interceptor = interceptor.Interceptor
	// InterceptorEnv is what an interceptor gets from its node.
	InterceptorEnv = interceptor.Env
	// DeadLetters takes the events that an interceptor rejects.
	DeadLetters = interceptor.DeadLetters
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
