// Package java runs a source that is a Java class, in a JVM of its own.
package java

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/internal/jvm"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/topologies"
)

// defaultTimeout is longer than other plugins': many sources sleep or wait for input in process().
const defaultTimeout = 5 * time.Minute

type source struct {
	api.Readiness
	settings topologies.Settings
	name     string
	config   jvm.Config
	puts     sync.RWMutex // held for reading by each put
}

// New is the api.Factory of Java sources.
func New(settings topologies.Settings, env api.Env) (api.Source, error) {
	config, err := jvm.ConfigFor(settings, env.Log)
	if err != nil {
		return nil, err
	}
	if !env.Compat {
		settings = jvm.WithSafeKafkaDefaults(settings)
	}
	if !settings.Has(jvm.TimeoutProperty) {
		config.Timeout = defaultTimeout
	}
	return &source{settings: settings, name: env.Name, config: config}, nil
}

// Run implements api.Source. What the plugin puts while it stops is stored too.
func (s *source) Run(ctx context.Context, out api.Out) error {
	defer s.awaitPuts()
	var plugin atomic.Pointer[jvm.Plugin] // nil while start() runs for the first time
	running, err := jvm.Supervise(ctx, jvm.Spec{
		Config: s.config, Adapter: "SourceAdapter", Polled: true,
		Args: func(e *jvm.Encoder) {
			e.Text(s.name)
			e.Component(s.settings)
		},
		Handler: func(ctx context.Context, _ byte, args *jvm.Decoder, reply *jvm.Encoder) error {
			err := s.put(ctx, out, args)
			if p := plugin.Load(); p != nil && err == nil {
				p.Report(nil)
			}
			full := errors.Is(err, api.ErrChannelFull)
			if reply.Bool(full); full {
				reply.Text(err.Error())
				return nil
			}
			return err
		},
	})
	if err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	defer running.Close()
	plugin.Store(running)
	s.SetReady()
	<-ctx.Done()
	return nil
}

// put stores the events of one call. ctx ends with their JVM.
func (s *source) put(ctx context.Context, out api.Out, args *jvm.Decoder) error {
	s.puts.RLock()
	defer s.puts.RUnlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	if single := args.Bool(); single {
		ctx = jvm.Single(ctx)
	}
	return out.Store(ctx, args.Events())
}

// awaitPuts returns when the puts of JVMs that have ended are over.
func (s *source) awaitPuts() {
	s.puts.Lock()
	defer s.puts.Unlock()
}

// Settled implements api.Source. A Java source keeps its own position, after each put.
func (*source) Settled(api.Checkpoint) {}
