package main

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/flumeng"
	"github.com/sluicehq/sluice/cmd/sluice/internal/validate"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
)

// agentFlags are flume-ng's own, and a few of ours.
type agentFlags struct {
	name, confDir   string
	files, uris     []string
	properties      []string
	noReload        bool
	interval        int
	lenient, compat bool
	readyJSON       bool
	dryRun          bool
	node            *nodeFlags
}

func newAgent() *cobra.Command {
	f := &agentFlags{}
	cmd := &cobra.Command{
		Use:   "agent -n NAME -f FILE",
		Short: "Run one Flume agent from its unchanged configuration",
		Long: `Agent takes flume-ng's command line. Its data directory is where the configuration
already keeps state: in the first file channel's checkpointDir, else beside the TAILDIR
position file, else in ~/.flume/sluice/NAME. The first line it prints says which. An existing
store in any of these places is reused; if there are several, choose one with --data.

When the file changes, only the components that differ are restarted. An invalid file is
rejected with its errors, and the previous configuration keeps running.`,
		Example: `  sluice agent -n a1 -c conf -f flume.conf
  sluice agent -n a1 -f flume.conf -Dflume.monitoring.type=http -Dflume.monitoring.port=41414`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runAgent(cmd, f) },
	}
	l := cmd.Flags()
	l.StringVarP(&f.name, "name", "n", "", "the agent to run")
	l.StringArrayVarP(&f.files, "conf-file", "f", nil, "configuration file; of several, later ones override earlier ones")
	l.StringArrayVarP(&f.uris, "conf-uri", "u", nil, "configuration as file:/path; when given, -f is not read")
	l.StringVarP(&f.confDir, "conf", "c", "", "Flume's configuration directory; relative files and Hadoop's core-site.xml are looked for here too")
	for long, short := range map[string]string{"zkConnString": "z", "zkBasePath": "p", "conf-provider": "", "auth-provider": "a", "conf-user": "", "conf-password": ""} {
		l.StringP(long, short, "", "not supported")
		_ = l.MarkHidden(long)
	}
	cli.WithProperties(cmd, &f.properties)
	l.BoolVar(&f.noReload, "no-reload-conf", false, "do not reload the configuration when it changes")
	l.IntVarP(&f.interval, "poll-interval", "i", 30, "seconds between polls of the configuration, for file systems that do not report changes")
	l.BoolVar(&f.lenient, "lenient", false, "drop faulty components and run the rest, as Flume does")
	l.BoolVarP(&f.dryRun, "dryrun", "d", false, "print the topology and its problems, and exit")
	l.BoolVar(&f.readyJSON, "ready-json", false, "print one JSON line with the listeners' addresses on stdout when the node is ready")
	cli.WithCompat(cmd, &f.compat)
	f.node = withNodeFlags(cmd, map[string]string{"allow-exec": "true"}, "data", "http", "http-hosts",
		"http-tls", "http-admins", "http-readers", "http-trust-owner", "audit-log", "audit-log-size",
		"tls-cert", "tls-key", "tls-client-auth", "tls-ca",
		"kafka", "kafka-advertise", "auto-create-topics", "flush", "drain",
		"store-value-threshold", "store-min-free", "encryption-key-file", "memory-limit", "memory-budget", "validate-batches", "allow-chaos", "insecure-public", "log-level")
	l.StringArrayP("backup-directory", "b", nil, "ignored: the last good configuration keeps running anyway")
	cli.WithJVM(cmd)
	return cmd
}

// setUp does what flume-ng and the JVM do before Flume starts. It returns the system
// properties and the node's settings, both of which flume-env.sh may change.
func (f *agentFlags) setUp(cmd *cobra.Command) (properties map[string]string, cfg config.Node, err error) {
	notes := cmd.ErrOrStderr()
	if f.confDir != "" { // an hdfs sink looks there for Hadoop's core-site.xml
		if f.confDir, err = filepath.Abs(f.confDir); err != nil {
			return nil, cfg, err
		}
		if err := os.Setenv("FLUME_CONF_DIR", f.confDir); err != nil {
			return nil, cfg, err
		}
	}
	if cfg, err = f.node.read(); err != nil {
		return nil, cfg, err
	}
	whyNot := ""
	if !cfg.AllowExec {
		whyNot = "--allow-exec is false"
	}
	if err = flumeng.RunEnv(cmd.Context(), f.confDir, whyNot, notes); err == nil {
		err = flumeng.ApplyOpts(cmd.Flags(), flumeng.OptsFiles(f.confDir), notes)
	}
	if err != nil {
		return nil, cfg, &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	if properties, err = flumeng.SystemProperties(f.properties); err != nil {
		return nil, cfg, err
	}
	if err := flumeng.Apply(properties, notes); err != nil {
		return nil, cfg, err
	}
	if level := flumeng.LogLevel(properties); level != "" {
		f.node.standard["log-level"] = level
	}
	cfg, err = f.node.read()
	return properties, cfg, err
}

func runAgent(cmd *cobra.Command, f *agentFlags) error {
	properties, cfg, err := f.setUp(cmd)
	if err != nil {
		return err
	}
	for _, name := range []string{"zkConnString", "zkBasePath", "conf-provider", "auth-provider", "conf-user", "conf-password"} {
		if cmd.Flags().Changed(name) {
			return &cli.UsageError{Err: fmt.Errorf("--%s is not supported; write the configuration to a file and name it with -f", name)}
		}
	}
	if f.name == "" {
		return &cli.UsageError{Err: fmt.Errorf("no agent named; want -n NAME\n%s", cli.Hint(cmd))}
	}
	paths, err := f.paths()
	if err != nil {
		return err
	}
	if f.interval < 1 {
		return &cli.UsageError{Err: fmt.Errorf("-i %d: want at least 1 second", f.interval)}
	}
	if cmd.Flags().Changed("backup-directory") {
		fmt.Fprintln(cmd.ErrOrStderr(), "note: --backup-directory has no effect here")
	}
	def, err := deploy.ReadDefinition(deploy.Definition{Agent: f.name, Lenient: f.lenient, Compat: f.compat, Properties: properties}, paths...)
	if err != nil {
		return &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	java := cli.Java(cmd, properties)
	// In a dry run, config filters do not run their commands.
	t, faults := daemon.Load(def, daemon.LoadOptions{AllowExec: cfg.AllowExec && !f.dryRun, Inspect: cfg.AllowExec && f.dryRun, Java: java})
	if t == nil || len(t.Agents) == 0 || !(f.lenient || f.compat) && topologies.Failed(faults, f.name) {
		return &deploy.ConfigError{Faults: faults}
	}
	flumeng.WarnLocale(t, properties, cmd.ErrOrStderr())
	why, home := "--data", ""
	if cfg.Dir == "" {
		if home, err = os.UserHomeDir(); err != nil {
			return fmt.Errorf("no --data, and no home directory: %w", err)
		}
		if cfg.Dir, why, err = config.AgentDir(&t.Agents[0], home); err != nil {
			return &cli.ExitError{Code: cli.ExitConfig, Err: err}
		}
	}
	if cfg.Dir, err = filepath.Abs(cfg.Dir); err != nil {
		return err
	}
	if !f.node.given("node") {
		cfg.Name = f.name
	}
	cfg.Kafka.Always = needsOwnBroker(t)
	fmt.Fprintf(cmd.ErrOrStderr(), "store: %s (%s)\n", cfg.Dir, why)
	if f.dryRun {
		return dryRun(cmd.OutOrStdout(), t, validate.Result{File: strings.Join(paths, " "), Agents: []string{f.name}, Faults: faults, Def: def})
	}
	outliveReaders()
	o := daemon.Options{Config: cfg, Definitions: []deploy.Definition{def}, Properties: properties, Java: java, Ephemeral: true, PollInterval: -1}
	if !f.noReload {
		o.PollInterval = time.Duration(f.interval) * time.Second
	}
	if home != "" {
		log := cli.NewLogger(cmd.ErrOrStderr(), cfg.LogLevel)
		o.OnDeploy = func(t *topologies.Topology) { linkStore(t, f.name, home, cfg.Dir, log) }
	}
	return runDaemon(cmd, o, f.readyJSON)
}

// linkStore lets the next start find the store of the agent called name, though its
// configuration changes.
func linkStore(t *topologies.Topology, name, home, dir string, log *slog.Logger) {
	a, ok := t.Agent(name)
	if !ok {
		return
	}
	if err := config.LinkStore(a, home, dir); err != nil {
		log.Warn("cannot link to the data directory; pass --data if you remove the channel whose checkpointDir holds it", "store", dir, "err", err)
	}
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

// paths are the files to read, with -c as a second place to look.
func (f *agentFlags) paths() ([]string, error) {
	var paths []string
	for _, u := range f.uris {
		path, ok := strings.CutPrefix(u, "file:")
		if !ok {
			return nil, &cli.UsageError{Err: fmt.Errorf("-u %s: only file: URIs are read; fetch it to a file and name it with -f", u)}
		}
		paths = append(paths, "/"+strings.TrimLeft(path, "/"))
	}
	if len(paths) > 0 {
		return paths, nil
	}
	if len(f.files) == 0 {
		return nil, &cli.UsageError{Err: fmt.Errorf("no configuration named; want -f FILE")}
	}
	for _, p := range f.files {
		if _, err := os.Stat(p); os.IsNotExist(err) && f.confDir != "" && !filepath.IsAbs(p) {
			if inDir := filepath.Join(f.confDir, p); cli.FileText(inDir) != nil {
				p = inDir
			}
		}
		paths = append(paths, p)
	}
	return paths, nil
}
