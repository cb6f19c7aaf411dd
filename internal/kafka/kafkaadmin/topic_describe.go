package kafkaadmin

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
	"github.com/sluicehq/sluice/internal/topic/offsetgap/gapquery"
)

// Topic is a topic as list and describe show it.
type Topic struct {
	Name       string            `json:"name"`
	ID         string            `json:"id"`
	Internal   bool              `json:"internal"`
	Replicas   int               `json:"replicas"`          // of partition 0, as in Kafka's tools
	Configs    map[string]string `json:"configs,omitempty"` // those that differ from the default
	AllConfigs map[string]string `json:"-"`
	Partitions []Partition       `json:"partitions"`
	Scaling    []string          `json:"scaling,omitempty"` // what of a topic with scale=ordered waits, and for what

	OffsetsUnknown bool `json:"offsetsUnknown,omitempty"` // a partition's Start or End is -1
}

// Partition is a partition of a described topic.
type Partition struct {
	Partition int32   `json:"partition"`
	Leader    int32   `json:"leader"`
	Epoch     int32   `json:"leaderEpoch"`
	Replicas  []int32 `json:"replicas"`
	InSync    []int32 `json:"inSync"`
	Start     int64   `json:"start"` // the first offset kept
	End       int64   `json:"end"`   // one past the last record; -1 is unknown
	Error     string  `json:"error,omitempty"`

	ThirdVoter *kafkatag.ThirdVoter `json:"thirdVoter,omitempty"` // only describe asks for it
	Tier       *tierstore.Usage     `json:"tier,omitempty"`
	Gaps       offsetgap.List       `json:"gaps,omitempty"`
}

// TopicNames returns the name of each topic.
func TopicNames(topics []Topic) (names []string) {
	for _, t := range topics {
		names = append(names, t.Name)
	}
	return names
}

// TopicID is an id as Kafka prints it: fit for URLs, and without padding.
func TopicID(id kadm.TopicID) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// Records counts the offsets of the partitions whose start and end are known, without their gaps.
func (t Topic) Records() (n int64) {
	for _, p := range t.Partitions {
		if p.Start >= 0 {
			n += p.Gaps.Count(p.Start, p.End)
		}
	}
	return n
}

// HasTwoReplicas reports whether any partition lists two.
func (t Topic) HasTwoReplicas() bool {
	return slices.ContainsFunc(t.Partitions, func(p Partition) bool { return len(p.Replicas) == 2 })
}

// ListTopics returns the metadata of the topics named, or of all, the internal ones too.
func ListTopics(ctx context.Context, c *kadm.Client, names ...string) (kadm.TopicDetails, error) {
	for _, name := range names {
		if name == "" || len(name) > math.MaxInt16 { // a request cannot hold it
			return nil, &RequestError{"topic " + name, kerr.UnknownTopicOrPartition, name}
		}
	}
	details, err := c.ListTopicsWithInternal(ctx, names...)
	errs := []error{requestError("list topics", err)}
	for _, d := range details.Sorted() {
		if d.Err != nil {
			errs = append(errs, &RequestError{"topic " + d.Topic, d.Err, d.Topic})
		}
	}
	return details, errors.Join(errs...)
}

// DescribeTopics is ListTopics with the offsets of the partitions that have a leader, by name.
func DescribeTopics(ctx context.Context, c *kadm.Client, names ...string) ([]Topic, error) {
	details, err := ListTopics(ctx, c, names...)
	if err != nil {
		return nil, err
	}
	known := slices.Sorted(maps.Keys(details))
	var starts, ends kadm.ListedOffsets
	if len(known) > 0 {
		if starts, err = c.ListStartOffsets(ctx, known...); !Leaderless(err) {
			return nil, requestError("list offsets", err)
		}
		if ends, err = c.ListEndOffsets(ctx, known...); !Leaderless(err) {
			return nil, requestError("list offsets", err)
		}
	}
	rows := []Topic{}
	for _, name := range known {
		d := details[name]
		t := Topic{Name: name, ID: TopicID(d.ID), Internal: d.IsInternal, Replicas: len(d.Partitions[0].Replicas)}
		for _, p := range d.Partitions.Sorted() {
			row := Partition{Partition: p.Partition, Leader: p.Leader, Epoch: p.LeaderEpoch, Replicas: p.Replicas, InSync: p.ISR, Start: -1, End: -1}
			if o, ok := starts.Lookup(name, p.Partition); ok && o.Err == nil {
				row.Start = o.Offset
			}
			if o, ok := ends.Lookup(name, p.Partition); ok && o.Err == nil {
				row.End = o.Offset
			}
			if p.Err != nil {
				row.Error = p.Err.Error()
			}
			t.Partitions = append(t.Partitions, row)
			t.OffsetsUnknown = t.OffsetsUnknown || row.Start < 0 || row.End < 0
		}
		rows = append(rows, t)
	}
	return rows, nil
}

// AddConfigs fills in AllConfigs, and Configs with those that a topic overrides, or with all. It
// asks for no documentation, which for thousands of topics would not fit into an answer.
func AddConfigs(ctx context.Context, c *kadm.Client, to []Topic, all bool) error {
	// Any broker may answer, also one that has yet to learn of a topic that was just created.
	whileUnknown := backoff.Policy{Min: 20 * time.Millisecond, Max: relistEvery}.For(FailoverMax).On(kerr.UnknownTopicOrPartition)
	return backoff.Retry(ctx, whileUnknown, func() error { return addConfigsOnce(ctx, c, to, all) })
}

func addConfigsOnce(ctx context.Context, c *kadm.Client, to []Topic, all bool) error {
	described, err := c.DescribeTopicConfigs(ctx, TopicNames(to)...)
	if err != nil {
		return requestError("describe configs", err)
	}
	for i := range to {
		r, err := described.On(to[i].Name, nil)
		if err := cmp.Or(err, r.Err); err != nil {
			return requestError("describe configs of "+to[i].Name, &RefusedError{err, r.ErrMessage})
		}
		to[i].Configs, to[i].AllConfigs = map[string]string{}, map[string]string{}
		for _, one := range r.Configs {
			to[i].AllConfigs[one.Key] = one.MaybeValue()
			if all || one.Source == kmsg.ConfigSourceDynamicTopicConfig {
				to[i].Configs[one.Key] = one.MaybeValue()
			}
		}
	}
	return nil
}

// AddGaps asks the leaders of topics for their offset gaps. With an error they may not be all.
func AddGaps(ctx context.Context, client kmsg.Requestor, topics []Topic) error {
	var from kadm.Offsets
	for _, t := range topics {
		for _, p := range t.Partitions {
			if p.End > p.Start {
				from.AddOffset(t.Name, p.Partition, p.Start, -1)
			}
		}
	}
	gaps, err := gapquery.From(ctx, client, from)
	for _, t := range topics {
		for i, p := range t.Partitions {
			t.Partitions[i].Gaps = gaps[t.Name][p.Partition]
		}
	}
	return requestError("list offset gaps", err)
}

// AddTier asks the leaders of a tiered topic where its records are. Apache Kafka does not say.
func AddTier(ctx context.Context, client kmsg.Requestor, t *Topic) {
	if !strings.EqualFold(strings.TrimSpace(t.Configs["remote.storage.enable"]), "true") {
		return
	}
	topic, rows := kmsg.ListOffsetsRequestTopic{Topic: t.Name}, map[int32]*Partition{}
	for i, row := range t.Partitions {
		if row.End >= 0 {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition, p.Timestamp, rows[row.Partition] = row.Partition, -1, &t.Partitions[i]
			p.UnknownTags.Set(tierstore.UsageTag, nil)
			topic.Partitions = append(topic.Partitions, p)
		}
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = append(req.Topics, topic)
	resp, _ := req.RequestWith(ctx, client) // a partition without an answer has no row
	if resp == nil {
		return
	}
	for _, answered := range resp.Topics {
		for _, p := range answered.Partitions {
			value, found := kafkatag.Find(&p.UnknownTags, tierstore.UsageTag)
			if row := rows[p.Partition]; row != nil && found && json.Unmarshal(value, &row.Tier) != nil {
				row.Tier = nil
			}
		}
	}
}

// ThirdVoters has the partitions of a topic that list two replicas, by index; nil for one without a third voter.
type ThirdVoters map[int32]*kafkatag.ThirdVoter

// AskThirdVoters is empty for Apache Kafka, and if no broker answers: it only adds to what is shown.
func AskThirdVoters(ctx context.Context, client kmsg.Requestor, topic string) ThirdVoters {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	req.UnknownTags.Set(kafkatag.ThirdVoterTag, nil)
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil
	}
	voters := ThirdVoters{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if voter, told := kafkatag.FindThirdVoter(&p.UnknownTags); told {
				voters[p.Partition] = voter
			}
		}
	}
	return voters
}
