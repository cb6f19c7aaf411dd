// Package kubernetescmd is sluice kubernetes: the commands that the Helm chart's init containers,
// hooks and rollout controller run. What talks to Kubernetes is in cmd/sluice/internal/kubernetes.
package kubernetescmd

import (
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kubernetes"
	"github.com/sluicehq/sluice/cmd/sluice/internal/users"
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
	var p kubernetes.Pod
	flags := cmd.Flags()
	flags.StringVar(&p.Name, "pod", "", "the pod's name")
	flags.IntVar(&p.BootstrapNodes, "bootstrap-nodes", 3, "how many pods start a new cluster")
	flags.StringVar(&p.Internal, "internal", "", "HOST:PORT that the listener internal advertises")
	flags.StringVar(&p.External, "external", "", "HOST:PORT that the listener external advertises")
	flags.BoolVar(&p.PortPerPod, "port-per-pod", false, "add the pod's ordinal to the port of --external")
	flags.StringVar(&p.CADir, "ca", "", "directory with the ca.crt and ca.key that sign the node's certificate")
	flags.StringSliceVar(&p.Hosts, "hosts", nil, "names for the certificate, besides the advertised ones")
	flags.StringVar(&p.UsersDir, "users", "", "directory with a password file for each initial user")
	flags.StringVar(&p.TLS.Dir, "tls", "", "directory with your own tls.crt; see sluice kubernetes trust")
	flags.StringVar(&p.TLS.Service, "service", "", "the Service's host name, which --tls needs for the listener internal")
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
			p.Rack, err = a.NodeLabel(cmd.Context(), *node, *label)
			if err != nil {
				return err
			}
			if p.Rack == "" {
				cmd.PrintErrf("warning: Kubernetes node %s has no label %s, so %s has no rack\n", *node, *label, p.Name)
			}
		}
		return p.Write(args[0])
	}
	return cmd
}

func newTrust() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "trust DIR",
		Short: "Link DIR/ca.crt to what verifies the nodes of a cluster with its own certificate",
		Long: `If tls.crt in --tls names --service, that is the ca.crt beside it, or else tls.crt itself.
If not, only the listener external serves tls.crt, and the link is to cluster-ca.crt.`,
		Example: `  sluice kubernetes trust /run/sluice --service sluice.default.svc.cluster.local
  sluice kubernetes trust /run/sluice --service sluice.shop.svc.cluster.local --tls /mnt`,
		Args: cobra.ExactArgs(1),
	}
	var c kubernetes.OwnCertificate
	cmd.Flags().StringVar(&c.Dir, "tls", "/etc/sluice", "directory with tls.crt, cluster-ca.crt and perhaps ca.crt")
	cmd.Flags().StringVar(&c.Service, "service", "", "the Service's host name")
	cmd.RunE = func(_ *cobra.Command, args []string) error { return c.LinkTrust(args[0]) }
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
