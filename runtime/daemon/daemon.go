// Package daemon runs a complete node inside a Go program, as sluice serve does: the
// store, the broker, the agents, the admin API, watched topology files, and a graceful
// stop. See docs/pipelines/embedding.md.
//
// After an unclean stop the store is first opened in a child process, because some
// damage crashes Badger in a way that cannot be recovered from. The child is the
// program's own executable. It ends while this package is initialised, so it never
// runs main or any package that imports this one.
package daemon

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/adminserver"
	"github.com/sluicehq/sluice/runtime/internal/diagnostics"
	"github.com/sluicehq/sluice/runtime/internal/discovery"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/runtime/internal/ganglia"
	"github.com/sluicehq/sluice/runtime/internal/predecessor"
	"github.com/sluicehq/sluice/runtime/internal/registry/declared"
	"github.com/sluicehq/sluice/runtime/internal/shutdown"
	"github.com/sluicehq/sluice/runtime/node"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
)

// How long a failed start may drain, and how long API requests and other last steps may outlast the node.
const (
	abortTimeout = 5 * time.Second
	closeTimeout = 200 * time.Millisecond
)

// Daemon is a running node with its admin API and its deployments.
type Daemon struct {
	o       Options
	defs    []deploy.Definition
	load    deploy.Loader
	started time.Time
	out     progress

	node     *node.Node
	reporter adminserver.Reporter // the node's, with the daemon's warnings
	keys     *keyFollower         // nil without encryption
	deploys  *deploy.Deployments
	server   *adminserver.Server
	fleet    fleetRole
	monitor  *adminserver.FlumeMonitor // nil unless flume.monitoring.type needs a port
	ganglia  *ganglia.Reporter         // nil unless it is ganglia

	zooKeeper *discovery.Registration // nil without KAFKA_ZOOKEEPER_CONNECT

	// failed ends with the first fatal error as its cause.
	failed context.Context
	fail   context.CancelCauseFunc

	stopWatching context.CancelFunc
	watcherDone  <-chan struct{} // nil until the start is complete

	stopNotice predecessor.Notice
	stopOnce   sync.Once
	stopErr    error
	done       chan struct{}
}

// Start returns when the node listens and runs its topologies. It first waits for a process
// that has the data directory and is stopping, and in a cluster for a quorum.
// ctx bounds only the start; the caller must call Stop. An error in
// the options or in a topology matches [deploy.ErrBadConfig].
func Start(ctx context.Context, o Options) (*Daemon, error) {
	d, err := open(ctx, o, nil)
	if err != nil {
		return nil, err
	}
	if err := d.start(ctx); err != nil {
		return nil, d.abort(err)
	}
	d.ready()
	return d, nil
}

// Node returns the node, for its Kafka address and its actors. Stop it through the daemon.
func (d *Daemon) Node() *node.Node { return d.node }

// Deployments deploys, reloads and lists topologies, as the admin API does.
func (d *Daemon) Deployments() *deploy.Deployments { return d.deploys }

// Status returns what GET /api/v1/status does. Its Ready method answers as /readyz.
func (d *Daemon) Status() admin.Status {
	status := d.reporter.Status()
	status.Deployed, status.Addresses = d.deploys.List(), d.server.Addresses()
	return status
}

// Done is closed when the daemon has stopped: after Stop, or by itself after a fatal
// error such as a failed fsync. Stop then returns that error.
func (d *Daemon) Done() <-chan struct{} { return d.done }

// Stop lets the sinks empty the memory channels, and closes the listeners and the store, all by
// the deadline of ctx; see [node.Node.Stop]. Events in durable channels stay on disk. Later
// calls wait for the first and return its result. A configuration watcher or an edge host's link
// that hangs can add two seconds.
func (d *Daemon) Stop(ctx context.Context) error {
	d.stopOnce.Do(func() {
		defer close(d.done)
		d.announceStop(ctx)
		defer d.stopNotice.Withdraw()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(d.failed, cancel)()
		d.stopErr = task.Logged(d.o.Log, "shutdown").Try(func() error { return d.stop(ctx) })
		if cause := context.Cause(d.failed); cause != nil && !errors.Is(d.stopErr, cause) {
			d.stopErr = errors.Join(cause, d.stopErr)
		}
	})
	return d.stopErr
}

// stop closes the API last, so that it reports the drain until the end.
func (d *Daemon) stop(ctx context.Context) error {
	d.stopWatching()
	d.keys.stop()
	errs := []error{d.stopNode(ctx)}
	d.deploys.Close()
	soon, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	writers := soon // bounds the steps that may write to the data directory
	if !shutdown.Exits(ctx) {
		writers, cancel = context.WithTimeout(context.Background(), shutdown.MinBudget)
		defer cancel()
	}
	defer shutdown.Start(d.o.Log, "leave the fleet", d.fleet.leave).Wait(writers)
	defer shutdown.Start(d.o.Log, "leave ZooKeeper", d.zooKeeper.Close).Wait(soon)
	if d.watcherDone != nil {
		defer shutdown.Start(d.o.Log, "stop watching the configuration", func() { <-d.watcherDone }).Wait(writers)
	}
	if d.monitor != nil {
		errs = append(errs, d.monitor.Close(soon))
	}
	return errors.Join(append(errs, d.server.Close(soon))...)
}

// open checks the options and opens the store. Nothing listens for clients yet.
// restart asks the caller to stop the daemon and open it again; it is nil if the caller cannot.
func open(ctx context.Context, o Options, restart func()) (_ *Daemon, err error) {
	debug := &diagnostics.Node{Settings: diagnostics.Describe(o.Version, o.Origins, o.Config.Kafka.Configs)}
	d := &Daemon{o: o.withDefaults(&debug.Log), started: time.Now(), stopWatching: func() {}, done: make(chan struct{})}
	d.out = progress{d.o.Progress, d.o.Log}
	if err := d.configure(); err != nil {
		return nil, badConfig{err}
	}
	defer func() {
		if err != nil {
			d.zooKeeper.Close()
		}
	}()
	if err := d.awaitPredecessor(ctx); err != nil {
		return nil, err
	}
	if err := checkDisks(d.o.Config); err != nil {
		return nil, err
	}
	if err := d.findBrokers(ctx, restart != nil); err != nil {
		return nil, badConfig{d.o.Config.ServerProperties.Locate(err, "zookeeper.connect")}
	}
	if d.o.Standalone {
		d.o.Config.Memory = limitMemory(d.o.Config.Memory, d.o.Config.Cluster.On())
	}
	d.announce()
	keys, err := d.keysFor(d.defs)
	if err != nil {
		return nil, badConfig{err}
	}
	c := d.o.Config
	if err := durable.MakeDir(c.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("--data: %w", err)
	}
	d.failed, d.fail = context.WithCancelCause(context.Background())
	options := node.Options{Config: c, Version: d.o.Version, Log: d.o.Log, Keys: keys, OnDisconnect: d.disconnectHosts}
	if !d.o.Standalone { // the node's default exits
		options.Fatal = d.fatal
	}
	options.Config.InsecurePublic = c.InsecurePublic || len(exposures(c)) > 0 // for its health and metrics
	if d.fleet.edge != nil {
		options.Topics, options.Account = d.fleet.edge.Topics, d.fleet.edge.Ledger.Account
	}
	if err := d.openNode(ctx, options); err != nil {
		return nil, portTaken(err, "--cluster")
	}
	if d.zooKeeper != nil {
		d.zooKeeper.Keep(d.fatal, restart)
	}
	d.allowNodeFaults()
	dir := ""
	if !d.o.Ephemeral {
		dir = filepath.Join(c.Dir, "deployed")
	}
	d.deploys = deploy.NewDeployments(observedNode{d.node.Agents, d.o.BeforeDeploy, d.deployed}, d.load, dir, d.o.Log)
	d.keys = d.followKeys()
	d.deploys.EncryptWith(d.node.Store.Cipher())
	d.deploys.AuditTo(d.node.Security.Access.Audit)
	if !d.o.Ephemeral {
		d.fleet.service = fleet.New(d.node.FleetNode(), d.deploys)
	}
	d.reporter = keyedNode{d.node.Reporter, d.keys, d.fleet}
	d.server = d.newAdminServer(debug)
	return d, nil
}

func (d *Daemon) newAdminServer(debug *diagnostics.Node) *adminserver.Server {
	n, c := d.node, d.o.Config
	registry, decoder := n.Kafka.Schemas()
	return adminserver.New(adminserver.Options{
		Reporter: d.reporter, Actors: n.Actors, Cluster: n.ClusterAdmin, Broker: n.Cluster.Broker, Peers: n.Kafka.Peers, Chaos: n.Chaos,
		Deployments: d.deploys, Agent: n.Agents.Agent, Taps: n.Agents.Taps, DeadLetters: n.Agents.DeadLetters,
		Kafka: n.Kafka.LocalClients(), Metadata: n.Cluster.Metadata, Schemas: adminserver.Schemas{Registry: registry, Decoder: decoder},
		Tier: n.Kafka.Tiering, Links: n.Links, Balancer: n.Balancer, Fleet: d.fleet.service, EdgeHost: d.o.Join,
		Access: n.Security.Access, Authorizer: n.Security.Authorizer, Insecure: c.InsecurePublic, Hosts: httpHosts(c), AllowChaos: c.AllowChaos,
		Log: d.o.Log, Diagnostics: debug, Backup: n.Backup, ServerProperties: c.ServerProperties,
		PartitionMetrics: c.PartitionMetrics, JMXExporterMetrics: c.JMXExporterMetrics,
	})
}

// configure finds the mistakes that need no store, before anything is created.
func (d *Daemon) configure() (err error) {
	c := &d.o.Config
	if c.Dir == "" {
		return errors.New("no data directory: set Options.Config.Dir")
	}
	if c.Dir, err = filepath.Abs(c.Dir); err != nil {
		return err
	}
	d.settleIDZero()
	d.keepFormerName()
	d.keepDefaultID()
	if err := checkDataDirectory(*c); err != nil {
		return err
	}
	if err := checkBinds(*c); err != nil {
		return c.ServerProperties.Locate(err, "listeners")
	}
	if err := checkSecurityIsUsed(*c); err != nil {
		return err
	}
	if err := node.Check(*c); err != nil {
		return c.ServerProperties.Locate(err, "listeners")
	}
	set, err := newKindSet(d.o.Kinds)
	if err != nil {
		return err
	}
	l := loader{allowExec: c.AllowExec, kinds: set, java: javaclass.NewFinder(d.o.Java)}
	if d.fleet, l.policy, err = newFleetRole(d.o); err != nil {
		return err
	}
	d.load = l.load
	d.defs, err = d.o.definitions()
	return err
}

func (d *Daemon) fatal(err error) {
	d.o.Log.Error("fatal error, stopping the node; acknowledged data is on disk", "err", err)
	d.fail(err)
}

// start opens the listeners and deploys the topologies.
func (d *Daemon) start(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(d.failed, cancel)()
	first, second := d.serveKafka, d.serveAPI
	if d.o.Config.Cluster.On() {
		first, second = second, first // the API reports which nodes this one waits for
	}
	for _, step := range []func(context.Context) error{first, second, d.deployAll, d.startFleet} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return context.Cause(d.failed)
}

// deployAll deploys the definitions, then what was deployed over the API before.
func (d *Daemon) deployAll(ctx context.Context) error {
	for _, def := range d.defs {
		_, faults, err := d.deploys.Deploy(declared.AtStartup(ctx), def, deploy.FromFiles)
		if err != nil {
			return err
		}
		d.out.faults(faults, def)
	}
	if !d.o.Ephemeral {
		if err := d.deploys.Restore(ctx); err != nil {
			d.out.warn("some stored topologies did not start: %v", err)
		}
	}
	return nil
}

// ready completes a start: it watches the files and for a fatal error, and announces the node.
func (d *Daemon) ready() {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	d.stopWatching, d.watcherDone = cancel, done
	owner := task.Logged(d.o.Log, "configuration watcher")
	task.Go(owner, func() {
		defer close(done)
		var reporting sync.WaitGroup
		defer reporting.Wait()
		reporting.Go(func() {
			task.Retry(ctx.Done(), task.Logged(d.o.Log, "Ganglia reporter"), func() { d.reportToGanglia(ctx) })
		})
		if d.o.PollInterval > 0 {
			task.Retry(ctx.Done(), owner, func() { d.deploys.Watch(ctx, d.o.PollInterval) })
		}
	})
	context.AfterFunc(d.failed, task.Guard(task.Logged(d.o.Log, "shutdown"), func() { _ = d.Stop(d.failed) })) // the owner's Stop returns the error
	if d.o.OnReady != nil {
		d.o.OnReady(d)
	}
	d.out.ready(d.Status(), d.node.Kafka.AdvertisedAddr(), d.o.Config.HTTPAccess.TLS, time.Since(d.started))
	d.sayStarted()
}

// abort undoes a start that failed with err.
func (d *Daemon) abort(err error) error {
	ctx, cancel := context.WithTimeout(context.Background(), abortTimeout)
	defer cancel()
	switch stopErr := d.Stop(ctx); {
	case d.failed.Err() != nil:
		return stopErr // err is only a consequence
	case stopErr != nil:
		return fmt.Errorf("%w (and stopping: %v)", err, stopErr)
	}
	return err
}

func (d *Daemon) deployed(t *topologies.Topology) {
	d.keys.noteDeployment()
	if d.o.OnDeploy != nil {
		d.o.OnDeploy(t)
	}
}

// observedNode asks before deployments, and reports successful ones.
type observedNode struct {
	deploy.Node
	before   func(*topologies.Topology) error // may be nil
	onDeploy func(*topologies.Topology)
}

func (n observedNode) Deploy(ctx context.Context, t *topologies.Topology) (topologies.Plan, error) {
	if n.before != nil {
		if err := n.before(t); err != nil {
			return topologies.Plan{}, err
		}
	}
	plan, err := n.Node.Deploy(ctx, t)
	if err == nil {
		n.onDeploy(t)
	}
	return plan, err
}
