package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/demo"
)

func newDemo() *cobra.Command {
	f := &demo.Flags{Version: thisBuild().Version}
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run an end-to-end demo on this machine, with no setup",
		Long: `Runs a complete pipeline in a temporary directory. A load generator writes a log file, an
agent from an ordinary flume.conf tails it through a file channel into a topic with six
partitions, and a group of three Kafka consumers reads the topic.

Press k to kill a source, channel, sink or partition and watch it restart, and q to quit. At
the end the demo checks that every line is in the topic exactly once. Open the console,
whose URL it prints, to watch.

With --nodes 3 the topic has three replicas on three separate processes, and k kills a whole
node with kill -9. With --hosts 5, five edge agents join, and every other kill hits one of them.`,
		Example: `  sluice demo
  sluice demo --nodes 3 --seconds 30 --kill-every 8`,
		Args: cobra.NoArgs,
	}
	form := cli.WithOutput(cmd)
	l := cmd.Flags()
	l.IntVar(&f.Nodes, "nodes", 1, "number of nodes, 1 to 9; with more than one, each is a process and k kills a node")
	l.IntVar(&f.Hosts, "hosts", 0, "number of edge hosts, up to 50: processes that join, get a topology in stages, and tail a part of the load")
	l.Float64Var(&f.Seconds, "seconds", 0, "stop after this many seconds (default: run until q or Ctrl-C)")
	l.Float64Var(&f.KillEvery, "kill-every", 0, "kill a component or node every this many seconds (default: only on k)")
	l.IntVar(&f.Rate, "rate", 1000, "log lines to write per second")
	l.BoolVar(&f.Keep, "keep", false, "keep the work directory even if the demo succeeds")
	l.StringVar(&f.HTTP, "http", "127.0.0.1:0", "listen address of the console, HTTP API and metrics; empty disables them")
	l.StringVar(&f.Kafka, "kafka", "127.0.0.1:0", "listen address for Kafka clients; port 0 picks a free port")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		switch {
		case f.Nodes < 1 || f.Nodes > 9:
			return &cli.UsageError{Err: fmt.Errorf("--nodes %d: want 1 to 9", f.Nodes)}
		case f.Nodes > 1 && cmd.Flags().Changed("kafka"):
			return &cli.UsageError{Err: errors.New("--kafka needs --nodes 1; with more nodes, each picks a free port and prints it")}
		case f.Hosts < 0 || f.Hosts > 50:
			return &cli.UsageError{Err: fmt.Errorf("--hosts %d: want 0 to 50", f.Hosts)}
		case f.Rate < 1 || f.Rate > 1_000_000:
			return &cli.UsageError{Err: fmt.Errorf("--rate %d: want 1 to 1000000 lines per second", f.Rate)}
		case f.Seconds < 0 || f.KillEvery < 0:
			return &cli.UsageError{Err: errors.New("--seconds and --kill-every must not be negative")}
		}
		outliveReaders()
		return demo.Run(cmd, f, *form)
	}
	return cmd
}
