package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/load/loadgen"
	"github.com/sluicehq/sluice/internal/load/measure"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// rateRow is what a client reached.
type rateRow struct {
	Records   int64   `json:"records"`
	Bytes     int64   `json:"bytes"` // of values
	Seconds   float64 `json:"seconds"`
	PerSecond float64 `json:"recordsPerSecond"`
	MBs       float64 `json:"mbPerSecond"` // 10^6 bytes
	P50       float64 `json:"p50Ms,omitempty"`
	P99       float64 `json:"p99Ms,omitempty"`
	Max       float64 `json:"maxMs,omitempty"`
}

func rate(records, bytes int64, took time.Duration) rateRow {
	s := took.Seconds()
	return rateRow{Records: records, Bytes: bytes, Seconds: s, PerSecond: float64(records) / s, MBs: float64(bytes) / 1e6 / s}
}

func (r rateRow) row() []string {
	f := func(v float64, digits int) string { return strconv.FormatFloat(v, 'f', digits, 64) }
	row := []string{fmt.Sprint(r.Records), f(r.Seconds, 2), f(r.PerSecond, 0), f(r.MBs, 1)}
	if r.Max > 0 {
		return append(row, f(r.P50, 2), f(r.P99, 2), f(r.Max, 2))
	}
	return append(row, "-", "-", "-")
}

const rateHead = "RECORDS SECONDS RECORDS/S MB/S P50-MS P99-MS MAX-MS"

// Produce measures produce throughput and latency, and prints them.
func Produce(cmd *cobra.Command, broker *kafkaclient.BrokerFlags, form string, b *Producer, keep bool, acks, compression string) error {
	broker.Extra = append([]string{"acks=" + acks, "compression.type=" + compression}, broker.Extra...)
	c, err := broker.Read(cmd, clientprops.Producer)
	if err != nil {
		return err
	}
	made, err := b.create(cmd, broker)
	if err != nil {
		return err
	}
	if made && !keep {
		defer func() {
			_ = broker.Requested(cmd, func(ctx context.Context, cl *kgo.Client) error {
				return kafkaadmin.FirstError(kafkaadmin.DeleteTopics(kafkaclient.ViaAnyBroker(ctx), cl, kafkaadmin.DefaultTimeout, b.Topic))
			})
		}()
	}
	r, err := b.run(cmd, c)
	if err != nil {
		return err
	}
	return cli.TableOrJSON(cmd.OutOrStdout(), form, r, rateHead, [][]string{r.row()})
}

type Producer struct {
	Topic      string
	Partitions int32
	Records    int64
	Size       int
	Rate       float64
}

func (b *Producer) create(cmd *cobra.Command, broker *kafkaclient.BrokerFlags) (made bool, err error) {
	err = broker.Requested(cmd, func(ctx context.Context, cl *kgo.Client) error {
		// Asking first lets a user without the Create ACL use an existing topic.
		if found, err := kafkaadmin.ListTopics(ctx, kadm.NewClient(cl), b.Topic); err == nil && found.Has(b.Topic) {
			return nil
		}
		topic := kafkaadmin.NewTopic{Partitions: b.Partitions, Replicas: -1}
		err := kafkaadmin.FirstError(kafkaadmin.CreateTopics(kafkaclient.ViaAnyBroker(ctx), cl, topic, kafkaadmin.DefaultTimeout, b.Topic))
		if errors.Is(err, kerr.TopicAlreadyExists) {
			return nil
		}
		made = err == nil
		return kafkaclient.Refusal("create topic "+b.Topic, err, "")
	})
	return made, err
}

func (b *Producer) run(cmd *cobra.Command, c *clientprops.Client) (rateRow, error) {
	options := append(c.Options, kgo.DefaultProduceTopic(b.Topic), kgo.MaxBufferedBytes(64<<20), kgo.MaxBufferedRecords(max(64<<20/b.Size, 1000)))
	if b.Rate == 0 && c.Value("linger.ms") == "" {
		options = append(options, kgo.ProducerLinger(5*time.Millisecond))
	}
	cl, err := kafkaclient.Dial(cmd.Context(), c.Servers, options...)
	if err != nil {
		return rateRow{}, err
	}
	defer cl.Close()
	progress := cli.NewProgress(cmd.ErrOrStderr(), b.Records)
	defer progress.End()
	var took measure.Latencies
	every := max(int(b.Records)/100_000, 1) // as many times as memory is for
	load := loadgen.Producer{Records: int(b.Records), Rate: b.Rate, Values: loadgen.RandomValues(b.Size), Acked: func(i int, d time.Duration) {
		if progress.Add(1); i%every == 0 {
			took = append(took, d)
		}
	}}
	began := time.Now()
	if _, err := load.Run(cmd.Context(), cl); err != nil {
		return rateRow{}, cmp.Or(context.Cause(cmd.Context()), kafkaclient.Refusal("produce to "+b.Topic, err, ""))
	}
	r := rate(b.Records, b.Records*int64(b.Size), time.Since(began))
	r.P50, r.P99, r.Max = took.Millis(50), took.Millis(99), took.Millis(100)
	return r, nil
}

// Consume measures how fast topic is read, and prints the rate.
func Consume(cmd *cobra.Command, broker *kafkaclient.BrokerFlags, form, topic string) error {
	r, err := benchConsume(cmd, broker, topic)
	if err != nil {
		return err
	}
	return cli.TableOrJSON(cmd.OutOrStdout(), form, r, rateHead, [][]string{r.row()})
}

func benchConsume(cmd *cobra.Command, broker *kafkaclient.BrokerFlags, topic string) (rateRow, error) {
	var total int64
	err := broker.Asked(cmd, func(ctx context.Context, c *kadm.Client) error {
		found, err := kafkaadmin.DescribeTopics(ctx, c, topic)
		if err == nil && found[0].OffsetsUnknown {
			err = fmt.Errorf("some offsets of topic %s are unknown; see sluice topic describe %[1]s", topic)
		}
		if err == nil {
			total = found[0].Records()
		}
		return kafkaclient.Worded(err)
	})
	if err != nil || total == 0 {
		if err == nil {
			err = fmt.Errorf("topic %s is empty; fill it with sluice bench produce --keep", topic)
		}
		return rateRow{}, err
	}
	c, err := broker.Read(cmd, clientprops.Consumer)
	if err != nil {
		return rateRow{}, err
	}
	if err := kafkaclient.SkipBrokenBatches(cmd, c); err != nil {
		return rateRow{}, err
	}
	c.Group = "" // whatever a group has read, this begins at the start
	asking, err := kafkaclient.Dial(cmd.Context(), c.Servers, c.Options...)
	if err != nil {
		return rateRow{}, err
	}
	defer asking.Close()
	left, err := kafkaclient.Reading{Topics: []string{topic}, Partition: -1}.Look(cmd.Context(), asking, c)
	if err != nil {
		return rateRow{}, err
	}
	cl, err := kafkaclient.Dial(cmd.Context(), c.Servers, append(c.Options, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.KeepControlRecords())...)
	if err != nil {
		return rateRow{}, err
	}
	defer cl.Close()
	progress := cli.NewProgress(cmd.ErrOrStderr(), total)
	defer progress.End()
	began := time.Now()
	var records, bytes int64
	took := time.Nanosecond // until the last record
	for len(left) > 0 {
		lull, cancel := context.WithTimeout(cmd.Context(), kafkaclient.LullMax)
		fs := cl.PollFetches(lull)
		cancel()
		if err := kafkaclient.FetchError(fs); err != nil {
			return rateRow{}, err
		}
		if err := cmd.Context().Err(); err != nil {
			return rateRow{}, err
		}
		if fs.Empty() {
			left.PassEmpty(cmd.Context(), asking)
			continue
		}
		fs.EachRecord(func(r *kgo.Record) {
			bytes += int64(len(r.Value))
			left.Read(r)
		})
		records += int64(fs.NumRecords())
		progress.Add(int64(fs.NumRecords()))
		took = time.Since(began)
	}
	return rate(records, bytes, took), nil
}
