package source

import (
	"fmt"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/exec"
	"github.com/sluicehq/sluice/actors/source/internal/generate"
	"github.com/sluicehq/sluice/actors/source/internal/http"
	"github.com/sluicehq/sluice/actors/source/internal/java"
	"github.com/sluicehq/sluice/actors/source/internal/journald"
	"github.com/sluicehq/sluice/actors/source/internal/kafka"
	"github.com/sluicehq/sluice/actors/source/internal/netcat"
	"github.com/sluicehq/sluice/actors/source/internal/otlp"
	"github.com/sluicehq/sluice/actors/source/internal/remotedir"
	"github.com/sluicehq/sluice/actors/source/internal/rpc"
	"github.com/sluicehq/sluice/actors/source/internal/spooldir"
	"github.com/sluicehq/sluice/actors/source/internal/sql"
	"github.com/sluicehq/sluice/actors/source/internal/syslog"
	"github.com/sluicehq/sluice/actors/source/internal/taildir"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// makers lists every source by the name of its kind in topologies/kinds.
var makers = map[string]api.Factory{
	"avro":                rpc.NewAvro,
	"exec":                exec.New,
	"http":                http.New,
	"journald":            journald.New,
	"kafka":               kafka.New,
	"multiport_syslogtcp": syslog.NewMultiportTCP,
	"netcat":              netcat.New,
	"netcatudp":           netcat.NewUDP,
	"otlp":                otlp.New,
	"seq":                 generate.NewSeq,
	"spooldir":            newSpooldir,
	"sql":                 sql.New,
	"stress":              generate.NewStress,
	"syslogtcp":           syslog.NewTCP,
	"syslogudp":           syslog.NewUDP,
	"taildir":             taildir.New,
	"thrift":              rpc.NewThrift,
}

func newSpooldir(settings topologies.Settings, env api.Env) (api.Source, error) {
	if remotedir.Wanted(settings) {
		return remotedir.New(settings, env)
	}
	return spooldir.New(settings, env)
}

// New makes the source whose kind the settings are of.
func New(settings topologies.Settings, env Env) (Source, error) {
	factory := factoryOf(settings.Kind())
	if factory == nil {
		return nil, fmt.Errorf("%s: unknown source type", settings.Name())
	}
	return factory(settings, env)
}

// factoryOf returns the constructor of a built-in or custom kind, or nil.
func factoryOf(kind *kinds.Kind) api.Factory {
	if kind == nil {
		return nil
	}
	if custom, ok := kind.Factory.(api.Factory); ok {
		return custom
	}
	if _, ok := javaclass.Of(kind); ok {
		return java.New
	}
	return makers[kind.Name]
}
