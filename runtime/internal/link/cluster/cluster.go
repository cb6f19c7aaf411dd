// Package cluster is a link's Kafka client, of its source or of this cluster: metadata, offsets,
// groups and records, and the limits of those requests. It stores nothing.
package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/internal/security/kdcwait"
	"github.com/sluicehq/sluice/runtime/internal/consistent"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/settings"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// Cluster is a Kafka client of a link's source, or of this cluster.
type Cluster struct {
	*kgo.Client
	Admin *kadm.Client
	Dial  Dialer
	Id    string // the cluster id that it must have; "" is any
	// hidesCommits keeps a link from being denied, and audited, on every pass.
	hidesCommits bool
	// HidesLag leaves out the offsets that only show a topic channel's lag.
	HidesLag bool
	// unseen has the internal topics that topics did not find. To ask for one could be denied, and audited.
	unseen       sync.Map
	GroupConfigs settings.GroupReader
	// byName fetches from topics that have no id.
	byName      func() (*kgo.Client, error)
	closeByName func()
}

// Dialer makes a client with further options.
type Dialer func(...kgo.Opt) (*kgo.Client, error)

// sourceDialer reads a link's client properties. Those that are not about connections are ignored.
func sourceDialer(l linkmeta.Link) (Dialer, error) {
	settings := []clientprops.Setting{{Name: "bootstrap.servers", Value: l.From}, {Name: "client.id", Value: "sluice-link-" + l.Name}}
	for _, name := range slices.Sorted(maps.Keys(l.Config)) {
		if prefix, _, _ := strings.Cut(name, "."); slices.Contains([]string{"security", "ssl", "sasl", "java", "socket", "request", "client"}, prefix) {
			settings = append(settings, clientprops.Setting{Name: name, Value: l.Config[name]})
		}
	}
	c, err := clientprops.Read(clientprops.Consumer, settings)
	if err != nil {
		return nil, finding.Invalid("%s", err)
	}
	return func(more ...kgo.Opt) (*kgo.Client, error) {
		return kgo.NewClient(slices.Concat(c.Options, []kgo.Opt{kgo.DisableClientMetrics(), kgo.RetryTimeout(3 * time.Second)}, more)...)
	}, nil
}

// ConnectSource returns a client of a link's source.
func ConnectSource(l linkmeta.Link) (*Cluster, error) {
	dial, err := sourceDialer(l)
	if err != nil {
		return nil, err
	}
	c, err := Connect(dial, l.Cluster)
	if err == nil {
		c.HidesLag = HidesLag(l)
	}
	return c, err
}

// HidesLag is false for a standby, which gets the channels themselves, and must have the primary's inventory.
func HidesLag(l linkmeta.Link) bool { return !l.Standby }

// Connect returns a client of the cluster with an id, or of any for "". It sends nothing yet.
func Connect(dial Dialer, id string) (*Cluster, error) {
	client, err := dial()
	if err != nil {
		return nil, err
	}
	c := &Cluster{Client: client, Admin: kadm.NewClient(client), Dial: dial, Id: id, closeByName: func() {}}
	c.byName = sync.OnceValues(func() (*kgo.Client, error) {
		versions := kversion.Stable()
		versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), 12)
		old, err := dial(kgo.MaxVersions(versions))
		if err == nil {
			c.closeByName = old.Close
		}
		return old, err
	})
	return c, nil
}

// Close must follow all other calls.
func (c *Cluster) Close() {
	c.closeByName()
	c.Client.Close()
}

// Route says where to fetch a partition.
type Route struct {
	TopicID       controller.TopicID
	Leader, Epoch int32
}

// Topic is a topic of a cluster's metadata.
type Topic struct {
	Id          controller.TopicID
	Routes      []Route // by partition
	Replicas    int
	SmallestISR int
	Err         error
}

// Topics lists the topics that the client may describe, without internal ones. It returns the id
// of the wrong cluster too.
func (c *Cluster) Topics(ctx context.Context) (all map[string]Topic, clusterID string, err error) {
	var resp *kmsg.MetadataResponse
	err = AskAnyBroker(ctx, func(ctx context.Context) (err error) {
		resp, err = kmsg.NewPtrMetadataRequest().RequestWith(ctx, c)
		return err
	})
	if err != nil {
		return nil, "", kdcwait.Explain(c.Client, err)
	}
	clusterID = nullable.OrEmpty(resp.ClusterID)
	if c.Id != "" && clusterID != c.Id {
		return nil, clusterID, fmt.Errorf("the address leads to cluster %.40q, and the link is to %q; correct it with sluice link update --from", clusterID, c.Id)
	}
	c.noteUnseen(resp.Topics)
	all = map[string]Topic{}
	for _, t := range resp.Topics {
		if t.Topic == nil || t.IsInternal || linkapi.Internal(*t.Topic) || controller.CheckName(*t.Topic) != nil {
			continue
		}
		topic := Topic{Id: t.TopicID, Routes: make([]Route, len(t.Partitions)), Err: kerr.ErrorForCode(t.ErrorCode)}
		for i, p := range t.Partitions {
			if i == 0 || len(p.ISR) < topic.SmallestISR {
				topic.SmallestISR = len(p.ISR)
			}
			if p.Partition >= 0 && int(p.Partition) < len(topic.Routes) {
				topic.Routes[p.Partition], topic.Replicas = Route{t.TopicID, p.Leader, p.LeaderEpoch}, len(p.Replicas)
			}
		}
		all[*t.Topic] = topic
	}
	return all, clusterID, nil
}

// Export returns the zero Export for a cluster that is not a sluice with links. It fails if the
// releases of the two clusters are too far apart.
func (c *Cluster) Export(ctx context.Context, q linkmeta.ExportRequest) (linkmeta.Export, error) {
	e, _, err := ExportOf(ctx, c, q)
	return e, cmp.Or(err, e.Check())
}

// ExportOf also returns the id that the cluster tells clients. It takes any release, since a
// failover must not fence a primary that is alive.
func ExportOf(ctx context.Context, c kmsg.Requestor, q linkmeta.ExportRequest) (e linkmeta.Export, id string, err error) {
	q.Release = release.Current
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(linkmeta.ExportTag, linkmeta.JSON(q))
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return e, "", UnlessUnsupported(err)
	}
	if value, found := kafkatag.Find(&resp.UnknownTags, linkmeta.ExportTag); found {
		err = json.Unmarshal(value, &e)
	}
	for _, b := range resp.Brokers {
		e.Brokers = append(e.Brokers, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
	}
	return e, resp.ClusterID, err
}

// DescendsFrom reports whether the cluster has replaced one with that lineage, under another id.
func (c *Cluster) DescendsFrom(ctx context.Context, l lineage.Lineage) bool {
	e, err := c.Export(ctx, linkmeta.ExportRequest{Brief: true})
	return err == nil && !e.Fence.Set() && e.Lineage.Compare(l) == lineage.Descendant
}

// Commits returns linkmeta.Source.Commits.
func (c *Cluster) Commits(ctx context.Context) (sum int64) {
	if c.hidesCommits {
		return 0
	}
	const topic = coordinated.OffsetsTopic
	req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(topic)}}}
	resp, err := req.RequestWith(ctx, c)
	if err != nil || len(resp.Topics) != 1 {
		return 0
	}
	c.hidesCommits = resp.Topics[0].ErrorCode == kerr.TopicAuthorizationFailed.Code
	var ids []partition.ID
	for index := range int32(len(resp.Topics[0].Partitions)) {
		ids = append(ids, partition.ID{Topic: topic, Index: index})
	}
	ends, err := c.List(ctx, HighWatermark, ids)
	if err != nil {
		return 0
	}
	for _, end := range ends {
		sum += end
	}
	return sum
}

// UnlessUnsupported drops the error of a broker that lacks an API. franz-go does not export its own.
func UnlessUnsupported(err error) error {
	if err == nil || errors.Is(err, kerr.UnsupportedVersion) || errors.Is(err, kerr.SecurityDisabled) || strings.Contains(err.Error(), "broker is too old") {
		return nil
	}
	return err
}

// Offsets has one offset for each partition.
type Offsets = consistent.Offsets[partition.ID]

// Bound is an offset that ListOffsets can find.
type Bound struct {
	Timestamp int64
	Isolation int8
}

var (
	LogStart      = Bound{-2, ReadUncommitted}
	HighWatermark = Bound{-1, ReadUncommitted}
	LastStable    = Bound{-1, ReadCommitted}
)

// ReadUncommitted and ReadCommitted are Kafka's isolation levels.
const ReadUncommitted, ReadCommitted int8 = 0, 1

// Request asks for the bound of each partition, with the given empty tags.
func (b Bound) Request(ids []partition.ID, tags ...uint32) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel = b.Isolation
	for _, id := range ids {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != id.Topic {
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: id.Topic})
		}
		t, p := &req.Topics[len(req.Topics)-1], kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = id.Index, b.Timestamp
		for _, tag := range tags {
			p.UnknownTags.Set(tag, nil)
		}
		t.Partitions = append(t.Partitions, p)
	}
	return req
}

// List returns the offsets that it could get, and an error unless those are all.
func (c *Cluster) List(ctx context.Context, which Bound, ids []partition.ID) (Offsets, error) {
	return listOffsets(which, ids, func(req kmsg.Request) []kgo.ResponseShard { return c.RequestSharded(ctx, req) })
}

// ListAt is List for the partitions of one leader. It asks no other broker for metadata.
func (c *Cluster) ListAt(ctx context.Context, leader int32, which Bound, ids []partition.ID) (Offsets, error) {
	return listOffsets(which, ids, func(req kmsg.Request) []kgo.ResponseShard {
		resp, err := c.Broker(int(leader)).RetriableRequest(ctx, req)
		return []kgo.ResponseShard{{Resp: resp, Err: err}}
	})
}

func listOffsets(which Bound, ids []partition.ID, send func(kmsg.Request) []kgo.ResponseShard) (found Offsets, err error) {
	found = Offsets{}
	for some := range slices.Chunk(ids, RequestPartitions) {
		for _, shard := range send(which.Request(some)) {
			if shard.Err != nil {
				err = shard.Err
				continue
			}
			for _, t := range shard.Resp.(*kmsg.ListOffsetsResponse).Topics {
				for _, p := range t.Partitions {
					if p.ErrorCode != 0 {
						err = kerr.ErrorForCode(p.ErrorCode)
					} else if p.Offset >= 0 {
						found[partition.ID{Topic: t.Topic, Index: p.Partition}] = p.Offset
					}
				}
			}
		}
	}
	for _, id := range ids {
		if _, ok := found[id]; !ok {
			return found, fmt.Errorf("%s: %w", id, cmp.Or[error](err, kerr.OffsetNotAvailable))
		}
	}
	return found, nil
}

// ListAll is List for an operation, which has no next pass. It waits for elections, up to StepTimeout.
func (c *Cluster) ListAll(ctx context.Context, which Bound, ids []partition.ID) (found Offsets, err error) {
	_ = backoff.Retry(ctx, Poll.For(StepTimeout), func() error {
		if found, err = c.List(ctx, which, ids); !IsTransient(err) {
			return nil
		}
		return err
	})
	return found, err
}

// IsTransient is false for nil, and for an error that a broker would repeat.
func IsTransient(err error) bool {
	return kerr.IsRetriable(err) || err != nil && !errors.As(err, new(*kerr.Error))
}

// Position is where to fetch a partition from.
type Position struct {
	Id partition.ID
	Route
	Offset int64
}

// FetchLimits bound a fetch. The first batch comes whole, whatever its size.
type FetchLimits struct {
	Bytes     int32
	Wait      time.Duration
	Isolation int8
}

// Fetch asks the one leader of positions. It returns an answer for each, in order.
func (c *Cluster) Fetch(ctx context.Context, limits FetchLimits, positions ...Position) (answers []*kmsg.FetchResponseTopicPartition, err error) {
	client, req := c.Client, kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.IsolationLevel = int32(limits.Wait.Milliseconds()), 1, limits.Bytes, limits.Isolation
	topicAt, names, order := map[string]int{}, map[[16]byte]string{}, map[partition.ID]int{}
	for i, at := range positions {
		if at.TopicID.IsZero() {
			if client, err = c.byName(); err != nil {
				return nil, err
			}
		}
		if _, ok := topicAt[at.Id.Topic]; !ok {
			topicAt[at.Id.Topic], names[at.TopicID] = len(req.Topics), at.Id.Topic
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: at.Id.Topic, TopicID: at.TopicID})
		}
		t, p := &req.Topics[topicAt[at.Id.Topic]], kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.CurrentLeaderEpoch = at.Id.Index, at.Offset, at.Epoch
		p.PartitionMaxBytes = limits.Bytes / int32(min(len(positions), 4))
		t.Partitions, order[at.Id] = append(t.Partitions, p), i
	}
	resp, err := req.RequestWith(ctx, client.Broker(int(positions[0].Leader)))
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		client.ForceMetadataRefresh() // the broker may have another address
		return nil, err
	}
	answers = make([]*kmsg.FetchResponseTopicPartition, len(positions)) // nil where a quota held it back
	for _, t := range resp.Topics {
		t.Topic = cmp.Or(t.Topic, names[t.TopicID])
		for n := range t.Partitions {
			if i, ok := order[partition.ID{Topic: t.Topic, Index: t.Partitions[n].Partition}]; ok {
				answers[i] = &t.Partitions[n]
			}
		}
	}
	return answers, nil
}

// ReadACLs returns all ACLs of c.
func ReadACLs(ctx context.Context, c *Cluster) (acls []controller.ACL, err error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			acls = append(acls, controller.ACL{
				Type: r.ResourceType, Name: r.ResourceName, Pattern: r.ResourcePatternType,
				Principal: a.Principal, Host: a.Host, Operation: a.Operation, Permission: a.PermissionType,
			})
		}
	}
	return acls, kerr.ErrorForCode(resp.ErrorCode)
}
