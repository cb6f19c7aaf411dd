package tiering

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/txnimport"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
)

// outcomes are those of finished transactions, by transactional id. Only the point of a stopping
// node has them: any other may be followed by transactions that are lost (see coordinated.Register).
type outcomes map[string]txnimport.Outcome

// readOutcomes returns none rather than cost a stopping node its point, so it takes at most a
// tenth of the time that is left.
func readOutcomes(ctx context.Context, e *env) outcomes {
	timeout := stuckMax
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/10)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var list []coordinated.Transaction
	client, err := e.Client(kgo.ClientID("sluice-tier"))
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

// endedAtPoint reports whether the source wrote nothing after its point, and all of that is restored.
func (r *restorer) endedAtPoint() bool {
	differs := func(p *partitionPlan) bool { return !p.endKnown || p.reached > p.point.End || !p.row.whole() }
	return r.Whole && r.source.stops != nil && len(r.report.Lost) == 0 && !slices.ContainsFunc(r.topics, func(t *topicPlan) bool {
		return t.deleted == nil && slices.ContainsFunc(t.parts, differs)
	})
}

func (r *restorer) restoreTransactionalIDs(ctx context.Context, client *kgo.Client) error {
	point := r.source.Point
	imports, err := txnimport.Decode(point.Outcomes, len(point.TransactionalIDs))
	if err != nil || !r.endedAtPoint() { // most points have no outcomes
		return coordinated.Register(ctx, client, point.TransactionalIDs)
	}
	ids := make([]coordinated.ImportedID, len(imports))
	for i, id := range point.TransactionalIDs {
		ids[i] = coordinated.ImportedID{ID: id, Import: imports[i]}
	}
	_, err = coordinated.ImportIDs(ctx, client, ids)
	return err
}
