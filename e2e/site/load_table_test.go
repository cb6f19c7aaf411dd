package site

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/backoff"
)

// liveKeys is how many keys the table's writer changes at a time.
const liveKeys = 20

// table keeps accounts in a compacted topic, in transactions of which some abort. A deleted key
// is never used again, so nothing hides a missed tombstone.
type table struct {
	site   *site
	rnd    *rand.Rand
	writer transactor
	live   [liveKeys]int
	// possible has, by key, the values that it may have: one, unless a commit's outcome is unknown. "" is none.
	possible [][]string
	commits  atomic.Int64
}

func startTable(s *site) workload {
	t := &table{site: s, rnd: s.fork(), writer: transactor{site: s, id: "table", options: pick(s.rnd, oldProtocols, newProtocols).producers}}
	for slot := range t.live {
		t.live[slot] = t.newKey()
	}
	s.writers.every(0, t.transact)
	progress := func(ctx context.Context) error { return reaches(ctx, "commits", t.commits.Load()+1, t.commits.Load) }
	return workload{name: "compacted topic", probes: []*probe{{name: "commits to the compacted topic", try: progress}}, verify: t.verify}
}

func (t *table) newKey() int {
	t.possible = append(t.possible, []string{""})
	return len(t.possible) - 1
}

// transact deletes one key, and sets two others.
func (t *table) transact(round int) {
	slots := t.rnd.Perm(liveKeys)[:3]
	var records []*kgo.Record
	for _, slot := range slots {
		key := t.live[slot]
		records = append(records, &kgo.Record{Topic: "table", Partition: int32(key % partitions), Key: fmt.Append(nil, key), Value: fmt.Append(nil, "round ", round)})
	}
	records[0].Value = nil
	commit := t.rnd.IntN(4) > 0
	ctx, cancel := context.WithTimeout(t.site.ctx, patience)
	defer cancel()
	err := t.writer.write(ctx, time.Duration(500+t.rnd.IntN(1500))*time.Millisecond, kgo.TransactionEndTry(commit), records...)
	for i, slot := range slots {
		key, value := t.live[slot], string(records[i].Value)
		switch {
		case errors.Is(err, errUnknownOutcome):
			t.possible[key] = append(t.possible[key], value)
		case err == nil && commit:
			t.possible[key] = []string{value}
		}
	}
	switch {
	case err != nil:
		backoff.Sleep(ctx, writePause)
	case commit:
		t.live[slots[0]] = t.newKey()
		t.commits.Add(1)
	}
}

func (t *table) verify(ctx context.Context) error {
	records, err := readTopic(ctx, t.site.cluster, "table")
	if err != nil {
		return err
	}
	table := tableOf(records)
	for key, possible := range t.possible {
		value := ""
		if r := table[fmt.Sprint(key)]; r != nil {
			value = string(r.Value)
		}
		if !slices.Contains(possible, value) {
			err = errors.Join(err, fmt.Errorf("key %d is %q, want one of %q", key, value, possible))
		}
	}
	return err
}
