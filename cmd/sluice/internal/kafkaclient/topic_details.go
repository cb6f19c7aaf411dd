package kafkaclient

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/internal/topic/offsetgap/gapquery"
)

// addTier asks the leaders of a tiered topic where its records are. Apache Kafka does not say.
func addTier(ctx context.Context, client kmsg.Requestor, t *TopicRow) {
	if !strings.EqualFold(strings.TrimSpace(t.Configs["remote.storage.enable"]), "true") {
		return
	}
	topic, rows := kmsg.ListOffsetsRequestTopic{Topic: t.Name}, map[int32]*PartitionRow{}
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

func writeTier(w io.Writer, t TopicRow) error {
	var rows [][]string
	for _, p := range t.Partitions {
		if u := p.Tier; u != nil {
			rows = append(rows, []string{fmt.Sprint(p.Partition), fmt.Sprint(u.LocalStart), fmt.Sprint(u.TieredEnd),
				humanize.IBytes(uint64(u.LocalBytes)), humanize.IBytes(uint64(u.TieredBytes)), humanize.IBytes(uint64(u.UploadLagBytes))})
		}
	}
	if rows == nil {
		return nil
	}
	_, _ = fmt.Fprintln(w) // the table reports a broken writer
	return cli.Table(w, "PARTITION LOCAL-START TIERED-END LOCAL TIERED UPLOAD-LAG", rows)
}

// addGaps asks the leaders of topics for their offset gaps.
func addGaps(ctx context.Context, client kmsg.Requestor, warn io.Writer, topics []TopicRow) {
	var from kadm.Offsets
	for _, t := range topics {
		for _, p := range t.Partitions {
			if p.End > p.Start {
				from.AddOffset(t.Name, p.Partition, p.Start, -1)
			}
		}
	}
	gaps, err := gapquery.From(ctx, client, from)
	warnOfGaps(warn, err)
	for _, t := range topics {
		for i, p := range t.Partitions {
			t.Partitions[i].Gaps = gaps[t.Name][p.Partition]
		}
	}
}

func warnOfGaps(warn io.Writer, err error) {
	if err != nil {
		_, _ = fmt.Fprintln(warn, "warning: the counts may include offsets without records:", Refusal("list offset gaps", err, ""))
	}
}

// thirdVoters has the partitions of a topic that list two replicas, by index; nil for one without a third voter.
type thirdVoters map[int32]*kafkatag.ThirdVoter

// askThirdVoters is empty for Apache Kafka, and if no broker answers: it only adds to what is shown.
func askThirdVoters(ctx context.Context, client kmsg.Requestor, topic string) thirdVoters {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	req.UnknownTags.Set(kafkatag.ThirdVoterTag, nil)
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil
	}
	voters := thirdVoters{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if voter, told := kafkatag.FindThirdVoter(&p.UnknownTags); told {
				voters[p.Partition] = voter
			}
		}
	}
	return voters
}

// note says what users of Kafka do not expect of two replicas.
func (v thirdVoters) note(w io.Writer, topic string) {
	with := 0
	for _, voter := range v {
		if voter != nil {
			with++
		}
	}
	if with > 0 {
		_, _ = fmt.Fprintf(w, "note: %s has 2 replicas and a third voter, so it is stored 3 times and stays available with one node down\n", topic)
	}
	if with < len(v) {
		_, _ = fmt.Fprintf(w, "warning: %d of the partitions of %s have 2 replicas and no third voter, so they stop with either node; see sluice cluster health\n", len(v)-with, topic)
	}
}

// NoteTwoReplicas says whether the partitions of topic that have two replicas have a third voter.
func NoteTwoReplicas(ctx context.Context, client kmsg.Requestor, w io.Writer, topic string) {
	askThirdVoters(ctx, client, topic).note(w, topic)
}

// HasTwoReplicas reports whether any partition lists two.
func (t TopicRow) HasTwoReplicas() bool {
	return slices.ContainsFunc(t.Partitions, func(p PartitionRow) bool { return len(p.Replicas) == 2 })
}

func addThirdVoters(ctx context.Context, client kmsg.Requestor, warn io.Writer, t *TopicRow) {
	if !t.HasTwoReplicas() {
		return
	}
	voters := askThirdVoters(ctx, client, t.Name)
	voters.note(warn, t.Name)
	for i := range t.Partitions {
		t.Partitions[i].ThirdVoter = voters[t.Partitions[i].Partition]
	}
}

func writeThirdVoters(w io.Writer, t TopicRow) error {
	var rows [][]string
	for _, p := range t.Partitions {
		if v := p.ThirdVoter; v != nil {
			rows = append(rows, []string{fmt.Sprint(p.Partition), fmt.Sprint(v.Broker), strconv.FormatBool(v.InSync)})
		}
	}
	if rows == nil {
		return nil
	}
	_, _ = fmt.Fprintln(w) // the table reports a broken writer
	return cli.Table(w, "PARTITION THIRD-VOTER IN-SYNC", rows)
}
