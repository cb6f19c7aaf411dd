package txnmove

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/kafka/txnimport"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
)

// Invalidate removes the imported commits that may have records in topics: those whose producer they
// know, or no topic knew. It needs a node's own client, and leaves the cluster's own commits alone.
func Invalidate(ctx context.Context, local *kgo.Client, topics []string) error {
	if ids, err := coordinated.TransactionalIDs(ctx, local); len(ids) == 0 { // spares asking every partition
		return err
	}
	here, err := Read(ctx, local, topics)
	if err != nil {
		return err
	}
	invalid := make([]coordinated.ImportedID, len(here.transactions))
	for i, t := range here.transactions {
		invalid[i].ID, invalid[i].Action = t.ID, txnimport.InvalidateIfNoTopic
		if t.Committed() && here.movingTopic(&t) != "" {
			invalid[i].Action = txnimport.Invalidate
		}
	}
	_, err = coordinated.ImportIDs(ctx, local, invalid)
	return err
}
