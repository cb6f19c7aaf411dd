package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/topic/offsetgap/gapquery"
	"github.com/sluicehq/sluice/runtime/internal/localclient"
)

// resetMax bounds the partitions of one reset.
const resetMax = 20_000

// OffsetChange is the reset of one partition.
type OffsetChange struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Before    int64  `json:"before,string"` // -1: nothing is committed
	After     int64  `json:"after,string"`
	// GapOffsets is set by a preview. A reset ignores it, so that a client may send it back.
	GapOffsets int64 `json:"gapOffsets,string,omitempty"`
}

// PreviewedOffset is an OffsetChange with the bounds of its partition.
type PreviewedOffset struct {
	OffsetChange
	Start int64 `json:"start,string"`
	End   int64 `json:"end,string"`
}

// ResetPreview is what a reset would do.
type ResetPreview struct {
	Name       string            `json:"name"`
	Partitions []PreviewedOffset `json:"partitions"`
}

// PreviewQuery asks what resetting a group to a target would do.
type PreviewQuery struct {
	name       string
	to         kafkaadmin.Target
	topic      string  // "": all with committed offsets
	partitions []int32 // of topic; nil: all
}

// ParsePreviewQuery reads the parameters name, to, topic and partitions.
func ParsePreviewQuery(v url.Values) (q PreviewQuery, err error) {
	q.name, q.topic = v.Get("name"), v.Get("topic")
	if q.to, err = kafkaadmin.ParseTarget(v.Get("to")); err != nil {
		return q, fmt.Errorf("to=%w (a + is %%2B in a URL)", err)
	}
	if v.Get("partitions") == "" {
		return q, nil
	}
	for text := range strings.SplitSeq(v.Get("partitions"), ",") {
		n, err := strconv.ParseUint(strings.TrimSpace(text), 10, 31)
		if err != nil || q.topic == "" {
			return q, fmt.Errorf("partitions=%.32q: want numbers such as 0,3, and a topic", v.Get("partitions"))
		}
		q.partitions = append(q.partitions, int32(n))
	}
	slices.Sort(q.partitions)
	q.partitions = slices.Compact(q.partitions)
	return q, nil
}

// Preview resolves the target for each partition. It changes nothing.
func (q PreviewQuery) Preview(ctx context.Context, cl *kgo.Client) (ResetPreview, error) {
	c := kadm.NewClient(cl)
	committed, err := resettable(ctx, cl, q.name)
	if err != nil {
		return ResetPreview{}, err
	}
	topics := []string{q.topic}
	if q.topic == "" {
		if topics = committed.Partitions().Topics(); len(topics) == 0 {
			return ResetPreview{}, localclient.Invalid("group %q has no committed offsets that you may see; name a topic", q.name)
		}
	}
	b, err := boundsOf(ctx, c, topics, q.to)
	if err != nil {
		return ResetPreview{}, err
	}
	if b.Gaps, err = gapquery.All(ctx, cl, b.Ends); err != nil {
		return ResetPreview{}, fmt.Errorf("list the offset gaps of the topics: %w", err)
	}
	preview := ResetPreview{Name: q.name}
	for _, t := range q.chosen(committed, b).Sorted() {
		for _, p := range t.Partitions {
			m := kafkaadmin.MoveFrom(committed, t.Topic, p)
			o := PreviewedOffset{OffsetChange: OffsetChange{Topic: t.Topic, Partition: p, Before: m.Before}}
			if o.Start, o.End, err = b.Range(t.Topic, p); err == nil {
				o.After, err = q.to.Resolve(m, b)
			}
			if err != nil {
				return ResetPreview{}, localclient.Invalid("%v", err)
			}
			o.GapOffsets = o.End - o.After - b.Gaps[t.Topic][p].Count(o.After, o.End)
			preview.Partitions = append(preview.Partitions, o)
		}
	}
	return preview, checkSize(len(preview.Partitions))
}

func (q PreviewQuery) chosen(committed kadm.OffsetResponses, b kafkaadmin.Bounds) kadm.TopicsSet {
	if q.topic == "" {
		return committed.Partitions()
	}
	set := kadm.TopicsSet{}
	set.Add(q.topic, q.partitions...)
	if q.partitions == nil {
		for p := range b.Ends[q.topic] {
			set.Add(q.topic, p)
		}
	}
	return set
}

// GroupReset asks for previewed offsets to be committed.
type GroupReset struct {
	Name       string         `json:"name"`
	Partitions []OffsetChange `json:"partitions"`
}

// Apply commits exactly these offsets, or none if the preview is out of date.
func (r GroupReset) Apply(ctx context.Context, cl *kgo.Client) error {
	c := kadm.NewClient(cl)
	if err := checkSize(len(r.Partitions)); err != nil {
		return err
	}
	offsets := kadm.Offsets{}
	for _, o := range r.Partitions {
		if _, twice := offsets.Lookup(o.Topic, o.Partition); twice {
			return localclient.Invalid("partitions: %s-%d is named twice", o.Topic, o.Partition)
		}
		offsets.AddOffset(o.Topic, o.Partition, o.After, -1)
	}
	b, err := boundsOf(ctx, c, offsets.TopicsSet().Topics(), kafkaadmin.Target{})
	if err != nil {
		return err
	}
	committed, err := resettable(ctx, cl, r.Name)
	if err != nil {
		return err
	}
	for _, o := range r.Partitions {
		if err := o.check(kafkaadmin.MoveFrom(committed, o.Topic, o.Partition).Before, b); err != nil {
			return localclient.Invalid("%v. Nothing was reset; preview it again", err)
		}
	}
	answers, err := c.CommitOffsets(ctx, r.Name, offsets) // the coordinator refuses if a consumer has joined since
	if err != nil {
		return explain(r.Name, err, "Read")
	}
	failed := slices.DeleteFunc(answers.Sorted(), func(o kadm.OffsetResponse) bool { return o.Err == nil })
	switch {
	case len(failed) == 0:
		return nil
	case len(failed) == len(r.Partitions):
		return explain(r.Name, failed[0].Err, "Read")
	}
	return fmt.Errorf("%d of %d partitions were not reset, among them %s-%d: %w",
		len(failed), len(r.Partitions), failed[0].Topic, failed[0].Partition, explain(r.Name, failed[0].Err, "Read"))
}

func (o OffsetChange) check(committed int64, b kafkaadmin.Bounds) error {
	start, end, err := b.Range(o.Topic, o.Partition)
	switch {
	case err != nil:
		return err
	case committed != o.Before:
		return fmt.Errorf("the committed offset of %s-%d is %d, and was %d in the preview", o.Topic, o.Partition, committed, o.Before)
	case o.After < start || o.After > end:
		return fmt.Errorf("offset %d is outside %s-%d, which holds %d to %d", o.After, o.Topic, o.Partition, start, end)
	}
	return nil
}

func checkSize(partitions int) error {
	if partitions == 0 || partitions > resetMax {
		return localclient.Invalid("a reset takes 1 to %d partitions, and this one has %d", resetMax, partitions)
	}
	return nil
}

// resettable returns a group's committed offsets. It refuses a group with members, which
// would commit their own offsets over the new ones.
func resettable(ctx context.Context, c *kgo.Client, name string) (kadm.OffsetResponses, error) {
	g, err := describe(ctx, c, name)
	switch {
	case err != nil:
		return nil, explain(name, err, "Describe")
	case g.Type == "share":
		return nil, localclient.Invalid("%q is a share group, which has no committed offsets", name)
	case len(g.Members) > 0:
		m := g.Members[0]
		return nil, localclient.Reword(kerr.NonEmptyGroup, "group %q has members (%d, among them client %q on %s); stop its consumers first", name, len(g.Members), m.Client, strings.TrimPrefix(m.Host, "/"))
	}
	committed, err := kadm.NewClient(c).FetchOffsets(ctx, name)
	return committed, explain(name, err, "Describe")
}

func boundsOf(ctx context.Context, c *kadm.Client, topics []string, to kafkaadmin.Target) (b kafkaadmin.Bounds, err error) {
	if at := slices.IndexFunc(topics, func(t string) bool { return t == "" || len(t) > math.MaxInt16 }); at >= 0 {
		return b, localclient.Reword(kerr.UnknownTopicOrPartition, "there is no topic %.250q", topics[at])
	}
	if b.Starts, err = c.ListStartOffsets(ctx, topics...); err == nil {
		b.Ends, err = c.ListEndOffsets(ctx, topics...)
	}
	if err == nil && to.Kind == kafkaadmin.AtTime {
		b.Times, err = c.ListOffsetsAfterMilli(ctx, to.N, topics...)
	}
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return b, localclient.Reword(err, "you need an ACL that allows Describe on each topic of the reset")
	} else if err != nil {
		return b, fmt.Errorf("list the offsets of the topics: %w", err)
	}
	for _, t := range topics {
		if missing, ok := b.Ends.Lookup(t, -1); ok { // kadm's mark for a whole topic
			return b, localclient.Reword(missing.Err, "there is no topic %q", t)
		}
	}
	return b, nil
}

// Delete removes a group without members, and its offsets.
func Delete(ctx context.Context, c *kadm.Client, name string) error {
	answers, err := c.DeleteGroups(ctx, name)
	return explain(name, cmp.Or(err, answers[name].Err), "Delete")
}

// explain words the failure of a request that needs an ACL for operation on the group.
func explain(group string, err error, operation string) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.GroupIDNotFound):
		return localclient.Reword(err, "there is no group %.200q", group)
	case errors.Is(err, kerr.NonEmptyGroup), errors.Is(err, kerr.UnknownMemberID):
		return localclient.Reword(err, "group %q has members; stop its consumers first", group)
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		return localclient.Reword(err, "you need an ACL that allows %s on group %q", operation, group)
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return localclient.Reword(err, "you need an ACL that allows %s on each topic of the reset", operation)
	}
	return fmt.Errorf("group %.200q: %w", group, err)
}
