package main

import (
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/datadir"
	"github.com/sluicehq/sluice/internal/pipeline/rewind"
	"github.com/sluicehq/sluice/runtime/config"
)

const rewindExamples = `  sluice source rewind r1 -n a1 -f flume.conf --to start --dry-run
  sluice source rewind r1 -n a1 --data /var/lib/sluice --to @-2h --only 'app*.log'`

func newSource() *cobra.Command {
	cmd := &cobra.Command{Use: "source", Short: "Make a source read its input again", Example: rewindExamples}
	cmd.AddCommand(newSourceRewind())
	return cmd
}

func newSourceRewind() *cobra.Command {
	f := &agentFlags{}
	cmd := &cobra.Command{
		Use:   "rewind SOURCE -n AGENT --to WHERE",
		Short: "Move a stopped source's positions back",
		Long: `Makes a taildir, spooldir, kafka, journald, sql or seq source read its input again at its
next start. Sinks deliver those events a second time. No position moves forward. WHERE is one of:

  start   the beginning of all that still exists
  @TIME   2026-11-22T10:00:00Z, 2026-11-22 (local time), -2h, or ms since the epoch;
          a file that has changed since then is read from its start
  N       a byte of a tailed file, a Kafka offset, a number of seq, or a position of sql

Stop the agent first, and give this command the same flags. For an agent that was deployed
to a node or an edge host, stop that, and give its --data in place of -f.`,
		Example: rewindExamples,
		Args:    cobra.ExactArgs(1),
	}
	form := cli.WithOutput(cmd)
	l := cmd.Flags()
	to := l.String("to", "", "new position: start, @TIME or N")
	only := l.StringArray("only", nil, "a file, a pattern such as '*.log', TOPIC or TOPIC/PARTITION; repeatable (default: all)")
	dryRun := l.Bool("dry-run", false, "show the positions and how much would be read again, and change nothing")
	l.String("server", "", "")
	_ = l.MarkHidden("server") // it is there to be refused with advice
	f.addStoppedFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		request, err := rewind.ParseRequest(*to, *only, time.Now())
		if l.Changed("server") {
			err = errors.New("--server: a running source cannot be rewound; stop its agent or node, and run this there with -f or --data")
		}
		if err != nil {
			return &cli.UsageError{Err: err}
		}
		request.DryRun = *dryRun
		stopped, err := f.findStopped(cmd)
		if err != nil {
			return err
		}
		return stopped.Rewind(cmd, *form, args[0], request)
	}
	return cmd
}

// findStopped finds the store of the agent that the flags name. It creates and claims none.
func (f *agentFlags) findStopped(cmd *cobra.Command) (datadir.Stopped, error) {
	if !slices.ContainsFunc([]string{"conf-file", "conf-uri", "zkConnString"}, cmd.Flags().Changed) {
		f.node.standard["allow-exec"] = "false" // as for all that is deployed
		properties, cfg, err := f.setUp(cmd)
		if err == nil && (cfg.Dir == "" || f.name == "") {
			err = &cli.UsageError{Err: errors.New("want -n AGENT, and its -f FILE or the --data of its node or edge host")}
		}
		return datadir.Stopped{Name: f.name, Node: cfg, Properties: properties}, err
	}
	t, def, cfg, err := loadForImport(cmd, f)
	if err != nil {
		return datadir.Stopped{}, err
	}
	if cfg.Dir == "" || config.IsImageData(f.node.origins) {
		f.dryRun = true
		f.leaveBacklog = true // a rewind delivers nothing
		cfg.LogLevel = "warn"
		store, err := f.findStore(cmd, cfg, def, t)
		if err != nil {
			return datadir.Stopped{}, err
		}
		defer store.Release()
		cfg.Dir = store.Dir
	}
	return datadir.Stopped{Name: f.name, Node: cfg, Agent: &t.Agents[0]}, nil
}
