package main

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cluster"
	"github.com/sluicehq/sluice/cmd/sluice/internal/datadir"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/runtime/admin"
)

func newCluster() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cluster",
		Short: "Inspect a cluster; add, drain and remove nodes; reassign partitions",
		Long:  `Inspects and changes a cluster. --server can name any node of it.`,
		Example: `  sluice cluster info
  sluice cluster drain n2 --server http://127.0.0.1:8485`,
	}
	cmd.AddCommand(newClusterInfo(), newClusterHealth(), newClusterInventory(), newClusterDrain(), newClusterRemove(), newClusterAdd(), newClusterMove(), newClusterBalance(), newClusterThrottle(), newClusterRecover(), newClusterUnfence())
	return cmd
}

func newClusterInfo() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "info",
		Short: "Show the nodes, their leaders and replicas, and ongoing reassignments",
		Example: `  sluice cluster info
  sluice cluster info --server /var/lib/sluice -o json`,
		Args: cobra.NoArgs,
	}
	form, client := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	cmd.RunE = nodeflags.Connected(client, func(c *admin.Client, _ []string) error {
		s, err := cluster.Status(cmd.Context(), c)
		if err != nil {
			return err
		}
		if *form == "json" {
			return cli.WriteJSON(cmd.OutOrStdout(), s)
		}
		if err := cluster.Write(cmd.OutOrStdout(), s); err != nil {
			return err
		}
		cluster.WriteBalance(cmd.Context(), cmd.OutOrStdout(), c)
		cluster.WriteFaults(cmd.Context(), cmd.OutOrStdout(), c)
		return nil
	})
	return cmd
}

func newClusterHealth() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check that all nodes are up, in sync and get their work done",
		Long: `Exits with 0 if every node is up, every partition has a leader, every replica is in sync, and no
node has a failing actor or stalled work. Otherwise it prints one line per problem and exits with 1.
It warns of drained nodes, and of sources and sinks that wait for an outside server.

With --wait it asks whether the next node of a rolling restart may stop. It then prints a paused
link, a slow bucket, a failing agent or stalled compaction, but waits for them only with --all.`,
		Example: `  sluice cluster health
  sluice cluster health --wait 60s`,
		Args: cobra.NoArgs,
	}
	form, client := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	wait := cmd.Flags().Duration("wait", 0, "how long to wait until all nodes are up and in sync")
	all := cmd.Flags().Bool("all", false, "with --wait: also wait for links, the tier and all other stalled work")
	cmd.RunE = nodeflags.Connected(client, func(c *admin.Client, _ []string) error {
		question := admin.ClusterStatus.Problems
		if *wait > 0 && !*all {
			question = admin.ClusterStatus.StopBlockers
		}
		return cluster.Health(cmd, c, *form, *wait, question)
	})
	return cmd
}

func newClusterInventory() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "inventory",
		Short: "List the state that backups, the tier and a standby carry",
		Long: `Shows the cluster's generations and its fence, and counts its topics, configs, group offsets, users,
ACLs, topologies and other items. With -o json it lists each item with a digest of its value, so
that you can compare a rehearsal or a standby with the original. Records are not included, nor are
schemas, which are records of _schemas. A standby lists its copies of topologies and hosts as
link-item, and gets the transactional ids when it takes over.

It shows no secret, but a digest can confirm a guess at a weak one. Only administrators may run it.`,
		Example: `  sluice cluster inventory
  sluice cluster inventory --server ./rehearsal -o json`,
		Args: cobra.NoArgs,
	}
	form, client := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	cmd.RunE = nodeflags.Connected(client, func(c *admin.Client, _ []string) error {
		inventory, err := c.Inventory(cmd.Context())
		if err != nil {
			return err
		}
		if *form == "json" {
			return cli.WriteJSON(cmd.OutOrStdout(), inventory)
		}
		return cluster.WriteInventory(cmd.OutOrStdout(), inventory)
	})
	return cmd
}

// withWait gives cmd the flag --wait.
func withWait(cmd *cobra.Command) *time.Duration {
	return cmd.Flags().Duration("wait", 10*time.Minute, "how long to wait for completion; the operation continues in the background afterwards (0: do not wait)")
}

// withThrottle gives cmd the flag --throttle.
func withThrottle(cmd *cobra.Command) *string {
	return cmd.Flags().String("throttle", "", "limit reassignments to this `RATE` for each node, such as 50MiB (a second), until they are done")
}

func newClusterThrottle() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "throttle RATE|off",
		Short: "Limit the rate at which reassignments copy records",
		Long: `Limits the bytes a second that each node sends to, and receives for, the replicas that
reassignments add. It applies at once, also to those under way and to the replacement of a
lost node, and stays until it is changed. Replicas that are in sync are never throttled.`,
		Example: `  sluice cluster throttle 50MiB
  sluice cluster throttle off`,
		Args: cobra.ExactArgs(1),
	}
	form, client := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	cmd.RunE = nodeflags.Connected(client, func(c *admin.Client, args []string) error {
		return cluster.Throttle(cmd, c, *form, args[0])
	})
	return cmd
}

func newClusterDrain() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Move leadership off a node before stopping it",
		Long: `Transfers leadership of the node's partitions to other nodes and assigns it no new ones. Its
replicas stay, as followers. Agents that keep no state on its disk move to other nodes.

The drain lasts through restarts, until --off ends it. But a drained node that has restarted is a
fallback: it works as usual for as long as another drain has nowhere else to go.`,
		Example: `  sluice cluster drain n2
  sluice cluster drain n2 --off`,
		Args: cobra.ExactArgs(1),
	}
	form, client := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	wait := withWait(cmd)
	off := cmd.Flags().Bool("off", false, "end the drain: the node can lead partitions again")
	cmd.RunE = nodeflags.Connected(client, func(c *admin.Client, args []string) error {
		return cluster.Drain(cmd, c, *form, args[0], *wait, *off)
	})
	return cmd
}

func newClusterAdd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add NODE",
		Short: "Wait for a new node to join, then rebalance onto it",
		Long: `Waits until NODE has joined, then moves replicas and leaders to it until the cluster is
balanced. A node joins when it is started with the cluster's --routes or --nats-url and
without --bootstrap. If it has not joined yet, this prints the command that starts it.`,
		Example: `  sluice cluster add n4
  sluice cluster add n4 --wait 1h --server http://10.0.0.1:8484`,
		Args: cobra.ExactArgs(1),
	}
	form, client := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	wait, throttle := withWait(cmd), withThrottle(cmd)
	cmd.RunE = nodeflags.Connected(client, func(c *admin.Client, args []string) error {
		return cluster.Add(cmd, c, args[0], cluster.BalanceFlags{Form: *form, Wait: *wait, Throttle: *throttle})
	})
	return cmd
}

func newClusterBalance() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "balance",
		Short: "Even out bytes, traffic, replicas and leaders across the nodes",
		Long: `Spreads each partition over racks. Then it evens out the bytes on each node, relative to its
capacity, the traffic of the last five minutes, the counts of replicas and leaders, and last the
disks of each node. It changes leaders where that is enough, and copies a few partitions at a time.

The cluster does the work, so Ctrl-C only ends the waiting. Run the command again to follow the
progress, or to change --throttle or --max-moves.`,
		Example: `  sluice cluster balance --plan
  sluice cluster balance --throttle 50MiB --wait 1h`,
		Args: cobra.NoArgs,
	}
	form, client := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	wait, throttle := withWait(cmd), withThrottle(cmd)
	plan := cmd.Flags().Bool("plan", false, "show the moves and each node before and after them, and change nothing")
	dry := cmd.Flags().Bool("dry-run", false, "as --plan, with only the reassignments on stdout")
	cancel := cmd.Flags().Bool("cancel", false, "end the running balance, and cancel its reassignments in progress")
	tolerance := withLimitedInt(cmd, "tolerance", admin.BalanceTolerancePercent, admin.BalanceTolerancePercentMax, "how far two nodes may differ, in `PERCENT` of the average")
	maxMoves := withLimitedInt(cmd, "max-moves", admin.BalanceMaxMoves, admin.BalanceMaxMovesMax, "how many partitions to copy at a time")
	cmd.MarkFlagsMutuallyExclusive("dry-run", "plan", "cancel", "throttle")
	cmd.RunE = nodeflags.Connected(client, func(c *admin.Client, _ []string) error {
		flags := cluster.BalanceFlags{Form: *form, Wait: *wait, Throttle: *throttle}
		if err := cmp.Or(tolerance(&flags.TolerancePercent), maxMoves(&flags.MaxMoves)); err != nil {
			return err
		}
		switch {
		case *cancel:
			return cluster.CancelBalance(cmd, c, flags)
		case *plan || *dry:
			return cluster.PlanBalance(cmd, c, flags, *dry)
		}
		return cluster.Balance(cmd, c, flags, "balanced")
	})
	return cmd
}

// withLimitedInt gives cmd a flag from 1 to most. read stores its value only if it was given.
func withLimitedInt(cmd *cobra.Command, name string, byDefault, most int, usage string) (read func(into *int) error) {
	value := cmd.Flags().Int(name, byDefault, fmt.Sprintf("%s: 1 to %d", usage, most))
	return func(into *int) error {
		if *value < 1 || *value > most {
			return &cli.UsageError{Err: fmt.Errorf("--%s %d: want 1 to %d", name, *value, most)}
		}
		if cmd.Flags().Changed(name) {
			*into = *value
		}
		return nil
	}
}

func newClusterMove() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "move TOPIC/PARTITION... --to NODE,NODE...",
		Short: "Reassign the replicas of partitions while they are in use",
		Long: `Reassigns partitions to the nodes in --to; the first is the preferred leader. New replicas
catch up before they vote, and old ones are removed once the new ones are in sync, so clients
keep running.

--to is the complete replica list: naming fewer nodes than a partition has now lowers its
replication factor, with a warning. --cancel cancels a reassignment in progress.`,
		Example: `  sluice cluster move orders/3 --to n1,n2,n4
  sluice cluster move orders/3 --cancel`,
		Args: cobra.MinimumNArgs(1),
	}
	form, client := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	wait, throttle := withWait(cmd), withThrottle(cmd)
	to := cmd.Flags().StringSlice("to", nil, "target nodes, by name or number; the first is the preferred leader")
	cancel := cmd.Flags().Bool("cancel", false, "cancel reassignments in progress")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if (len(*to) == 0) == !*cancel {
			return &cli.UsageError{Err: fmt.Errorf("want either --to NODE,... or --cancel")}
		}
		c, err := client()
		if err != nil {
			return err
		}
		return cluster.Throttled(cmd, c, *throttle, func() error { return cluster.Move(cmd, c, *form, args, *wait, *to, *cancel) })
	}
	return cmd
}

func newClusterRecover() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "recover DIR --lost NODE,NODE --accept-loss",
		Short: "Recover a cluster that has permanently lost its quorum",
		Long: `Use this only when the data directories of half or more of the nodes are permanently lost, so
that no leader can be elected. If a lost node can still be started, start it instead: that
loses no data.

  1. Stop the surviving nodes.
  2. Run this command on the data directory of each, with the same --lost.
  3. Start them again.
  4. Start replacements under the old names with empty data directories, or remove the lost
     nodes with sluice cluster remove NODE.

Each partition continues from the surviving replica with the longest log. Records that only
the lost nodes had are gone. So are topics that only they had; delete those. No offset is
assigned twice.

--as-is lets partitions that have lost all replicas continue from the tier or its backup. Also use
it when a node with a restored, repaired or copied data directory tells you to. That node then
stops waiting for nodes that may have joined since. A partition of which no node has a complete
copy continues with the records that remain.

Without --accept-loss it only shows what would be recovered.`,
		Example: `  sluice cluster recover /var/lib/sluice --lost n2,n3
  sluice cluster recover /var/lib/sluice --as-is --accept-loss`,
		Args: cobra.ExactArgs(1),
	}
	form := cli.WithOutput(cmd)
	datadir.WithKeyFile(cmd)
	datadir.WithDisks(cmd)
	lost := cmd.Flags().StringSlice("lost", nil, "nodes whose data directories are permanently lost")
	asIs := cmd.Flags().Bool("as-is", false, "accept a restored, repaired or copied data directory although it may lack newer data")
	accept := cmd.Flags().Bool("accept-loss", false, "recover, discarding the data that only the lost nodes had")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return datadir.RecoverCluster(cmd, *form, args[0], *lost, *asIs, *accept)
	}
	return cmd
}

func newClusterRemove() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove NODE",
		Short: "Move everything off a node and remove it from the cluster",
		Long: `Moves the node's replicas and agents to other nodes, then removes it from the cluster. This
also works for a dead node: its replicas are rebuilt from the others. --off cancels a removal
in progress.

A file channel exists only on its node, so an agent with one stops its sources and drains the
channel before it moves. --abandon skips that wait: the events stay on the node's disk and
are delivered only if the node is started again with that agent.

Dead letters and the events of undeployed agents also exist only on their node. Without
--abandon, the command refuses a node that has some, and fails if its agents leave some as
they stop.`,
		Example: `  sluice cluster remove n1
  sluice cluster remove n1 --wait 2h`,
		Args: cobra.ExactArgs(1),
	}
	form, client := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	wait, throttle := withWait(cmd), withThrottle(cmd)
	off := cmd.Flags().Bool("off", false, "cancel the removal")
	abandon := cmd.Flags().Bool("abandon", false, "leave dead letters and the events of file channels on the node's disk")
	cmd.RunE = nodeflags.Connected(client, func(c *admin.Client, args []string) error {
		return cluster.Throttled(cmd, c, *throttle, func() error { return cluster.Remove(cmd, c, *form, args[0], *wait, *off, *abandon) })
	})
	return cmd
}
