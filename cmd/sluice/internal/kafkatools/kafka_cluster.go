package kafkatools

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

func newKafkaCluster() *cobra.Command {
	cmd, broker := kafkaCommand("kafka-cluster cluster-id|list-endpoints|api-versions", "Print the cluster's id or its brokers, like kafka-cluster.sh",
		`  sluice kafka-cluster cluster-id --bootstrap-server localhost:9092
  sluice kafka-cluster list-endpoints -b localhost:9092 --include-fenced-brokers`)
	fenced := cmd.Flags().Bool("include-fenced-brokers", false, "with list-endpoints: also the brokers that are down")
	broker.WithControllers(cmd)
	withShorthands(cmd, map[string]string{"bootstrap-server": "b", "bootstrap-controller": "C", "command-config": "c"})
	withActions(cmd, "cluster-id", "list-endpoints", "api-versions")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return broker.Sent(cmd, func(ctx context.Context, cl kmsg.Requestor) error {
			switch args[0] {
			case "list-endpoints":
				return printEndpoints(ctx, cl, cmd.OutOrStdout(), *fenced)
			case "api-versions":
				if controllers, ok := cl.(*kafkaclient.Controllers); ok {
					return printControllerVersions(ctx, controllers, cmd.OutOrStdout())
				}
				return printAPIVersions(ctx, kadm.NewClient(cl.(*kgo.Client)), cmd.OutOrStdout())
			}
			id, err := clusterID(ctx, cl)
			if err == nil {
				_, err = fmt.Fprintln(cmd.OutOrStdout(), "Cluster ID:", id)
			}
			return err
		})
	}
	return cmd
}

// withActions makes cmd take one of actions as its argument. The other actions of Kafka's
// tools change a cluster's members; the remedy for those comes before an error about their flags.
func withActions(cmd *cobra.Command, actions ...string) {
	cmd.ValidArgs = actions
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 || cobra.OnlyValidArgs(cmd, args) != nil {
			return fmt.Errorf("%s: want %s; to add or remove a node, see sluice cluster --help", cmd.Name(), strings.Join(actions, " or "))
		}
		return nil
	}
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if args := cmd.Flags().Args(); cobra.OnlyValidArgs(cmd, args) != nil {
			return &cli.UsageError{Err: cmd.Args(cmd, args)}
		}
		return cmd.Root().FlagErrorFunc()(cmd, err)
	})
}

// clusterMetadata asks for the brokers and no topic, past franz-go's cache.
func clusterMetadata(ctx context.Context, cl kmsg.Requestor) (*kmsg.MetadataResponse, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{}
	response, err := request.RequestWith(ctx, cl)
	return response, kafkaclient.Refusal("describe the cluster", err, "")
}

func clusterID(ctx context.Context, cl kmsg.Requestor) (string, error) {
	if controllers, ok := cl.(*kafkaclient.Controllers); ok {
		return terminal.Escape(controllers.Cluster.ClusterID), nil
	}
	metadata, err := clusterMetadata(ctx, cl)
	if err != nil {
		return "", err
	}
	if nullable.OrEmpty(metadata.ClusterID) == "" {
		return "", fmt.Errorf("%w: it has no id", kafkaclient.ErrForming)
	}
	return terminal.Escape(*metadata.ClusterID), nil
}

func printEndpoints(ctx context.Context, cl kmsg.Requestor, w io.Writer, fenced bool) error {
	if controllers, ok := cl.(*kafkaclient.Controllers); ok {
		_, err := io.WriteString(w, formatControllers(controllers.Cluster.Brokers))
		return err
	}
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeFencedBrokers = fenced
	response, err := request.RequestWith(ctx, cl)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return kafkaclient.Refusal("describe the cluster", err, "")
	}
	_, err = io.WriteString(w, formatEndpoints(response.Brokers))
	return err
}

func formatEndpoints(brokers []kmsg.DescribeClusterResponseBroker) string {
	hostWidth, rackWidth := 0, 0
	for _, b := range brokers {
		hostWidth, rackWidth = max(hostWidth, len(b.Host)), max(rackWidth, len(nullable.OrEmpty(b.Rack)))
	}
	row := func(id, host, port, rack, state, kind any) string {
		return terminal.Escape(fmt.Sprintf("%-10v %-*v %-10v %-*v %-10v %-15v", id, hostWidth, host, port, cmp.Or(rackWidth, 10), rack, state, kind)) + "\n"
	}
	text := row("ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE")
	for _, b := range brokers {
		state := "unfenced"
		if b.IsFenced {
			state = "fenced"
		}
		text += row(b.NodeID, b.Host, b.Port, cmp.Or(nullable.OrEmpty(b.Rack), "null"), state, "broker")
	}
	return text
}

// formatControllers is formatEndpoints without the states, which only brokers have.
func formatControllers(nodes []kmsg.DescribeClusterResponseBroker) string {
	hostWidth := 0
	for _, n := range nodes {
		hostWidth = max(hostWidth, len(n.Host))
	}
	row := func(id, host, port, rack, kind any) string {
		return terminal.Escape(fmt.Sprintf("%-10v %-*v %-10v %-10v %-15v", id, hostWidth, host, port, rack, kind)) + "\n"
	}
	text := row("ID", "HOST", "PORT", "RACK", "ENDPOINT_TYPE")
	for _, n := range nodes {
		text += row(n.NodeID, n.Host, n.Port, cmp.Or(nullable.OrEmpty(n.Rack), "null"), "controller")
	}
	return text
}
