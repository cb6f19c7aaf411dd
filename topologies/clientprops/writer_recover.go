package clientprops

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicehq/sluice/internal/backoff"
)

// produceByName addresses topics by name, not by ID. Without acknowledgements nothing
// would tell the client that it writes to the ID of a deleted topic.
func produceByName() kgo.Opt {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 12)
	return kgo.MaxVersions(versions)
}

// awaitCluster waits up to max.block.ms for the cluster's first answer.
func (w *Writer) awaitCluster(ctx context.Context) error {
	if w.block == 0 || w.reached.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, w.block)
	defer cancel()
	var cause error
	retry := backoff.Policy{Min: LookAgain, Max: time.Second}
	for attempt := 0; ; attempt++ {
		request := kmsg.NewPtrMetadataRequest()
		request.Topics = []kmsg.MetadataRequestTopic{} // nil would ask for all
		_, err := request.RequestWith(ctx, w.Client)
		if err == nil || errors.Is(err, kgo.ErrClientClosed) {
			w.reached.Store(err == nil)
			return err
		}
		if Denied(err) {
			return err
		}
		if cause == nil || ctx.Err() == nil {
			cause = err
		}
		if retry.Wait(ctx, attempt) != nil {
			return fmt.Errorf("no broker answered in time (max.block.ms): %w", cause)
		}
	}
}

// recoverTopics handles failures that come from what client remembers of a topic.
// Records for a topic that was deleted and recreated are written again; the rest is returned.
func (d *delivery) recoverTopics(client *kgo.Client, records []*kgo.Record) (rest []*kgo.Record) {
	var again []*kgo.Record
	for _, r := range records {
		if errors.Is(d.failed[r], kerr.UnknownTopicID) {
			again = append(again, r)
		} else {
			rest = append(rest, r)
		}
	}
	// A record may name a partition that was added since the last refresh.
	client.ForceMetadataRefresh()
	if len(again) == 0 || d.transactional {
		return records
	}
	d.retire(client)
	if d.renewed || len(records) > 1 && len(rest) == 1 && d.failed[rest[0]] != nil {
		return records // a lone failure would pass for a record that was refused alone
	}
	d.renewed = true
	d.write(again)
	return rest
}

// retire stops using client: franz-go never adopts the new ID of a recreated topic.
// Purging the topic instead would restart its sequence numbers under the same producer
// ID, and if the topic is the old one after all, a broker could drop new batches as duplicates.
func (w *Writer) retire(client *kgo.Client) {
	w.mu.Lock()
	current := slices.Contains(slices.Collect(maps.Values(w.clients)), client)
	maps.DeleteFunc(w.clients, func(_ int, c *kgo.Client) bool { return c == client })
	w.mu.Unlock()
	if current && client != w.Client {
		client.Close()
	}
}
