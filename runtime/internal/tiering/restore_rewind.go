package tiering

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/runtime/internal/coordinated"
)

// rewindGroups takes back the offsets that have passed a gap which the store's records are about to fill.
func (r *restorer) rewindGroups(ctx context.Context) error {
	var ends kadm.Offsets
	for _, p := range r.partitions() {
		if p.standing == behind && p.refill != nil && p.refill.End > 0 {
			ends.AddOffset(p.row.Topic, p.Index, int64(max(p.local.Last.End, p.local.LocalStart)), -1)
		}
	}
	client, err := r.Client(kgo.ClientID("sluice-tier"))
	if err != nil {
		return err
	}
	defer client.Close()
	return persist(ctx, stallMax, func() error { return coordinated.Rewind(ctx, client, ends) })
}
