package source

import (
	"fmt"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/exec"
	"github.com/sluicehq/sluice/actors/source/internal/generate"
	"github.com/sluicehq/sluice/actors/source/internal/http"
	"github.com/sluicehq/sluice/actors/source/internal/kafka"
	"github.com/sluicehq/sluice/actors/source/internal/netcat"
	"github.com/sluicehq/sluice/actors/source/internal/rpc"
	"github.com/sluicehq/sluice/actors/source/internal/spooldir"
	"github.com/sluicehq/sluice/actors/source/internal/syslog"
	"github.com/sluicehq/sluice/actors/source/internal/taildir"
	"github.com/sluicehq/sluice/topologies"
)

// makers lists every source by the name of its kind in topologies/kinds.
var makers = map[string]api.Factory{
	"avro":                rpc.NewAvro,
	"exec":                exec.New,
	"http":                http.New,
	"kafka":               kafka.New,
	"multiport_syslogtcp": syslog.NewMultiportTCP,
	"netcat":              netcat.New,
	"netcatudp":           netcat.NewUDP,
	"seq":                 generate.NewSeq,
	"spooldir":            spooldir.New,
	"stress":              generate.NewStress,
	"syslogtcp":           syslog.NewTCP,
	"syslogudp":           syslog.NewUDP,
	"taildir":             taildir.New,
	"thrift":              rpc.NewThrift,
}

// New makes the source whose kind the settings are of.
func New(settings topologies.Settings, env Env) (Source, error) {
	kind := settings.Kind()
	if kind == nil || makers[kind.Name] == nil {
		return nil, fmt.Errorf("%s: unknown source type", settings.Name())
	}
	return makers[kind.Name](settings, env)
}
