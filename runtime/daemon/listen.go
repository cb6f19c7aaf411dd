package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/adminserver"
	"github.com/sluicehq/sluice/runtime/internal/ganglia"
	"github.com/sluicehq/sluice/runtime/internal/predecessor"
	"github.com/sluicehq/sluice/runtime/node"
)

// checkBinds refuses addresses that others can reach and that nothing guards.
func checkBinds(c config.Node) error {
	if err := checkHTTP(c); err != nil {
		return err
	}
	if err := checkRegistry(c); err != nil {
		return err
	}
	if err := checkKafkaBinds(c); err != nil {
		return err
	}
	if c.Cluster.Listen != "" && !c.Cluster.Authenticated() && (!readsVariables(c) || !c.ServerProperties.Consent.Nodes) {
		if err := config.CheckBind("--cluster", c.Cluster.Listen, c.InsecurePublic); err != nil {
			return fmt.Errorf("%w; or authenticate the nodes with --cluster-key, or --cluster-cert, --cluster-cert-key and --cluster-ca", err)
		}
	}
	return nil
}

// checkHTTP checks the admin API's security settings, and its address against them.
func checkHTTP(c config.Node) error {
	safe, err := node.CheckAdminAccess(c)
	if err != nil || c.HTTP == "" {
		return err
	}
	if err := config.CheckBind("--http", c.HTTP, true); err != nil {
		return err
	}
	if config.CheckBind("--http", c.HTTP, safe || c.InsecurePublic) != nil {
		return fmt.Errorf("--http: %s can be reached from other machines and has no authentication over TLS; bind 127.0.0.1, "+
			"set --http-tls and name users in --http-admins (see sluice security init), or pass --insecure-public", c.HTTP)
	}
	return nil
}

// checkRegistry holds the registry's port to the rule of the admin API, whose TLS and users it has.
func checkRegistry(c config.Node) error {
	if c.Registry == "" {
		return nil
	}
	if c.Kafka.Listen == "" && !c.Kafka.Always && !c.Cluster.On() {
		return errors.New("--registry needs a broker for its topic: use sluice serve")
	}
	safe, _ := node.CheckAdminAccess(c) // checkHTTP has reported the error
	if err := config.CheckBind("--registry", c.Registry, safe || c.InsecurePublic); err != nil {
		return fmt.Errorf("%w; or give the node users and --http-tls (see sluice security init)", err)
	}
	return nil
}

// waitingTold is after how long a start says what it waits for, and how often it
// looks whether that has changed.
const waitingTold = 2 * time.Second

// serveKafka waits until the node serves, and reports meanwhile what it waits for.
func (d *Daemon) serveKafka(ctx context.Context) error {
	served := make(chan error, 1)
	task.Go(task.Logged(d.o.Log, "start", func(err error) { served <- err }), func() { served <- d.node.Serve(ctx) })
	tell := time.NewTicker(waitingTold)
	defer tell.Stop()
	for told := ""; ; {
		select {
		case err := <-served:
			if addr := d.node.KafkaAddr(); err == nil && addr != "" {
				d.server.Announce("kafka", addr)
			}
			if addr := d.node.Cluster.ClusterAddr(); addr != "" {
				d.server.Announce("cluster", addr)
			}
			return portTaken(err, "--kafka")
		case <-tell.C:
			if why := d.node.Reporter.Status().Waiting; why != "" && why != told {
				d.out.warn("waiting: %s", why)
				told = why
			}
		}
	}
}

func (d *Daemon) serveAPI(ctx context.Context) error {
	if err := d.server.ListenUnix(d.o.Config.Dir); err != nil {
		return err
	}
	if addr := d.o.Config.HTTP; addr != "" {
		err := d.bind(ctx, addr, func() error {
			_, err := d.server.ListenTCP(addr)
			return err
		})
		if err != nil {
			return portTaken(err, "--http")
		}
	}
	if addr := d.o.Config.Registry; addr != "" {
		if err := d.bind(ctx, addr, func() error { return d.server.ListenRegistry(addr) }); err != nil {
			return portTaken(err, "--registry")
		}
	}
	err := d.serveFlumeMonitoring(ctx)
	if err != nil && ctx.Err() == nil && d.o.OptionalMonitoring {
		d.out.warn("warning: running without Flume's monitoring: %v", err)
		return nil
	}
	return err
}

func (d *Daemon) serveFlumeMonitoring(ctx context.Context) error {
	p := d.o.Properties
	typ := d.listeningMonitor()
	if typ == "" {
		return nil
	}
	addr := net.JoinHostPort(cmp.Or(p["flume.monitoring.host"], "127.0.0.1"), cmp.Or(p["flume.monitoring.port"], strconv.Itoa(adminserver.FlumePort)))
	if err := config.CheckBind("flume.monitoring", addr, true); err != nil {
		return badConfig{err}
	}
	if config.CheckBind("flume.monitoring", addr, false) != nil {
		d.out.warn("flume.monitoring on %s can be read from other machines, without a password", addr)
	}
	err := d.bind(ctx, addr, func() (err error) {
		d.monitor, err = adminserver.ListenFlume(addr, typ, d.node.Reporter.Status, d.o.Log)
		return err
	})
	if err != nil {
		return portTaken(err, "-Dflume.monitoring.port")
	}
	d.server.Announce("flume", d.monitor.Addr.String())
	return nil
}

// portTaken adds to an error about a port in use what to do.
func portTaken(err error, flag string) error {
	if !errors.Is(err, syscall.EADDRINUSE) {
		return err
	}
	return fmt.Errorf("%w; choose another port with %s, or 0 for any free one", err, flag)
}

// httpHosts lists the host names under which the admin API answers: the node's, the
// machine's, those that the node listens on or advertises, and --http-hosts.
func httpHosts(c config.Node) []string {
	hosts := append([]string{c.Name}, c.HTTPHosts...)
	if name, err := os.Hostname(); err == nil {
		short, _, _ := strings.Cut(name, ".")
		hosts = append(hosts, name, short)
	}
	addrs := []string{c.HTTP, c.Cluster.Advertise}
	listeners, _ := c.Kafka.Listeners() // checked when the settings were read
	for _, l := range listeners {
		addrs = append(addrs, l.Advertise)
	}
	for _, addr := range addrs {
		if host, _, err := net.SplitHostPort(addr); err == nil && host != "" {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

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

// awaitPredecessor comes before the daemon binds or registers anything.
func (d *Daemon) awaitPredecessor(ctx context.Context) error {
	err := predecessor.Await(ctx, d.o.Config.Dir, d.o.Config.Drain, func(pid int, left time.Duration) {
		d.out.warn("waiting: the previous process (pid %d) is stopping; at most %s more", pid, left)
		d.extendStart(left)
	})
	if err != nil && ctx.Err() != nil {
		d.out.say("stopping before the node was ready")
	}
	return err
}

// bind calls listen, which binds addr. It waits for a stopping process with another store,
// which keeps its ports to report its drain.
func (d *Daemon) bind(ctx context.Context, addr string, listen func() error) error {
	err := predecessor.Bind(ctx, addr, listen, d.o.Config.Drain, func(left time.Duration) {
		d.out.warn("waiting: the process that has %s is stopping; at most %s more", addr, left)
		d.extendStart(left)
	})
	if err == nil {
		d.stopNotice.AddPort(addr)
	}
	return err
}

// extendStart keeps systemd from ending a start that waits.
func (d *Daemon) extendStart(left time.Duration) {
	if d.o.Standalone {
		notifySystemd(fmt.Sprint("EXTEND_TIMEOUT_USEC=", (left + closeAllowance).Microseconds()))
	}
}

// openNode announces a stop that is asked for meanwhile, since a recovery cannot be interrupted.
func (d *Daemon) openNode(ctx context.Context, options node.Options) (err error) {
	d.stopNotice.Dir = d.o.Config.Dir
	defer context.AfterFunc(ctx, task.Guard(task.Logged(d.o.Log, "shutdown"), func() { d.announceStop(ctx) }))()
	if d.node, err = node.Open(options); err != nil {
		d.stopNotice.Withdraw()
	}
	return err
}

// announceStop makes the next start wait. It does not block, so a slow disk cannot delay the drain.
func (d *Daemon) announceStop(ctx context.Context) {
	deadline, _ := ctx.Deadline()
	task.Go(task.Logged(d.o.Log, "shutdown"), func() { d.stopNotice.Post(deadline) })
}
