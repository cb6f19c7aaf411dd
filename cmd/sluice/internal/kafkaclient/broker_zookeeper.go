package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/client/zookeeper"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// brokerZnode is held by a node with KAFKA_ZOOKEEPER_CONNECT, and lists its advertised
// listeners as PROTOCOL://HOST:PORT,... with the inter-broker listener first.
const brokerZnode = "/sluice-broker"

// WithZooKeeper gives cmd the flag --zookeeper of Kafka 2's tools.
func (f *BrokerFlags) WithZooKeeper(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.zooKeeper, "zookeeper", "", "instead of --bootstrap-server: find the sluice broker that has this KAFKA_ZOOKEEPER_CONNECT")
}

// findInZooKeeper waits for a broker to register, and returns its address for c's protocol.
func (f *BrokerFlags) findInZooKeeper(cmd *cobra.Command, c *clientprops.Client) (string, error) {
	address, err := zookeeper.ParseAddress(f.zooKeeper)
	if err != nil {
		return "", &cli.UsageError{Err: fmt.Errorf("--zookeeper: %w", err)}
	}
	znode := brokerZnode + strings.ReplaceAll(strings.TrimSuffix(address.Root, "/"), "/", "-")
	var listeners []byte
	wait := cli.Wait{For: "a broker in ZooKeeper " + address.String(), Limit: apiTimeout(c), Notes: cmd.ErrOrStderr()}
	err = wait.Until(cmd.Context(), func(ctx context.Context) (err error) {
		listeners, err = address.Servers.Get(ctx, znode, reachMax)
		if errors.Is(err, zookeeper.ErrNoNode) || err == nil && len(listeners) == 0 {
			return errors.New("no sluice broker is registered there")
		}
		return err
	})
	if err != nil {
		return "", fmt.Errorf("--zookeeper %s: %w; pass --bootstrap-server with a broker's address instead", address, err)
	}
	protocol := strings.ToUpper(cmp.Or(c.Value("security.protocol"), "PLAINTEXT"))
	for listener := range strings.SplitSeq(string(listeners), ",") {
		if server, ok := strings.CutPrefix(listener, protocol+"://"); ok {
			return server, nil
		}
	}
	return "", fmt.Errorf("--zookeeper %s: the broker has no %s listener, and ZooKeeper does not bypass its login; pass --command-config FILE", address, protocol)
}
