package daemon

import (
	"context"
	"strings"

	"github.com/sluicehq/sluice/runtime/internal/adminserver"
	"github.com/sluicehq/sluice/runtime/internal/ganglia"
)

// monitoringTypes maps the values of flume.monitoring.type, in lower case, to sluice's names.
var monitoringTypes = map[string]string{
	"http": "http", "org.apache.flume.instrumentation.http.httpmetricsserver": "http",
	"prometheus": "prometheus", "org.apache.flume.instrumentation.http.prometheushttpmetricsserver": "prometheus",
	"ganglia": "ganglia", "org.apache.flume.instrumentation.gangliaserver": "ganglia",
}

// listeningMonitor returns the type of Flume's monitoring if that needs a port, else "".
// As in Flume, monitoring that cannot work does not stop the data.
func (d *Daemon) listeningMonitor() string {
	written := strings.TrimSpace(d.o.Properties["flume.monitoring.type"])
	typ := monitoringTypes[strings.ToLower(written)]
	switch {
	case typ == "ganglia":
		var err error
		if d.ganglia, err = ganglia.New(d.o.Properties); err != nil {
			d.out.warn("warning: %s", strings.ReplaceAll(err.Error(), "\n", "; "))
		}
		return ""
	case typ == "" && written != "":
		d.out.warn("warning: -Dflume.monitoring.type=%q has no effect, and no metrics are reported; use http, prometheus or ganglia", written)
	}
	return typ
}

func (d *Daemon) reportToGanglia(ctx context.Context) {
	if d.ganglia != nil {
		d.ganglia.Run(ctx, func() map[string]string { return adminserver.FlumeValues(d.node.Reporter.Status()) }, d.o.Log)
	}
}
