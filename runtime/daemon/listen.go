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
