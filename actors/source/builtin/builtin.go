// Package builtin is the table of sluice's own sources. It links all of them, so only what starts
// a node, commands and tests import it.
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package builtin

import (
	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/exec"
	"github.com/sluicehq/sluice/actors/source/internal/generate"
	"github.com/sluicehq/sluice/actors/source/internal/http"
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
)

// Kinds returns every built-in source.
func Kinds() source.Kinds {
	return source.Kinds{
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
}

func newSpooldir(settings topologies.Settings, env api.Env) (api.Source, error) {
	if remotedir.Wanted(settings) {
		return remotedir.New(settings, env)
	}
	return spooldir.New(settings, env)
}
