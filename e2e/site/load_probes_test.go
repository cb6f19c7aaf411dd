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

// kafkaServices probes the leaders of a topic, every coordinator, and the controller.
func kafkaServices(s *site) workload {
	probes := []*probe{
		{name: "produce and fetch", try: probeRecords(s), direct: true},
		{name: "metadata change", try: probeController(s), direct: true},
	}
	for i := range coordinators {
		name := fmt.Sprint("probe-", i) // consecutive names hash to consecutive coordinators
		probes = append(probes,
			&probe{name: "offset commit of " + name, try: probeGroup(s, name), direct: true},
			&probe{name: "transaction of " + name, try: probeTransaction(s, name), direct: true})
	}
	return workload{name: "Kafka's services", probes: probes, verify: func(ctx context.Context) (err error) {
		ctx, cancel := context.WithTimeout(ctx, greenFor)
		defer cancel()
		for _, p := range probes {
			if err := eventually(ctx, p.try); err != nil {
				return fmt.Errorf("no %s after the restart: %w", p.name, err)
			}
		}
		return nil
	}}
}

// probeRecords writes records that need several packets, and reads them back.
func probeRecords(s *site) func(context.Context) error {
	client := s.cluster.connect(s.ctx)
	return func(ctx context.Context) error {
		value := make([]byte, 2*mtu)
		_, _ = rand.Read(value) // never fails
		var records []*kgo.Record
		for p := range int32(probePartitions) {
			records = append(records, &kgo.Record{Topic: "probe", Partition: p, Value: value})
		}
		if err := produce(ctx, client, records...); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, requestMax)
		defer cancel()
		list, err := describe(ctx, s.cluster, "probe")
		for i, p := range list {
			p.client = client
			log, err := p.read(ctx, p.Leader, readUncommitted, records[i].Offset)
			if err != nil {
				return err
			}
			if len(log.records) == 0 || !bytes.Equal(log.records[0].Value, value) {
				return fmt.Errorf("%v does not serve the record that it acknowledged at %d", p, records[i].Offset)
			}
		}
		return err
	}
}

func probeController(s *site) func(context.Context) error {
	admin, size := kadm.NewClient(s.cluster.connect(s.ctx)), mebibyte
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, requestMax)
		defer cancel()
		size++
		answers, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "max.message.bytes", Value: new(fmt.Sprint(size))}}, "probe")
		if err != nil {
			return err
		}
		return answers[0].Err
	}
}

// probeGroup checks that the last commit is still there, and commits the next offset.
func probeGroup(s *site, group string) func(context.Context) error {
	admin := kadm.NewClient(s.cluster.connect(s.ctx))
	var committed int64
	var committedAt time.Time
	return func(ctx context.Context) error {
		if committed > 0 {
			offsets, err := admin.FetchOffsets(ctx, group)
			if err := cmp.Or(err, offsets.Error()); err != nil && time.Since(committedAt) < shortened(period.Offsets) {
				return err
			}
			if got := offsets["probe"][0].At; got < committed && time.Since(committedAt) < shortened(period.Offsets) {
				s.check("a committed offset lasts", fmt.Errorf("group %s is at %d, and has committed %d", group, got, committed))
			}
		}
		now := time.Now()
		if err := commitOffset(ctx, admin, group, "probe", committed+1); err != nil {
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

func probeTransaction(s *site, id string) func(context.Context) error {
	p := &transactor{site: s, id: id}
	return func(ctx context.Context) error {
		var records []*kgo.Record
		for partition := range int32(probePartitions) {
			records = append(records, &kgo.Record{Topic: "probe", Partition: partition})
		}
		return p.write(ctx, 0, kgo.TryCommit, records...)
	}
}

// transactionTimeout is short, so that the transaction of a client that has gone soon ends.
const transactionTimeout = 10 * time.Second

// errUnknownOutcome marks a commit that was not answered: all or none of its records become visible.
var errUnknownOutcome = errors.New("the commit's outcome is unknown")

// transactor is a transactional producer that restarts after any error, as applications do.
type transactor struct {
	site    *site
	cluster *cluster // nil: the site's
	id      string
	options []kgo.Opt
	client  *kgo.Client // nil until the next write
	close   context.CancelFunc
}

// write runs one transaction, which stays open for a while. An error but errUnknownOutcome means an abort.
func (t *transactor) write(ctx context.Context, open time.Duration, end kgo.TransactionEndTry, records ...*kgo.Record) (err error) {
	if t.client == nil {
		var life context.Context
		life, t.close = context.WithCancel(t.site.ctx)
		t.client = cmp.Or(t.cluster, t.site.cluster).connect(life, append(t.options, kgo.TransactionalID(t.id), kgo.TransactionTimeout(transactionTimeout))...)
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
