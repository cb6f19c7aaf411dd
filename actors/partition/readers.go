package partition

import (
	"context"
	"encoding/binary"
	"math"
	"sort"
	"time"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// A topic channel that has delivered a record needs the record's delete, as a follower does. So
// expired deletes stay until the channels have read them, and a channel can ask what it has missed.

// AllRead is what Env.ReadTo returns for a partition that no channel reads.
const AllRead = record.Offset(math.MaxInt64)

// plannedReadAge is how old the positions may be with which a pass is planned. Each partition that
// holds tombstones plans at every turn, and a fresh answer takes a list of the cluster's groups.
const plannedReadAge = time.Second

// readTo returns the offset from which on deletes stay. While that is unknown, all do.
func (p *part) readTo(ctx context.Context, maxAge time.Duration) record.Offset {
	if p.ReadTo == nil {
		return AllRead
	}
	to, err := p.ReadTo(ctx, p.ID, maxAge)
	if err != nil {
		p.Log.Debug("compaction keeps expired tombstones", "partition", p.ID.String(), "err", err)
		return 0
	}
	return to
}

// keepUnread makes c keep the deletes that a channel has yet to read.
func (p *part) keepUnread(ctx context.Context, c *partitionlog.Compaction, log *persistence.Log) error {
	to := p.readTo(ctx, plannedReadAge)
	if to >= log.Next() {
		return nil
	}
	first, ok, err := log.Find(max(to, log.Start()))
	if ok {
		c.KeepDeletesFrom = min(c.KeepDeletesFrom, max(first.Index, 1))
	}
	return err
}

// cleanedEndKey has the Raft index of the last batch from which this replica has removed a delete,
// and the offset after it. The log cannot tell that offset once the batches around it are gone.
var cleanedEndKey = stateKey{persistence.KeySnapshot, 'f'}

func encodeCleanedEnd(pass *partitionlog.Pass) []byte {
	b := binary.BigEndian.AppendUint64(nil, pass.LastCleaned)
	return binary.BigEndian.AppendUint64(b, uint64(pass.CleanedEnd))
}

// CleanedEnd returns an offset from which on the log has lost no tombstone or transaction marker.
func (r Ref) CleanedEnd(ctx context.Context) (record.Offset, error) {
	log := r.p.log.Load()
	if log == nil || !r.p.config.Load().Compact && log.Rewritten() == 0 {
		return 0, nil
	}
	index, err := askActor(ctx, r, func(a *Actor, done func(uint64, error)) { done(a.core.cleaned.index, nil) })
	if err != nil || index == 0 {
		return 0, err
	}
	stored, _, err := log.Get(cleanedEndKey.in(log))
	if err != nil {
		return 0, err
	}
	if len(stored) == 16 && binary.BigEndian.Uint64(stored) >= index {
		return record.Offset(binary.BigEndian.Uint64(stored[8:])), nil
	}
	// No end is stored for this index, as in a copied log. This errs on the high side.
	start := log.Start()
	length := sort.Search(int(log.Next()-start), func(i int) bool {
		precedes, failed := r.Tier().precedes(start+record.Offset(i), index)
		if failed != nil {
			err = failed
		}
		return !precedes
	})
	return start + record.Offset(length), err
}
