// Package kubernetes is sluice kubernetes: what the Helm chart's init containers, hooks
// and rollout controller need beyond the other commands.
package kubernetes

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cluster"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/cmd/sluice/internal/terminal"
	"github.com/sluicehq/sluice/cmd/sluice/internal/users"
	"github.com/sluicehq/sluice/runtime/admin"
)

// balanceWait is as long as the chart lets a hook run.
const balanceWait = 24 * time.Hour

// Command returns sluice kubernetes.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "kubernetes",
		Short: "Steps that the Helm chart runs in its pods",
		Example: `  sluice kubernetes drain sluice --replicas 3
  sluice kubernetes settle sluice --replicas 4`,
	}
	cmd.AddCommand(newPrepare(), newTrust(), newSecrets(), newPreflight(), newDrain(), newRollout(), newSettle(), newUsers(), newToken())
	return cmd
}

// withAPI returns the RunE of a command that needs the Kubernetes API.
func withAPI(run func(cmd *cobra.Command, a *api, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		a, err := inCluster()
		if err != nil {
			return err
		}
		return run(cmd, a, args)
	}
}

func newPrepare() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "prepare DIR",
		Short: "Write the settings, certificate and initial users of a StatefulSet's pod",
		Long: `Writes sluice.yaml into DIR, and with --ca and --users also node.pem and initial-users.
The node has the pod's name, and its broker id is the pod's ordinal plus 1.`,
		Example: `  sluice kubernetes prepare /run/sluice --pod sluice-0 --internal sluice-0.sluice-nodes:9092
  sluice kubernetes prepare /run/sluice --pod s-3 --internal s-3.nodes:9092 --ca /ca --users /users`,
		Args: cobra.ExactArgs(1),
	}
	var p pod
	flags := cmd.Flags()
	flags.StringVar(&p.name, "pod", "", "the pod's name")
	flags.IntVar(&p.bootstrapNodes, "bootstrap-nodes", 3, "how many pods start a new cluster")
	flags.StringVar(&p.internal, "internal", "", "HOST:PORT that the listener internal advertises")
	flags.StringVar(&p.external, "external", "", "HOST:PORT that the listener external advertises")
	flags.BoolVar(&p.portPerPod, "port-per-pod", false, "add the pod's ordinal to the port of --external")
	flags.StringVar(&p.caDir, "ca", "", "directory with the ca.crt and ca.key that sign the node's certificate")
	flags.StringSliceVar(&p.hosts, "hosts", nil, "names for the certificate, besides the advertised ones")
	flags.StringVar(&p.usersDir, "users", "", "directory with a password file for each initial user")
	flags.StringVar(&p.tls.dir, "tls", "", "directory with your own tls.crt; see sluice kubernetes trust")
	flags.StringVar(&p.tls.service, "service", "", "the Service's host name, which --tls needs for the listener internal")
	node := flags.String("kubernetes-node", "", "the Kubernetes node that runs the pod")
	label := flags.String("rack-label", "", "the label of --kubernetes-node whose value is the rack")
	cmd.MarkFlagsRequiredTogether("tls", "service")
	cmd.MarkFlagsRequiredTogether("ca", "users")
	cmd.MarkFlagsRequiredTogether("kubernetes-node", "rack-label")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *label != "" {
			a, err := inCluster()
			if err != nil {
				return err
			}
			var machine struct{ Metadata metadata }
			if err := a.get(cmd.Context(), "/api/v1/nodes/"+*node, &machine); err != nil {
				return err
			}
			if p.rack = machine.Metadata.Labels[*label]; p.rack == "" {
				cmd.PrintErrf("warning: Kubernetes node %s has no label %s, so %s has no rack\n", *node, *label, p.name)
			}
		}
		return p.write(args[0])
	}
	return cmd
}

// withReplicas adds --replicas, which is checked before the command runs.
func withReplicas(cmd *cobra.Command) *int32 {
	replicas := cmd.Flags().Int32("replicas", 0, "how many nodes the cluster is to have (required)")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if *replicas < 1 {
			return &cli.UsageError{Err: errors.New("--replicas: want 1 or more")}
		}
		return nil
	}
	return replicas
}

func newDrain() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "drain STATEFULSET",
		Short: "Remove the nodes whose pods a scale-down will delete",
		Long: `Moves everything off the nodes above --replicas, and waits until they have left the cluster.
If the StatefulSet does not shrink, it contacts no node, so a broken cluster can be upgraded.`,
		Example: `  sluice kubernetes drain sluice --replicas 3 --server sluice-0.sluice-nodes:8484
  sluice kubernetes drain sluice --replicas 3 --command-config client.properties`,
		Args: cobra.ExactArgs(1),
	}
	client, replicas := nodeflags.WithServer(cmd), withReplicas(cmd)
	record := cmd.Flags().Bool("record", false, "then annotate the StatefulSet, so that the chart's scale guard lets it shrink")
	cmd.RunE = withAPI(func(cmd *cobra.Command, a *api, args []string) error {
		set, err := a.statefulSet(cmd.Context(), args[0])
		if err != nil && !errors.Is(err, errNotFound) {
			return err
		}
		if set.size() <= *replicas {
			return nil
		}
		c, err := client()
		if err != nil {
			return err
		}
		s := &scaler{cluster: c, replicas: *replicas, progress: cmd.ErrOrStderr()}
		letters := cluster.LetterCheck{Status: cluster.StatusVia(c), Warnings: s.progress}
		if err := s.scaleDown(cmd.Context(), set.size(), letters); err != nil || !*record {
			return err
		}
		return recordDrain(cmd.Context(), a, args[0], *replicas)
	})
	return cmd
}

func newSettle() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "settle STATEFULSET",
		Short: "Wait for a StatefulSet's rollout, and rebalance onto its new nodes",
		Long: `Waits until all pods are updated and have joined the cluster, and removes any node above
--replicas. It rebalances if a node has less than half its share of the replicas.`,
		Example: `  sluice kubernetes settle sluice --replicas 4 --server sluice:8484
  sluice kubernetes settle sluice --replicas 3 --command-config client.properties`,
		Args: cobra.ExactArgs(1),
	}
	client, replicas := nodeflags.WithServer(cmd), withReplicas(cmd)
	cmd.RunE = withAPI(func(cmd *cobra.Command, a *api, args []string) error {
		c, err := client()
		if err != nil {
			return err
		}
		s, ctx := &scaler{cluster: c, replicas: *replicas, progress: cmd.ErrOrStderr()}, cmd.Context()
		if err := s.awaitRollout(ctx, a, args[0]); err != nil {
			return err
		}
		status, err := s.grow(ctx, args[0])
		if err == nil {
			err = s.shrink(ctx)
		}
		if err != nil || !hasNewNode(status) {
			return err
		}
		return rebalance(cmd, c)
	})
	return cmd
}

// rebalance only warns of a cluster.LeftOutError. To fail would skip the release's users, ACLs and
// topologies, and block every upgrade and rollback while one node is down or cordoned.
func rebalance(cmd *cobra.Command, c *admin.Client) error {
	err := cluster.Balance(cmd, c, cluster.BalanceFlags{Form: "table", Wait: balanceWait}, "balanced")
	if _, leftOut := errors.AsType[cluster.LeftOutError](err); !leftOut {
		return err
	}
	_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s\nwarning: the release goes on; run sluice cluster balance later\n", terminal.Escape(err.Error()))
	return nil
}

func newUsers() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "users DIR",
		Short: "Create the users of a mounted Secret, or set their passwords",
		Long:  `Each file in DIR has the name of a user, and holds its password. Other users stay as they are.`,
		Example: `  sluice kubernetes users /etc/sluice/users --reserved admin
  sluice kubernetes users /mnt --bootstrap-server sluice:9092`,
		Args: cobra.ExactArgs(1),
	}
	broker := kafkaclient.WithBroker(cmd)
	reserved := cmd.Flags().StringSlice("reserved", nil, "users that DIR must not have")
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return users.Apply(cmd, broker, args[0], *reserved) }
	return cmd
}
