package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/kafka/txnimport"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
)

func (e *Env) readCoordinators(ctx context.Context, how effort, found *sample, point *catalog.Point) error {
	limit := coordinatorsTimeout
	if how == final {
		limit = 3 * retry.StuckMax
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return backoff.Retry(ctx, retry.For(retry.StuckMax), func() error {
		client, err := e.Client()
		if err != nil {
			return err
		}
		defer client.Close()
		var groups []coordinated.Group
		if point.Lacks(coordinated.OffsetsTopic) {
			groups, err = coordinated.ReachableGroups(ctx, client, offlineIndexes(point.Offline, coordinated.OffsetsTopic))
		} else {
			groups, err = coordinated.Groups(ctx, client)
		}
		found.groups = nil
		for _, g := range groups {
			found.groups = append(found.groups, catalog.Group{Group: g})
		}
		switch {
		case err != nil || !found.backup:
		case point.Lacks(coordinated.TransactionsTopic):
			point.TransactionalIDs, err = coordinated.ReachableTransactionalIDs(ctx, client, offlineIndexes(point.Offline, coordinated.TransactionsTopic))
		default:
			point.TransactionalIDs, err = coordinated.TransactionalIDs(ctx, client)
		}
		return err
	})
}

// outcomes are those of finished transactions, by transactional id. Only the point of a stopping
// node has them: any other may be followed by transactions that are lost (see coordinated.Register).
type outcomes map[string]txnimport.Outcome

// readOutcomes returns none rather than cost a stopping node its point, so it takes at most a
// tenth of the time that is left.
func readOutcomes(ctx context.Context, e *Env) outcomes {
	timeout := retry.StuckMax
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/10)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var list []coordinated.Transaction
	client, err := e.Client()
	if err == nil {
		defer client.Close()
		list, err = coordinated.Transactions(ctx, client, true)
	}
	if err != nil {
		e.Log.Info("the restore point has no outcomes of transactions", "err", err)
	}
	found := outcomes{}
	for _, t := range list {
		if t.Finished() {
			found[t.ID] = t.Outcome
		}
	}
	return found
}

// encodeOutcomes keeps those that were the same before and after the point's ends were read. The
// point has their records, and none of a later transaction.
func encodeOutcomes(ids []string, before, after outcomes) []byte {
	imports := make([]txnimport.Import, len(ids))
	for i, id := range ids {
		if outcome, found := before[id]; found && outcome == after[id] {
			imports[i] = txnimport.Import{Action: txnimport.Store, Outcome: outcome}
		}
	}
	return txnimport.Encode(imports)
}

var errGroupsRepaired = errors.New("the groups' offsets that a repair has dropped are not back yet")

// repairedOffsets returns this node's logs of group offsets from which a repair may have dropped some, by partition.
func (e *Env) repairedOffsets(v *metadata.View) map[int]partition.RepairedLog {
	marked := map[int]partition.RepairedLog{}
	if t, ok := v.Topic(coordinated.OffsetsTopic); ok {
		for index := range int32(len(t.Partitions)) {
			ref, err := e.Cluster.Replicas().Partition(partition.ID{Topic: t.Name, Index: index})
			if err == nil && ref.Tier().Repaired().Marked() {
				marked[int(index)] = ref.Tier().Repaired()
			}
		}
	}
	return marked
}

// refillGroups puts those offsets back from the last restore point. Their consumers wait for that, as does
// the next point, which would replace them.
func (e *Env) refillGroups(ctx context.Context, v *metadata.View) error {
	marked := e.repairedOffsets(v)
	if len(marked) == 0 {
		return nil
	}
	stored, err := e.Catalogs.Get(ctx, v.State.Current().ID)
	if err == nil {
		t, _ := v.Topic(coordinated.OffsetsTopic)
		err = e.commitMissing(ctx, v, slices.DeleteFunc(stored.Groups, func(g catalog.Group) bool {
			_, repaired := marked[broker.Slot(g.Name, len(t.Partitions))]
			return !repaired
		}))
	}
	unusable := errors.Is(err, fs.ErrNotExist) || errors.Is(err, tierstore.ErrDamaged) || errors.Is(err, encryption.ErrKey)
	if err != nil && !unusable {
		return fmt.Errorf("put back the groups' offsets after a repair: %w", err)
	}
	for _, log := range marked {
		if err := log.Unmark(); err != nil {
			return err
		}
	}
	return nil
}

// commitMissing gives each group its offsets in the partitions where it has none.
func (e *Env) commitMissing(ctx context.Context, v *metadata.View, groups []catalog.Group) (failed error) {
	ctx, cancel := context.WithTimeout(ctx, coordinatorsTimeout)
	defer cancel()
	client, err := e.Client()
	if err != nil {
		return err
	}
	defer client.Close()
	current, err := coordinated.Groups(ctx, client)
	if err != nil {
		return err
	}
	known := map[string][]coordinated.Offset{}
	for _, g := range current {
		known[g.Name] = g.Offsets
	}
	for _, g := range groups {
		g.Offsets = slices.DeleteFunc(g.Offsets, func(o coordinated.Offset) bool {
			t, exists := v.Topic(o.Topic)
			committed := slices.ContainsFunc(known[g.Name], func(k coordinated.Offset) bool { return k.Topic == o.Topic && k.Partition == o.Partition })
			return committed || !exists || int(o.Partition) >= len(t.Partitions)
		})
		err := g.Overwrite(ctx, client) // any members are from before the repair, and cannot join again yet
		if err != nil {
			failed = fmt.Errorf("group %s: %w", g.Name, err)
		}
	}
	return failed
}
