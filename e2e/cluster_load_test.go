package e2e

import (
	"context"
	bytewise "encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/check"
	"github.com/sluicehq/sluice/e2e/totals"
)

// trial is a topic of a cluster with a load on it. What the load wrote is judged
// by a checker that knows the nodes by their protocol only.
type trial struct {
	c          *cluster
	topic      string
	partitions int32
	replicas   int
	work       check.Workload
	load       *check.Load
	began      time.Time
}

// trialEvery is how long a writer waits between two records: with three of them
// enough for a partition to be heard of many times in each bound.
const trialEvery = 3 * time.Millisecond

// begin makes a topic and writes to it.
func (c *cluster) begin(rnd *rand.Rand, topic string, partitions int32, replicas int) *trial {
	c.t.Helper()
	c.create(topic, partitions, int16(replicas))
	return c.writeTo(rnd, topic, partitions, replicas)
}

// writeTo is begin with a topic that is there.
func (c *cluster) writeTo(rnd *rand.Rand, topic string, partitions int32, replicas int) *trial {
	c.t.Helper()
	w := check.Workload{
		Seeds: c.seeds(), Topic: topic, Partitions: partitions, Writers: 3, Timeout: stillMax, Seed: rnd.Uint64(), Options: patient(),
	}
	load, err := check.StartLoad(c.t.Context(), w, trialEvery)
	if err != nil {
		c.t.Fatal(err)
	}
	tr := &trial{c: c, topic: topic, partitions: partitions, replicas: replicas, work: w, load: load, began: time.Now()}
	tr.flows(500)
	load.Mark()
	return tr
}

// flows waits until so many more records were acknowledged.
func (tr *trial) flows(records int64) {
	tr.c.t.Helper()
	from := tr.load.Acked()
	until(tr.c.t, fmt.Sprintf("%d more records are acknowledged", records), func() bool { return tr.load.Acked() >= from+records })
}

// heals waits until every partition has acknowledged something from now on, and
// returns how long that took.
func (tr *trial) heals() time.Duration {
	tr.c.t.Helper()
	from := time.Now()
	until(tr.c.t, "every partition acknowledges", func() bool { return len(tr.load.Silent(from)) == 0 })
	return time.Since(from)
}

// gap is the longest silence of a partition since the load was marked; it must
// not be longer than most.
func (tr *trial) gap(what string, most time.Duration) {
	tr.c.t.Helper()
	gap, partition := tr.load.Gap()
	tr.c.t.Logf("%s: the longest silence was %d ms, of partition %d", what, gap.Milliseconds(), partition)
	if gap > most {
		tr.c.t.Errorf("C10 %s: partition %d acknowledged nothing for %v, want %v at most", what, partition, gap.Round(time.Millisecond), most)
	}
}

// judge ends the load, reads everything back and says whether every promise was
// kept; C5 by the bytes of each replica.
func (tr *trial) judge() {
	t := tr.c.t
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*stillMax)
	defer cancel()
	h, err := tr.load.Stop(ctx)
	if err != nil {
		t.Fatalf("the load does not end: %v", err)
	}
	for _, e := range tr.load.Errors() {
		t.Errorf("a client was told of an error: %s", e)
	}
	tr.c.awaitInSync(tr.topic, int(tr.partitions), tr.replicas)
	tr.work.Partitions = tr.partitions
	if err := check.Settle(ctx, tr.work); err != nil {
		t.Errorf("something hangs: %v", err)
	}
	reads, err := check.Read(ctx, tr.work)
	if err != nil {
		t.Fatalf("read everything: %v", err)
	}
	report := check.Judge(h, reads)
	countRecords(h, report)
	if !report.OK() {
		t.Errorf("promises were broken:\n%s", report)
	}
	if report.Committed == 0 {
		t.Error("nothing was acknowledged, so nothing was tried")
	}
	t.Logf("%d records: %d acknowledged, %d unknown, %d visible, in %v", report.Records, report.Committed, report.Unknown, report.Visible,
		time.Since(tr.began).Round(time.Millisecond))
	tr.alike(ctx, reads)
}

// countRecords adds the records of a judged history to the totals of the run.
func countRecords(h *check.History, r *check.Report) {
	acknowledged := 0
	for _, w := range h.Writers {
		for _, s := range w.Sent {
			if s.Offset >= 0 {
				acknowledged++
			}
		}
	}
	totals.Records(acknowledged, r.Found["C1"])
}

// alike checks that each replica of each partition has the same bytes.
func (tr *trial) alike(ctx context.Context, reads check.Reads) {
	t := tr.c.t
	t.Helper()
	client := tr.c.client()
	d, err := tr.c.topic(tr.c.admin(), tr.topic)
	if err != nil {
		t.Fatal(err)
	}
	for p, read := range reads {
		sums := map[uint32][]int32{}
		for _, node := range d.Partitions[int32(p)].Replicas {
			sum, err := replicaSum(ctx, client, node, d.ID, tr.topic, int32(p), read.Start, read.End)
			if err != nil {
				t.Errorf("C5 replica of %s-%d on node %d: %v; it says\n%s", tr.topic, p, node, err,
					strings.Join(tr.c.nodes[node].metrics(fmt.Sprintf(`partition="%d",topic="%s"`, p, tr.topic)), "\n"))
				continue
			}
			sums[sum] = append(sums[sum], node)
		}
		if len(sums) > 1 {
			t.Errorf("C5 replicas of %s-%d differ below %d: nodes by their sum: %v", tr.topic, p, read.End, sums)
		}
	}
}

// replicaSum is the sum of the bytes that one node has of a partition. A node
// that follows may be behind for a moment.
func replicaSum(ctx context.Context, client *kgo.Client, node int32, id [16]byte, topic string, partition int32, from, end int64) (uint32, error) {
	sum := crc32.NewIEEE()
	for next := from; next < end; {
		got, err := fetchFrom(ctx, client, node, id, topic, partition, next)
		if err != nil {
			return 0, fmt.Errorf("fetch from %d: %w", next, err)
		}
		for len(got) >= 12 && next < end {
			size := 12 + int(bytewise.BigEndian.Uint32(got[8:]))
			if size > len(got) || size < 61 {
				break // the rest of a batch that did not fit
			}
			if base := int64(bytewise.BigEndian.Uint64(got)); base != next {
				return 0, fmt.Errorf("asked from %d, got a batch at %d", next, base)
			}
			sum.Write(got[:size])
			next += int64(bytewise.BigEndian.Uint32(got[23:])) + 1
			got = got[size:]
		}
	}
	return sum.Sum32(), nil
}

// fetchFrom asks one node, whether it leads or not.
func fetchFrom(ctx context.Context, client *kgo.Client, node int32, id [16]byte, topic string, partition int32, offset int64) ([]byte, error) {
	for {
		req := kmsg.NewPtrFetchRequest()
		req.ReplicaID, req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.SessionEpoch = -1, 200, 1, 8<<20, -1
		ft := kmsg.NewFetchRequestTopic()
		ft.Topic, ft.TopicID = topic, id
		fp := kmsg.NewFetchRequestTopicPartition()
		fp.Partition, fp.FetchOffset, fp.PartitionMaxBytes, fp.CurrentLeaderEpoch = partition, offset, 8<<20, -1
		ft.Partitions = append(ft.Partitions, fp)
		req.Topics = append(req.Topics, ft)
		answer, err := client.Broker(int(node)).RetriableRequest(ctx, req)
		if err != nil {
			return nil, err
		}
		resp := answer.(*kmsg.FetchResponse)
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return nil, err
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return nil, errors.New("an answer about nothing")
		}
		got := &resp.Topics[0].Partitions[0]
		err = kerr.ErrorForCode(got.ErrorCode)
		switch {
		case err == nil && len(got.RecordBatches) > 0:
			return got.RecordBatches, nil
		case err != nil && !kerr.IsRetriable(err) && !errors.Is(err, kerr.OffsetOutOfRange):
			return nil, err
		case ctx.Err() != nil:
			return nil, errors.Join(ctx.Err(), err)
		}
		select {
		case <-time.After(50 * time.Millisecond): // it follows, and is behind
		case <-ctx.Done():
			return nil, errors.Join(ctx.Err(), err)
		}
	}
}

// A checker that passes everything would pass everything: what was acknowledged
// and is not there is found.
func TestTheJudgeOfALoadFindsWhatIsLost(t *testing.T) {
	h := &check.History{Writers: []*check.Writer{{
		Sent: []check.Sent{{Txn: 0, Offset: 0}, {Txn: 1, Offset: 1}},
		Txns: []check.Txn{{First: 0, Records: 1, Outcome: check.Committed}, {First: 1, Records: 1, Outcome: check.Committed}},
	}}}
	first := check.Entry{Offset: 0, Stamp: check.Stamp{Writer: 0, Txn: 0, Seq: 0}, Sum: 1}
	second := check.Entry{Offset: 1, Stamp: check.Stamp{Writer: 0, Txn: 1, Seq: 1}, Sum: 2}
	all := []check.Entry{first, second}
	if r := check.Judge(h, check.Reads{{End: 2, Stable: 2, All: all, Committed: all}}); !r.OK() {
		t.Errorf("everything is there, and the judge says\n%s", r)
	}
	if r := check.Judge(h, check.Reads{{End: 1, Stable: 1, All: all[:1], Committed: all[:1]}}); r.Found["C1"] == 0 {
		t.Errorf("an acknowledged record is not there, and the judge says\n%s", r)
	}
	again := second
	again.Offset = 2
	if r := check.Judge(h, check.Reads{{End: 3, Stable: 3, All: append(all[:2:2], again), Committed: append(all[:2:2], again)}}); r.Found["C3"] == 0 {
		t.Errorf("a record is there twice, and the judge says\n%s", r)
	}
}
