package kafkaclient

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
	"github.com/sluicehq/sluice/internal/tierstore"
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
