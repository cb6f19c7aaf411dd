package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/admin"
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
		s, err := clusterStatus(cmd.Context(), c)
		if err != nil {
			return err
		}
		if *form == "json" {
			return cli.WriteJSON(cmd.OutOrStdout(), s)
		}
		return writeCluster(cmd.OutOrStdout(), s)
	}
	return cmd
}

func writeCluster(w io.Writer, s admin.ClusterStatus) error {
	controller := "nobody"
	rows := [][]string{}
	for _, n := range s.Nodes {
		state := n.State
		switch {
		case n.Leaving:
			state += ", leaving"
		case !n.Reached && n.State == "alive":
			state = "not reached"
		}
		if n.Number == s.Controller {
			controller = n.Name
		}
		rows = append(rows, []string{n.Name, fmt.Sprint(n.Number), state, cli.OrDash(n.Kafka), cli.OrDash(n.Rack), fmt.Sprint(n.Leaders), fmt.Sprint(n.Replicas), fmt.Sprint(n.Agents)})
	}
	fmt.Fprintf(w, "cluster %s   controller %s   %s, %s   asked %s\n\n", s.ID, controller, cli.Plural(s.Topics, "topic"), cli.Plural(s.Partitions, "partition"), s.Asked)
	if err := cli.Table(w, "NODE NUMBER STATE KAFKA RACK LEADERS REPLICAS AGENTS", rows); err != nil {
		return err
	}
	if len(s.Moves) > 0 {
		fmt.Fprintf(w, "\n%s on the way:\n", cli.Plural(len(s.Moves), "partition"))
		rows = nil
		for _, m := range s.Moves {
			rows = append(rows, []string{m.String(), nodeList(m.From), nodeList(m.To)})
		}
		if err := cli.Table(w, "PARTITION FROM TO", rows); err != nil {
			return err
		}
	}
	for _, n := range s.Nodes {
		if n.Leaving && len(n.Pinned) > 0 {
			fmt.Fprintf(w, "\n%s leaves when these have delivered what they hold there: %s\n", n.Name, pinnedList(n.Pinned))
		}
	}
	for _, p := range s.Problems() {
		fmt.Fprintf(w, "\n%s\n", p)
	}
	return nil
}

func nodeList(nodes []int32) string {
	var words []string
	for _, n := range nodes {
		words = append(words, fmt.Sprint(n))
	}
	return cli.OrDash(strings.Join(words, ","))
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
		ctx, cancel := context.WithTimeout(cmd.Context(), *wait)
		defer cancel()
		s, err := clusterStatus(cmd.Context(), c)
		if *wait > 0 {
			// What it was last is the answer, also when the time is over.
			werr := c.AwaitCluster(ctx, func(now admin.ClusterStatus) bool {
				s, err = now, nil
				return len(now.Problems()) == 0
			})
			if s.ID == "" && cli.ExitCode(err) != cli.ExitUnreachable {
				err = werr
			}
		}
		if err != nil {
			return err
		}
		problems := s.Problems()
		if *form == "json" {
			if problems == nil {
				problems = []string{}
			}
			err = cli.WriteJSON(cmd.OutOrStdout(), map[string]any{"healthy": len(problems) == 0, "problems": problems, "nodes": len(s.Nodes)})
		} else if len(problems) == 0 {
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "healthy: %s, %s, every replica in sync\n", cli.Plural(len(s.Nodes), "node"), cli.Plural(s.Partitions, "partition"))
		} else {
			for _, p := range problems {
				fmt.Fprintln(cmd.OutOrStdout(), p)
			}
		}
		if err == nil && len(problems) > 0 {
			return &cli.ExitError{Code: cli.ExitFailed, Err: nil}
		}
		return err
	}
	return cmd
}

// withWait gives cmd the flag --wait.
func withWait(cmd *cobra.Command) *time.Duration {
	return cmd.Flags().Duration("wait", 10*time.Minute, "how long to wait until it is done; 0: do not wait, it goes on by itself")
}

// awaitMoves waits until left says that nothing is left, and shows how far it is.
// What is not done when the time is over goes on by itself.
func awaitMoves(cmd *cobra.Command, c *admin.Client, wait time.Duration, what string, left func(admin.ClusterStatus) (left int, done bool)) error {
	if wait == 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s: on the way; sluice cluster info shows how far\n", what)
		return nil
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), wait)
	defer cancel()
	p := cli.NewPace(cmd.ErrOrStderr(), what)
	defer p.End()
	err := c.AwaitCluster(ctx, func(s admin.ClusterStatus) bool {
		n, done := left(s)
		p.Is(n)
		return done
	})
	if err != nil && ctx.Err() != nil && cmd.Context().Err() == nil {
		return fmt.Errorf("%s: %s left after %s; it goes on by itself, and sluice cluster info shows how far", what, cli.Plural(p.Left, "partition"), wait)
	}
	return err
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
		if err := c.Drain(cmd.Context(), admin.DrainNode{Node: args[0], Off: *off}); err != nil {
			return err
		}
		o := cli.Outcomes(cmd, *form)
		if *off {
			o.Did(map[string]any{"node": args[0], "draining": false}, "node %s takes part again", args[0])
			return o.End()
		}
		sole, err := currentSoleReplicas(cmd.Context(), c, args[0])
		if err != nil {
			return err
		}
		err = awaitMoves(cmd, c, *wait, "drain "+args[0], func(s admin.ClusterStatus) (int, bool) {
			n, _ := s.Named(args[0])
			return n.Leaders, n.State == "draining" && n.Leaders <= len(sole)
		})
		if err != nil || *wait == 0 {
			return err
		}
		if len(sole) > 0 {
			return soleReplicasError(args[0], sole)
		}
		o.Did(map[string]any{"node": args[0], "draining": true}, "node %s leads nothing any more and gets nothing new", args[0])
		return o.End()
	}
	return cmd
}

func nodeNames(s admin.ClusterStatus) string {
	var names []string
	for _, n := range s.Nodes {
		names = append(names, n.Name)
	}
	return cli.OrDash(strings.Join(names, ", "))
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
		s, err := clusterStatus(cmd.Context(), c)
		if err != nil {
			return err
		}
		if _, there := s.Named(args[0]); !there {
			fmt.Fprintf(cmd.ErrOrStderr(), "node %s has not joined yet; on its machine, with the --routes and the key of the others:\n"+
				"  sluice serve --node %s --data DIR --cluster HOST:PORT --routes nats://HOST:PORT\n", args[0], args[0])
		}
		if *wait == 0 {
			return &cli.UsageError{Err: fmt.Errorf("--wait 0: add waits for the node to join")}
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), *wait)
		defer cancel()
		if err := c.AwaitCluster(ctx, func(s admin.ClusterStatus) bool {
			n, there := s.Named(args[0])
			return there && n.State == "alive"
		}); err != nil {
			if ctx.Err() != nil && cmd.Context().Err() == nil {
				err = fmt.Errorf("node %s has not joined within %s", args[0], *wait)
			}
			return err
		}
		return balance(cmd, c, *form, *wait, false, fmt.Sprintf("node %s has joined", args[0]))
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
		return balance(cmd, c, *form, *wait, *dry, "balanced")
	}
	return cmd
}

func balance(cmd *cobra.Command, c *admin.Client, form string, wait time.Duration, dry bool, done string) error {
	moves, err := c.Balance(cmd.Context(), dry)
	if err != nil {
		return err
	}
	if dry {
		if form == "json" {
			return cli.WriteJSON(cmd.OutOrStdout(), moves)
		}
		rows := [][]string{}
		for _, m := range moves {
			rows = append(rows, []string{m.String(), nodeList(m.From), nodeList(m.To)})
		}
		return cli.Table(cmd.OutOrStdout(), "PARTITION FROM TO", rows)
	}
	err = awaitMoves(cmd, c, wait, "balance", func(s admin.ClusterStatus) (int, bool) { return len(s.Moves), len(s.Moves) == 0 })
	if err != nil || wait == 0 {
		return err
	}
	o := cli.Outcomes(cmd, form)
	o.Did(map[string]any{"moved": len(moves)}, "%s: %s moved", done, cli.Plural(len(moves), "partition"))
	return o.End()
}
