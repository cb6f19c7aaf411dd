package main

import (
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/linkcmd"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
)

func newImport() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "import",
		Short: "Take over Flume's file channels, or Kafka's logs and users",
		Example: `  sluice import flume-channel -n a1 -f flume.conf --dry-run
  sluice import kafka-logs /var/lib/kafka/data`,
	}
	cmd.AddCommand(append(linkcmd.ImportCommands(), newImportFlumeChannel())...)
	return cmd
}

func newImportFlumeChannel() *cobra.Command {
	f, o := &agentFlags{}, agent.ImportOptions{}
	cmd := &cobra.Command{
		Use:   "flume-channel -n NAME -f FILE",
		Short: "Copy the undelivered events of Flume's file channels into an agent's store",
		Long: `Reads the checkpointDir and dataDirs of each file and spillable memory channel of an agent,
and appends the events that Flume has not delivered to the channel of the same name, in order
and with their headers. It finds the store as "sluice agent" does, so give it the same flags.
Flume and sluice must be stopped. Flume's files are only read.

Each event is imported once: a run that was interrupted continues, and a repeated one adds
only what Flume has received since. If Flume's files are damaged, it names the file and the
offset, imports nothing of that channel, and exits with 74.`,
		Example: `  sluice import flume-channel -n a1 -f flume.conf --dry-run
  sluice import flume-channel -n a1 -c conf -f flume.conf`,
		Args: cobra.NoArgs,
	}
	form := cli.WithOutput(cmd)
	l := cmd.Flags()
	l.StringVar(&o.Channel, "channel", "", "import only this channel")
	l.BoolVar(&o.DryRun, "dry-run", false, "verify and count the events, and import nothing")
	l.BoolVar(&o.AcceptLoss, "accept-loss", false, "skip the damaged parts of Flume's files, and list them")
	f.addStoppedFlags(cmd)
	withLeaveBacklog(cmd, &f.leaveBacklog)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return runImport(cmd, f, o, *form) }
	return cmd
}

// addStoppedFlags adds the flags that find and open the store of a stopped agent.
func (f *agentFlags) addStoppedFlags(cmd *cobra.Command) {
	l := cmd.Flags()
	l.StringVarP(&f.name, "name", "n", "", "the agent")
	f.addLocationFlags(cmd)
	l.BoolVar(&f.lenient, "lenient", false, "drop faulty components, as Flume does")
	cli.WithCompat(cmd, &f.compat)
	f.node = withNodeFlags(cmd, map[string]string{"allow-exec": "true"}, "data", "disk", "store-min-free", "encryption-key-file", "allow-exec")
	cli.WithClasspath(cmd)
}

func runImport(cmd *cobra.Command, f *agentFlags, o agent.ImportOptions, form string) error {
	t, def, cfg, err := loadForImport(cmd, f)
	if err != nil {
		return err
	}
	if err := persistence.CheckMainDirectory(cfg.Dir); err != nil && cfg.Dir != "" {
		return err
	}
	f.dryRun, cfg.LogLevel = o.DryRun, "warn"
	store, err := f.findStore(cmd, cfg, def, t)
	if err != nil {
		return err
	}
	defer store.Release()
	_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "store: %s (%s)\n", terminal.Escape(store.Dir), terminal.Escape(store.Why))
	o.Dir, o.Store = store.Dir, persistence.Options{MinFree: cfg.MinFree, Log: cli.NewLogger(cmd.ErrOrStderr(), "warn")}
	if len(persistence.DisksOf(o.Dir)) > 0 { // an import adds and forgets no disk
		o.Store.Offline, o.Store.Disks, o.Store.MainDiskLogs = true, cfg.Disks, broker.MainDiskLogs()
	}
	if o.DryRun {
		o.Store.Offline, o.Store.KeepFormat = true, true
	}
	if o.Store.Keys, err = agent.StoreKeys(cfg.EncryptionKeyFile, &t.Agents[0]); err != nil {
		return &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	progress := stepProgress{w: cmd.ErrOrStderr()}
	o.Progress = progress.update
	results, err := agent.ImportFlume(cmd.Context(), &t.Agents[0], o)
	progress.end()
	if errors.Is(err, agent.ErrFlumeDamaged) {
		err = &cli.ExitError{Code: cli.ExitDisk, Err: err}
	}
	if len(results) == 0 {
		return err
	}
	if !o.DryRun {
		store.Record(&t.Agents[0])
	}
	if form == "json" {
		return errors.Join(err, cli.WriteJSON(cmd.OutOrStdout(), map[string]any{"store": o.Dir, "dryRun": o.DryRun, "channels": results}))
	}
	return errors.Join(err, writeImported(cmd.OutOrStdout(), results, o.DryRun))
}

// loadForImport reads the configuration as runAgent does.
func loadForImport(cmd *cobra.Command, f *agentFlags) (t *topologies.Topology, def deploy.Definition, cfg config.Node, err error) {
	properties, cfg, err := f.setUp(cmd)
	if err != nil {
		return nil, def, cfg, err
	}
	def, err = f.definition(cmd, properties, cfg)
	if err != nil {
		return nil, def, cfg, err
	}
	t, faults := daemon.Load(def, daemon.LoadOptions{AllowExec: cfg.AllowExec, Java: cli.Java(cmd, properties)})
	if t == nil || len(t.Agents) == 0 || !f.lenient && !f.compat && topologies.Failed(faults, f.name) {
		return nil, def, cfg, &deploy.ConfigError{Faults: faults}
	}
	return t, def, cfg, nil
}

// stepProgress shows one step after the other.
type stepProgress struct {
	w    io.Writer
	step string
	line *cli.ByteProgress
}

func (p *stepProgress) update(step string, done, total int64) {
	if step != p.step {
		p.end()
		p.step, p.line = step, cli.NewByteProgress(p.w, terminal.Escape(step))
	}
	if total >= 16<<20 { // less is over before anyone reads it
		p.line.Update(done, total)
	}
}

func (p *stepProgress) end() {
	if p.line != nil {
		p.line.End()
	}
}

func writeImported(w io.Writer, results []agent.ImportResult, dryRun bool) error {
	head, notes := "CHANNEL IMPORTED SIZE ALREADY-IMPORTED DAMAGED", ""
	if dryRun {
		head = "CHANNEL TO-IMPORT SIZE ALREADY-IMPORTED DAMAGED"
	}
	var rows [][]string
	for _, r := range results {
		rows = append(rows, []string{r.Channel, strconv.Itoa(r.Events), cli.BinarySize(r.Bytes), strconv.Itoa(r.Earlier), strconv.Itoa(r.Damaged)})
		for _, note := range r.Notes {
			notes += terminal.Escape(topologies.Redact(r.Channel+": "+note)) + "\n"
		}
	}
	if err := cli.Table(w, head, rows); err != nil {
		return err
	}
	_, err := io.WriteString(w, notes)
	return err
}
