package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/kafka/coordwait"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// kafkaTimeout is Kafka's default for default.api.timeout.ms and max.block.ms.
const kafkaTimeout = time.Minute

// ErrForming marks the answer of a cluster that is not complete yet. Kafka's tools ask again.
var ErrForming = errors.New("the cluster is not ready")

// apiTimeout is how long Kafka's admin client tries one call.
func apiTimeout(c *clientprops.Client) time.Duration {
	if limit, ok := c.Span("default.api.timeout.ms"); ok {
		return max(limit, time.Millisecond)
	}
	request, _ := c.Span("request.timeout.ms")
	return max(request, kafkaTimeout)
}

// blockTimeout is how long Kafka's producer waits for metadata.
func blockTimeout(c *clientprops.Client) time.Duration {
	if limit, ok := c.Span("max.block.ms"); ok {
		return cmp.Or(limit, time.Millisecond)
	}
	return kafkaTimeout
}

// dial is Dial, but for Kafka's tools it waits up to limit; 0 is for ever.
func (f *BrokerFlags) dial(cmd *cobra.Command, servers []string, limit time.Duration, options []kgo.Opt) (*kgo.Client, error) {
	return connect(options, func(cl *kgo.Client) error { return f.awaitBroker(cmd, servers, limit, cl) })
}

func (f *BrokerFlags) awaitBroker(cmd *cobra.Command, servers []string, limit time.Duration, cl *kgo.Client) error {
	if !f.Waits {
		return reach(cmd.Context(), servers, cl)
	}
	wait := cli.Wait{For: "Kafka at " + strings.Join(servers, ","), Limit: limit, FirstAttempt: reachMax, Retriable: mayBeStarting, Notes: cmd.ErrOrStderr()}
	err := wait.Until(cmd.Context(), func(ctx context.Context) error {
		if err := pingSeeds(ctx, servers, cl); err != nil {
			return clientprops.Explain(err)
		}
		if len(cl.DiscoveredBrokers()) == 0 {
			return fmt.Errorf("%w: no broker has registered", ErrForming)
		}
		return nil
	})
	return connectError(cmd.Context(), servers, limit, err)
}

// mayBeStarting reports whether a broker that is starting can cause this failure to connect.
// Unknown errors are final: to repeat a failed login could lock the account.
func mayBeStarting(err error) bool {
	if _, tokenEndpoint := errors.AsType[*url.Error](err); tokenEndpoint || clientprops.Denied(err) {
		return false
	}
	_, network := errors.AsType[net.Error](err)
	_, closed := errors.AsType[*kgo.ErrFirstReadEOF](err)
	return network || closed || kgo.IsRetryableBrokerErr(err) || kerr.IsRetriable(err) || isAny(err, io.EOF, io.ErrUnexpectedEOF, ErrForming)
}

// notExecuted reports whether a request failed before it had an effect, and may succeed later.
func notExecuted(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return mayBeStarting(err)
	}
	return coordwait.NotReady(err) || isAny(err, ErrForming, kerr.NotController, kerr.BrokerNotAvailable)
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// askUntilReady repeats ask while the cluster cannot execute it. Once ask has printed
// something to cmd's output, a part of its work is done, and it is not repeated.
func askUntilReady(cmd *cobra.Command, limit time.Duration, ask func(context.Context) error) error {
	out := &trackedWriter{Writer: cmd.OutOrStdout()}
	cmd.SetOut(out)
	defer cmd.SetOut(out.Writer)
	retriable := func(err error) bool { return !out.written && notExecuted(err) }
	return cli.Wait{For: "Kafka", Limit: limit, FirstAttempt: adminMax, Retriable: retriable, Notes: cmd.ErrOrStderr()}.Until(cmd.Context(), ask)
}

type trackedWriter struct {
	io.Writer
	written bool
}

func (w *trackedWriter) Write(p []byte) (int, error) {
	w.written = true
	return w.Writer.Write(p)
}

// topicWaiter holds back the first records until their topic exists, as Kafka's producer
// does: another container may be about to create it.
type topicWaiter struct {
	recordWriter
	client *kgo.Client
	topic  string
	limit  time.Duration
	notes  io.Writer
	waited bool
}

func (w *topicWaiter) Write(ctx context.Context, records []*kgo.Record) map[*kgo.Record]error {
	if !w.waited {
		w.waited = true
		wait := cli.Wait{For: "topic " + w.topic, Limit: w.limit, Retriable: mayBeStarting, Notes: w.notes}
		_ = wait.Until(ctx, w.lookUp) // the write reports what is still wrong
	}
	return w.recordWriter.Write(ctx, records)
}

func (w *topicWaiter) lookUp(ctx context.Context) error {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics, request.AllowAutoTopicCreation = []kmsg.MetadataRequestTopic{{Topic: &w.topic}}, true
	response, err := request.RequestWith(ctx, w.client)
	if err != nil || len(response.Topics) == 0 {
		return err
	}
	if err = kerr.ErrorForCode(response.Topics[0].ErrorCode); errors.Is(err, kerr.InvalidReplicationFactor) {
		return fmt.Errorf("%w: too few brokers for default.replication.factor", ErrForming)
	}
	return err
}

// ForGroups returns flags whose requests first wait for the coordinators of groups.
func (f *BrokerFlags) ForGroups(groups ...string) *BrokerFlags {
	waiting := *f
	waiting.groups = groups
	return &waiting
}

// untilCoordinated repeats try while its coordinator is loading, or does not exist yet.
func untilCoordinated(cmd *cobra.Command, limit time.Duration, try func(context.Context) error) error {
	wait := cli.Wait{For: "the coordinator", Limit: limit, FirstAttempt: adminMax, Retriable: coordwait.NotReady, Notes: cmd.ErrOrStderr()}
	return wait.Until(cmd.Context(), try)
}

// awaitCoordinators fails only if the command can do nothing. Other errors are the command's to report.
func (f *BrokerFlags) awaitCoordinators(cmd *cobra.Command, limit time.Duration, cl *kgo.Client) error {
	if len(f.groups) == 0 {
		return nil
	}
	err := untilCoordinated(cmd, limit, func(ctx context.Context) error {
		described, err := kadm.NewClient(cl).DescribeGroups(ctx, f.groups...)
		for _, g := range described {
			if coordwait.NotReady(g.Err) {
				return g.Err
			}
		}
		return err
	})
	if len(f.groups) == 1 && coordwait.NotReady(err) {
		return Refusal("group "+f.groups[0], err, "")
	}
	return nil
}
