package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/security/kdcwait"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// Access is what a component needs of a cluster.
type Access struct {
	Options    []kgo.Opt
	ZooKeeper  *ZooKeeper // may be nil
	Topics     []string   // none: a pattern or the events choose them
	Write      bool       // it produces; otherwise it consumes
	AutoCreate bool       // it asks the broker to create a missing topic
	Group      string     // checked against the ACLs, if set
}

// ReadAccess is what a Consumer with this configuration needs.
func (c Config) ReadAccess() Access {
	a := Access{Options: c.Options, ZooKeeper: c.ZooKeeper, Topics: c.Topics, AutoCreate: c.AutoCreate}
	if c.secured { // asking makes a new cluster create its offsets topic, so ask only where ACLs are likely
		a.Group = c.Group
	}
	return a
}

// Verifier makes the source or sink that embeds it an api.PartialVerifier.
type Verifier struct {
	Access             Access
	checked, unchecked string
}

// Verify tries the Access.
func (v *Verifier) Verify(ctx context.Context) (err error) {
	v.checked, v.unchecked, err = v.Access.Verify(ctx)
	return err
}

// Verified describes the last Verify.
func (v *Verifier) Verified() (checked, unchecked string) { return v.checked, v.unchecked }

const checkServers = "check kafka.bootstrap.servers and the security settings, and that the brokers are running"

// Verify tries the cluster with metadata requests: it produces nothing, creates no topic
// and joins no group. It says what that has shown and what it has not.
func (a Access) Verify(ctx context.Context) (checked, unchecked string, err error) {
	if a.Options, err = a.ZooKeeper.WithBrokers(ctx, a.Options); err != nil {
		return "", "", err
	}
	m, err := newMonitor(append(slices.Clone(a.Options), kgo.WithContext(ctx)), slog.New(slog.DiscardHandler))
	if err != nil {
		return "", "", err
	}
	defer m.client.Close()
	request := kmsg.NewPtrMetadataRequest()
	request.IncludeTopicAuthorizedOperations = true
	request.Topics = make([]kmsg.MetadataRequestTopic, len(a.Topics))
	for i := range a.Topics {
		request.Topics[i].Topic = &a.Topics[i]
	}
	response, err := request.RequestWith(ctx, m.client)
	if err != nil && ctx.Err() != nil {
		err = cmp.Or(kdcwait.Pending(m.client), err)
	}
	if clientprops.Explained(err) {
		return "", "", fmt.Errorf("cannot reach Kafka at %s: %w", m.servers, explain(err))
	}
	if err != nil {
		return "", "", fmt.Errorf("cannot reach Kafka at %s: %w; %s", m.servers, cmp.Or(ctx.Err(), err), checkServers)
	}
	v := verification{Access: a, monitor: m, checked: []string{"reachable"}}
	for _, b := range response.Brokers {
		v.brokers = append(v.brokers, b.NodeID)
	}
	for _, t := range response.Topics {
		if err := v.topic(ctx, t); err != nil {
			return "", "", err
		}
	}
	if err := v.reach(ctx); clientprops.Explained(err) {
		return "", "", err
	} else if err != nil {
		return "", "", fmt.Errorf("%w; check the broker's advertised address", err)
	}
	if a.Group != "" {
		// Other failures pass: a new cluster has no coordinator until it is first asked.
		if err := m.findCoordinator(ctx, a.Group); errors.Is(err, kerr.GroupAuthorizationFailed) {
			return "", "", err
		}
	}
	if len(a.Topics) == 0 {
		v.unchecked = append(v.unchecked, "the topics (they are chosen at run time)")
	}
	if a.Write {
		v.unchecked = append(v.unchecked, "producing a record")
	} else {
		v.unchecked = append(v.unchecked, "joining the consumer group")
	}
	return strings.Join(v.checked, ", "), strings.Join(v.unchecked, ", "), nil
}

type verification struct {
	Access
	monitor            *Monitor
	brokers, leaders   []int32
	checked, unchecked []string
}

func (v *verification) topic(ctx context.Context, t kmsg.MetadataResponseTopic) error {
	if t.Topic == nil {
		return nil
	}
	name := *t.Topic
	switch err := kerr.ErrorForCode(t.ErrorCode); {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return v.missing(ctx, name)
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return fmt.Errorf("topic %s: %w", name, explain(err))
	case err != nil:
		return fmt.Errorf("topic %s: %w; check the topic and its ACLs", name, err)
	}
	for _, p := range t.Partitions {
		if p.Leader < 0 {
			return fmt.Errorf("partition %d of topic %s has no leader; start the brokers that hold its replicas", p.Partition, name)
		}
		v.leaders = append(v.leaders, p.Leader)
	}
	v.checked = append(v.checked, "topic "+name+" has leaders")
	operation, verb := kmsg.ACLOperationRead, "read"
	if v.Write {
		operation, verb = kmsg.ACLOperationWrite, "write"
	}
	switch {
	case t.AuthorizedOperations == math.MinInt32, t.AuthorizedOperations == 0: // the broker does not tell
		v.unchecked = append(v.unchecked, "permission to "+verb+" "+name)
	case t.AuthorizedOperations&(1<<operation) == 0:
		return fmt.Errorf("the client may not %s topic %s; grant it %s on the topic", verb, name, operation)
	default:
		v.checked = append(v.checked, "the client may "+verb+" it")
	}
	return nil
}

// missing fails if the topic would not be created on first use.
func (v *verification) missing(ctx context.Context, name string) error {
	creates, known := false, true
	if v.AutoCreate {
		creates, known = v.brokerCreatesTopics(ctx)
	}
	if known && !creates {
		return fmt.Errorf("topic %s does not exist and would not be created; create it", name)
	}
	if known {
		v.checked = append(v.checked, "topic "+name+" is missing and automatic creation is on")
	}
	v.unchecked = append(v.unchecked, "creating the missing topic "+name)
	return nil
}

func (v *verification) brokerCreatesTopics(ctx context.Context) (creates, known bool) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	// An error leaves the answer unknown; reach reports a broker that is down.
	brokers, _ := kadm.NewClient(v.monitor.client).DescribeBrokerConfigs(ctx, v.brokers[:min(1, len(v.brokers))]...)
	for _, b := range brokers {
		for _, c := range b.Configs {
			if c.Key == "auto.create.topics.enable" {
				creates, err := strconv.ParseBool(c.MaybeValue())
				return creates, err == nil
			}
		}
	}
	return false, false
}

// reach connects to every leader, or to any broker if there is none to check.
func (v *verification) reach(ctx context.Context) error {
	if len(v.leaders) == 0 {
		return v.monitor.reachAny(ctx, v.brokers)
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(v.leaders))) {
		if err := v.monitor.reachAny(ctx, []int32{id}); err != nil {
			return err
		}
	}
	return nil
}
