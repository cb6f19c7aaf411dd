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

// refusesIdempotence reports whether err is what a cluster answers that takes records, but not from
// an idempotent producer: before Kafka 2.8 that needs an ACL of its own, and the record format of 0.11.
func refusesIdempotence(err error) bool {
	return errors.Is(err, kerr.ClusterAuthorizationFailed) || errors.Is(err, kerr.UnsupportedForMessageFormat) || errors.Is(err, kerr.UnsupportedVersion)
}

// recoverIdempotence writes the failed ones of records again without idempotence, if the cluster has
// refused that and nobody has asked for it. It reports whether it did.
func (d *delivery) recoverIdempotence(client *kgo.Client, records []*kgo.Record) bool {
	at := slices.IndexFunc(records, func(r *kgo.Record) bool { return refusesIdempotence(d.failed[r]) })
	if at < 0 || d.transactional {
		return false
	}
	fellBack := d.fallBack(d.failed[records[at]])
	d.retire(client) // it would repeat the refusal for ever, also once the ACL is granted
	if fellBack {
		d.write(slices.DeleteFunc(slices.Clone(records), func(r *kgo.Record) bool { return d.failed[r] == nil }))
	}
	return fellBack
}

// fallBack makes later clients without idempotence, and reports whether that is a change.
func (w *Writer) fallBack(why error) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.optional {
		return false
	}
	w.optional = false
	w.options = append(w.options, kgo.DisableIdempotentWrite())
	if w.Log != nil {
		w.Log.Warn("the cluster refuses an idempotent producer, so a retry can repeat records until the next start; grant IdempotentWrite on the cluster", "err", why)
	}
	return true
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
