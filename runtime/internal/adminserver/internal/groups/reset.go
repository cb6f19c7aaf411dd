package groups

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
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
type PreviewQuery struct{ reset kafkaadmin.Reset }

// ParsePreviewQuery reads the parameters name, to, topic and partitions.
func ParsePreviewQuery(v url.Values) (q PreviewQuery, err error) {
	q.reset = kafkaadmin.Reset{Group: v.Get("name"), MustExist: true, WithGaps: true}
	if q.reset.To, err = kafkaadmin.ParseTarget(v.Get("to")); err != nil {
		return q, fmt.Errorf("to=%w (a + is %%2B in a URL; TIME is in RFC 3339, or in ms since the epoch)", err)
	}
	only := kafkaadmin.Selection{Topic: v.Get("topic")}
	if list := v.Get("partitions"); list != "" {
		for text := range strings.SplitSeq(list, ",") {
			n, err := strconv.ParseUint(strings.TrimSpace(text), 10, 31)
			if err != nil || only.Topic == "" {
				return q, fmt.Errorf("partitions=%.32q: want numbers such as 0,3, and a topic", list)
			}
			only.Partitions = append(only.Partitions, int32(n))
		}
	}
	if only.Topic != "" {
		q.reset.Only = []kafkaadmin.Selection{only}
	}
	return q, nil
}

// Preview resolves the target for each partition. It changes nothing.
func (q PreviewQuery) Preview(ctx context.Context, cl *kgo.Client) (ResetPreview, error) {
	plan, err := q.reset.Plan(ctx, cl)
	if err != nil {
		return ResetPreview{}, explainPlan(q.reset.Group, err, "")
	}
	preview := ResetPreview{Name: plan.Group}
	for _, m := range plan.Moves {
		start, end, _ := plan.Bounds.Range(m.Topic, m.Partition) // planning has checked it
		inGaps := end - m.After - plan.Bounds.Gaps[m.Topic][m.Partition].Count(m.After, end)
		preview.Partitions = append(preview.Partitions, PreviewedOffset{OffsetChange{m.Topic, m.Partition, m.Before, m.After, inGaps}, start, end})
	}
	return preview, checkSize(len(preview.Partitions))
}

// GroupReset asks for previewed offsets to be committed.
type GroupReset struct {
	Name       string         `json:"name"`
	Partitions []OffsetChange `json:"partitions"`
}

// Apply commits exactly these offsets, or none if the preview is out of date.
func (r GroupReset) Apply(ctx context.Context, cl *kgo.Client) error {
	if err := checkSize(len(r.Partitions)); err != nil {
		return err
	}
	reset := kafkaadmin.Reset{Group: r.Name, To: kafkaadmin.Target{Kind: kafkaadmin.AsPlanned}, MustExist: true}
	for _, o := range r.Partitions {
		reset.Planned = append(reset.Planned, kafkaadmin.Move{Topic: o.Topic, Partition: o.Partition, Before: o.Before, After: o.After})
	}
	plan, err := reset.Plan(ctx, cl)
	if err == nil {
		err = plan.Confirm(ctx, cl, reset.Planned)
	}
	if err != nil {
		return explainPlan(r.Name, err, ". Nothing was reset; preview it again")
	}
	err = plan.Commit(ctx, cl)
	if partial, ok := errors.AsType[*kafkaadmin.RequestError](err); ok {
		return fmt.Errorf("%s: %w", partial.What, explain(r.Name, partial.Err, "Read"))
	}
	return explain(r.Name, err, "Read")
}

func checkSize(partitions int) error {
	if partitions == 0 || partitions > resetMax {
		return localclient.Invalid("a reset takes 1 to %d partitions, and this one has %d", resetMax, partitions)
	}
	return nil
}

// explainPlan words why a reset cannot be planned. advice follows an impossible move.
func explainPlan(group string, err error, advice string) error {
	if e, ok := errors.AsType[*kafkaadmin.MembersError](err); ok {
		m := e.Members[0]
		return localclient.Reword(kerr.NonEmptyGroup, "group %q has members (%d, among them client %q on %s); stop its consumers first", group, len(e.Members), m.Client, strings.TrimPrefix(m.Host, "/"))
	}
	if e, ok := errors.AsType[*kafkaadmin.RequestError](err); ok && e.Topic != "" {
		return localclient.Reword(e.Err, "there is no topic %.250q", e.Topic)
	}
	_, impossible := errors.AsType[*kafkaadmin.MoveError](err)
	_, missing := errors.AsType[*kafkaadmin.NoPartitionError](err)
	switch {
	case impossible, missing:
		return localclient.Invalid("%v%s", err, advice)
	case errors.Is(err, kafkaadmin.ErrShareGroup):
		return localclient.Invalid("%q is a share group, which has no committed offsets", group)
	case errors.Is(err, kafkaadmin.ErrNoOffsets):
		return localclient.Invalid("group %q has no committed offsets that you may see; name a topic", group)
	}
	return explain(group, err, "Describe")
}

// Delete removes a group without members, and its offsets.
func Delete(ctx context.Context, c *kadm.Client, name string) error {
	return explain(name, kafkaadmin.FirstError(kafkaadmin.DeleteGroups(ctx, c, name)), "Delete")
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
