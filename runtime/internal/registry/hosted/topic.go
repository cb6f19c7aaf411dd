package hosted

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/registry"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
	"github.com/sluicehq/sluice/topologies/configs"
)

const pageBytes = 1 << 20

var (
	partitionID = partition.ID{Topic: registry.Topic}
	errStarting = errors.New("the node is starting")
	errNoLeader = fmt.Errorf("topic %s has no leader", registry.Topic)
)

// topicConfigs are what the topic must have before the registry writes to it.
var topicConfigs = map[string]string{
	"cleanup.policy": "compact", "flush": "always", "max.message.bytes": strconv.Itoa(4 * registry.MaxBodyBytes), configs.RegistryGuard: "true",
}

// topic reaches the registry's partition, on whichever node leads it.
type topic struct{ *Options }

// metadata is nil while this node knows no such topic.
func (t topic) metadata() (found *controller.Topic) {
	if b := t.Broker(); b != nil {
		found, _ = b.Catalog.Controller().Image().Topic(registry.Topic)
	}
	return found
}

// ours reports whether a registry of sluice has written to the topic.
func (t topic) ours() bool {
	is := t.metadata()
	return is != nil && is.Configs[configs.RegistryGuard] == "true"
}

// leastReplicas overrules a default replication factor of 1, which is Kafka's.
func (t topic) leastReplicas() int16 {
	brokers := slices.DeleteFunc(slices.Clone(t.Broker().Catalog.Controller().Image().Brokers), func(b controller.Broker) bool { return b.Host == "" })
	if len(brokers) < 3 {
		return 1
	}
	return 3
}

// create waits for the first write, so that a link can bring the topic until then.
func (t topic) create(ctx context.Context) error {
	if err := t.checkFence(); err != nil {
		return err
	}
	if t.metadata() != nil {
		return nil
	}
	wanted := controller.NewTopic{Name: registry.Topic, Partitions: 1, Factor: -1, Configs: map[string]*string{}}
	if least := t.leastReplicas(); least > max(1, t.Broker().Catalog.Settings().Factor) {
		wanted.Factor = least
	}
	for name, value := range topicConfigs {
		wanted.Configs[name] = &value
	}
	err := controller.FirstError(t.Broker().Catalog.Controller().CreateTopics(ctx, []controller.NewTopic{wanted}, false))
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("create topic %s: %w", registry.Topic, err)
	}
	return t.Broker().Progress.AwaitLeaders(ctx, registry.Topic)
}

// adopt gives the configs to a topic that somebody else has created.
func (t topic) adopt(ctx context.Context, is *controller.Topic) error {
	change := controller.Alteration{Resource: controller.Resource{Kind: controller.TopicResource, Name: registry.Topic}}
	for name, value := range topicConfigs {
		if is.Configs[name] != value {
			change.Ops = append(change.Ops, controller.ConfigOp{Name: name, Op: controller.Set, Value: &value})
		}
	}
	if len(change.Ops) == 0 {
		return nil
	}
	return controller.FirstError(t.Broker().Catalog.Controller().AlterConfigs(ctx, []controller.Alteration{change}, false))
}

// led returns the partition if this node leads it.
func (t topic) led() (partition.Ref, error) {
	b := t.Broker()
	if b == nil {
		return partition.Ref{}, errStarting
	}
	ref, err := b.Catalog.Partition(partitionID)
	if err == nil && !ref.Leading() {
		err = partition.ErrNotLeader
	}
	return ref, err
}

func (t topic) askLeader(ctx context.Context, caller httpauth.Caller, path string, request any) ([]byte, error) {
	body, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	node, _, known := t.Broker().Leaders.Leader(partitionID)
	for _, m := range t.Peers.Members() {
		if known && m.ID == node && !m.Self {
			response, err := t.Peers.Do(ctx, m, peerhttp.Request{Caller: caller, Method: http.MethodPost, Path: path, Body: body})
			if err != nil {
				return nil, err
			}
			if response.Header.Get("Content-Type") != schema.ContentType {
				return nil, errors.Join(fmt.Errorf("node %s leads topic %s, but has answered %s", m.Name, registry.Topic, response.Status), response.Body.Close())
			}
			return schema.ReadAnswer(response)
		}
	}
	return nil, errNoLeader
}

// position is the next offset to read in one incarnation of the topic.
type position struct {
	TopicID [16]byte
	// Created distinguishes a topic that a link has truncated, or copied again under its id.
	Created record.Offset
	Offset  record.Offset
}

// page is committed batches. It begins at offset 0 if the reader has to start again.
type page struct {
	From    position
	Batches []byte
	End     record.Offset // the high watermark, which a majority has confirmed
	// Complete says that the topic exists, and that no link is still copying it.
	Complete bool
}

func (t topic) read(ctx context.Context, from position) (p page, err error) {
	if t.Broker() == nil {
		return p, errStarting
	}
	if t.metadata() == nil { // another node may just have created it
		if err := t.Broker().Catalog.Controller().CatchUp(ctx); err != nil {
			return p, err
		}
	}
	if is := t.metadata(); is == nil {
		return p, nil
	} else if len(is.Partitions) != 1 {
		return p, fmt.Errorf("topic %s has %d partitions, and a registry needs exactly one", is.Name, len(is.Partitions))
	}
	if _, err := t.led(); err == nil {
		return t.readHere(ctx, from)
	}
	body, err := t.askLeader(ctx, Node, readPath, from)
	if err == nil {
		err = json.Unmarshal(body, &p)
	}
	return p, err
}

func (t topic) readHere(ctx context.Context, from position) (page, error) {
	ref, err := t.led()
	if err != nil {
		return page{}, err
	}
	if err := await(ctx, func(done func(error)) { ref.Confirm(func(_ record.Offset, err error) { done(err) }) }); err != nil {
		return page{}, err
	}
	p := page{From: from, End: ref.HighWatermark(), Complete: ref.Config().Mirror == partition.NotMirror}
	is := t.metadata()
	if is == nil {
		return page{}, errNoLeader
	}
	created := is.Partitions[0].Created
	if truncations := ref.Config().Cuts; truncations != nil {
		for _, truncation := range (*truncations)[0] { // the reader may have applied the records that it hides
			created += truncation.To
		}
	}
	if from.TopicID != ref.TopicID() || from.Offset > p.End || from.Created != 0 && from.Created != created {
		p.From = position{TopicID: ref.TopicID()}
	}
	p.From.Created = created
	p.Batches, err = ref.Read(max(p.From.Offset, ref.LogStart()), p.End, pageBytes, nil)
	return p, err
}

// await waits for the callback of a partition.
func await(ctx context.Context, start func(done func(error))) error {
	result, err := task.Reply(ctx, start)
	if err != nil {
		return fmt.Errorf("a majority of the replicas of %s did not answer in time", registry.Topic)
	}
	return result
}

// checkFence refuses a write to a fenced cluster.
func (t topic) checkFence() error {
	if fence := t.Broker().Catalog.Controller().Image().Fence(); fence.RefusesWrites() {
		return registry.Refuse(registry.NotPermitted, "The cluster is fenced: %s", fence.Why)
	}
	return nil
}
