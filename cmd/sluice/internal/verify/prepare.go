package verify

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/kafka/coordwait"
	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// sampledMax is how many partitions are searched for the records of other producers.
const sampledMax = 32

// prepare makes sure that the topic exists and may be written to.
func (r *run) prepare(ctx context.Context, t *topic) (snapshot, retention, error) {
	if strings.HasPrefix(t.name, "__") {
		return snapshot{}, retention{}, fmt.Errorf("topic %s: names that start with __ are for the cluster's internal topics; choose another --topic", t.name)
	}
	s, created, err := r.open(ctx, t)
	if err != nil {
		return s, retention{}, err
	}
	if len(s.partitions) > partitionsMax {
		return s, retention{}, fmt.Errorf("topic %s has %d partitions, more than the limit of %d; choose another --topic", t.name, len(s.partitions), partitionsMax)
	}
	keep := t.retention(ctx)
	if !created && !r.force {
		if err := r.refuseTopicInUse(ctx, t, s, keep); err != nil {
			return s, keep, err
		}
	}
	for _, warning := range keep.warnings(r.options) {
		r.progress.Say("warning: %s", warning)
	}
	return s, keep, ctx.Err()
}

// open creates the topic if it is missing, and waits until every partition tells its offsets.
func (r *run) open(ctx context.Context, t *topic) (s snapshot, created bool, err error) {
	exists := false
	for deadline := time.Now().Add(r.timeout); ; {
		what := "describe topic " + t.name
		s, err = t.describe(ctx)
		if i := slices.IndexFunc(s.partitions, func(p partition) bool { return p.err != nil }); i >= 0 {
			what, err = fmt.Sprintf("list offsets of topic %s, partition %d", t.name, i), s.partitions[i].err
		} else if errors.Is(err, kerr.UnknownTopicOrPartition) && !exists {
			what, err = "create topic "+t.name, r.create(ctx, t)
			if created = err == nil; created {
				r.progress.Say("created topic %s", t.name)
			}
			if exists = created || errors.Is(err, kerr.TopicAlreadyExists); exists {
				continue
			}
		}
		if err == nil {
			return s, created, nil
		}
		refusal := kafkaclient.Refusal(what, err, "")
		switch {
		case errors.Is(err, kerr.InvalidTopicException):
			return s, created, fmt.Errorf("%w\na topic's name has at most 249 letters, digits, dots, underscores and hyphens", refusal)
		case isFinal(err):
			return s, created, refusal
		case time.Now().After(deadline):
			return s, created, fmt.Errorf("%w\ngave up after %v; check the cluster, or raise --timeout", refusal, r.timeout)
		}
		status := "waiting to " + refusal.Error()
		r.progress.Show(func() string { return status })
		if !backoff.Sleep(ctx, retryEvery) {
			return s, created, ctx.Err()
		}
	}
}

func (r *run) create(ctx context.Context, t *topic) error {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	configs := map[string]*string{"cleanup.policy": new("delete")} // whatever the broker's default
	wanted := kafkaadmin.NewTopic{Partitions: r.partitions, Replicas: r.replicas, Configs: configs}
	return explain(kafkaadmin.FirstError(kafkaadmin.CreateTopics(kafkaclient.ViaAnyBroker(ctx), t.client, wanted, kafkaadmin.DefaultTimeout, t.name)))
}

// isFinal reports whether err is a refusal that a retry will not change.
func isFinal(err error) bool {
	var refusal *kerr.Error
	// Kafka marks these as not retriable, but a recovered broker or new offsets end them.
	passing := []*kerr.Error{kerr.UnknownServerError, kerr.OffsetOutOfRange}
	return clientprops.Denied(err) || errors.As(err, &refusal) && !refusal.Retriable && !slices.Contains(passing, refusal)
}

// refuseTopicInUse keeps stamped records away from applications, which could not parse them.
func (r *run) refuseTopicInUse(ctx context.Context, t *topic, s snapshot, keep retention) error {
	r.progress.Show(func() string { return "checking that nothing else uses the topic" })
	why := "is compacted: it would keep the stamped records for ever, and compaction can hide duplicates"
	if !keep.compacted {
		why = otherRecords(ctx, t, s)
	}
	if why == "" {
		why = consumers(ctx, t)
	}
	if why == "" || ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("topic %s %s\nnothing was written; name a new --topic, or pass --force to write to this one", t.name, why)
}

// otherRecords searches the oldest and the newest records for one that verify did not write.
func otherRecords(ctx context.Context, t *topic, s snapshot) (why string) {
	const newest = 100 // offsets; the very last ones may be transaction markers
	used := slices.DeleteFunc(slices.Clone(s.partitions), func(p partition) bool { return p.start >= p.end })
	for _, p := range used[:min(len(used), sampledMax)] {
		for _, from := range []int64{p.start, max(p.start, p.end-newest)} {
			got, _, err := t.fetch(ctx, s.id, p, from)
			if err != nil {
				return fmt.Sprintf("holds records that could not be read to see whose they are (partition %d: %v)", p.index, err)
			}
			for _, record := range got.Records {
				if !bytes.HasPrefix(record.Key, []byte(keyPrefix)) {
					return fmt.Sprintf("holds records of another producer (partition %d, offset %d), whose consumers would get the stamped records too", p.index, record.Offset)
				}
			}
		}
	}
	return ""
}

// consumers names a group that is reading the topic. It sees only the groups that the user may describe.
func consumers(ctx context.Context, t *topic) (why string) {
	ctx, cancel := context.WithTimeout(ctx, requestMax)
	defer cancel()
	listed, _ := coordwait.ListGroups(ctx, t.client, kmsg.ListGroupsRequest{}) // a partial list is better than none
	var active []string
	for name, g := range listed {
		if g.State != "Empty" {
			active = append(active, name)
		}
	}
	groups, _ := kafkaadmin.DescribeGroups(ctx, t.client, active, true)
	for _, g := range groups {
		if slices.ContainsFunc(g.Members, func(m kafkaadmin.Member) bool { return len(m.Assigned[t.name]) > 0 }) {
			return fmt.Sprintf("is being read by group %q, which would get the stamped records too", g.Name)
		}
	}
	return ""
}
