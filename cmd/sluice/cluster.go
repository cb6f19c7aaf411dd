package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cluster"
	"github.com/sluicehq/sluice/cmd/sluice/internal/datadir"
)

func newCluster() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cluster",
		Short: "Look at the nodes of a cluster, and move what is on them",
		Long: `Cluster shows the nodes of a cluster and moves what is on them. Every node can be asked, also
about others.`,
		Example: `  sluice cluster info
  sluice cluster drain n2 --server http://127.0.0.1:8485`,
	}
	cmd.AddCommand(newClusterInfo(), newClusterHealth(), newClusterDrain(), newClusterRemove(), newClusterAdd(), newClusterMove(), newClusterBalance(), newClusterRecover())
	return cmd
}

func newClusterInfo() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "info",
		Short: "Show the nodes, what is on them, and what is moving",
		Example: `  sluice cluster info
  sluice cluster info --server /var/lib/sluice -o json`,
		Args: cobra.NoArgs,
	}
	form, client := cli.WithOutput(cmd), cli.WithServer(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := client()
		if err != nil {
			return err
		}
		s, err := cluster.Status(cmd.Context(), c)
		if err != nil {
			return err
		}
		if *form == "json" {
			return cli.WriteJSON(cmd.OutOrStdout(), s)
		}
		return cluster.Write(cmd.OutOrStdout(), s)
	}
	return cmd
}

func newClusterHealth() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Say whether every node is there and every replica in sync",
		Long: `Health asks any node about all of them. Exit code 0 when every node is there, every partition
has a leader and every replica is in sync; 1 when not, with each reason on a line.`,
		Example: `  sluice cluster health
  sluice cluster health --wait 60s`,
		Args: cobra.NoArgs,
	}
	form, client := cli.WithOutput(cmd), cli.WithServer(cmd)
	wait := cmd.Flags().Duration("wait", 0, "how long to wait for the cluster to be whole")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := client()
		if err != nil {
			return err
		}
		return cluster.Health(cmd, c, *form, *wait)
	}
	return cmd
}

// withWait gives cmd the flag --wait.
func withWait(cmd *cobra.Command) *time.Duration {
	return cmd.Flags().Duration("wait", 10*time.Minute, "how long to wait until it is done; 0: do not wait, it goes on by itself")
}

func newClusterDrain() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Have a node hand over what it leads, so that it can be stopped unnoticed",
		Long: `Drain has a node hand over the partitions that it leads and take no new ones; its replicas stay
and follow. Agents that are not tied to its disk go to other nodes. --off takes it back.`,
		Example: `  sluice cluster drain n2
  sluice cluster drain n2 --off`,
		Args: cobra.ExactArgs(1),
	}
	form, client := cli.WithOutput(cmd), cli.WithServer(cmd)
	wait := withWait(cmd)
	off := cmd.Flags().Bool("off", false, "the node takes part again")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := client()
		if err != nil {
			return err
		}
		return cluster.Drain(cmd, c, *form, args[0], *wait, *off)
	}
	return cmd
}

func newClusterAdd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add NODE",
		Short: "Wait for a new node to join, and give it its share",
		Long: `Add waits until a node has joined, and then moves replicas and leaderships to it until everything is
spread evenly. A node joins by itself when it is started with --routes to the others, or their
--nats-url, and without --bootstrap; add says with which command.`,
		Example: `  sluice cluster add n4
  sluice cluster add n4 --wait 1h --server http://10.0.0.1:8484`,
		Args: cobra.ExactArgs(1),
	}
	form, client := cli.WithOutput(cmd), cli.WithServer(cmd)
	wait := withWait(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := client()
		if err != nil {
			return err
		}
		return cluster.Add(cmd, c, *form, args[0], *wait)
	}
	return cmd
}

func newClusterBalance() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "balance",
		Short: "Spread replicas and leaderships evenly over the nodes",
		Example: `  sluice cluster balance --dry-run
  sluice cluster balance --wait 1h`,
		Args: cobra.NoArgs,
	}
	form, client := cli.WithOutput(cmd), cli.WithServer(cmd)
	wait := withWait(cmd)
	dry := cmd.Flags().Bool("dry-run", false, "only say what would move")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := client()
		if err != nil {
			return err
		}
		return cluster.Balance(cmd, c, *form, *wait, *dry, "balanced")
	}
	return cmd
}

func newClusterMove() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "move TOPIC/PARTITION... --to NODE,NODE...",
		Short: "Put the replicas of partitions on other nodes, while they are in use",
		Long: `Move puts the replicas of partitions on the nodes named, the one that shall lead first. A new
replica is filled before it counts, and an old one goes when the new ones are in sync: clients notice
nothing. --to names all replicas: fewer nodes than a partition has now lower its replica count, with a
warning. --cancel takes back what is on the way.`,
		Example: `  sluice cluster move orders/3 --to n1,n2,n4
  sluice cluster move orders/3 --cancel`,
		Args: cobra.MinimumNArgs(1),
	}
	form, client := cli.WithOutput(cmd), cli.WithServer(cmd)
	wait := withWait(cmd)
	to := cmd.Flags().StringSlice("to", nil, "the nodes, by name or number; the first shall lead")
	cancel := cmd.Flags().Bool("cancel", false, "take back moves that are under way")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if (len(*to) == 0) == !*cancel {
			return &cli.UsageError{Err: fmt.Errorf("want either --to with the nodes, or --cancel")}
		}
		c, err := client()
		if err != nil {
			return err
		}
		return cluster.Move(cmd, c, *form, args, *wait, *to, *cancel)
	}
	return cmd
}

func newClusterRecover() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "recover DIR --lost NODE,NODE --accept-loss",
		Short: "Go on when the directories of most nodes are gone for good",
		Long: `Recover is for a cluster that can elect no leaders any more: the directories of half of its nodes or
more are gone, and will not come back. While one of them may, start that node instead: nothing is lost
then.

Stop the nodes that are left, run this on the directory of each, with the same --lost, and start them
again. What most nodes had agreed on goes on with the copies that are left, of several with the one
that ends last. Records that only the lost nodes had are gone, and so are topics that only they had:
delete these. No offset is given out twice. Then bring new nodes in under the old names, with empty
directories, or remove the lost ones: sluice cluster remove NODE.

Without --accept-loss it says what would go on, and changes nothing.`,
		Example: `  sluice cluster recover /var/lib/sluice --lost n2,n3
  sluice cluster recover /var/lib/sluice --lost n2,n3 --accept-loss`,
		Args: cobra.ExactArgs(1),
	}
	form := cli.WithOutput(cmd)
	lost := cmd.Flags().StringSlice("lost", nil, "nodes whose directories will never come back")
	accept := cmd.Flags().Bool("accept-loss", false, "what only they had may be gone")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return datadir.RecoverCluster(cmd, *form, args[0], *lost, *accept)
	}
	return cmd
}

func newClusterRemove() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove NODE",
		Short: "Move everything off a node, and then forget it",
		Long: `Remove moves the replicas and agents of a node to the others, and then forgets the node: it can be
stopped for good. A node that is dead is removed in the same way: its replicas are made anew from the
others. --off takes the removal back while it goes on.

What an agent has in a file channel is on this node alone. So the agent takes nothing new, delivers
what it holds, and only then goes elsewhere. --abandon does not wait for that: the events stay on the
disk of the node, and are delivered if it is ever started again with that agent.`,
		Example: `  sluice cluster remove n1
  sluice cluster remove n1 --wait 2h`,
		Args: cobra.ExactArgs(1),
	}
	form, client := cli.WithOutput(cmd), cli.WithServer(cmd)
	wait := withWait(cmd)
	off := cmd.Flags().Bool("off", false, "the node stays after all")
	abandon := cmd.Flags().Bool("abandon", false, "leave behind what agents hold on the disk of the node")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := client()
		if err != nil {
			return err
		}
		return cluster.Remove(cmd, c, *form, args[0], *wait, *off, *abandon)
	}
	return cmd
}
