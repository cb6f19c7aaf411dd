package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/bench"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/load/gen"
)

func newBench() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Benchmark agents, producers and consumers",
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
		Short: "Measure an agent's throughput, CPU and memory on five workloads",
		Long: `Runs sluice agent as a child process on generated lines (208 bytes on average), then verifies
that every line reached the output. The workloads are:

  a  TAILDIR -> memory channel -> file_roll
  b  TAILDIR -> file channel (fsync before each acknowledgement) -> file_roll
  c  syslogtcp, 4 connections -> memory channel -> file_roll
  d  http, JSON, 4 connections, 100 events per request -> memory channel -> file_roll
  e  a, plus regex_filter (keeps half), timestamp and host interceptors; writes headers too

Time is measured from the start of the process (a, b, e) or of the load (c, d) to the last
write of the output. CPU and memory cover the agent only. Results are medians of the runs.`,
		Example: `  sluice bench agent
  sluice bench agent --workload a,b --lines 5200000 --runs 5 -o json`,
		Args: cobra.NoArgs,
	}
	form := cli.WithOutput(cmd)
	l := cmd.Flags()
	l.StringSliceVar(&f.Workloads, "workload", []string{"a", "b", "c", "d", "e"}, "workloads to run")
	l.IntVar(&f.Lines, "lines", gen.Full, "number of input lines")
	l.IntVar(&f.Runs, "runs", 3, "number of runs per workload")
	l.StringVar(&f.Flush, "flush", "always", "fsync policy of the agent's store, as for sluice agent --flush")
	l.StringVar(&f.Dir, "dir", "", "where to create the work directory (default: the system's temporary directory)")
	l.BoolVar(&f.Keep, "keep", false, "keep the work directory")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if f.Lines < 1 || f.Lines > 100_000_000 || f.Runs < 1 {
			return &cli.UsageError{Err: errors.New("--lines must be 1 to 100000000, and --runs at least 1")}
		}
		for _, w := range f.Workloads {
			if _, ok := bench.Workloads[w]; !ok {
				return &cli.UsageError{Err: fmt.Errorf("--workload %s: want one or more of a, b, c, d, e", w)}
			}
		}
		return bench.Agent(cmd, f, *form)
	}
	return cmd
}

func newBenchProduce() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "produce",
		Short: "Measure produce throughput and latency",
		Long: `Produces records of random bytes and prints records/s, MB/s and acknowledgement latency. If
the topic does not exist, it is created, and deleted afterwards unless --keep is given.

To measure latency, set --rate: records are then sent at a steady rate with linger.ms=0.`,
		Example: `  sluice bench produce --records 1000000 --size 1024 --partitions 12
  sluice bench produce --rate 10000 --records 60000 --partitions 1 -o json`,
		Args: cobra.NoArgs,
	}
	broker, form := kafkaclient.WithBroker(cmd).WithConfig(cmd, "config", "property"), cli.WithOutput(cmd)
	l := cmd.Flags()
	b := &bench.Producer{}
	l.StringVarP(&b.Topic, "topic", "t", "sluice-bench", "topic name")
	l.Int32VarP(&b.Partitions, "partitions", "p", 12, "number of partitions, if the topic is created")
	l.Int64Var(&b.Records, "records", 500_000, "number of records")
	l.IntVar(&b.Size, "size", 1024, "record value size in bytes")
	l.Float64Var(&b.Rate, "rate", 0, "records per second (default: unlimited)")
	keep := l.Bool("keep", false, "keep the created topic, for sluice bench consume")
	acks := l.String("acks", "all", "required acknowledgements: all, 1 or 0")
	compression := l.String("compression", "none", "compression codec: none, gzip, snappy, lz4 or zstd")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if b.Records < 1 || b.Size < 8 || b.Size > 8<<20 || b.Partitions < 1 {
			return &cli.UsageError{Err: errors.New("--records and --partitions must be at least 1, and --size 8 to 8388608")}
		}
		return bench.Produce(cmd, broker, *form, b, *keep, *acks, *compression)
	}
	return cmd
}

func newBenchConsume() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "consume",
		Short: "Measure consume throughput",
		Long: `Reads a topic from its start to its current end and prints records/s and MB/s. To fill the
default topic first, run sluice bench produce --keep.`,
		Example: `  sluice bench consume
  sluice bench consume --topic orders -o json`,
		Args: cobra.NoArgs,
	}
	broker, form := kafkaclient.WithBroker(cmd).WithConfig(cmd, "config", "property"), cli.WithOutput(cmd)
	topic := cmd.Flags().StringP("topic", "t", "sluice-bench", "topic name")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return bench.Consume(cmd, broker, *form, *topic)
	}
	return cmd
}
