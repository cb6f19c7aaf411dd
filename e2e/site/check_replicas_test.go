package site

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/backoff"
)

// replicaAudit reads each partition from all replicas in its ISR, and compares what they serve.
type replicaAudit struct{ site *site }

var errDiverged = errors.New("replicas differ")

// recordID is an offset for identities.
type recordID struct {
	topic     kadm.TopicID
	partition string
	offset    int64
}

func (id recordID) String() string { return fmt.Sprintf("offset %d of %s", id.offset, id.partition) }

// compareNext audits one partition during the run, when a replica that cannot be read is no failure.
// Compacted topics get every other turn, since later records hide what differs in them.
func (a *replicaAudit) compareNext(round int) {
	ctx, cancel := context.WithTimeout(a.site.writers.ctx, failoverMax)
	defer cancel()
	list, _ := describe(ctx, a.site.cluster)
	list = slices.DeleteFunc(list, func(p partition) bool { return isCompacted(p.Topic) != (round%2 == 0) })
	if len(list) == 0 {
		return
	}
	// Compaction between two fetches can hide a tombstone from one reader, but not three times.
	var err error
	for range 3 {
		err = a.compare(ctx, list[round/2%len(list)], false)
		if !errors.Is(err, errDiverged) {
			return
		}
		backoff.Sleep(ctx, time.Second)
	}
	a.site.check("every replica serves the same", err)
}

// compareAll audits a healthy cluster without load.
func (a *replicaAudit) compareAll() error {
	if err := awaitThreeCopies(a.site.ctx, a.site.cluster); err != nil {
		return err
	}
	agreed := map[string]bool{}
	return eventually(a.site.ctx, func(ctx context.Context) error {
		list, err := describe(ctx, a.site.cluster)
		for _, p := range list {
			if agreed[p.String()] {
				continue
			}
			// A topic that sluice makes may have the replication factor of the topic that it serves.
			_, ours := topics[p.Topic]
			if len(p.ISR) != len(p.Replicas) || ours && len(p.ISR) != replicasOf(p.Topic) {
				return fmt.Errorf("%v has the replicas %v and the ISR %v", p, p.Replicas, p.ISR)
			}
			if err := a.compare(ctx, p, true); err != nil {
				return err
			}
			agreed[p.String()] = true
		}
		return err
	})
}

// compare reads at both isolation levels. If settled, each replica must serve up to the leader's end.
func (a *replicaAudit) compare(ctx context.Context, p partition, settled bool) error {
	admin := a.site.cluster.Admin()
	start, startErr := offsetOf(ctx, admin.ListStartOffsets, p.Topic, p.Partition)
	end, endErr := offsetOf(ctx, admin.ListEndOffsets, p.Topic, p.Partition)
	if err := errors.Join(startErr, endErr); err != nil || start == end {
		return err
	}
	nodes, err := p.inSyncVoters(ctx)
	if err != nil {
		return err
	}
	for _, level := range []isolation{readUncommitted, readCommitted} {
		var logs []served
		for _, node := range nodes {
			log, err := p.read(ctx, node, level, start)
			if err != nil {
				return err
			}
			if settled && log.end < end {
				return fmt.Errorf("n%d serves %v as %v up to %d of %d", node, p, level, log.end, end)
			}
			a.bindOffsets(p, log)
			logs = append(logs, log)
		}
		if err := sameContents(logs, isCompacted(p.Topic), level); err != nil {
			return fmt.Errorf("%w: %v as %v: %w", errDiverged, p, level, err)
		}
	}
	return nil
}

func (a *replicaAudit) bindOffsets(p partition, log served) {
	id := recordID{topic: p.topicID, partition: p.String()}
	for _, r := range log.records {
		id.offset = r.Offset
		sum := crc32.Update(crc32.ChecksumIEEE(r.Key), crc32.IEEETable, r.Value)
		a.site.check("an offset", a.site.ids.bind(id, sum))
	}
}

// sameContents compares which offsets the replicas serve, below the lowest end; bindOffsets
// compares their bytes. Each replica compacts in its own time, so only each key's last committed
// record must agree there.
func sameContents(logs []served, compacted bool, level isolation) error {
	if len(logs) == 0 || compacted && level == readUncommitted {
		return nil
	}
	end := logs[0].end
	for _, log := range logs {
		end = min(end, log.end)
	}
	changedSince := map[string]bool{}
	for _, log := range logs {
		for _, r := range log.records {
			if compacted && r.Offset >= end {
				changedSince[string(r.Key)] = true
			}
		}
	}
	offsets := func(log served) (list []int64) {
		records := log.records
		if compacted {
			records = slices.Collect(maps.Values(tableOf(records)))
		}
		for _, r := range records {
			if r.Offset < end && !changedSince[string(r.Key)] {
				list = append(list, r.Offset)
			}
		}
		slices.Sort(list)
		return list
	}
	for _, log := range logs[1:] {
		if err := sameSequence(fmt.Sprintf("offsets of n%d against n%d", log.node, logs[0].node), offsets(log), offsets(logs[0])); err != nil {
			return err
		}
	}
	return nil
}

// tableOf returns the last record of each key that is not deleted.
func tableOf(records []*kgo.Record) map[string]*kgo.Record {
	table := map[string]*kgo.Record{}
	for _, r := range records {
		table[string(r.Key)] = r
		if r.Value == nil {
			delete(table, string(r.Key))
		}
	}
	return table
}
