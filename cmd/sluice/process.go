package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/datadir"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/node"
	"github.com/sluicehq/sluice/topologies"
)

// processOptions are what makes agent, serve and demo differ.
type processOptions struct {
	config    config.Node
	load      admin.Loader
	readyJSON bool
	stdout    io.Writer
	stderr    io.Writer
	log       *slog.Logger
	// monitoring are flume.monitoring.* of -D options.
	monitoring map[string]string
	// keep says whether what comes over the API comes back after a restart.
	keep bool
	// reload is how often files are looked at; 0 never.
	reload time.Duration
	// deployed is called with every topology that begins to run; nil: nothing is.
	deployed func(*topologies.Topology)
}

// process is a node with everything around it that one process has.
type process struct {
	o       processOptions
	node    *node.Node
	deploys *admin.Deployments
	server  *admin.Server
	monitor *admin.FlumeMonitor
	started time.Time
}

// startProcess starts the node and its listeners; nothing is deployed yet. The
// API of a node of a cluster answers while it still waits for others.
func startProcess(ctx context.Context, o processOptions) (*process, error) {
	o.config.Memory = limitMemory(o.config.Memory)
	p := &process{o: o, started: time.Now()}
	if err := checkBinds(o.config); err != nil {
		return nil, &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	if err := os.MkdirAll(o.config.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("--data: %w", err)
	}
	n, err := node.Open(node.Options{Config: o.config, Version: version, Log: o.log})
	if err != nil {
		return nil, datadir.WithCopyHint(portTaken(err, "--cluster"))
	}
	p.node = n
	dir := ""
	if o.keep {
		dir = filepath.Join(o.config.Dir, "deployed")
	}
	p.deploys = admin.NewDeployments(telling{n, o.deployed}, o.load, dir, o.log)
	p.server = admin.New(admin.Options{Node: n, Deployments: p.deploys, Log: o.log, Insecure: o.config.InsecurePublic, Hosts: httpHosts(o.config), Backup: n.Backup})
	steps := []func() error{
		func() error { return portTaken(p.serve(ctx), "--kafka") },
		p.listen,
	}
	if o.config.Cluster.On() {
		slices.Reverse(steps) // it may have to wait long for others, and says for whom
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return nil, p.fail(err)
		}
	}
	return p, nil
}

// telling is a node that says what it runs.
type telling struct {
	admin.Node
	deployed func(*topologies.Topology) // may be nil
}

func (n telling) Deploy(ctx context.Context, t *topologies.Topology) (topologies.Plan, error) {
	plan, err := n.Node.Deploy(ctx, t)
	if err == nil && n.deployed != nil {
		n.deployed(t)
	}
	return plan, err
}

// checkBinds refuses addresses that others can reach and that nothing guards.
func checkBinds(c config.Node) error {
	var addrs [][2]string // flag, HOST:PORT
	if c.HTTP != "" {
		addrs = append(addrs, [2]string{"--http", c.HTTP})
	}
	kafka, err := c.Kafka.Listeners()
	if err != nil {
		return err
	}
	for _, l := range kafka {
		addrs = append(addrs, [2]string{"--kafka", l.Listen})
	}
	if c.Cluster.Listen != "" && !c.Cluster.Authenticated() {
		if err := admin.CheckBind("--cluster", c.Cluster.Listen, c.InsecurePublic); err != nil {
			return fmt.Errorf("%w; or have nodes prove who they are: --cluster-key, or --cluster-cert, --cluster-cert-key and --cluster-ca", err)
		}
	}
	for _, a := range addrs {
		if err := admin.CheckBind(a[0], a[1], c.InsecurePublic); err != nil {
			return err
		}
	}
	return nil
}

// serve waits until the node serves, and tells on the way what it waits for.
func (p *process) serve(ctx context.Context) error {
	served := make(chan error, 1)
	go func() { served <- p.node.Serve(ctx) }()
	tell := time.NewTicker(waitingTold)
	defer tell.Stop()
	for told := ""; ; {
		select {
		case err := <-served:
			if addr := p.node.KafkaAddr(); err == nil && addr != "" {
				p.server.Announce("kafka", addr)
			}
			if addr := p.node.ClusterAddr(); addr != "" {
				p.server.Announce("cluster", addr)
			}
			return err
		case <-tell.C:
			if why := p.node.Status().Waiting; why != "" && why != told {
				p.remark("waiting: %s", why)
				told = why
			}
		}
	}
}

// waitingTold is after how long a start says what it waits for, and how often it
// looks whether that has changed.
const waitingTold = 2 * time.Second

func (p *process) listen() error {
	if err := p.server.ListenUnix(p.o.config.Dir); err != nil {
		return err
	}
	if p.o.config.HTTP != "" {
		if _, err := p.server.ListenTCP(p.o.config.HTTP); err != nil {
			return portTaken(err, "--http")
		}
	}
	typ := p.o.monitoring["flume.monitoring.type"]
	if typ == "" {
		return nil
	}
	port, host := p.o.monitoring["flume.monitoring.port"], p.o.monitoring["flume.monitoring.host"]
	if port == "" {
		port = fmt.Sprint(admin.FlumePort)
	}
	if host == "" {
		host = "127.0.0.1"
	}
	addr := net.JoinHostPort(host, port)
	if err := admin.CheckBind("flume.monitoring", addr, true); err != nil {
		return &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	if admin.CheckBind("flume.monitoring", addr, false) != nil {
		p.remark("flume.monitoring on %s can be read from other machines, without a password", addr)
	}
	m, err := admin.ListenFlume(addr, typ, p.node.Status, p.o.log)
	if err != nil {
		return portTaken(err, "-Dflume.monitoring.port")
	}
	p.monitor = m
	p.server.Announce("flume", m.Addr.String())
	return nil
}

// portTaken adds to an error about a port in use what to do.
func portTaken(err error, flag string) error {
	if !errors.Is(err, syscall.EADDRINUSE) {
		return err
	}
	return &cli.ExitError{Code: cli.ExitFailed, Err: fmt.Errorf("%w; name another with %s, or 0 for any free one", err, flag)}
}

func (p *process) remark(format string, args ...any) {
	fmt.Fprintf(p.o.stderr, format+"\n", args...)
}

// ready tells people or scripts that everything runs.
func (p *process) ready() {
	addrs := p.server.Addresses()
	if p.o.readyJSON {
		line := map[string]string{"node": p.o.config.Name}
		for k, v := range addrs {
			line[k] = v
		}
		if id := p.node.ClusterID(); id != "" {
			line["clusterId"] = id
		}
		cli.WriteJSONLine(p.o.stdout, line)
	}
	var parts []string
	status := p.node.Status()
	for _, a := range status.Agents {
		a.Channels = slices.DeleteFunc(slices.Clone(a.Channels), func(c agent.ChannelStatus) bool { return c.State == agent.Stopped })
		parts = append(parts, fmt.Sprintf("%s (%d sources, %d channels, %d sinks)", a.Name, len(a.Sources), len(a.Channels), len(a.Sinks)))
	}
	what := "nothing is deployed yet"
	if len(parts) > 0 {
		what = "agent " + strings.Join(parts, ", ")
	}
	p.remark("ready in %d ms: %s", time.Since(p.started).Milliseconds(), what)
	for _, r := range status.Reasons() {
		if r.Blocks && strings.HasPrefix(r.Part, "agent/") {
			p.remark("but not working yet: %s: %s", r.Part, cli.FirstLine(r.Reason))
		}
	}
	if a := addrs["kafka"]; a != "" {
		p.remark("Kafka clients connect to %s", a)
	}
	for _, name := range []string{"http", "flume"} {
		if a := addrs[name]; a != "" {
			p.remark("%s on http://%s/", map[string]string{"http": "API and metrics", "flume": "Flume's counters"}[name], a)
		}
	}
	notifySystemd("READY=1")
}

// wait runs until a signal, and then stops: sources first, then what the sinks
// can still deliver. Another one later stops at once. After a Ctrl-C the exit code
// says so, as shells expect it; a service manager's SIGTERM ends well.
func (p *process) wait(ctx context.Context, signals <-chan os.Signal) error {
	if ctx.Err() != nil { // interrupted while starting
		return p.drain(signals, os.Interrupt, time.Now())
	}
	background, endBackground := context.WithCancel(context.WithoutCancel(ctx))
	defer endBackground()
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		if p.o.reload > 0 {
			p.deploys.Watch(background, p.o.reload)
		}
	}()
	s := <-signals
	for ; s == syscall.SIGHUP; s = <-signals {
		p.remark("reading the files again")
		p.deploys.ReloadAll(background)
	}
	p.remark("draining: sources stop, sinks deliver; %s; again to stop now", heldWords(p.node.Status()))
	told := time.Now()
	endBackground()
	for {
		select {
		case <-watched:
			return p.drain(signals, s, told)
		case again := <-signals: // while a reload goes on
			if insists(again, told) {
				now := make(chan os.Signal, 1)
				now <- again
				return p.drain(now, s, told)
			}
		}
	}
}

// sameStop is how long after a stop others are still the same one: timeout(1), for
// instance, tells a process, and then its group.
const sameStop = 500 * time.Millisecond

// insists says whether s asks a process that was told to stop to do so at once.
func insists(s os.Signal, told time.Time) bool {
	return s != syscall.SIGHUP && time.Since(told) >= sameStop
}

// nowMax is how long stopping at once may take to be orderly.
const nowMax = time.Second

// drain ends the process in order, as the signal why has told it.
func (p *process) drain(signals <-chan os.Signal, why os.Signal, told time.Time) error {
	notifySystemd("STOPPING=1")
	ctx, cancel := context.WithTimeout(context.Background(), p.o.config.Drain)
	defer cancel()
	drained := make(chan error, 1)
	go func() { drained <- p.stop(ctx) }()
	tell := time.NewTicker(time.Second)
	defer tell.Stop()
	var now <-chan time.Time
	for {
		select {
		case err := <-drained:
			p.stopped(told, ctx.Err())
			if now != nil || why == os.Interrupt {
				return errors.Join(&cli.ExitError{Code: cli.ExitInterrupted, Err: nil}, err)
			}
			return err
		case <-now:
			p.stopped(told, ctx.Err())
			return &cli.ExitError{Code: cli.ExitInterrupted, Err: nil}
		case <-tell.C:
			p.remark("draining: %s; again to stop now", heldWords(p.node.Status()))
		case s := <-signals:
			if now == nil && insists(s, told) {
				p.remark("stopping before everything is delivered; what durable channels hold stays on disk")
				cancel()
				now = time.After(nowMax)
			}
		}
	}
}

// stopped is the last line of a process; cut is why draining ended early.
func (p *process) stopped(told time.Time, cut error) {
	end := ""
	if errors.Is(cut, context.DeadlineExceeded) {
		end = fmt.Sprintf(", with events left after %s (--drain); what durable channels hold stays on disk", p.o.config.Drain)
	}
	p.remark("stopped after %d ms%s", time.Since(told).Milliseconds(), end)
}

// heldWords says what the channels still hold: "312 events held in c1".
func heldWords(st admin.Status) string {
	n := int64(0)
	var where []string
	for _, a := range st.Agents {
		for _, c := range a.Channels {
			if c.Size > 0 {
				n += c.Size
				where = append(where, c.Name)
			}
		}
	}
	if n == 0 {
		return "no events held"
	}
	return fmt.Sprintf("%s held in %s", cli.Plural(int(n), "event"), strings.Join(where, ", "))
}

// stop ends the node, and then what shows it: until the end the API says that
// it is stopping. Sinks deliver what they can until ctx ends.
func (p *process) stop(ctx context.Context) error {
	errs := []error{p.node.Stop(ctx)}
	soon, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	if p.monitor != nil {
		errs = append(errs, p.monitor.Close(soon))
	}
	return errors.Join(append(errs, p.server.Close(soon))...)
}

// fail stops what has been started because of err.
func (p *process) fail(err error) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if stopErr := p.stop(ctx); stopErr != nil {
		return fmt.Errorf("%w (and stopping: %v)", err, stopErr)
	}
	return err
}

// notifySystemd tells a service manager of type notify how the process does.
func notifySystemd(state string) {
	path := os.Getenv("NOTIFY_SOCKET")
	if path == "" {
		return
	}
	if path[0] == '@' {
		path = "\x00" + path[1:]
	}
	c, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		return
	}
	defer c.Close()
	io.WriteString(c, state)
}
