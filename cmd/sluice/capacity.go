package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/capacity"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/topologies"
)

func newCapacity() *cobra.Command {
	f := &capacity.Flags{Version: version}
	cmd := &cobra.Command{
		Use:   "capacity FILE",
		Short: "Measure each stage of a file on this machine, and say how much of what a load needs",
		Long: `Capacity runs every source, channel and sink of FILE on its own between cheap neighbours, then
the whole path, in a temporary directory: sources read generated lines, or are sent them on
loopback, and sinks write there. Where
FILE has topics, or with --kafka, it measures a partition, a broker, a producer and a consumer too.

It prints what the slowest stage of each path allows (the cores count as one, by what the records cost on
all stages) and what was measured of the whole, the room
that queueing needs (at 70 and 90 % of that rate a record is under way 3.3 and 10 times its service
time), the formulas channel x sink / source and partitions x broker / producer with what is
wrong with them, and how many partitions, sinks and nodes carry --rate records a second.`,
		Example: `  sluice capacity flume.conf
  sluice capacity --rate 50000 --size 1024 --replicas 3 orders.yaml -o json`,
		Args: cobra.ExactArgs(1),
	}
	form, def := cli.WithOutput(cmd), cli.WithDefinition(cmd)
	l := cmd.Flags()
	l.Float64Var(&f.Seconds, "seconds", 1.5, "how long each stage is measured")
	l.Float64Var(&f.Rate, "rate", 0, "records a second to plan for; 0: what FILE limits itself to, else 100000")
	l.IntVar(&f.Size, "size", 0, "bytes of a record; 0: what FILE says, else 208")
	l.IntVar(&f.Replicas, "replicas", 0, "copies of each record in a topic; 0: what FILE says, else 1")
	l.BoolVar(&f.Kafka, "kafka", false, "measure topics even if FILE has none")
	l.StringVar(&f.Flush, "flush", "always", "flush policy of the store")
	l.StringVar(&f.Dir, "dir", "", "directory to work in; one below the temporary directory unless given")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case !(f.Seconds > 0 && f.Seconds <= 600):
			return &cli.UsageError{Err: fmt.Errorf("--seconds %v: want more than 0, at most 600", f.Seconds)}
		case !(f.Rate >= 0 && f.Rate <= 1e12):
			return &cli.UsageError{Err: fmt.Errorf("--rate %v: want records a second, from 0 on", f.Rate)}
		case f.Size != 0 && (f.Size < 8 || f.Size > capacity.SizeMax):
			return &cli.UsageError{Err: fmt.Errorf("--size %d: want 8 to %d bytes", f.Size, capacity.SizeMax)}
		case f.Replicas < 0 || f.Replicas > 1000:
			return &cli.UsageError{Err: fmt.Errorf("--replicas %d: want 1 to 1000", f.Replicas)}
		}
		d, err := def.Read(args...)
		if err != nil {
			return err
		}
		t, faults := loader(false)(d)
		if t == nil || len(t.Agents)+len(t.Topics) == 0 || !(def.Lenient || def.Compat) && topologies.Failed(faults, d.Agent) {
			return &admin.ConfigError{Faults: faults}
		}
		return capacity.Run(cmd, f, *form, t, args[0])
	}
	return cmd
}
