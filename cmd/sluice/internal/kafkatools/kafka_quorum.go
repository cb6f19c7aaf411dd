package kafkatools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

func newKafkaMetadataQuorum() *cobra.Command {
	cmd, broker := kafkaCommand("kafka-metadata-quorum describe", "Describe the metadata quorum, like kafka-metadata-quorum.sh",
		`  sluice kafka-metadata-quorum --bootstrap-server localhost:9092 describe --status
  sluice kafka-metadata-quorum describe --replication --human-readable`)
	cmd.Flags().Bool("status", false, "show the leader, the voters and the observers")
	cmd.Flags().Bool("replication", false, "show the offset and lag of each node")
	relative := cmd.Flags().Bool("human-readable", false, "with --replication: show ages instead of timestamps")
	broker.WithControllers(cmd)
	withActions(cmd, "describe")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		report, err := oneAction(cmd, "status", "replication")
		if err != nil {
			return err
		}
		if report == "status" && *relative {
			return &cli.UsageError{Err: errors.New("kafka-metadata-quorum: --human-readable needs --replication")}
		}
		return broker.Sent(cmd, func(ctx context.Context, cl kmsg.Requestor) error {
			q, err := describeQuorum(ctx, cl)
			if err != nil {
				return err
			}
			id, err := clusterID(ctx, cl)
			if err != nil {
				return err
			}
			text := q.status(id)
			if report == "replication" {
				text = q.replication(*relative)
			}
			_, err = io.WriteString(cmd.OutOrStdout(), text)
			return err
		})
	}
	return cmd
}

type replicaState = kmsg.DescribeQuorumResponseTopicPartitionReplicaState

// quorum is the state of the metadata log. leader is one of CurrentVoters.
type quorum struct {
	kmsg.DescribeQuorumResponseTopicPartition
	leader replicaState
	nodes  []kmsg.DescribeQuorumResponseNode
}

func describeQuorum(ctx context.Context, cl kmsg.Requestor) (quorum, error) {
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	response, err := request.RequestWith(kafkaclient.ViaAnyBroker(ctx), cl)
	var q quorum
	if err == nil {
		q, err = quorumOf(response)
	}
	if kerr.IsRetriable(err) {
		return q, fmt.Errorf("%w: the quorum has no leader that answers; start a majority of the controllers", kafkaclient.ErrForming)
	}
	return q, kafkaclient.Refusal("describe the quorum", err, nullable.OrEmpty(q.ErrorMessage))
}

func quorumOf(response *kmsg.DescribeQuorumResponse) (quorum, error) {
	if len(response.Topics) == 0 || len(response.Topics[0].Partitions) == 0 {
		return quorum{}, cmp.Or(kerr.ErrorForCode(response.ErrorCode), errors.New("the response has no partition"))
	}
	q := quorum{DescribeQuorumResponseTopicPartition: response.Topics[0].Partitions[0], nodes: response.Nodes}
	if err := kerr.ErrorForCode(cmp.Or(response.ErrorCode, q.ErrorCode)); err != nil {
		return q, err
	}
	i := slices.IndexFunc(q.CurrentVoters, func(r replicaState) bool { return r.ReplicaID == q.LeaderID })
	if i < 0 {
		return q, kerr.LeaderNotAvailable
	}
	q.leader = q.CurrentVoters[i]
	return q, nil
}

func (q quorum) status(clusterID string) string {
	slowest := slices.MinFunc(q.CurrentVoters, func(a, b replicaState) int { return cmp.Compare(a.LogEndOffset, b.LogEndOffset) })
	lagMillis := q.leader.LastCaughtUpTimestamp - slowest.LastCaughtUpTimestamp
	if slowest.ReplicaID != q.LeaderID && min(q.leader.LastCaughtUpTimestamp, slowest.LastCaughtUpTimestamp) < 0 {
		lagMillis = -1
	}
	line := func(label string, value any) string { return fmt.Sprintf("%-24s%v\n", label+":", value) }
	return line("ClusterId", clusterID) +
		line("LeaderId", q.LeaderID) +
		line("LeaderEpoch", q.LeaderEpoch) +
		line("HighWatermark", q.HighWatermark) +
		line("MaxFollowerLag", q.leader.LogEndOffset-slowest.LogEndOffset) +
		line("MaxFollowerLagTimeMs", lagMillis) +
		line("CurrentVoters", q.members(q.CurrentVoters)) +
		line("CurrentObservers", q.members(q.Observers))
}

// members lists replicas as JSON, with Kafka's spacing.
func (q quorum) members(replicas []replicaState) string {
	var members []string
	for _, r := range replicas {
		fields := fmt.Sprintf(`"id": %d`, r.ReplicaID)
		if r.ReplicaDirectoryID != [16]byte{} {
			fields += fmt.Sprintf(`, "directoryId": %q`, kafkaadmin.TopicID(r.ReplicaDirectoryID))
		}
		if endpoints := q.quotedEndpoints(r.ReplicaID); len(endpoints) > 0 {
			fields += `, "endpoints": [` + strings.Join(endpoints, ", ") + "]"
		}
		members = append(members, "{"+fields+"}")
	}
	return "[" + strings.Join(members, ", ") + "]"
}

func (q quorum) quotedEndpoints(id int32) (endpoints []string) {
	for _, node := range q.nodes {
		if node.NodeID != id {
			continue
		}
		for _, l := range node.Listeners {
			endpoints = append(endpoints, strconv.Quote(l.Name+"://"+net.JoinHostPort(l.Host, fmt.Sprint(l.Port))))
		}
	}
	return endpoints
}

func (q quorum) replication(relative bool) string {
	timestamp := func(millis int64) string {
		if relative && millis >= 0 {
			return fmt.Sprint(time.Now().UnixMilli()-millis, " ms ago")
		}
		return fmt.Sprint(millis)
	}
	rows := [][]string{{"NodeId", "DirectoryId", "LogEndOffset", "Lag", "LastFetchTimestamp", "LastCaughtUpTimestamp", "Status"}}
	add := func(r replicaState, status string) {
		rows = append(rows, []string{
			fmt.Sprint(r.ReplicaID), kafkaadmin.TopicID(r.ReplicaDirectoryID), fmt.Sprint(r.LogEndOffset), fmt.Sprint(q.leader.LogEndOffset - r.LogEndOffset),
			timestamp(r.LastFetchTimestamp), timestamp(r.LastCaughtUpTimestamp), status,
		})
	}
	add(q.leader, "Leader")
	for _, r := range q.CurrentVoters {
		if r.ReplicaID != q.LeaderID {
			add(r, "Follower")
		}
	}
	for _, r := range q.Observers {
		add(r, "Observer")
	}
	return tabbedTable(rows)
}

// tabbedTable pads each cell to its column's width and ends it with a tab, as Kafka does.
func tabbedTable(rows [][]string) string {
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], len(cell))
		}
	}
	var text strings.Builder
	for _, row := range rows {
		for i, cell := range row {
			fmt.Fprintf(&text, "%-*s\t", widths[i], cell)
		}
		text.WriteByte('\n')
	}
	return text.String()
}
