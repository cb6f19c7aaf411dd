package broker

import (
	"fmt"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// StoredMetadata reads the cluster metadata in a store whose broker is not running.
// The image may include entries that were never committed, and is empty if there is no
// metadata log. clustered reports whether the store has ever been part of a cluster.
func StoredMetadata(store *persistence.Store) (image *controller.Image, clustered bool, err error) {
	if _, clustered, err = store.Get(foundersKey); err == nil {
		image, err = controller.Replay(func(yield func(record.Batch, error) bool) {
			if log := raftLogs(store)[metadataLogName]; log != nil {
				eachBatch(log, yield)
			}
		})
	}
	if err != nil {
		return nil, false, fmt.Errorf("read the stored cluster metadata: %w", err)
	}
	return image, clustered, nil
}

// eachBatch yields the batches of log in order, or the error that ends the reading.
func eachBatch(log *persistence.Log, yield func(record.Batch, error) bool) {
	err := log.Entries(0, func(e persistence.Entry) bool {
		b, err := log.Read(e, nil)
		return yield(b, err) && err == nil
	})
	if err != nil {
		yield(nil, err)
	}
}

// storedMetadataLog is zero if store has none that can be read, which the start of that log reports.
func storedMetadataLog(store *persistence.Store, self int32) (has replica.Stored) {
	if log := raftLogs(store)[metadataLogName]; log != nil {
		has, _ = replica.Inspect(log, uint64(self))
	}
	return has
}
