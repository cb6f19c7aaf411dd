package site

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/period"
)

// The old cluster's topics. The application has two, and the third stays a mirror.
const (
	bookingEvents, bookingTable, otherOldTopic = "old-booking-events", "old-booking-table", "old-other"
	bookingTopics, oldTopics                   = "old-booking-.*", "old-.*"
)

const (
	// bookingID names the application's group and its transactional id.
	bookingID = "booking"
	// bookingKeys is how many keys its table has at a time.
	bookingKeys = 3
	// bookingStay outlasts a segment, a compaction and its tombstones.
	bookingStay = 20 * time.Second
	// onlyOnce is a routine's pause that outlasts any run.
	onlyOnce = 1000 * time.Hour
)

// cutover moves an application from an old cluster to the site and back, beside the faults. Then it
// deletes the link and its topics, so that the disasters do not need the old cluster.
type cutover struct {
	site *site
	old  *cluster
	app  *booking
}

func startCutover(s *site) workload {
	old := newCluster(s.journal, s.cluster.machines, oldMachines, 1, false)
	old.Args = append(old.Args, "--offsets-topic-num-partitions", "1", "--transaction-state-log-num-partitions", "1")
	s.note("the old cluster is in %s", old.Dir)
	old.start(harness.Binary(), old.all()...) // like a Kafka, without compressed time
	for name, configs := range map[string]string{
		bookingEvents: forever, otherOldTopic: forever,
		bookingTable: compacted + " min.cleanable.dirty.ratio=0.1 segment.ms=" + oneDay,
	} {
		s.must("create "+name, createTopic(s.ctx, old, name, 1, configs))
	}
	c := &cutover{site: s, old: old, app: &booking{site: s}}
	if !s.layout.upgraded {
		c.createLink()
	}
	return workload{name: "cut-over", upgrade: c.createLink, routines: []routine{{change{"move an application in and back", c.run}, onlyOnce}}}
}

func (c *cutover) createLink() {
	c.site.cluster.must("link", "create", "old", "--topics", oldTopics, "--skip", "acls,quotas",
		"--from", c.old.addresses(kafkaPort)[0], "--from-config", c.old.secure("client.properties"))
}

func (c *cutover) run(rnd *rand.Rand) error {
	site := c.site.cluster
	for _, step := range []struct {
		name string
		do   func() error
	}{
		{"work in the old cluster", func() error { return c.app.work(c.old, time.Duration(rnd.IntN(8))*time.Second) }},
		{"promote", func() error { return c.move("promote") }},
		{"repeat the last commit", func() error { return c.app.repeatCommit(site) }},
		{"work in the site", func() error { return c.app.work(site, bookingStay) }},
		{"start the copy back after a compaction", func() error { return c.move("promote", "--copy-back") }},
		{"work beside the copy back", func() error { return c.app.work(site, bookingStay) }},
		{"roll back", func() error { return c.move("rollback") }},
		{"work in the old cluster again", func() error { return c.app.work(c.old, 0) }},
		{"delete the link", c.deleteLink},
	} {
		c.site.note("  cut-over: %s", step.name)
		if err := step.do(); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
	}
	c.old.together((*node).stop)
	return nil
}

func (c *cutover) move(verb string, flags ...string) error {
	_, err := c.site.cluster.insist(append([]string{"link", verb, "old", "--topics", bookingTopics, "--timeout", "30s"}, flags...)...)
	return err
}

func (c *cutover) deleteLink() error {
	return eventually(c.site.ctx, func(ctx context.Context) error {
		_, err := c.site.cluster.run(ctx, "link", "delete", "old", "--delete-topics")
		if strings.Contains(fmt.Sprint(err), "no such link") { // after an attempt whose answer was lost
			return nil
		}
		return err
	})
}

// booking is the application. Its transaction n writes the event n, sets the key n, and deletes an
// earlier key. Its group stays one event behind, so that its offset is never just the log's end.
type booking struct {
	site              *site
	written, consumed int
	// lastCommit is the request that has ended the last transaction.
	lastCommit kmsg.EndTxnRequest
	// In compressed time, a fault can outlast the expiry of the transactional id and of the offset.
	writtenAt, consumedAt time.Time
}

// work runs in a cluster for some time, and at least until it has deleted a key.
func (b *booking) work(c *cluster, span time.Duration) error {
	writer := &transactor{site: b.site, cluster: c, id: bookingID, options: oldProtocols.producers}
	for began, rounds := time.Now(), 0; rounds <= bookingKeys || time.Since(began) < span; rounds++ {
		if err := b.write(writer); err != nil {
			return err
		}
		if err := b.consume(c); err != nil {
			return err
		}
		backoff.Sleep(b.site.ctx, span/20)
	}
	defer writer.close()
	return b.checkTable(c)
}

// write returns once a commit is acknowledged. It first aborts a transaction, which also settles
// an earlier one whose outcome is unknown.
func (b *booking) write(writer *transactor) error {
	unknown := false
	return eventually(b.site.ctx, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, failoverMax)
		defer cancel()
		if err := writer.write(ctx, 0, kgo.TryAbort, bookingRecords(-1)...); err != nil {
			return err
		}
		if unknown {
			events, err := readTopic(ctx, writer.cluster, bookingEvents)
			if err != nil {
				return err
			}
			if len(events) > b.written {
				b.written++
			}
		}
		b.writtenAt = time.Now()
		err := writer.write(ctx, 0, kgo.TryCommit, bookingRecords(b.written)...)
		unknown = errors.Is(err, errUnknownOutcome)
		if err != nil {
			return err
		}
		b.written++
		if writer.client == nil { // ctx ended just after the commit
			return ctx.Err()
		}
		b.lastCommit = kmsg.EndTxnRequest{TransactionalID: bookingID, Commit: true}
		b.lastCommit.ProducerID, b.lastCommit.ProducerEpoch, err = writer.client.ProducerID(ctx)
		return err
	})
}

func bookingRecords(n int) []*kgo.Record {
	number := fmt.Append(nil, n)
	return []*kgo.Record{
		{Topic: bookingEvents, Value: number},
		{Topic: bookingTable, Key: number, Value: number},
		{Topic: bookingTable, Key: fmt.Append(nil, n-bookingKeys)},
	}
}

// repeatCommit is what Flink does when it starts from a savepoint.
func (b *booking) repeatCommit(c *cluster) error {
	return eventually(b.site.ctx, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, failoverMax)
		defer cancel()
		request := b.lastCommit
		answer, err := request.RequestWith(ctx, c.connect(ctx, oldProtocols.producers...))
		if err != nil {
			return err
		}
		err = kerr.ErrorForCode(answer.ErrorCode)
		if kerr.IsRetriable(err) || errors.Is(err, kerr.ConcurrentTransactions) {
			return err
		}
		if expired := errors.Is(err, kerr.InvalidProducerIDMapping) && time.Since(b.writtenAt) >= shortened(period.TransactionalIDs); !expired {
			b.site.check("a commit can be repeated after the promotion", err)
		}
		return nil
	})
}

// consume checks that the cluster has each event once, and that the group goes on where it has stopped.
func (b *booking) consume(c *cluster) error {
	events, readErr := readTopic(b.site.ctx, c, bookingEvents)
	committed, offsetErr := b.committedOffset(c)
	if err := errors.Join(readErr, offsetErr); err != nil {
		return err
	}
	resumesAt := 0
	for n, event := range events {
		if string(event.Value) != fmt.Sprint(n) {
			return fmt.Errorf("event %d, at offset %d, is %q", n, event.Offset, event.Value)
		}
		if event.Offset < committed {
			resumesAt++
		}
	}
	if len(events) != b.written {
		return fmt.Errorf("there are %d events, and %d were committed", len(events), b.written)
	}
	if resumesAt > b.consumed || resumesAt < b.consumed && time.Since(b.consumedAt) < shortened(period.Offsets) {
		return fmt.Errorf("the group has consumed %d events, and its offset %d is after %d", b.consumed, committed, resumesAt)
	}
	b.consumed = len(events) - 1
	var offsets kadm.Offsets
	offsets.AddOffset(bookingEvents, 0, events[b.consumed].Offset, -1)
	return eventually(b.site.ctx, func(ctx context.Context) error {
		b.consumedAt = time.Now()
		return c.Admin().CommitAllOffsets(ctx, bookingID, offsets)
	})
}

// committedOffset is 0 if the group has none.
func (b *booking) committedOffset(c *cluster) (offset int64, err error) {
	err = eventually(b.site.ctx, func(ctx context.Context) error {
		offsets, err := c.Admin().FetchOffsets(ctx, bookingID)
		offset = offsets[bookingEvents][0].At
		if errors.Is(err, kerr.GroupIDNotFound) {
			return nil
		}
		return errors.Join(err, offsets.Error())
	})
	return offset, err
}

func (b *booking) checkTable(c *cluster) error {
	records, err := readTopic(b.site.ctx, c, bookingTable)
	got, want := map[string]string{}, map[string]string{}
	for key, r := range tableOf(records) {
		got[key] = string(r.Value)
	}
	for n := b.written - bookingKeys; n < b.written; n++ {
		want[fmt.Sprint(n)] = fmt.Sprint(n)
	}
	if err == nil && !maps.Equal(got, want) {
		return fmt.Errorf("the table is %v, want %v", got, want)
	}
	return err
}
