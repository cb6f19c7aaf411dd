package link

import (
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
	"github.com/sluicehq/sluice/internal/kafkatag"
	"github.com/sluicehq/sluice/internal/kdcwait"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/nullable"
	"github.com/sluicehq/sluice/internal/servertext"
	"github.com/sluicehq/sluice/runtime/internal/consistent"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/settings"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// cluster is a Kafka client of a link's source, or of this cluster.
type cluster struct {
	*kgo.Client
	admin *kadm.Client
	dial  dialer
	id    string // the cluster id that it must have; "" is any
	// hidesCommits keeps a link from being denied, and audited, on every pass.
	hidesCommits bool
	// hidesLag leaves out the offsets that only show a topic channel's lag.
	hidesLag bool
	// unseen has the internal topics that topics did not find. To ask for one could be denied, and audited.
	unseen       sync.Map
	groupConfigs settings.GroupReader
	// byName fetches from topics that have no id.
	byName      func() (*kgo.Client, error)
	closeByName func()
}

type dialer func(...kgo.Opt) (*kgo.Client, error)

// sourceDialer reads a link's client properties. Those that are not about connections are ignored.
func sourceDialer(l linkmeta.Link) (dialer, error) {
	settings := []clientprops.Setting{{Name: "bootstrap.servers", Value: l.From}, {Name: "client.id", Value: "sluice-link-" + l.Name}}
	for _, name := range slices.Sorted(maps.Keys(l.Config)) {
		if prefix, _, _ := strings.Cut(name, "."); slices.Contains([]string{"security", "ssl", "sasl", "java", "socket", "request", "client"}, prefix) {
			settings = append(settings, clientprops.Setting{Name: name, Value: l.Config[name]})
		}
	}
	c, err := clientprops.Read(clientprops.Consumer, settings)
	if err != nil {
		return nil, invalid("%s", err)
	}
	return func(more ...kgo.Opt) (*kgo.Client, error) {
		return kgo.NewClient(slices.Concat(c.Options, []kgo.Opt{kgo.DisableClientMetrics(), kgo.RetryTimeout(3 * time.Second)}, more)...)
	}, nil
}

func connectSource(l linkmeta.Link) (*cluster, error) {
	dial, err := sourceDialer(l)
	if err != nil {
		return nil, err
	}
	c, err := connect(dial, l.Cluster)
	if err == nil {
		c.hidesLag = hidesLag(l)
	}
	return c, err
}

// hidesLag is false for a standby, which gets the channels themselves, and must have the primary's inventory.
func hidesLag(l linkmeta.Link) bool { return !l.Standby }

func connect(dial dialer, id string) (*cluster, error) {
	client, err := dial()
	if err != nil {
		return nil, err
	}
	c := &cluster{Client: client, admin: kadm.NewClient(client), dial: dial, id: id, closeByName: func() {}}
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

// close must follow all other calls.
func (c *cluster) close() {
	c.closeByName()
	c.Close()
}

// describe words an error for a user. It may quote a server, and never a credential.
func describe(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return servertext.OneLine(strings.ReplaceAll(topologies.Redact(err.Error()), context.DeadlineExceeded.Error(), "no answer in time"))
	}
	return servertext.OneLine(topologies.Redact(err.Error()))
}

// atSource says what was being asked of the source, and how to get a missing right.
func atSource(doing string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s at the source: %w", doing, clientprops.Explain(err))
}

// route says where to fetch a partition.
type route struct {
	topicID       controller.TopicID
	leader, epoch int32
}

// sourceTopic is a topic of a cluster's metadata.
type sourceTopic struct {
	id          controller.TopicID
	routes      []route // by partition
	replicas    int
	smallestISR int
	err         error
}

// topics lists the topics that the client may describe, without internal ones. It returns the id
// of the wrong cluster too.
func (c *cluster) topics(ctx context.Context) (all map[string]sourceTopic, clusterID string, err error) {
	var resp *kmsg.MetadataResponse
	err = askAnyBroker(ctx, func(ctx context.Context) (err error) {
		resp, err = kmsg.NewPtrMetadataRequest().RequestWith(ctx, c)
		return err
	})
	if err != nil {
		return nil, "", kdcwait.Explain(c.Client, err)
	}
	clusterID = nullable.OrEmpty(resp.ClusterID)
	if c.id != "" && clusterID != c.id {
		return nil, clusterID, fmt.Errorf("the address leads to cluster %.40q, and the link is to %q; correct it with sluice link update --from", clusterID, c.id)
	}
	c.noteUnseen(resp.Topics)
	all = map[string]sourceTopic{}
	for _, t := range resp.Topics {
		if t.Topic == nil || t.IsInternal || linkapi.Internal(*t.Topic) || controller.CheckName(*t.Topic) != nil {
			continue
		}
		topic := sourceTopic{id: t.TopicID, routes: make([]route, len(t.Partitions)), err: kerr.ErrorForCode(t.ErrorCode)}
		for i, p := range t.Partitions {
			if i == 0 || len(p.ISR) < topic.smallestISR {
				topic.smallestISR = len(p.ISR)
			}
			if p.Partition >= 0 && int(p.Partition) < len(topic.routes) {
				topic.routes[p.Partition], topic.replicas = route{t.TopicID, p.Leader, p.LeaderEpoch}, len(p.Replicas)
			}
		}
		all[*t.Topic] = topic
	}
	return all, clusterID, nil
}

// export returns the zero Export for a cluster that is not a sluice with links.
func (c *cluster) export(ctx context.Context, q linkmeta.ExportRequest) (linkmeta.Export, error) {
	e, _, err := exportOf(ctx, c, q)
	return e, err
}

// exportOf also returns the id that the cluster tells clients.
func exportOf(ctx context.Context, c kmsg.Requestor, q linkmeta.ExportRequest) (e linkmeta.Export, id string, err error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(linkmeta.ExportTag, linkmeta.JSON(q))
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return e, "", unlessUnsupported(err)
	}
	if value, found := kafkatag.Find(&resp.UnknownTags, linkmeta.ExportTag); found {
		err = json.Unmarshal(value, &e)
	}
	for _, b := range resp.Brokers {
		e.Brokers = append(e.Brokers, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
	}
	return e, resp.ClusterID, err
}

// descendsFrom reports whether the cluster has replaced one with that lineage, under another id.
func (c *cluster) descendsFrom(ctx context.Context, l lineage.Lineage) bool {
	e, err := c.export(ctx, linkmeta.ExportRequest{Brief: true})
	return err == nil && !e.Fence.Set() && e.Lineage.Compare(l) == lineage.Descendant
}

// commits returns linkmeta.Source.Commits.
func (c *cluster) commits(ctx context.Context) (sum int64) {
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
	ends, err := c.list(ctx, highWatermark, partitionsOf(mirror{linkmeta.Mirror{Topic: topic}, len(resp.Topics[0].Partitions)}))
	if err != nil {
		return 0
	}
	for _, end := range ends {
		sum += end
	}
	return sum
}

// unlessUnsupported drops the error of a broker that lacks an API. franz-go does not export its own.
func unlessUnsupported(err error) error {
	if err == nil || errors.Is(err, kerr.UnsupportedVersion) || errors.Is(err, kerr.SecurityDisabled) || strings.Contains(err.Error(), "broker is too old") {
		return nil
	}
	return err
}

// offsets has one offset for each partition.
type offsets = consistent.Offsets[partition.ID]

// bound is an offset that ListOffsets can find.
type bound struct {
	timestamp int64
	isolation int8
}

var (
	logStart      = bound{-2, readUncommitted}
	highWatermark = bound{-1, readUncommitted}
	lastStable    = bound{-1, readCommitted}
)

const readUncommitted, readCommitted int8 = 0, 1

// request asks for the bound of each partition, with the given empty tags.
func (b bound) request(ids []partition.ID, tags ...uint32) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel = b.isolation
	for _, id := range ids {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != id.Topic {
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: id.Topic})
		}
		t, p := &req.Topics[len(req.Topics)-1], kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = id.Index, b.timestamp
		for _, tag := range tags {
			p.UnknownTags.Set(tag, nil)
		}
		t.Partitions = append(t.Partitions, p)
	}
	return req
}

// list returns the offsets that it could get, and an error unless those are all.
func (c *cluster) list(ctx context.Context, which bound, ids []partition.ID) (offsets, error) {
	return listOffsets(which, ids, func(req kmsg.Request) []kgo.ResponseShard { return c.RequestSharded(ctx, req) })
}

// listAt is list for the partitions of one leader. It asks no other broker for metadata.
func (c *cluster) listAt(ctx context.Context, leader int32, which bound, ids []partition.ID) (offsets, error) {
	return listOffsets(which, ids, func(req kmsg.Request) []kgo.ResponseShard {
		resp, err := c.Broker(int(leader)).RetriableRequest(ctx, req)
		return []kgo.ResponseShard{{Resp: resp, Err: err}}
	})
}

func listOffsets(which bound, ids []partition.ID, send func(kmsg.Request) []kgo.ResponseShard) (found offsets, err error) {
	found = offsets{}
	for some := range slices.Chunk(ids, requestPartitions) {
		for _, shard := range send(which.request(some)) {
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
			if err == nil {
				err = kerr.OffsetNotAvailable
			}
			return found, fmt.Errorf("%s: %w", id, err)
		}
	}
	return found, nil
}

// listAll is list for an operation, which has no next pass. It waits for elections, up to stepTimeout.
func (c *cluster) listAll(ctx context.Context, which bound, ids []partition.ID) (found offsets, err error) {
	_ = retry(ctx, stepTimeout, func() error {
		if found, err = c.list(ctx, which, ids); !isTransient(err) {
			return nil
		}
		return err
	})
	return found, err
}

// isTransient is false for nil, and for an error that a broker would repeat.
func isTransient(err error) bool {
	return kerr.IsRetriable(err) || err != nil && !errors.As(err, new(*kerr.Error))
}

// position is where to fetch a partition from.
type position struct {
	id partition.ID
	route
	offset int64
}

// fetchLimits bound a fetch. The first batch comes whole, whatever its size.
type fetchLimits struct {
	bytes     int32
	wait      time.Duration
	isolation int8
}

// fetch asks the one leader of positions. It returns an answer for each, in order.
func (c *cluster) fetch(ctx context.Context, limits fetchLimits, positions ...position) (answers []*kmsg.FetchResponseTopicPartition, err error) {
	client, req := c.Client, kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.IsolationLevel = int32(limits.wait.Milliseconds()), 1, limits.bytes, limits.isolation
	topicAt, names, order := map[string]int{}, map[[16]byte]string{}, map[partition.ID]int{}
	for i, at := range positions {
		if at.topicID.IsZero() {
			if client, err = c.byName(); err != nil {
				return nil, err
			}
		}
		if _, ok := topicAt[at.id.Topic]; !ok {
			topicAt[at.id.Topic], names[at.topicID] = len(req.Topics), at.id.Topic
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: at.id.Topic, TopicID: at.topicID})
		}
		t, p := &req.Topics[topicAt[at.id.Topic]], kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.CurrentLeaderEpoch = at.id.Index, at.offset, at.epoch
		p.PartitionMaxBytes = limits.bytes / int32(min(len(positions), 4))
		t.Partitions, order[at.id] = append(t.Partitions, p), i
	}
	resp, err := req.RequestWith(ctx, client.Broker(int(positions[0].leader)))
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		client.ForceMetadataRefresh() // the broker may have another address
		return nil, err
	}
	answers = make([]*kmsg.FetchResponseTopicPartition, len(positions)) // nil where a quota held it back
	for _, t := range resp.Topics {
		if t.Topic == "" {
			t.Topic = names[t.TopicID]
		}
		for n := range t.Partitions {
			if i, ok := order[partition.ID{Topic: t.Topic, Index: t.Partitions[n].Partition}]; ok {
				answers[i] = &t.Partitions[n]
			}
		}
	}
	return answers, nil
}
