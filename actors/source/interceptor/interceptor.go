// Package interceptor holds the plain functions that a source runs over each
// batch before its channels are chosen.
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package interceptor

import (
	"cmp"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/source/interceptor/internal/redaction"
	"github.com/sluicehq/sluice/actors/source/internal/csvtext"
	"github.com/sluicehq/sluice/internal/faultpoint"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Interceptor changes or drops records of a batch in place. It is called by
// one goroutine at a time and never sees the same batch twice: a batch that
// has to wait for its channel waits intercepted. An error drops nothing: the
// source counts it and tries the batch again later.
type Interceptor interface {
	Intercept(batch *record.Slab) error
}

// Env is what an interceptor may need of its node.
type Env struct {
	Compat bool // Flume's defects are wanted too
	Log    *slog.Logger
	// DeadLetters is nil while a configuration is validated.
	DeadLetters DeadLetters
	// Faults.Now is the node's wall time, which sluice chaos can shift. It works on nil.
	Faults *faultpoint.Set
	// Malformed counts the events that an interceptor marks as invalid. It may be nil.
	Malformed *atomic.Int64
	// Routes reports whether a channel or sink places events by a header. It may be nil.
	Routes func(header string) bool

	selectorHeader string
	fromFiles      bool // see lineparse.Env.FromFiles
	copies         func() redaction.Copies
}

// DeadLetters takes the events that an interceptor rejects.
type DeadLetters interface {
	// Add copies record i, which the interceptor must then remove from batch before it returns
	// nil. The source syncs its dead-letter file before the rest of the batch goes on.
	Add(batch *record.Slab, i int, code, reason string)
}

// Factory checks the settings of an interceptor and returns it. It is also called to
// validate a configuration, and an interceptor is never closed: it opens nothing.
type Factory = func(topologies.Settings, Env) (Interceptor, error)

// makers lists every interceptor by the name of its kind.
var makers = map[string]func(topologies.Settings, Env) (Interceptor, error){
	"expr":            newExpr,
	"host":            newHost,
	"json":            newJSON,
	"parse":           newParse,
	"redact":          newRedact,
	"regex_extractor": newRegexExtractor,
	"regex_filter":    newRegexFilter,
	"remove_header":   newRemoveHeader,
	"search_replace":  newSearchReplace,
	"static":          newStatic,
	"timestamp":       newTimestamp,
	"uuid":            newUUID,
}

// Chain builds the interceptors that the settings of a source name, in order.
func Chain(source topologies.Settings, env Env) ([]Interceptor, error) {
	var chain []Interceptor
	for _, name := range source.List("interceptors") {
		made, err := named(source, name, env)
		if err != nil {
			return nil, err
		}
		chain = append(chain, made)
	}
	return chain, nil
}

// Check says of each of them why it could not be built.
func Check(source topologies.Settings, env Env) (errs []error) {
	for _, name := range source.List("interceptors") {
		if _, err := named(source, name, env); err != nil {
			errs = append(errs, err)
		}
	}
	return errs
}

func named(source topologies.Settings, name string, env Env) (Interceptor, error) {
	if env.Log == nil {
		env.Log = slog.New(slog.DiscardHandler)
	}
	env.fromFiles = csvtext.ReadsFiles(source) && csvtext.ParserOf(source) == name
	env.copies = func() redaction.Copies { return copiesBefore(source, name) }
	selected, _ := source.Value("selector.header")
	env.selectorHeader = cmp.Or(strings.TrimSpace(selected.Text), "flume.selector.header")
	prefix := "interceptors." + name + "."
	typ := source.String(prefix + "type")
	kind, ok := source.Kind().Set().Lookup(kinds.Interceptor, typ)
	if _, java := javaclass.Of(kind); java {
		return newJava(source, name, source.Sub(prefix, kind), env)
	}
	if !ok || factoryOf(kind) == nil {
		return nil, fmt.Errorf("%s: interceptor %s: unknown type %q", source.Name(), name, typ)
	}
	made, err := factoryOf(kind)(source.Sub(prefix, kind), env)
	if err != nil {
		return nil, fmt.Errorf("interceptor %s: %w", name, err)
	}
	return made, nil
}

// factoryOf returns the constructor of a built-in or custom kind, or nil.
func factoryOf(kind *kinds.Kind) Factory {
	if custom, ok := kind.Factory.(Factory); ok {
		return custom
	}
	return makers[kind.Name]
}
