package harness

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/runtime/chaos"
)

// ErrUnreadable is a corrupt record that the cluster has not served from another copy.
var ErrUnreadable = errors.New("cannot be read")

// reread fetches a corrupt record as a consumer would. The topology has usually read it
// already, so without this nothing would meet the damage.
func (t *topics) reread(ctx context.Context, r chaos.Record) error {
	client, err := kgo.NewClient(t.options(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{r.Topic: {r.Partition: kgo.NewOffset().At(*r.Offset)}}))...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, injectMax)
	defer cancel()
	for ctx.Err() == nil {
		if client.PollFetches(ctx).NumRecords() > 0 {
			return nil
		}
	}
	return fmt.Errorf("%s %w %v after it was corrupted", r, ErrUnreadable, injectMax)
}
