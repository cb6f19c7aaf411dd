// Package chaoscmd is sluice chaos.
package chaoscmd

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/internal/chaos"
)

// Command returns sluice chaos.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "chaos",
		Short: "Inject faults into a running node or cluster",
		Long: `Chaos breaks a running node or cluster on purpose. It needs the admin role, and nodes that
were started with --allow-chaos. Any node takes the command for the whole cluster.

Every fault but corrupt-record heals by itself when its time (--for) is up. The command waits
until then, and Ctrl-C heals the fault early; with --detach it returns at once.`,
		Example: `  sluice chaos kill-node n2 --for 5s
  sluice chaos partition n1 --for 1m --detach`,
	}
	for _, k := range kindCommands() {
		cmd.AddCommand(k.command())
	}
	cmd.AddCommand(newStatus(), newHeal())
	return cmd
}

// kindCommand describes the subcommand of one kind of fault.
type kindCommand struct {
	kind        chaos.Kind
	args        string // its usage: PATH, [NODE...] or GROUP...
	short, long string
	examples    [2]string // arguments
	flags       func(*cobra.Command, *chaos.Fault)
}

const (
	pathArgs  = "PATH"
	nodeArgs  = "[NODE...]"
	groupArgs = "GROUP..."

	aboutPath = "\n\nPATH is a path from sluice actor tree, or a unique suffix of one. Without --node the fault\ngoes to every node that runs the actor."
	aboutNode = "\n\nNODE may be left out where there is only one."
	aboutLink = " Without NODE it acts on all nodes.\nConnections of Kafka clients are not affected."
)

func kindCommands() []kindCommand {
	return []kindCommand{{
		kind: chaos.KillActor, args: pathArgs, short: "Crash an actor and keep it down",
		long:     "Crashes an actor. Its supervisor restarts it when the fault ends." + aboutPath,
		examples: [2]string{"agent/a1/sink/k1", "c1 --for 5s"},
	}, {
		kind: chaos.PauseActor, args: pathArgs, short: "Stop an actor from processing its messages",
		long:     "Pauses an actor. Its messages wait until the fault ends." + aboutPath,
		examples: [2]string{"agent/a1/sink/k1", "k1 --node n2 --for 1m"},
	}, {
		kind: chaos.KillNode, args: nodeArgs, short: "Crash a node, and start it again later",
		long: `Crashes a node as kill -9 does: nothing is flushed, and memory channels are lost. When the
fault ends the node starts again by itself, with the same command line and process id.` + aboutNode,
		examples: [2]string{"--for 3s", "n1 n2 --for 30s"},
	}, {
		kind: chaos.PauseNode, args: nodeArgs, short: "Freeze a node's process",
		long:     "Freezes a node with SIGSTOP. Its connections stay open, and nothing answers on them." + aboutNode,
		examples: [2]string{"--for 3s", "n2 --for 30s --detach"},
	}, {
		kind: chaos.Partition, args: groupArgs, short: "Cut the network between groups of nodes",
		long: `Drops all messages between groups of nodes. A GROUP is node names joined by commas. A single
group is cut off from all other nodes; with more, a node in no group still reaches everybody.
Connections of Kafka clients are not affected.`,
		examples: [2]string{"n1 --for 30s", "n1,n2 n3 --one-way"},
		flags: func(cmd *cobra.Command, f *chaos.Fault) {
			cmd.Flags().BoolVar(&f.OneWay, "one-way", false, "drop only what the first group sends")
		},
	}, {
		kind: chaos.Delay, args: nodeArgs, short: "Delay the messages between nodes",
		long:     "Delays the messages that NODE receives from other nodes." + aboutLink,
		examples: [2]string{"--delay 50ms", "n2 --from n1 --delay 300ms --jitter 100ms"},
		flags: func(cmd *cobra.Command, f *chaos.Fault) {
			withFrom(cmd, f)
			withDuration(cmd, &f.Delay, "delay", chaos.DefaultDelay, chaos.MaxDelay, "time added to each message")
			withDuration(cmd, &f.Jitter, "jitter", 0, chaos.MaxDelay, "upper bound of a further random delay, which reorders messages")
		},
	}, {
		kind: chaos.Drop, args: nodeArgs, short: "Drop a share of the messages between nodes",
		long:     "Drops random messages that NODE receives from other nodes." + aboutLink,
		examples: [2]string{"--percent 5", "n2 --from n1 --percent 50 --for 1m"},
		flags: func(cmd *cobra.Command, f *chaos.Fault) {
			withFrom(cmd, f)
			cmd.Flags().Float64Var(&f.Percent, "percent", chaos.DefaultPercent, "share of the messages to drop, up to 100")
		},
	}, {
		kind: chaos.SlowDisk, args: nodeArgs, short: "Slow down a node's disk writes",
		long:     "Delays each write and fsync of the node's store." + aboutNode,
		examples: [2]string{"--delay 50ms", "n2 --delay 1s --for 1m"},
		flags: func(cmd *cobra.Command, f *chaos.Fault) {
			withDuration(cmd, &f.Delay, "delay", chaos.DefaultDelay, chaos.MaxDelay, "time added to each write and fsync")
			withDisk(cmd, f)
		},
	}, {
		kind: chaos.StallDisk, args: nodeArgs, short: "Make a node's disk writes hang",
		long: "Holds every write and fsync of the node's store until the fault ends. Reads go on.\n" +
			"With --disk, a stall of over 30 s takes that disk offline until the fault ends." + aboutNode,
		examples: [2]string{"--for 30s", "n2 --for 1m --detach"},
		flags:    withDisk,
	}, {
		kind: chaos.CorruptRecord, args: nodeArgs, short: "Flip a bit of a stored record",
		long: `Flips one bit on disk in the batch that holds a record. The node is not told: it finds the
damage when it next reads that batch. This cannot be undone, so it is refused unless another
node has an intact copy, or --accept-loss is given.

Without NODE it acts on the partition's leader.`,
		examples: [2]string{"--topic orders", "n2 --topic orders --partition 3 --offset 1500"},
		flags: func(cmd *cobra.Command, f *chaos.Fault) {
			f.Record = &chaos.Record{}
			cmd.Flags().StringVar(&f.Record.Topic, "topic", "", "the record's topic")
			cmd.Flags().Int32Var(&f.Record.Partition, "partition", 0, "the record's partition (default 0)")
			cmd.Flags().Func("offset", "the record's `offset` (default: the newest committed record)", func(text string) error {
				offset, err := strconv.ParseInt(text, 10, 64)
				if f.Record.Offset = &offset; err != nil {
					return errors.New("use a whole number")
				}
				return nil
			})
			cmd.Flags().BoolVar(&f.AcceptLoss, "accept-loss", false, "destroy the batch even if no other node has an intact copy")
		},
	}, {
		kind: chaos.FillDisk, args: nodeArgs, short: "Make a node's disk look full",
		long:     "Makes the node's store see a full disk. Nothing is written to the volume." + aboutNode,
		examples: [2]string{"--for 30s", "n2 --detach"},
	}, {
		kind: chaos.FailSink, args: pathArgs, short: "Make a sink's deliveries fail",
		long:     "Fails a sink's deliveries, as if its destination were down." + aboutPath,
		examples: [2]string{"k1 --for 30s", "agent/a1/sink/k1 --node n2 --percent 20"},
		flags: func(cmd *cobra.Command, f *chaos.Fault) {
			cmd.Flags().Float64Var(&f.Percent, "percent", 100, "share of the deliveries that fail")
		},
	}, {
		kind: chaos.ShiftClock, args: nodeArgs, short: "Shift a node's wall clock",
		long:     "Shifts the wall clock that the node sees. The machine's clock does not change." + aboutNode,
		examples: [2]string{"--offset 1h", "n2 --offset -30s --for 1m"},
		flags: func(cmd *cobra.Command, f *chaos.Fault) {
			withDuration(cmd, &f.Offset, "offset", 0, chaos.MaxOffset, "time added to the clock, which may be negative")
		},
	}}
}

func (k kindCommand) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: string(k.kind) + " " + k.args, Short: k.short, Long: k.long,
		Example: fmt.Sprintf("  sluice chaos %[1]s %[2]s\n  sluice chaos %[1]s %[3]s", k.kind, k.examples[0], k.examples[1]),
	}
	f := &chaos.Fault{Kind: k.kind}
	detach := new(bool)
	if !k.kind.Instant() {
		withDuration(cmd, &f.For, "for", chaos.DefaultFor, chaos.MaxFor, "how long the fault lasts")
		cmd.Flags().BoolVarP(detach, "detach", "d", false, "return at once; the fault still ends when its time is up")
	}
	if k.flags != nil {
		k.flags(cmd, f)
	}
	switch k.args {
	case pathArgs:
		cmd.Args = cobra.ExactArgs(1)
		cmd.Flags().StringSliceVar(&f.Nodes, "node", nil, "act only on these nodes")
	case groupArgs:
		cmd.Args = cobra.MinimumNArgs(1)
	}
	inject := withInjection(cmd, detach)
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		for _, arg := range args {
			switch k.args {
			case pathArgs:
				f.Actor = arg
			case nodeArgs:
				f.Nodes = append(f.Nodes, strings.Split(arg, ",")...)
			case groupArgs:
				f.Groups = append(f.Groups, strings.Split(arg, ","))
			}
		}
		return inject(*f)
	}
	return cmd
}

func withDuration(cmd *cobra.Command, d *chaos.Duration, name string, otherwise, most time.Duration, usage string) {
	cmd.Flags().DurationVar((*time.Duration)(d), name, otherwise, fmt.Sprintf("%s; at most %v", usage, chaos.Duration(most)))
}

func withDisk(cmd *cobra.Command, f *chaos.Fault) {
	cmd.Flags().StringVar(&f.Disk, "disk", "", "act only on the data disk in `DIR`")
}

func withFrom(cmd *cobra.Command, f *chaos.Fault) {
	cmd.Flags().StringSliceVar(&f.From, "from", nil, "act only on the messages of these nodes")
}
