package site

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/period"
)

// requestMax is how long a probe waits for one answer before it asks again, perhaps another node.
const requestMax = 3 * time.Second

func kafkaServices(s *site) workload {
	probes := prober{site: s, cluster: s.cluster, topic: "probe", connCtx: s.ctx, sending: func(*kgo.Record) {}}.all()
	return workload{name: "Kafka's services", probes: probes, verify: func(ctx context.Context) error { return passAll(ctx, probes) }}
}

// prober makes the probes of Kafka's services.
type prober struct {
	site    *site
	cluster *cluster
	topic   string // with probePartitions
	// connCtx ends the probes' connections.
	connCtx context.Context
	// sending is told of each record. No two have the same value.
	sending func(*kgo.Record)
}

// all probes the leaders of the topic, every coordinator, and the controller.
func (k prober) all() []*probe {
	probes := []*probe{
		{name: "produce and fetch", try: k.records(), direct: true},
		{name: "metadata change", try: k.controller(), direct: true},
	}
	for i := range coordinators {
		name := fmt.Sprint(k.topic, "-", i) // consecutive names hash to consecutive coordinators
		probes = append(probes,
			&probe{name: "offset commit of " + name, try: k.group(name), direct: true},
			&probe{name: "transaction of " + name, try: k.transaction(name), direct: true})
	}
	return probes
}

// newRecords returns one of random bytes for each partition.
func (k prober) newRecords(size int) (records []*kgo.Record) {
	for partition := range int32(probePartitions) {
		r := &kgo.Record{Topic: k.topic, Partition: partition, Value: make([]byte, size)}
		_, _ = rand.Read(r.Value) // never fails
		k.sending(r)
		records = append(records, r)
	}
	return records
}

// records writes records that need several packets, and reads them back.
func (k prober) records() func(context.Context) error {
	client := k.cluster.connect(k.connCtx)
	return func(ctx context.Context) error {
		records := k.newRecords(2 * mtu)
		if err := produce(ctx, client, records...); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, requestMax)
		defer cancel()
		list, err := describe(ctx, k.cluster, k.topic)
		for i, p := range list {
			p.client = client
			log, err := p.read(ctx, p.Leader, readUncommitted, records[i].Offset)
			if err != nil {
				return err
			}
			if len(log.records) == 0 || !bytes.Equal(log.records[0].Value, records[i].Value) {
				return fmt.Errorf("%v does not serve the record that it acknowledged at %d", p, records[i].Offset)
			}
		}
		return err
	}
}

func (k prober) controller() func(context.Context) error {
	admin, size := kadm.NewClient(k.cluster.connect(k.connCtx)), mebibyte
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, requestMax)
		defer cancel()
		size++
		answers, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "max.message.bytes", Value: new(fmt.Sprint(size))}}, k.topic)
		if err != nil {
			return err
		}
		return answers[0].Err
	}
}

// group checks that the last commit is still there, and commits the next offset.
func (k prober) group(group string) func(context.Context) error {
	admin := kadm.NewClient(k.cluster.connect(k.connCtx))
	var committed int64
	var committedAt time.Time
	return func(ctx context.Context) error {
		if committed > 0 {
			offsets, err := admin.FetchOffsets(ctx, group)
			if err := cmp.Or(err, offsets.Error()); err != nil && time.Since(committedAt) < shortened(period.Offsets) {
				return err
			}
			if got := offsets[k.topic][0].At; got < committed && time.Since(committedAt) < shortened(period.Offsets) {
				k.site.check("a committed offset lasts", fmt.Errorf("group %s is at %d, and has committed %d", group, got, committed))
			}
		}
		now := time.Now()
		if err := commitOffset(ctx, admin, group, k.topic, committed+1); err != nil {
			return err
		}
		committed, committedAt = committed+1, now
		return nil
	}
}

func commitOffset(ctx context.Context, admin *kadm.Client, group, topic string, offset int64) error {
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, offset, -1)
	return admin.CommitAllOffsets(ctx, group, offsets)
}

func (k prober) transaction(id string) func(context.Context) error {
	const valueSize = 16
	p := &transactor{site: k.site, cluster: k.cluster, connCtx: k.connCtx, id: id}
	return func(ctx context.Context) error { return p.write(ctx, 0, kgo.TryCommit, k.newRecords(valueSize)...) }
}

// transactionTimeout is short, so that the transaction of a client that has gone soon ends.
const transactionTimeout = 10 * time.Second

// errUnknownOutcome marks a commit that was not answered: all or none of its records become visible.
var errUnknownOutcome = errors.New("the commit's outcome is unknown")

// transactor is a transactional producer that restarts after any error, as applications do.
type transactor struct {
	site    *site
	cluster *cluster        // nil: the site's
	connCtx context.Context // ends its connections; nil: the site's
	id      string
	options []kgo.Opt
	client  *kgo.Client // nil until the next write
	close   context.CancelFunc
}

// write runs one transaction, which stays open for a while. An error but errUnknownOutcome means an abort.
func (t *transactor) write(ctx context.Context, open time.Duration, end kgo.TransactionEndTry, records ...*kgo.Record) (err error) {
	if t.client == nil {
		var connCtx context.Context
		connCtx, t.close = context.WithCancel(cmp.Or(t.connCtx, t.site.ctx))
		t.client = cmp.Or(t.cluster, t.site.cluster).connect(connCtx, append(t.options, kgo.TransactionalID(t.id), kgo.TransactionTimeout(transactionTimeout))...)
	}
	interrupt := context.AfterFunc(ctx, t.close)
	defer func() {
		if !interrupt() || err != nil {
			t.close()
			t.client = nil
		}
	}()
	if err := t.client.BeginTransaction(); err != nil {
		return err
	}
	if err := produce(ctx, t.client, records...); err != nil {
		return err
	}
	backoff.Sleep(ctx, open)
	err = t.client.EndTransaction(ctx, end)
	if err != nil && end == kgo.TryCommit {
		return fmt.Errorf("%w: %w", errUnknownOutcome, err)
	}
	return err
}
