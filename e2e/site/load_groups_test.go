package site

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/load/checker"
)

// protocols are a generation of Kafka's protocols for groups and transactions.
type protocols struct {
	name              string
	groups, producers []kgo.Opt
}

var (
	// oldProtocols are those of librdkafka, and of Java before 4.0: classic groups, and
	// transactions that add their partitions and offsets themselves.
	oldProtocols = protocols{
		name:      "old",
		groups:    []kgo.Opt{kgo.SessionTimeout(10 * time.Second), kgo.HeartbeatInterval(time.Second), kgo.RebalanceTimeout(10 * time.Second)},
		producers: []kgo.Opt{kgo.MaxVersions(kversion.V3_6_0())},
	}
	// newProtocols are KIP-848 and KIP-890.
	newProtocols = protocols{name: "new", groups: []kgo.Opt{kgo.ServerSideBalancer(), kgo.RebalanceTimeout(10 * time.Second)}}
)

// copier is an exactly-once application: it copies orders, and commits its offsets in the same
// transactions. It aborts some, and restarts now and then.
type copier struct {
	site      *site
	protocols protocols
	name      string // of its group, its transactional id and its output
	rnd       *rand.Rand
	commits   atomic.Int64
	lastError atomic.Value // a string
}

func startCopier(s *site, p protocols) workload {
	c := &copier{site: s, protocols: p, name: "copies-" + p.name, rnd: s.fork()}
	s.readers.every(writePause, func(int) {
		if err := c.run(s.readers.ctx); err != nil {
			c.lastError.Store(err.Error())
		}
	})
	progress := func(ctx context.Context) error {
		if err := reaches(ctx, "commits", c.commits.Load()+1, c.commits.Load); err != nil {
			return fmt.Errorf("%w; it last failed with: %v", err, c.lastError.Load())
		}
		return nil
	}
	return workload{
		name: c.name, probes: []*probe{{name: "progress of " + c.name, try: progress}},
		drain: func(ctx context.Context) error { return eventually(ctx, c.verify) }, verify: c.verify,
	}
}

// run is one incarnation.
func (c *copier) run(ctx context.Context) error {
	options := append(c.site.cluster.clientOptions(), kgo.ConsumerGroup(c.name), kgo.ConsumeTopics("orders"),
		kgo.TransactionalID(c.name), kgo.TransactionTimeout(transactionTimeout), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.WithContext(c.site.ctx))
	session, err := kgo.NewGroupTransactSession(append(append(options, c.protocols.groups...), c.protocols.producers...)...)
	if err != nil {
		return err
	}
	defer session.Close()
	// This ends the transaction of the incarnation before, whose pending offsets would hold the group up.
	if _, _, err := session.Client().ProducerID(ctx); err != nil {
		return err
	}
	for range 10 + c.rnd.IntN(50) {
		if err := c.transact(ctx, session); err != nil {
			return err
		}
		backoff.Sleep(ctx, 3*writePause)
	}
	return nil
}

func (c *copier) transact(ctx context.Context, session *kgo.GroupTransactSession) error {
	fetches := session.PollFetches(ctx)
	if fetches.NumRecords() == 0 {
		return fetches.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := session.Begin(); err != nil {
		return err
	}
	var copies []*kgo.Record
	for r := range fetches.RecordsAll() {
		copies = append(copies, &kgo.Record{Topic: c.name, Partition: r.Partition, Value: r.Value})
	}
	if err := produce(ctx, session, copies...); err != nil {
		return err
	}
	committed, err := session.End(ctx, c.rnd.IntN(6) > 0)
	if committed {
		c.commits.Add(1)
	}
	return err
}

func (c *copier) verify(ctx context.Context) error {
	stamps := func(topic string) (list []checker.Stamp, err error) {
		records, err := readTopic(ctx, c.site.cluster, topic)
		for _, r := range records {
			list = append(list, checker.EntryOf(r).Stamp)
		}
		return list, err
	}
	want, inputErr := stamps("orders")
	got, outputErr := stamps(c.name)
	return errors.Join(inputErr, outputErr, sameSequence("copies of orders", got, want))
}

// shareLock is group.share.record.lock.duration.ms of brokerConfigs.
const shareLock = 10 * time.Second

// startShareGroup works through orders. Each record must come, and never again once its
// acknowledgement was confirmed. What counts is when the client fetched it: one whose lock has
// ended may be prefetched again before the application acknowledges the first copy.
func startShareGroup(s *site, o *orders) workload {
	s.cluster.must("kafka-configs", "--alter", "--group", "workers", "--add-config", "share.auto.offset.reset=earliest,share.delivery.count.limit=10")
	var distinct, failedAcks atomic.Int64
	client := s.cluster.connect(s.readers.ctx, kgo.ShareGroup("workers"), kgo.ConsumeTopics("orders"),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if !results.Ok() {
				failedAcks.Add(1)
			}
		}))
	confirmed := map[checker.Stamp]time.Time{} // has each record that came; zero until then
	s.readers.every(2*writePause, func(int) {
		records, failedBefore := client.PollFetches(s.readers.ctx).Records(), failedAcks.Load()
		for _, r := range records {
			fetched := r.AcquisitionDeadline().Add(-shareLock)
			if at := confirmed[checker.EntryOf(r).Stamp]; !at.IsZero() && fetched.After(at) {
				s.check("share group", fmt.Errorf("offset %d of orders/%d is fetched again %v after it was accepted", r.Offset, r.Partition, fetched.Sub(at)))
			}
			r.Ack(kgo.AckAccept)
		}
		var accepted time.Time
		if client.FlushAcks(s.readers.ctx) == nil && failedAcks.Load() == failedBefore {
			accepted = time.Now()
		}
		for _, r := range records {
			stamp := checker.EntryOf(r).Stamp
			confirmed[stamp] = cmp.Or(confirmed[stamp], accepted)
		}
		distinct.Store(int64(len(confirmed)))
	})
	progress := func(ctx context.Context) error { return reaches(ctx, "records", distinct.Load()+1, distinct.Load) }
	return workload{
		name: "share group", probes: []*probe{{name: "progress of the share group", try: progress}},
		drain: func(ctx context.Context) error { return reaches(ctx, "records", o.load.Acked(), distinct.Load) },
	}
}
