package daemon

import (
	"errors"
	"fmt"

	sinkapi "github.com/sluicehq/sluice/actors/sink/api"
	sourceapi "github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/runtime/component"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// SourceKind is [component.SourceKind].
func SourceKind(k kinds.Kind, factory sourceapi.Factory) kinds.Kind {
	return component.SourceKind(k, factory)
}

// SinkKind is [component.SinkKind].
func SinkKind(k kinds.Kind, factory sinkapi.Factory) kinds.Kind {
	return component.SinkKind(k, factory)
}

// InterceptorKind is [component.InterceptorKind].
func InterceptorKind(k kinds.Kind, factory interceptor.Factory) kinds.Kind {
	return component.InterceptorKind(k, factory)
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
