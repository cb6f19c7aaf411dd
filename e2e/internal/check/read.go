package check

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/load/checker"
	"github.com/sluicehq/sluice/internal/load/loadgen"
)

// Settle waits until no transaction is under way any more: each partition is
// stable up to its end, and no transactional id is in a state that is not final.
// It answers what still hangs when ctx ends.
func Settle(ctx context.Context, w Workload) error {
	client, err := kgo.NewClient(w.options("check-settle")...)
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	for {
		hangs := hanging(ctx, admin, w)
		if hangs == nil || !backoff.Sleep(ctx, 200*time.Millisecond) {
			return hangs
		}
	}
}

func hanging(ctx context.Context, admin *kadm.Client, w Workload) error {
	ends, err := offsetsOf(ctx, w.Topic, admin.ListEndOffsets)
	if err != nil {
		return err
	}
	stable, err := offsetsOf(ctx, w.Topic, admin.ListCommittedOffsets)
	if err != nil {
		return err
	}
	var errs []error
	ends.Each(func(o kadm.ListedOffset) {
		if s, ok := stable.Lookup(o.Topic, o.Partition); !ok || s.Offset != o.Offset {
			errs = append(errs, fmt.Errorf("%s-%d: stable up to %d of %d", o.Topic, o.Partition, s.Offset, o.Offset))
		}
	})
	list, err := admin.ListTransactions(ctx, nil, []string{"Ongoing", "PrepareCommit", "PrepareAbort"})
	if err != nil {
		return err
	}
	for _, t := range list.Sorted() {
		errs = append(errs, fmt.Errorf("transactional id %s is %s", t.TxnID, t.State))
	}
	return errors.Join(errs...)
}

// Read reads the topic to its end, twice.
func Read(ctx context.Context, w Workload) (checker.Reads, error) {
	client, err := kgo.NewClient(w.options("check-ends")...)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	reads := make(checker.Reads, w.Partitions)
	for _, list := range []struct {
		ask  func(context.Context, ...string) (kadm.ListedOffsets, error)
		note func(*checker.Partition, int64)
	}{
		{admin.ListStartOffsets, func(p *checker.Partition, o int64) { p.Start = o }},
		{admin.ListEndOffsets, func(p *checker.Partition, o int64) { p.End = o }},
		{admin.ListCommittedOffsets, func(p *checker.Partition, o int64) { p.Stable = o }},
	} {
		offsets, err := offsetsOf(ctx, w.Topic, list.ask)
		if err != nil {
			return nil, fmt.Errorf("list offsets: %w", err)
		}
		for p := range reads {
			o, ok := offsets.Lookup(w.Topic, int32(p))
			if !ok {
				return nil, fmt.Errorf("list offsets: nothing about partition %d", p)
			}
			list.note(&reads[p], o.Offset)
		}
	}
	if err := readAll(ctx, w, reads, kgo.ReadUncommitted(), func(p *checker.Partition) *[]checker.Entry { return &p.All }); err != nil {
		return reads, fmt.Errorf("read everything: %w", err)
	}
	if err := readAll(ctx, w, reads, kgo.ReadCommitted(), func(p *checker.Partition) *[]checker.Entry { return &p.Committed }); err != nil {
		return reads, fmt.Errorf("read what is committed: %w", err)
	}
	return reads, nil
}

// offsetsOf asks until there is an answer: a node that has just come back may not
// know yet who leads.
func offsetsOf(ctx context.Context, topic string, ask func(context.Context, ...string) (kadm.ListedOffsets, error)) (offsets kadm.ListedOffsets, err error) {
	err = backoff.Retry(ctx, loadgen.UntilFinal, func() (err error) {
		offsets, err = ask(ctx, topic)
		if err == nil {
			err = offsets.Error()
		}
		var shard *kadm.ShardErrors
		if errors.As(err, &shard) && len(shard.Errs) > 0 {
			err = shard.Errs[0].Err
		}
		return err
	})
	if err != nil {
		return nil, errors.Join(ctx.Err(), err)
	}
	return offsets, nil
}

// readAll reads every partition up to its end. Markers are read too, so that a
// partition which ends with one has an end that can be seen.
func readAll(ctx context.Context, w Workload, reads checker.Reads, level kgo.IsolationLevel, into func(*checker.Partition) *[]checker.Entry) error {
	committed := level == kgo.ReadCommitted()
	end := func(p *checker.Partition) int64 {
		if committed {
			return p.Stable
		}
		return p.End
	}
	from := map[int32]kgo.Offset{}
	left := 0
	for p := range reads {
		if reads[p].Start < end(&reads[p]) {
			from[int32(p)] = kgo.NewOffset().At(reads[p].Start)
			left++
		}
	}
	if left == 0 {
		return nil
	}
	client, err := kgo.NewClient(w.options("check-read", kgo.FetchIsolationLevel(level), kgo.KeepControlRecords(),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{w.Topic: from}))...)
	if err != nil {
		return err
	}
	defer client.Close()
	err = loadgen.Consume(ctx, client, func() bool { return left <= 0 }, func(fetches kgo.Fetches) error {
		for r := range fetches.RecordsAll() {
			p := &reads[r.Partition]
			if list := into(p); !committed || !r.Attrs.IsControl() {
				*list = append(*list, checker.EntryOf(r))
			}
			if r.Offset == end(p)-1 {
				left--
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("%d partitions are not at their end: %w", left, err)
	}
	return nil
}
