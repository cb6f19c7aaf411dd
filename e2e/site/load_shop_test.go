package site

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/backoff"
)

const (
	shopPause = 200 * time.Millisecond
	// billing is the group and the transactional id of the shop's application.
	billing = "billing"
	// firstSale is above the numbers that other workloads have written.
	firstSale = 1_000_000
)

// shop is the load around disasters. It writes numbers to a plain, a tiered and a compacted topic,
// the relay and the Iceberg tables, has the hosts log lines, and makes an invoice of each sale exactly once.
// It notes each write, and when it was acknowledged.
type shop struct {
	site *site
	lake *lake
	// next is the next number. Only one goroutine at a time writes numbers.
	next int
	// billed has the time of the commit of each sale that must not reach the application again.
	// While the shop is open, only the application uses it.
	billed map[string]time.Time

	mu     sync.Mutex
	writes []*write // since takeWrites
	// everSent has the values of all writes.
	everSent map[string]bool
	// attempts numbers transactions and producers.
	attempts int
}

func newShop(s *site) *shop {
	for _, topic := range []string{"sales", "invoices"} {
		s.must("create "+topic, createTopic(s.ctx, s.cluster, topic, partitions, forever))
	}
	lake := deployLake(s, "sales", "serializer: text", "fileType: DataStream")
	return &shop{site: s, lake: lake, next: firstSale, billed: map[string]time.Time{}, everSent: map[string]bool{}}
}

func (s *shop) sending(w write) *write {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writes = append(s.writes, &w)
	s.everSent[w.value] = true
	return &w
}

func (s *shop) acknowledged(w *write, r *kgo.Record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w.partition, w.offset, w.acked = r.Partition, r.Offset, time.Now()
	s.site.bindOffset(r)
}

// takeWrites is for a closed shop.
func (s *shop) takeWrites() []*write {
	writes := s.writes
	s.writes = nil
	return writes
}

// allowRepeats lets the application see the sales again whose offsets the report does not promise.
func (s *shop) allowRepeats(r report) {
	for sale, committed := range s.billed {
		if !r.covers(committed) {
			delete(s.billed, sale)
		}
	}
}

func (s *shop) attempt() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.attempts++
	return s.attempts
}

// logLines has each host log a line, and returns them. They are owed unless a disaster follows.
func (s *shop) logLines(owed bool) (lines []string) {
	for _, h := range s.site.hosts() {
		line := fmt.Sprint(h.name, " ", h.written.Load())
		s.sending(write{logID: logID{topic: "lines"}, entry: entry{key: h.name, value: line}, owed: owed})
		s.site.check("write a host's log", h.log())
		lines = append(lines, line)
	}
	return lines
}

// flushHosts waits until a new line of each host, and so all before it, is in the active cluster.
func (s *shop) flushHosts() error {
	missing := s.logLines(true)
	return eventually(s.site.ctx, func(ctx context.Context) error {
		records, err := readTopic(ctx, s.site.active, "lines")
		for _, r := range records {
			missing = slices.DeleteFunc(missing, func(line string) bool { return line == string(r.Value) })
		}
		if len(missing) > 0 {
			return errors.Join(err, fmt.Errorf("the lines %q have not come", missing))
		}
		return nil
	})
}

// shift is one run of the shop's clients, on one cluster.
type shift struct {
	*shop
	cluster *cluster
	// calm says that no disaster will end it. Only then are keys deleted and overwritten.
	calm bool
	// They end in this order. All connections close with the last.
	writers, billing, clients *loops
}

func (s *shop) open(calm bool) *shift {
	h := &shift{shop: s, cluster: s.site.active, calm: calm, clients: newLoops(s.site.ctx)}
	h.writers = newLoops(h.clients.ctx)
	producer := h.cluster.connect(h.clients.ctx)
	name := fmt.Sprint("producer ", s.attempt())
	h.writers.every(shopPause, func(int) { h.sell(producer, name) })
	lines := h.cluster.connect(h.clients.ctx, kgo.ConsumeTopics("lines"))
	h.clients.every(shopPause/4, func(int) { lines.PollFetches(h.clients.ctx).EachRecord(h.sawLine) })
	h.billing = newLoops(h.clients.ctx)
	h.billing.every(shopPause, func(int) {
		if err := h.bill(h.billing.ctx); h.billing.ctx.Err() == nil {
			s.site.note("  the application restarts: %v", err)
		}
	})
	return h
}

// abandon ends the clients at once.
func (h *shift) abandon() {
	h.clients.stop()
	h.writers.stop()
	h.billing.stop()
}

// finish ends the clients once the application has committed the last sale.
func (h *shift) finish() error {
	defer h.abandon()
	defer time.AfterFunc(patience, h.clients.cancel).Stop()
	h.writers.stop()
	defer h.billing.stop()
	return eventually(h.clients.ctx, func(ctx context.Context) error {
		sales, err := readTopic(ctx, h.cluster, "sales")
		offsets, fetchErr := h.cluster.Admin().FetchOffsets(ctx, billing)
		for _, r := range sales {
			if at := offsets["sales"][r.Partition].At; at <= r.Offset {
				return errors.Join(fetchErr, fmt.Errorf("it is at %d of sales/%d, which has %d", at, r.Partition, r.Offset))
			}
		}
		return err
	})
}

// sell writes the next number to each topic.
func (h *shift) sell(producer *kgo.Client, name string) {
	h.next++
	number, partition := fmt.Append(nil, h.next), int32(h.next%partitions)
	records := []*kgo.Record{
		{Topic: "sales", Partition: partition, Value: number},
		{Topic: "archive", Partition: partition, Value: number},
		{Topic: "table", Partition: partition, Key: number, Value: number},
		{Topic: "events", Value: number},
		clickOf(h.next), accountOf(string(number), h.next, h.next),
	}
	if older := fmt.Append(nil, h.next-10*partitions); h.calm && h.next%3 == 0 {
		records = append(records, &kgo.Record{Topic: "table", Partition: partition, Key: older}, &kgo.Record{Topic: "accounts", Partition: partition, Key: older})
	} else if h.calm {
		records = append(records, &kgo.Record{Topic: "table", Partition: partition, Key: older, Value: number}, accountOf(string(older), h.next, h.next))
	}
	h.logLines(h.calm)
	var answers sync.WaitGroup
	for _, r := range records {
		w := h.sending(writeOf(r))
		answers.Add(1)
		producer.Produce(h.clients.ctx, r, func(r *kgo.Record, err error) {
			defer answers.Done()
			if err == nil {
				h.acknowledged(w, r)
				h.site.check("a producer id", h.site.ids.bind(fmt.Sprint("producer id ", r.ProducerID), name))
			} else if h.clients.ctx.Err() == nil {
				h.site.check("produce to "+r.Topic, err)
			}
		})
	}
	answers.Wait()
}

// sawLine notes that a host's line was acknowledged by now.
func (h *shift) sawLine(r *kgo.Record) {
	h.mu.Lock()
	writes := h.writes
	h.mu.Unlock()
	for _, w := range writes {
		if w.value == string(r.Value) {
			h.acknowledged(w, r)
		}
	}
}

// bill is one incarnation of the application. It goes on from its group's offsets.
func (h *shift) bill(ctx context.Context) error {
	session, err := kgo.NewGroupTransactSession(slices.Concat(h.cluster.clientOptions(), newProtocols.groups, []kgo.Opt{
		kgo.ConsumerGroup(billing), kgo.ConsumeTopics("sales"), kgo.TransactionalID(billing), kgo.TransactionTimeout(transactionTimeout),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.FetchMaxWait(shopPause), kgo.WithContext(h.clients.ctx),
	})...)
	if err != nil {
		return err
	}
	defer session.Close()
	defer context.AfterFunc(h.clients.ctx, session.Close)()
	id, _, err := session.Client().ProducerID(ctx)
	if err != nil {
		return err
	}
	h.site.check("a producer id", h.site.ids.bind(fmt.Sprint("producer id ", id), billing))
	for err == nil {
		fetches := session.PollFetches(ctx)
		if err = fetches.Err(); err == nil && !fetches.Empty() {
			err = h.invoice(session, fetches.Records())
		}
	}
	return err
}

// invoice is one transaction. Every fifth aborts.
func (h *shift) invoice(session *kgo.GroupTransactSession, sales []*kgo.Record) error {
	attempt := h.attempt()
	commit := attempt%5 > 0
	if err := session.Begin(); err != nil {
		return err
	}
	var invoices []*kgo.Record
	for _, sale := range sales {
		if at, ok := h.billed[string(sale.Value)]; ok {
			h.site.check("committed offsets last", fmt.Errorf("sale %s comes again, and was billed at %s", sale.Value, at.Format(time.StampMilli)))
		}
		invoices = append(invoices, &kgo.Record{Topic: "invoices", Partition: sale.Partition, Key: sale.Value, Value: fmt.Append(nil, "attempt ", attempt)})
	}
	if err := produce(h.clients.ctx, session, invoices...); err != nil {
		return err
	}
	backoff.Sleep(h.clients.ctx, shopPause/2)
	if !commit {
		_, err := session.End(h.clients.ctx, kgo.TryAbort)
		return err
	}
	var writes []*write
	for _, r := range invoices {
		writes = append(writes, h.sending(writeOf(r)))
	}
	if committed, err := session.End(h.clients.ctx, kgo.TryCommit); !committed {
		return err
	}
	for i, r := range invoices {
		h.acknowledged(writes[i], r)
		h.billed[string(r.Key)] = time.Now()
	}
	return nil
}
