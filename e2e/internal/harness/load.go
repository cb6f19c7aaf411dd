package harness

import (
	"context"
	bytewise "encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/check"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/load/checker"
	"github.com/sluicehq/sluice/internal/testing/totals"
)

// Trial is a topic of a cluster with a load on it. What the load wrote is judged
// by a checker that knows the nodes by their protocol only.
type Trial struct {
	C          *Cluster
	Topic      string
	Partitions int32
	Replicas   int
	Work       check.Workload
	Load       *check.Load
	Began      time.Time
}

// TrialEvery is how long a writer waits between two records: with three of them
// enough for a partition to be heard of many times in each bound.
const TrialEvery = 3 * time.Millisecond

// Begin makes a topic and writes to it.
func (c *Cluster) Begin(rnd *rand.Rand, topic string, partitions int32, replicas int) *Trial {
	c.T.Helper()
	c.Create(topic, partitions, int16(replicas))
	return c.WriteTo(rnd, topic, partitions, replicas)
}

// WriteTo is Begin with a topic that is there.
func (c *Cluster) WriteTo(rnd *rand.Rand, topic string, partitions int32, replicas int) *Trial {
	c.T.Helper()
	w := check.Workload{
		Seeds: c.Seeds(), Topic: topic, Partitions: partitions, Writers: 3, Timeout: StillMax, Seed: rnd.Uint64(), Options: Patient(),
	}
	load, err := check.StartLoad(c.T.Context(), w, TrialEvery)
	if err != nil {
		c.T.Fatal(err)
	}
	tr := &Trial{C: c, Topic: topic, Partitions: partitions, Replicas: replicas, Work: w, Load: load, Began: time.Now()}
	tr.Flows(500)
	load.Mark()
	return tr
}

// Flows waits until so many more records were acknowledged.
func (tr *Trial) Flows(records int64) {
	tr.C.T.Helper()
	from := tr.Load.Acked()
	Until(tr.C.T, fmt.Sprintf("%d more records are acknowledged", records), func() bool { return tr.Load.Acked() >= from+records })
}

// Heals waits until every partition has acknowledged something from now on, and
// returns how long that took.
func (tr *Trial) Heals() time.Duration {
	tr.C.T.Helper()
	from := time.Now()
	Until(tr.C.T, "every partition acknowledges", func() bool { return len(tr.Load.Silent(from)) == 0 })
	return time.Since(from)
}

// Gap is the longest silence of a partition since the load was marked; it must
// not be longer than most.
func (tr *Trial) Gap(what string, most time.Duration) {
	tr.C.T.Helper()
	gap, partition := tr.Load.Gap()
	tr.C.T.Logf("%s: the longest silence was %d ms, of partition %d", what, gap.Milliseconds(), partition)
	if gap > most {
		tr.C.T.Errorf("C10 %s: partition %d acknowledged nothing for %v, want %v at most", what, partition, gap.Round(time.Millisecond), most)
	}
}

// Judge ends the load, reads everything back and says whether every promise was
// kept; C5 by the bytes of each replica.
func (tr *Trial) Judge() {
	t := tr.C.T
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*StillMax)
	defer cancel()
	h, err := tr.Load.Stop(ctx)
	if err != nil {
		t.Fatalf("the load does not end: %v", err)
	}
	for _, e := range tr.Load.Errors() {
		t.Errorf("a client was told of an error: %s", e)
	}
	tr.C.AwaitInSync(tr.Topic, int(tr.Partitions), tr.Replicas)
	tr.Work.Partitions = tr.Partitions
	if err := check.Settle(ctx, tr.Work); err != nil {
		t.Errorf("something hangs: %v", err)
	}
	reads, err := check.Read(ctx, tr.Work)
	if err != nil {
		t.Fatalf("read everything: %v", err)
	}
	report := checker.Judge(h, reads)
	countRecords(h, report)
	if !report.OK() {
		t.Errorf("promises were broken:\n%s", report)
	}
	if report.Committed == 0 {
		t.Error("nothing was acknowledged, so nothing was tried")
	}
	t.Logf("%d records: %d acknowledged, %d unknown, %d visible, in %v", report.Records, report.Committed, report.Unknown, report.Visible,
		time.Since(tr.Began).Round(time.Millisecond))
	tr.alike(ctx, reads)
}

// countRecords adds the records of a judged history to the totals of the run.
func countRecords(h *checker.History, r *checker.Report) {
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
func (tr *Trial) alike(ctx context.Context, reads checker.Reads) {
	t := tr.C.T
	t.Helper()
	client := tr.C.Client()
	d, err := tr.C.Topic(tr.C.Admin(), tr.Topic)
	if err != nil {
		t.Fatal(err)
	}
	for p, read := range reads {
		sums := map[uint32][]int32{}
		for _, node := range d.Partitions[int32(p)].Replicas {
			sum, err := ReplicaSum(ctx, client, node, d.ID, tr.Topic, int32(p), read.Start, read.End)
			if err != nil {
				t.Errorf("C5 replica of %s-%d on node %d: %v; it says\n%s", tr.Topic, p, node, err,
					strings.Join(tr.C.Nodes[node].Metrics(fmt.Sprintf(`partition="%d",topic="%s"`, p, tr.Topic)), "\n"))
				continue
			}
			sums[sum] = append(sums[sum], node)
		}
		if len(sums) > 1 {
			t.Errorf("C5 replicas of %s-%d differ below %d: nodes by their sum: %v", tr.Topic, p, read.End, sums)
		}
	}
}

// ReplicaSum is the sum of the bytes that one node has of a partition. A node
// that follows may be behind for a moment.
func ReplicaSum(ctx context.Context, client *kgo.Client, node int32, id [16]byte, topic string, partition int32, from, end int64) (uint32, error) {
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
		// Metadata leaves out a node that was cut off until its next heartbeat. The client does not export this error.
		if err != nil && err.Error() == "unknown broker" && backoff.Sleep(ctx, 50*time.Millisecond) {
			continue
		}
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
		if !backoff.Sleep(ctx, 50*time.Millisecond) { // it follows, and is behind
			return nil, errors.Join(ctx.Err(), err)
		}
	}
}
