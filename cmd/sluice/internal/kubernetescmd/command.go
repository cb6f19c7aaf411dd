// Package kubernetescmd is sluice kubernetes: the commands that the Helm chart's init containers,
// hooks and rollout controller run. What talks to Kubernetes is in internal/tools/kubernetes.
package kubernetescmd

import (
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/cmd/sluice/internal/users"
	"github.com/sluicehq/sluice/internal/tools/kubernetes"
)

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
func withAPI(run func(cmd *cobra.Command, a *kubernetes.API, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		a, err := kubernetes.InCluster()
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
			a, err := kubernetes.InCluster()
			if err != nil {
				return err
			}
			p.rack, err = a.NodeLabel(cmd.Context(), *node, *label)
			if err != nil {
				return err
			}
			if p.rack == "" {
				cmd.PrintErrf("warning: Kubernetes node %s has no label %s, so %s has no rack\n", *node, *label, p.name)
			}
		}
		return p.write(args[0])
	}
	return cmd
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
