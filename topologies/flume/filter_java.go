package flume

import (
	"errors"
	"sync"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// javaFilter is filterLookup for a type that sluice has no filter for. handled is false if
// that type is no class. The JVM starts at the first key; r.stopFilters ends it.
func (r *reader) javaFilter(a *agent, f *component) (lookup func(key string) (string, error), handled bool) {
	typ := f.get("type")
	if why := topologies.ClassRefusal(r.o.Kinds, kinds.ConfigFilter, typ); why != nil {
		r.fault(a.name, why.Code, r.dropped(), f.props["type"].valueSpan(), f.title()+": "+why.Message, why.Hint, "")
		return nil, true
	}
	kind, _ := r.o.Kinds.Lookup(kinds.ConfigFilter, typ)
	if _, java := javaclass.Of(kind); !java {
		return nil, false
	}
	start := sync.OnceValues(func() (func(string) (string, error), error) {
		if r.o.JavaFilter == nil {
			return nil, errors.New("config filters in Java run only with --allow-exec")
		}
		lookup, stop, err := r.o.JavaFilter(f.name, topologies.NewSettings(kind, f.title(), f.values()))
		if err == nil {
			r.filterStops = append(r.filterStops, stop)
		}
		return lookup, err
	})
	return func(key string) (string, error) {
		lookup, err := start()
		if err != nil {
			return "", err
		}
		return lookup(key)
	}, true
}

func (r *reader) stopFilters() {
	for _, stop := range r.filterStops {
		stop()
	}
	r.filterStops = nil
}
