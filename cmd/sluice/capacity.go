package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/capacity"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/cmd/sluice/internal/validate"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
)

func newCapacity() *cobra.Command {
	f := &capacity.Flags{Version: thisBuild().Version}
	cmd := &cobra.Command{
		Use:   "capacity FILE",
		Short: "Benchmark a topology on this machine and size it for a load",
		Long: `Benchmarks each source, channel and sink of FILE in isolation, then each path end to end. It
works in a temporary directory: sources get generated lines, and file sinks write there. If
FILE has topics, or with --kafka, it also benchmarks a partition, a broker, a producer and a
consumer.

For each path it prints:

  - the bottleneck (a stage, or the CPU that all stages share) and the end-to-end rate
  - the rates at 70 % and 90 % utilisation, where queueing makes latency 3.3 and 10 times
    the service time
  - the rules of thumb channel x sink / source and partitions x broker / producer, and why
    they mislead
  - the settings that limit a stage which is too slow for --rate, such as a small batch size
  - how many partitions, sinks and nodes are needed for --rate records per second`,
		Example: `  sluice capacity flume.conf
  sluice capacity --rate 50000 --size 1024 --replicas 3 orders.yaml -o json`,
		Args: cobra.ExactArgs(1),
	}
	form, def := cli.WithOutput(cmd), nodeflags.WithDefinition(cmd)
	l := cmd.Flags()
	l.Float64Var(&f.Seconds, "seconds", 1.5, "how many seconds to measure each stage")
	l.Float64Var(&f.Rate, "rate", 0, "records per second to size for (default: the rate limit in FILE, else 100000)")
	l.IntVar(&f.Size, "size", 0, "record size in bytes (default: from FILE, else 208)")
	l.IntVar(&f.Replicas, "replicas", 0, "replication factor of topics (default: from FILE, else 1)")
	l.BoolVar(&f.Kafka, "kafka", false, "measure topics even if FILE has none")
	l.StringVar(&f.Flush, "flush", "always", "fsync policy of the store, as for sluice serve --flush")
	l.StringVar(&f.Dir, "dir", "", "where to create the work directory (default: the system's temporary directory)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case !(f.Seconds > 0 && f.Seconds <= 600):
			return &cli.UsageError{Err: fmt.Errorf("--seconds %v: want more than 0, at most 600", f.Seconds)}
		case !(f.Rate >= 0 && f.Rate <= 1e12):
			return &cli.UsageError{Err: fmt.Errorf("--rate %v: want 0 to 1e12 records per second", f.Rate)}
		case f.Size != 0 && (f.Size < 8 || f.Size > capacity.SizeMax):
			return &cli.UsageError{Err: fmt.Errorf("--size %d: want 8 to %d bytes", f.Size, capacity.SizeMax)}
		case f.Replicas < 0 || f.Replicas > 1000:
			return &cli.UsageError{Err: fmt.Errorf("--replicas %d: want 1 to 1000", f.Replicas)}
		}
		d, err := def.Read(args...)
		if err != nil {
			return err
		}
		t, faults := validate.Loader(false, cli.Java(cmd, nil))(d)
		if t == nil || len(t.Agents)+len(t.Topics) == 0 || !(def.Lenient || def.Compat) && topologies.Failed(faults, d.Agent) {
			return &deploy.ConfigError{Faults: faults}
		}
		return capacity.Run(cmd, f, *form, t, args[0])
	}
	return cmd
}
