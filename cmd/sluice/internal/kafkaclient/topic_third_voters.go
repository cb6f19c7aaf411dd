package kafkaclient

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
)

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

// remark says what users of Kafka do not expect of two replicas.
func (v thirdVoters) remark(w io.Writer, topic string) {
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

// RemarkTwoReplicas says whether the partitions of topic that have two replicas have a third voter.
func RemarkTwoReplicas(ctx context.Context, client kmsg.Requestor, w io.Writer, topic string) {
	askThirdVoters(ctx, client, topic).remark(w, topic)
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
	voters.remark(warn, t.Name)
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
