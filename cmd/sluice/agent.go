package main

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/flumeng"
	"github.com/sluicehq/sluice/cmd/sluice/internal/remoteconf"
	"github.com/sluicehq/sluice/cmd/sluice/internal/validate"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
)

// agentFlags are flume-ng's own, and a few of ours.
type agentFlags struct {
	name            string
	script          flumeng.Script
	conf            remoteconf.Location
	backupDir       string
	noReload        bool
	interval        int
	lenient, compat bool
	readyJSON       bool
	dryRun          bool
	leaveBacklog    bool
	node            *nodeFlags
	join            joinFlags
}

func newAgent() *cobra.Command {
	f := &agentFlags{}
	cmd := &cobra.Command{
		Use:   "agent -n NAME -f FILE",
		Short: "Run one Flume agent from its unchanged configuration",
		Long: `Agent takes flume-ng's command line, in all its spellings, and runs flume-env.sh in the directory
of -c unless --allow-exec=false. The configuration is in files, at URIs or in ZooKeeper.

It takes the store in its dataDirs or checkpointDir, else the one last used with its name and
file, or with its sources and sinks. A new one lies in dataDirs, else beside checkpointDir or the
TAILDIR position file, else in ~/.flume/sluice. It prints which, also with --dryrun, and names the
choices if it cannot tell. --data overrides all this, and is remembered. The agent does not start
if that leaves undelivered events in a store that it had before.

When the configuration changes, only the components that differ are restarted. An invalid one is
rejected with its errors, and the previous configuration keeps running.

With --join and without -n it is an edge agent, which runs what a cluster deploys to its labels.
Then --allow-exec is off by default, and the data directory is ~/.sluice/edge. With both, it runs
its own configuration and the cluster only watches.`,
		Example: `  sluice agent -n a1 -c conf -f flume.conf
  sluice agent -n a1 -f flume.conf -Dflume.monitoring.type=http -Dflume.monitoring.port=41414`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runAgent(cmd, f) },
	}
	l := cmd.Flags()
	l.StringVarP(&f.name, "name", "n", "", "the agent to run")
	f.addLocationFlags(cmd)
	f.join.add(cmd)
	withLeaveBacklog(cmd, &f.leaveBacklog)
	l.StringVarP(&f.backupDir, "backup-directory", "b", "", "keep a copy of a configuration from ZooKeeper or HTTP here, to start with while the server is down")
	l.String("conf-provider", "", "Flume's configuration provider class; ignored with a warning")
	l.StringP("auth-provider", "a", "", "Flume's authorization provider class; not supported")
	l.BoolVar(&f.noReload, "no-reload-conf", false, "do not reload the configuration when it changes")
	l.IntVarP(&f.interval, "poll-interval", "i", 30, "seconds between polls of the configuration; for an http or https URI the default is 300")
	l.BoolVar(&f.lenient, "lenient", false, "drop faulty components and run the rest, as Flume does")
	l.BoolVarP(&f.dryRun, "dryrun", "d", false, "print the topology and its problems, and exit")
	l.BoolVar(&f.readyJSON, "ready-json", false, "print one JSON line with the listeners' addresses on stdout when the node is ready")
	cli.WithCompat(cmd, &f.compat)
	f.node = withNodeFlags(cmd, map[string]string{"allow-exec": "true"}, "data", "http", "http-hosts",
		"http-tls", "http-admins", "http-readers", "http-trust-owner", "audit-log", "audit-log-size",
		"tls-cert", "tls-key", "tls-client-auth", "tls-ca", "tls-crl",
		"kafka", "kafka-advertise", "auto-create-topics", "flush", "drain",
		"schema-registry", "schema-registry-ca",
		"store-value-threshold", "store-min-free", "encryption-key-file", "memory-limit", "memory-budget", "validate-batches", "zero-copy-fetch", "scrub-interval", "scrub-rate", "allow-exec", "allow-chaos", "insecure-public", "log-level")
	cli.WithJVM(cmd)
	return cmd
}

// addLocationFlags declares the flags that say where the configuration is.
func (f *agentFlags) addLocationFlags(cmd *cobra.Command) {
	l := cmd.Flags()
	l.StringArrayVarP(&f.conf.Files, "conf-file", "f", nil, "configuration file, also looked for in -c; of several, later ones override earlier ones")
	l.StringArrayVarP(&f.conf.URIs, "conf-uri", "u", nil, "configuration as an http:, https:, file: or classpath: URI; when given, -f is not read")
	f.conf.AddFlags(l)
	f.script.AddFlags(cmd)
}

// setUp does what flume-ng and the JVM do before Flume starts. It returns the system
// properties and the node's settings, both of which flume-env.sh may change.
func (f *agentFlags) setUp(cmd *cobra.Command) (properties map[string]string, cfg config.Node, err error) {
	if cfg, err = f.node.read(); err != nil {
		return nil, cfg, err
	}
	if properties, err = f.script.Run(cmd, cfg.AllowExec); err != nil {
		return nil, cfg, err
	}
	flumeng.ApplyOpts(cmd.Flags(), flumeng.OptsFiles(f.script.ConfDir), cmd.ErrOrStderr())
	if level := flumeng.LogLevel(properties); level != "" {
		f.node.standard["log-level"] = level
	}
	cfg, err = f.node.read()
	f.openLog(cmd, properties, cfg)
	return properties, cfg, err
}

// httpPollSeconds is Flume's interval for a configuration from a web server.
const httpPollSeconds = 300

// definition reads the configuration from where the flags say it is.
func (f *agentFlags) definition(cmd *cobra.Command, properties map[string]string, cfg config.Node) (def deploy.Definition, err error) {
	l := cmd.Flags()
	switch {
	case f.name == "":
		err = fmt.Errorf("no agent named; want -n NAME\n%s", cli.Hint(cmd))
	case f.interval < 0:
		err = fmt.Errorf("-i %d: want at least 1 second", f.interval)
	case l.Changed("auth-provider"):
		err = errors.New("--auth-provider: sluice runs no authorization class; use --conf-user and --conf-password")
	}
	if err != nil {
		return def, &cli.UsageError{Err: err}
	}
	if l.Changed("conf-provider") {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: --conf-provider is ignored: sluice runs no provider class, and reads -z, -u or -f")
	}
	if f.interval == 0 || !l.Changed("poll-interval") {
		if f.interval = 30; f.conf.UsesHTTP() {
			f.interval = httpPollSeconds
		}
	}
	f.conf.ConfDir, f.conf.Log = f.script.ConfDir, cli.NewLogger(cmd.ErrOrStderr(), cfg.LogLevel)
	if f.backupDir != "" {
		f.conf.Backup = &remoteconf.Backup{Dir: f.backupDir, Agent: f.name, KeyFile: cfg.EncryptionKeyFile}
	}
	def, err = f.conf.Read(cmd.Context(), deploy.Definition{Agent: f.name, Lenient: f.lenient, Compat: f.compat, Properties: properties})
	if err == nil && def.Remote == nil && f.backupDir != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "note: --backup-directory has no effect on local files")
	}
	return def, err
}

func runAgent(cmd *cobra.Command, f *agentFlags) error {
	join, err := f.join.read(cmd)
	if err != nil {
		return &cli.UsageError{Err: err}
	}
	if join != nil && !join.Local {
		return runEdgeAgent(cmd, f, join)
	}
	properties, cfg, err := f.setUp(cmd)
	if err != nil {
		return err
	}
	f.conf.Wait = !f.dryRun && !f.noReload
	def, err := f.definition(cmd, properties, cfg)
	if err != nil {
		return err
	}
	java := cli.Java(cmd, properties)
	// In a dry run, config filters do not run their commands.
	t, faults := daemon.Load(def, daemon.LoadOptions{AllowExec: cfg.AllowExec && !f.dryRun, Inspect: cfg.AllowExec && f.dryRun, Java: java})
	if t == nil || len(t.Agents) == 0 || !(f.lenient || f.compat) && topologies.Failed(faults, f.name) {
		return &deploy.ConfigError{Faults: faults}
	}
	flumeng.WarnLocale(t, properties, cmd.ErrOrStderr())
	store, err := f.findStore(cmd, cfg, def, t)
	if err != nil {
		return err
	}
	defer store.Release()
	cfg.Dir = store.Dir
	if !f.node.given("node") {
		cfg.Name = f.name
	}
	cfg.Kafka.Always = needsOwnBroker(t, join != nil)
	fmt.Fprintf(cmd.ErrOrStderr(), "store: %s (%s)\n", cfg.Dir, store.Why)
	if f.dryRun {
		return dryRun(cmd.OutOrStdout(), t, validate.Result{File: strings.Join(def.Paths, " "), Agents: []string{f.name}, Faults: faults, Def: def})
	}
	outliveReaders()
	o := daemon.Options{Config: cfg, Origins: f.node.origins, Definitions: []deploy.Definition{def}, Properties: properties, Java: java, Ephemeral: true, PollInterval: -1, Join: join}
	o.OptionalMonitoring = f.script.MonitoringFromEnvironment(properties) // several agents may share one flume-env.sh
	if !f.noReload {
		o.PollInterval = time.Duration(f.interval) * time.Second
	}
	o.BeforeDeploy = func(t *topologies.Topology) error {
		if a, ok := t.Agent(f.name); ok {
			return store.CheckReload(a)
		}
		return nil
	}
	o.OnDeploy = func(t *topologies.Topology) {
		if a, ok := t.Agent(f.name); ok {
			store.Record(a)
		}
	}
	defer store.Stopped()
	return store.Explain(runDaemon(cmd, o, f.readyJSON))
}

// dryRun says what would run: what flows where, and all that there is to say
// about it.
func dryRun(w io.Writer, t *topologies.Topology, v validate.Result) error {
	if err := topologies.Draw(w, t, "ascii"); err != nil {
		return err
	}
	fmt.Fprintln(w)
	if err := validate.Write(w, "table", []validate.Result{v}); err != nil {
		return err
	}
	if errors, _, _ := cli.CountFaults(v.Faults); errors > 0 {
		return &cli.ExitError{Code: cli.ExitConfig, Err: nil}
	}
	return nil
}
