package kafkaclient

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// Unread is what a run with --exit has yet to read, by topic and partition.
type Unread map[string]map[int32]*stretch

// stretch are the offsets from next on and below end.
type stretch struct{ next, end int64 }

// Look finds what there is to read before the group is joined. Where that is nothing
// it need not be: where it begins is committed from outside.
func (r Reading) Look(ctx context.Context, cl *kgo.Client, c *clientprops.Client) (Unread, error) {
	left, err := r.unread(ctx, cl, c)
	if err != nil || len(left) > 0 || c.Group == "" || !c.AutoCommit {
		return left, err
	}
	ac := kadm.NewClient(cl)
	begins, err := r.begins(ctx, ac, c, r.Topics)
	if err == nil && len(begins) > 0 {
		err = ac.CommitAllOffsets(ctx, c.Group, begins)
	}
	if errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.IllegalGeneration) {
		return nil, nil // it has members, who commit where they begin
	}
	return nil, Refusal("commit the start offsets of group "+c.Group, err, "")
}

// unread finds what there is to read from where this run begins.
func (r Reading) unread(ctx context.Context, cl *kgo.Client, c *clientprops.Client) (Unread, error) {
	ac := kadm.NewClient(cl)
	ends, err := kafkaadmin.ListOffsets(ctx, readableEnds(ac, c), r.Topics)
	if err == nil {
		err = ends.Error()
	}
	if err != nil {
		return nil, Refusal("list offsets of "+strings.Join(r.Topics, ", "), err, "")
	}
	var committed kadm.OffsetResponses
	if c.Group != "" {
		if committed, err = committedOffsets(ctx, ac, c.Group); err != nil {
			return nil, Refusal("fetch offsets of group "+c.Group, err, "")
		}
	}
	var resumed, begun []kafkaadmin.Move
	ends.Each(func(o kadm.ListedOffset) {
		row := kafkaadmin.MoveFrom(committed, o.Topic, o.Partition)
		switch {
		case r.Partition >= 0 && o.Partition != r.Partition:
		case row.Before >= 0:
			resumed = append(resumed, row)
		default:
			begun = append(begun, row)
		}
	})
	if _, err := (kafkaadmin.Target{Kind: kafkaadmin.ToCommitted}).ResolveAll(ctx, cl, resumed, ends, false); err != nil {
		return nil, Worded(err)
	}
	if _, err := r.At.ResolveAll(ctx, cl, begun, ends, false); err != nil {
		return nil, Worded(err)
	}
	left := Unread{}
	for _, row := range append(resumed, begun...) {
		if end := ends[row.Topic][row.Partition].Offset; row.After < end {
			if left[row.Topic] == nil {
				left[row.Topic] = map[int32]*stretch{}
			}
			left[row.Topic][row.Partition] = &stretch{row.After, end}
		}
	}
	return left, nil
}

// Read takes off what ends with r.
func (u Unread) Read(r *kgo.Record) { u.reach(r.Topic, r.Partition, r.Offset+1) }

// reach takes off what is below next.
func (u Unread) reach(topic string, partition int32, next int64) {
	if s := u[topic][partition]; s != nil {
		if s.next = next; next >= s.end {
			u.drop(topic, partition)
		}
	}
}

func (u Unread) drop(topic string, partition int32) {
	delete(u[topic], partition)
	if len(u[topic]) == 0 {
		delete(u, topic)
	}
}

// LullMax is after how long without records it is asked whether any are to come.
const LullMax = time.Second

// PassEmpty takes off offsets that have no records, after compaction or a loss: the client
// passes over them and does not tell. What cannot be asked now can be later.
func (u Unread) PassEmpty(ctx context.Context, cl *kgo.Client) {
	ctx, cancel := context.WithTimeout(ctx, reachMax)
	defer cancel()
	ac := kadm.NewClient(cl)
	for topic, partitions := range u {
		known, _ := ac.ListTopicsWithInternal(ctx, topic)
		starts, _ := ac.ListStartOffsets(ctx, topic) // retention may have been quicker
		for partition, s := range partitions {
			from := max(s.next, starts[topic][partition].Offset)
			u.reach(topic, partition, firstRecord(ctx, cl, known[topic], partition, from))
		}
	}
}

// firstRecord is up to where one fetch finds no record, from an offset on.
func firstRecord(ctx context.Context, cl *kgo.Client, t kadm.TopicDetail, partition int32, from int64) int64 {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, from, 64<<10
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: t.Topic, TopicID: t.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	answer, err := req.RequestWith(ctx, cl.Broker(int(t.Partitions[partition].Leader)))
	if err != nil || len(answer.Topics) != 1 || len(answer.Topics[0].Partitions) != 1 {
		return from
	}
	how := kgo.ProcessFetchPartitionOpts{Offset: from, KeepControlRecords: true}
	got, next := kgo.ProcessFetchPartition(how, &answer.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	switch {
	case got.Err != nil:
		return from
	case len(got.Records) > 0:
		return got.Records[0].Offset
	}
	return next
}

// leaveToOthers takes off what other members of the group hold, or have read. Where
// the group cannot be asked now, it can be later.
func (u Unread) leaveToOthers(ctx context.Context, cl *kgo.Client, group string) {
	ctx, cancel := context.WithTimeout(ctx, reachMax)
	defer cancel()
	self, _ := cl.GroupMetadata()
	found, _ := Groups(ctx, cl, io.Discard, []string{group}, false)
	for _, g := range found {
		// While partitions are dealt out, those who had them may not get them again.
		dealt := g.State == "Stable" && g.HasMember(self)
		for _, p := range g.Lag {
			s, wanted := u[p.Topic][p.Partition]
			if wanted && (p.Committed >= s.end || dealt && p.Member != "" && p.Member != self) {
				u.drop(p.Topic, p.Partition)
			}
		}
	}
}
