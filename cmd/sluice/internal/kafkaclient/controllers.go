package kafkaclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

const controllerEndpoint = 2 // of DescribeCluster

// ErrNeedsBroker is for what a controller cannot be asked.
var ErrNeedsBroker = errors.New("a controller does not answer this; pass --bootstrap-server with a broker's address")

// WithControllers gives cmd the flag --bootstrap-controller, which only Sent follows.
func (f *BrokerFlags) WithControllers(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.controllers, "bootstrap-controller", "", "instead of --bootstrap-server: controller listeners to connect to: HOST:PORT,...")
}

// Sent is Requested for a tool that also takes controllers. ask gets a *kgo.Client or a *Controllers.
func (f *BrokerFlags) Sent(cmd *cobra.Command, ask func(context.Context, kmsg.Requestor) error) error {
	if f.controllers == "" {
		return f.Requested(cmd, func(ctx context.Context, cl *kgo.Client) error { return ask(ctx, cl) })
	}
	c, err := f.readAdmin(cmd)
	if err != nil {
		return err
	}
	cl, err := kgo.NewClient(append(c.Options, kgo.RequestRetries(0))...)
	if err != nil {
		return &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	defer cl.Close()
	var controllers *Controllers
	list := strings.Join(c.Servers, ",")
	wait := cli.Wait{For: "a controller at " + list, Limit: apiTimeout(c), FirstAttempt: 2 * reachMax, Retriable: mayBeStarting, Notes: cmd.ErrOrStderr()}
	err = wait.Until(cmd.Context(), func(ctx context.Context) (err error) {
		controllers, err = firstController(ctx, cl)
		return clientprops.Explain(err)
	})
	if err != nil {
		return &cli.ExitError{Code: cli.ExitUnreachable, Err: fmt.Errorf("--bootstrap-controller %s: %w", list, err)}
	}
	return askUntilReady(cmd, apiTimeout(c), func(ctx context.Context) error { return ask(ctx, controllers) })
}

// Controllers sends requests to a controller quorum (KIP-919). franz-go cannot route them: it asks for Metadata.
type Controllers struct {
	// Cluster is the answer of the controller that was reached.
	Cluster *kmsg.DescribeClusterResponse

	client  *kgo.Client
	reached *kgo.Broker
}

// firstController asks all seeds at once.
func firstController(ctx context.Context, cl *kgo.Client) (*Controllers, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	seeds := cl.SeedBrokers()
	found := make(chan *Controllers, len(seeds))
	errs := task.Map(seeds, func(seed *kgo.Broker) error {
		request := kmsg.NewPtrDescribeClusterRequest()
		request.EndpointType = controllerEndpoint
		response, err := request.RequestWith(ctx, seed)
		if err != nil {
			return err
		}
		if err := kafkaadmin.ErrorOf(response.ErrorCode, response.ErrorMessage); err != nil {
			return Refusal("describe the cluster", err, "")
		}
		if response.EndpointType != controllerEndpoint { // version 0 has no type
			return errors.New("it is not a controller listener; pass it as --bootstrap-server")
		}
		found <- &Controllers{response, cl, seed}
		cancel()
		return nil
	})
	if len(found) > 0 {
		return <-found, nil
	}
	// A refusal says more than a controller that is down.
	return nil, errs[max(0, slices.IndexFunc(errs, func(err error) bool { return !mayBeStarting(err) }))]
}

// Request implements kmsg.Requestor. A node's configs are asked of that node. The rest goes to the
// controller that was reached; only Apache Kafka's would refuse it for not being the leader.
func (c *Controllers) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	if q, ok := request.(*kmsg.DescribeConfigsRequest); ok && len(q.Resources) == 1 && q.Resources[0].ResourceType == kmsg.ConfigResourceTypeBroker {
		if id, err := strconv.ParseInt(q.Resources[0].ResourceName, 10, 32); err == nil {
			return c.RequestOf(ctx, int32(id), request)
		}
	}
	return c.reached.Request(ctx, request)
}

// RequestOf sends request to the controller with this id, at its advertised address.
func (c *Controllers) RequestOf(ctx context.Context, id int32, request kmsg.Request) (kmsg.Response, error) {
	at := slices.IndexFunc(c.Cluster.Brokers, func(b kmsg.DescribeClusterResponseBroker) bool { return b.NodeID == id })
	if at < 0 {
		return nil, fmt.Errorf("node %d is not a controller that is up; for a broker, pass --bootstrap-server", id)
	}
	node := c.Cluster.Brokers[at]
	cl, err := kgo.NewClient(append(c.client.Opts(), kgo.SeedBrokers(net.JoinHostPort(node.Host, strconv.Itoa(int(node.Port)))))...)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	return cl.SeedBrokers()[0].Request(ctx, request)
}
