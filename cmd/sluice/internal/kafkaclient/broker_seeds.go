package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/client/zookeeper"
	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
	"github.com/sluicehq/sluice/internal/security/kdcwait"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// skipAfter is how long the bootstrap servers before one that answers are waited for, and so how
// slow one must be for a warning. Those after it get seedGrace.
const skipAfter = 500 * time.Millisecond

var errIsolated = errors.New("it is cut off from its cluster")

// pingSeeds asks all bootstrap servers at once, and leaves cl with those that can serve, or
// else with those that answer. servers are cl's seeds, in their order.
func pingSeeds(ctx context.Context, servers []string, cl *kgo.Client) error {
	if seeds := len(cl.SeedBrokers()); seeds < 2 || seeds != len(servers) {
		return kdcwait.Explain(cl, cl.Ping(ctx))
	}
	errs := askSeeds(ctx, cl)
	first := slices.Index(errs, nil)
	if first < 0 {
		first = slices.Index(errs, errIsolated)
	}
	if first < 0 {
		return &seedErrors{servers, errs}
	}
	var good []string
	for i, err := range errs {
		if err == errs[first] {
			good = append(good, servers[i])
		}
	}
	if warn, ok := cl.Context().Value(skipWarningKey{}).(func(server, cause string)); ok {
		for i, err := range errs[:first] {
			warn(servers[i], seedCause(err))
		}
	}
	if len(good) < len(servers) {
		if err := cl.UpdateSeedBrokers(good...); err != nil {
			return err
		}
	}
	return cl.Ping(ctx)
}

// askSeeds returns for each seed of cl why it cannot serve, or nil.
func askSeeds(ctx context.Context, cl *kgo.Client) []error {
	seeds := cl.SeedBrokers()
	errs := make([]error, len(seeds))
	contexts, cancels := make([]context.Context, len(seeds)), make([]context.CancelFunc, len(seeds))
	for i := range seeds {
		contexts[i], cancels[i] = context.WithCancel(ctx)
		defer cancels[i]()
	}
	var all sync.WaitGroup
	for i, seed := range seeds {
		all.Go(func() {
			switch errs[i] = askSeed(contexts[i], seed); {
			case errs[i] == nil, errs[i] == errIsolated:
				for other, cancel := range cancels {
					time.AfterFunc(graceFor(other < i, errs[i]), cancel)
				}
			case errors.Is(errs[i], context.Canceled) && !errors.Is(context.Cause(ctx), context.Canceled):
				errs[i] = context.DeadlineExceeded
			}
			errs[i] = kdcwait.Explain(cl, errs[i])
		})
	}
	all.Wait()
	return errs
}

// graceFor is how long a seed is still waited for once another has given answer.
func graceFor(listedEarlier bool, answer error) time.Duration {
	switch {
	case answer != nil:
		return HandshakeMax
	case listedEarlier:
		return skipAfter
	}
	return seedGrace
}

func askSeed(ctx context.Context, seed *kgo.Broker) error {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{}
	request.UnknownTags.Set(kafkatag.Isolated, nil)
	response, err := request.RequestWith(ctx, seed)
	if err != nil {
		return err
	}
	if _, isolated := kafkatag.Find(&response.UnknownTags, kafkatag.Isolated); isolated {
		return errIsolated
	}
	return nil
}

// seedErrors says why none of several bootstrap servers answers. It wraps the most telling error.
type seedErrors struct {
	servers []string
	errs    []error
}

func (e *seedErrors) Error() string { return e.Unwrap().Error() }

// Unwrap prefers a refused login to a server that is down.
func (e *seedErrors) Unwrap() error {
	return e.errs[max(0, slices.IndexFunc(e.errs, func(err error) bool { return !mayBeStarting(err) }))]
}

// each names every server with its cause.
func (e *seedErrors) each() string {
	var causes []string
	for i, err := range e.errs {
		causes = append(causes, fmt.Sprintf("%s (%s)", e.servers[i], seedCause(err)))
	}
	return strings.Join(causes, ", ")
}

func seedCause(err error) string {
	switch {
	case clientprops.Explained(err):
		return clientprops.Explain(err).Error()
	case errors.Is(err, context.DeadlineExceeded):
		return "it does not answer"
	}
	return lastOf(err, 0).Error()
}

type skipWarningKey struct{}

// warnOfSkips has pingSeeds name each bootstrap server that it skips, once for all clients with this option.
func warnOfSkips(cmd *cobra.Command) kgo.Opt {
	var warned sync.Map
	return kgo.WithContext(context.WithValue(context.Background(), skipWarningKey{}, func(server, cause string) {
		if _, again := warned.LoadOrStore(server, true); !again {
			cli.Say(cmd.ErrOrStderr(), "warning: skipping %s (%s)", server, cause)
		}
	}))
}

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
