package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/bench"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/e2e/gen"
)

func newBench() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure this machine",
		Example: `  sluice bench agent
  sluice bench produce --size 1024 --partitions 12`,
	}
	cmd.AddCommand(newBenchAgent(), newBenchProduce(), newBenchConsume())
	return cmd
}

func newBenchAgent() *cobra.Command {
	f := &bench.AgentFlags{}
	cmd := &cobra.Command{
		Use:   "agent",
		Short: "Measure agents: lines a second, CPU and memory of five workloads",
		Long: `Bench agent runs sluice agent as a process of its own on generated lines (mean 208 bytes) and
counts every line in its files afterwards:

  a  TAILDIR -> memory channel -> file_roll
  b  TAILDIR -> file channel, synced before it answers -> file_roll
  c  syslogtcp, 4 connections -> memory channel -> file_roll
  d  http, JSON, 4 connections, 100 events a request -> memory channel -> file_roll
  e  as a, with regex_filter (keeps half), timestamp and host, headers written too

The clock runs from the start of the process (a, b, e) or of the load (c, d) to the last write
of the complete output. CPU and memory are the agent's alone. Medians of the runs are shown.`,
		Example: `  sluice bench agent
  sluice bench agent --workload a,b --lines 5200000 --runs 5 -o json`,
		Args: cobra.NoArgs,
	}
	form := cli.WithOutput(cmd)
	l := cmd.Flags()
	l.StringSliceVar(&f.Workloads, "workload", []string{"a", "b", "c", "d", "e"}, "which to run")
	l.IntVar(&f.Lines, "lines", gen.Full, "lines of input")
	l.IntVar(&f.Runs, "runs", 3, "runs of each workload")
	l.StringVar(&f.Flush, "flush", "always", "flush policy of the agent's store")
	l.StringVar(&f.Dir, "dir", "", "directory to work in; one below the temporary directory unless given")
	l.BoolVar(&f.Keep, "keep", false, "keep the directory")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if f.Lines < 1 || f.Lines > 100_000_000 || f.Runs < 1 {
			return &cli.UsageError{Err: errors.New("want --lines from 1 to 100000000 and at least one run")}
		}
		for _, w := range f.Workloads {
			if _, ok := bench.Workloads[w]; !ok {
				return &cli.UsageError{Err: fmt.Errorf("--workload %s: want some of a, b, c, d, e", w)}
			}
		}
		return bench.Agent(cmd, f, *form)
	}
	return cmd
}

func newBenchProduce() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "produce",
		Short: "Measure how fast records are acknowledged",
		Long: `Writes records of random bytes to a topic and prints records and megabytes a second, and how
long acknowledgements took. A topic that is not there is made, and deleted afterwards unless --keep.
With --rate records go out evenly, each on its own (linger 0): that is the way to measure latency.`,
		Example: `  sluice bench produce --records 1000000 --size 1024 --partitions 12
  sluice bench produce --rate 10000 --records 60000 --partitions 1 -o json`,
		Args: cobra.NoArgs,
	}
	broker, form := kafkaclient.WithBroker(cmd).WithConfig(cmd, "config", "property"), cli.WithOutput(cmd)
	l := cmd.Flags()
	b := &bench.Producer{}
	l.StringVarP(&b.Topic, "topic", "t", "sluice-bench", "the topic")
	l.Int32VarP(&b.Partitions, "partitions", "p", 12, "partitions of a topic that is made")
	l.Int64Var(&b.Records, "records", 500_000, "how many records")
	l.IntVar(&b.Size, "size", 1024, "bytes of a value")
	l.Float64Var(&b.Rate, "rate", 0, "records a second; 0 is as fast as it goes")
	keep := l.Bool("keep", false, "keep a topic that was made, for sluice bench consume")
	acks := l.String("acks", "all", "all, 1 or 0")
	compression := l.String("compression", "none", "none, gzip, snappy, lz4 or zstd")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if b.Records < 1 || b.Size < 8 || b.Size > 8<<20 || b.Partitions < 1 {
			return &cli.UsageError{Err: errors.New("want --records and --partitions above 0 and --size from 8 to 8388608")}
		}
		return bench.Produce(cmd, broker, *form, b, *keep, *acks, *compression)
	}
	return cmd
}

func newBenchConsume() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "consume",
		Short: "Measure how fast a topic is read",
		Long:  `Reads a topic from its start to the end it has now, and prints records and megabytes a second.`,
		Example: `  sluice bench consume
  sluice bench consume --topic orders -o json`,
		Args: cobra.NoArgs,
	}
	broker, form := kafkaclient.WithBroker(cmd).WithConfig(cmd, "config", "property"), cli.WithOutput(cmd)
	topic := cmd.Flags().StringP("topic", "t", "sluice-bench", "the topic")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return bench.Consume(cmd, broker, *form, *topic)
	}
	return cmd
}
