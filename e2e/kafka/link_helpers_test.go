package kafka

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

// site is a cluster at one end of a link.
type site struct {
	t     *testing.T
	addr  string
	node  *harness.KafkaNode // nil for a Kafka
	admin *kadm.Client
}

func newSite(t *testing.T, args ...string) *site {
	node := harness.NewKafkaNode(t, args...)
	s := siteAt(t, node.Addr)
	s.node = node
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(node.Messages())
		}
	})
	return s
}

func siteAt(t *testing.T, addr string) *site {
	s := &site{t: t, addr: addr}
	s.admin = kadm.NewClient(s.client())
	return s
}

func (s *site) client(opts ...kgo.Opt) *kgo.Client {
	return harness.NewClient(s.t, slices.Concat(harness.Patient(), []kgo.Opt{
		kgo.SeedBrokers(strings.Split(s.addr, ",")...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.UnknownTopicRetries(-1), kgo.DisableClientMetrics(),
	}, opts)...)
}

// sluice runs a command, given with spaces, against the admin API.
func (s *site) sluice(code int, says, command string) string {
	s.t.Helper()
	return harness.ExpectExit(s.t, code, says, append(strings.Fields(command), "--server", s.node.Data())...)
}

// tool runs a command that speaks Kafka's protocol.
func (s *site) tool(command string) string {
	s.t.Helper()
	return harness.ExpectExit(s.t, 0, "", append(strings.Fields(command), "--bootstrap-server", s.addr)...)
}

// until repeats a command until it prints all of words. One with a leading ! must be absent.
func (s *site) until(command string, words ...string) {
	s.t.Helper()
	args := append(strings.Fields(command), "--bootstrap-server", s.addr)
	if args[0] == "link" || args[0] == "health" || args[0] == "import" || args[0] == "cluster" {
		args = append(strings.Fields(command), "--server", s.node.Data())
	}
	var said string
	harness.Describes.Store(s.t.Name(), func() { s.t.Log(said) })
	harness.Until(s.t, fmt.Sprintf("%s prints %q", command, words), func() bool {
		out, errs, _ := harness.Call(s.t, args...)
		said = out + errs
		missing := slices.ContainsFunc(words, func(w string) bool {
			w, absent := strings.CutPrefix(w, "!")
			return strings.Contains(strings.Join(strings.Fields(said), " "), w) == absent
		})
		if missing {
			time.Sleep(300 * time.Millisecond)
		}
		return !missing
	})
}

func (s *site) create(topic string, partitions int32, configs ...string) {
	s.t.Helper()
	values := map[string]*string{}
	for _, c := range configs {
		name, value, _ := strings.Cut(c, "=")
		values[name] = &value
	}
	_, err := s.admin.CreateTopic(s.t.Context(), partitions, -1, values, topic)
	harness.Must(s.t, err)
}

// produce writes each value, which is also its key, as a batch to partition 0, and returns the last offset.
func (s *site) produce(c *kgo.Client, topic string, values ...string) (last int64) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), harness.StillMax)
	defer cancel()
	for _, v := range values {
		r, err := c.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: []byte(v), Value: []byte(v)}).First()
		harness.Must(s.t, err)
		last = r.Offset
	}
	return last
}

func (s *site) transact(c *kgo.Client, end kgo.TransactionEndTry, topic string, values ...string) {
	s.t.Helper()
	harness.Must(s.t, c.BeginTransaction())
	s.produce(c, topic, values...)
	harness.Must(s.t, c.EndTransaction(s.t.Context(), end))
}

func (s *site) commit(group, topic string, offset int64) {
	s.t.Helper()
	harness.Until(s.t, "the commit succeeds", func() bool {
		return s.admin.CommitAllOffsets(s.t.Context(), group, kadm.Offsets{topic: {0: {At: offset, LeaderEpoch: 7, Metadata: "kept"}}}) == nil
	})
}

func (s *site) wantCommitted(group, topic string, offset int64) {
	s.t.Helper()
	all, err := s.admin.FetchOffsets(s.t.Context(), group)
	if got := all[topic][0]; err != nil || got.At != offset || got.Metadata != "kept" {
		s.t.Errorf("group %s in %s: got %+v (%v), want offset %d with its metadata", group, topic, got.Offset, err, offset)
	}
}

func (s *site) trim(topic string, to int64) {
	s.t.Helper()
	deleted, err := s.admin.DeleteRecords(s.t.Context(), kadm.Offsets{topic: {0: {At: to}}})
	harness.Must(s.t, err)
	harness.Must(s.t, deleted.Error())
}

// dump is what raw fetches return of a topic: a line for each partition's offsets, and for each record.
func (s *site) dump(topic string, isolation int8) (lines []string) {
	s.t.Helper()
	byName := kversion.Stable()
	byName.SetMaxKeyVersion(kmsg.Fetch.Int16(), 11)
	c, ctx := s.client(kgo.MaxVersions(byName)), s.t.Context()
	var starts kadm.ListedOffsets
	harness.Until(s.t, topic+" has leaders", func() bool {
		var err error
		starts, err = kadm.NewClient(c).ListStartOffsets(ctx, topic)
		return err == nil && starts.Error() == nil && len(starts[topic]) > 0
	})
	opts := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true}
	if isolation == 1 {
		opts = kgo.ProcessFetchPartitionOpts{IsolationLevel: kgo.ReadCommitted()}
	}
	for index := range int32(len(starts[topic])) {
		for opts.Offset = starts[topic][index].Offset; ; {
			req, want := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
			want.Partition, want.FetchOffset, want.PartitionMaxBytes = index, opts.Offset, 1<<20
			req.IsolationLevel, req.Topics = isolation, []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{want}}}
			resp, err := req.RequestWith(ctx, c.SeedBrokers()[0])
			harness.Must(s.t, err)
			p, next := kgo.ProcessFetchPartition(opts, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
			harness.Must(s.t, p.Err)
			for _, r := range p.Records {
				lines = append(lines, fmt.Sprintf("%d@%d %q=%q null=%v %q time=%d", index, r.Offset, r.Key, r.Value, r.Value == nil, r.Headers, max(r.Timestamp.UnixMilli(), -1)))
			}
			if next == opts.Offset {
				lines = append(lines, fmt.Sprintf("%d: start %d, stable %d, end %d", index, p.LogStartOffset, p.LastStableOffset, p.HighWatermark))
				break
			}
			opts.Offset = next
		}
	}
	return lines
}

// dumps has both isolation levels of topics.
func (s *site) dumps(topics ...string) (lines []string) {
	s.t.Helper()
	for _, topic := range topics {
		lines = slices.Concat(lines, []string{topic}, s.dump(topic, 0), s.dump(topic, 1))
	}
	return lines
}

func wantSameDump(t *testing.T, got, want []string) {
	t.Helper()
	for i := range max(len(got), len(want)) {
		if i >= min(len(got), len(want)) || got[i] != want[i] {
			t.Fatalf("line %d of the raw fetch is\n%q in the copy, and\n%q at the source", i, got[i:min(i+3, len(got))], want[i:min(i+3, len(want))])
		}
	}
	t.Logf("%d lines of raw fetches are equal", len(got))
}

func setQuota(s *site) {
	_, err := s.admin.AlterClientQuotas(s.t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("bob")}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e6}},
	}})
	harness.Must(s.t, err)
}

func wantQuota(s *site) {
	s.t.Helper()
	if got, err := s.admin.DescribeClientQuotas(s.t.Context(), false, nil); len(got) != 1 || got[0].Values[0].Value != 1e6 {
		s.t.Errorf("quotas: got %v (%v), want bob's", got, err)
	}
}
