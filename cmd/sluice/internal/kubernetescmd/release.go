package kubernetescmd

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cluster"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kubernetes"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/cmd/sluice/internal/removal"
	"github.com/sluicehq/sluice/cmd/sluice/internal/securityinit"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
)

// balanceWait is as long as the chart lets a hook run.
const balanceWait = 24 * time.Hour

func newSecrets() *cobra.Command {
	return &cobra.Command{
		Use:   "secrets SECRET PROPERTIES",
		Short: "Generate a cluster's CA, key and passwords, unless their Secret exists",
		Long:  `PROPERTIES is the text of the Secret's client.properties, with {password} for the admin's password.`,
		Example: `  sluice kubernetes secrets shop-secrets "$properties"
  sluice kubernetes secrets sluice-secrets 'sasl.password={password}'`,
		Args: cobra.ExactArgs(2),
		RunE: withAPI(func(cmd *cobra.Command, a *kubernetes.API, args []string) error {
			return kubernetes.EnsureSecrets(cmd.Context(), a, args[0], args[1], securityinit.NewAuthority)
		}),
	}
}

func newPreflight() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "preflight STATEFULSET",
		Short: "Refuse an upgrade that does not fit the installed cluster",
		Long: `Compares the flags with what is installed, which helm template cannot do. If they fit, it removes
from the StatefulSet the record of an earlier drain, and options that OnDelete forbids.`,
		Example: `  sluice kubernetes preflight sluice --release sluice --replicas 3
  sluice kubernetes preflight shop-bus --release shop --app bus --replicas 3 --bootstrap-nodes 1`,
		Args: cobra.ExactArgs(1),
	}
	u := kubernetes.Upgrade{InstalledCA: "/etc/sluice/cluster-ca.crt"}
	replicas, flags := withReplicas(cmd), cmd.Flags()
	flags.StringVar(&u.Release, "release", "", "the Helm release's name")
	flags.StringVar(&u.CAChecksum, "ca-checksum", "", "SHA-256 of the CA certificate that the chart has just generated")
	flags.StringVar(&u.App, "app", "sluice", "the pods' label "+kubernetes.NameLabel)
	flags.IntVar(&u.BootstrapNodes, "bootstrap-nodes", 3, "how many pods started the cluster")
	flags.BoolVar(&u.Insecure, "insecure", false, "the cluster has no TLS and no logins")
	flags.BoolVar(&u.RollingUpdate, "rolling-update", false, "the update strategy is to be RollingUpdate, not OnDelete")
	cmd.RunE = withAPI(func(cmd *cobra.Command, a *kubernetes.API, args []string) error {
		u.Name, u.Replicas = args[0], int(*replicas)
		return u.Preflight(cmd.Context(), a)
	})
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
	cmd.RunE = withAPI(func(cmd *cobra.Command, a *kubernetes.API, args []string) error {
		pods, err := a.ClusterSize(cmd.Context(), args[0])
		if err != nil || pods <= *replicas {
			return err
		}
		c, err := client()
		if err != nil {
			return err
		}
		s := kubernetes.NewScaler(c, *replicas, cmd.ErrOrStderr())
		letters := removal.LetterCheck{Status: removal.StatusVia(c), Warnings: cmd.ErrOrStderr()}
		if err := s.ScaleDown(cmd.Context(), pods, letters); err != nil || !*record {
			return err
		}
		return kubernetes.RecordDrain(cmd.Context(), a, args[0], *replicas)
	})
	return cmd
}

func newRollout() *cobra.Command {
	return &cobra.Command{
		Use:   "rollout STATEFULSET",
		Short: "Replace a StatefulSet's outdated pods, and never a ready one while another is down",
		Long: `Runs until it is stopped. A ready pod is evicted when all others are ready and answer, unless the
update strategy is RollingUpdate. An outdated pod that is down goes first, after 30s.
Port 8484 answers a readiness probe with 200 while all pods are updated and ready.`,
		Example: `  sluice kubernetes rollout sluice
  sluice kubernetes rollout shop-sluice`,
		Args: cobra.ExactArgs(1),
		RunE: withAPI(func(cmd *cobra.Command, a *kubernetes.API, args []string) error {
			return kubernetes.ServeRollout(cmd.Context(), a, args[0], slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil)))
		}),
	}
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
	cmd.RunE = withAPI(func(cmd *cobra.Command, a *kubernetes.API, args []string) error {
		c, err := client()
		if err != nil {
			return err
		}
		unbalanced, err := kubernetes.NewScaler(c, *replicas, cmd.ErrOrStderr()).Settle(cmd.Context(), a, args[0])
		if err != nil || !unbalanced {
			return err
		}
		return Rebalance(cmd, c)
	})
	return cmd
}

// Rebalance only warns of a cluster.LeftOutError. To fail would skip the release's users, ACLs and
// topologies, and block every upgrade and rollback while one node is down or cordoned.
func Rebalance(cmd *cobra.Command, c *admin.Client) error {
	err := cluster.Balance(cmd, c, cluster.BalanceFlags{Form: "table", Wait: balanceWait}, "balanced")
	if _, leftOut := errors.AsType[cluster.LeftOutError](err); !leftOut {
		return err
	}
	_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s\nwarning: the release goes on; run sluice cluster balance later\n", terminal.Escape(err.Error()))
	return nil
}

func newToken() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "token SECRET ROLE",
		Short: "Keep a valid join token for edge hosts in a Secret",
		Long: `Creates a join token and stores it in SECRET under the key "token", unless a valid one is there.
It then expires the earlier tokens. The new token does not expire by itself. Its hosts are
ephemeral, have the label role=ROLE, and write as User:ROLE.`,
		Example: `  sluice kubernetes token sluice-pod-logs pod-logs --server sluice:8484
  sluice kubernetes token sluice-pod-logs pod-logs --command-config client.properties`,
		Args: cobra.ExactArgs(2),
	}
	client := nodeflags.WithServer(cmd)
	cmd.RunE = withAPI(func(cmd *cobra.Command, a *kubernetes.API, args []string) error {
		c, err := client()
		if err != nil {
			return err
		}
		return kubernetes.KeepToken(cmd.Context(), a, c, args[0], args[1])
	})
	return cmd
}
