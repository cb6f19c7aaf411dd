package daemon

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	sinkapi "github.com/sluicehq/sluice/actors/sink/api"
	sourceapi "github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/runtime/component"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/diagnostics"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Options configure a daemon. Only Config is required.
type Options struct {
	// Config holds the node's settings. Start from [config.Default] or [config.Read],
	// and set Dir.
	Config config.Node
	// Origins are what [config.Read] returned with Config. Debug bundles show them.
	Origins []config.Origin
	// Files are flume.conf or YAML files, or directories of them. Each is deployed at
	// the start as one topology, and redeployed when it changes.
	Files []string
	// Definitions are deployed like Files. They can carry their text, select one agent
	// and set properties. Those with Paths are watched.
	Definitions []deploy.Definition
	// Kinds are this daemon's custom sources, sinks and interceptors; see package component.
	// Give every node of a cluster the same.
	Kinds []kinds.Kind
	// Java says where Java plugins are and how their JVMs start, beyond what the
	// environment says (FLUME_HOME, JAVA_OPTS). They need Config.AllowExec.
	Java javaclass.Settings
	// PollInterval is how often files are checked for changes that the file system
	// does not report. Zero means 30 seconds; a negative value turns watching off.
	PollInterval time.Duration
	// Properties are Java system properties (-Dkey=value): ${sys:key} in Files, and
	// flume.monitoring.* for Flume's monitoring.
	Properties map[string]string
	// OptionalMonitoring makes it a warning, as in Flume, if flume.monitoring.* cannot listen.
	OptionalMonitoring bool
	// Ephemeral forgets at a restart what was deployed over the API, and starts the
	// broker only if Config.Kafka asks for one, as sluice agent does.
	Ephemeral bool
	// Join makes an Ephemeral daemon an edge host of a cluster.
	Join *Join

	// Standalone hands the process to the daemon. It then sets Go's memory limit from
	// Config.Memory and exits with code 74 on a fatal error, and Run handles signals
	// and notifies systemd. Without it the daemon touches none of these.
	Standalone bool

	// Version is what the API and the metrics report as the node's version.
	Version string
	// Log receives the node's log. Nil means slog.Default().
	Log *slog.Logger
	// Progress receives the lines that sluice serve prints while it starts and stops.
	// With nil, warnings among them go to Log.
	Progress io.Writer

	// OnReady is called once, when all listeners are open and Files are deployed.
	OnReady func(*Daemon)
	// OnDeploy is called with each topology that this node starts or changes on its
	// own, rather than as its share of a cluster-wide deployment.
	OnDeploy func(*topologies.Topology)
	// BeforeDeploy is called with such a topology first. An error refuses it.
	BeforeDeploy func(*topologies.Topology) error
}

const defaultPollInterval = 30 * time.Second

// withDefaults also has the log copied to recent, after its secrets are masked.
func (o Options) withDefaults(recent *diagnostics.Log) Options {
	o.Log = slog.New(redacting{recent.Tee(cmp.Or(o.Log, slog.Default()).Handler())})
	o.PollInterval = cmp.Or(o.PollInterval, defaultPollInterval)
	if !o.Ephemeral {
		o.Config.Kafka.Always = true // the broker's controller stores the deployments
	}
	return o
}

// definitions reads Files, and appends Definitions.
func (o Options) definitions() ([]deploy.Definition, error) {
	var defs []deploy.Definition
	for _, path := range o.Files {
		def, err := deploy.ReadDefinition(deploy.Definition{Properties: o.Properties}, path)
		if err != nil {
			return nil, err
		}
		defs = append(defs, def)
	}
	for _, def := range o.Definitions {
		if len(def.Files) == 0 && len(def.Paths) > 0 {
			var err error
			if def, err = deploy.ReadDefinition(def, def.Paths...); err != nil {
				return nil, err
			}
		}
		defs = append(defs, def)
	}
	return defs, checkNames(defs)
}

// checkNames refuses two definitions of one name: the second would replace the first.
func checkNames(defs []deploy.Definition) error {
	seen := map[string][]string{}
	for _, def := range defs {
		if first, twice := seen[def.Name]; twice && len(first) > 0 && len(def.Paths) > 0 {
			return badConfig{fmt.Errorf("%s and %s are both the topology %s; rename one file, or in YAML give each its own name: NAME", first[0], def.Paths[0], def.Name)}
		}
		seen[def.Name] = def.Paths
	}
	return nil
}

// badConfig marks an error as deploy.ErrBadConfig without changing its text.
type badConfig struct{ error }

func (e badConfig) Unwrap() []error { return []error{e.error, deploy.ErrBadConfig} }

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
