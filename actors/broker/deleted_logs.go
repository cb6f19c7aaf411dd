package broker

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
)

// DeletedLog is the log of a deleted topic's partition, which may have records that the tier's backup lacks.
type DeletedLog struct {
	Log   *persistence.Log
	Topic controller.TopicID
	Index int32
	Since time.Time // when this run of the node set it aside
	// Head returns its last one. Only the first call reads the disk.
	Head func() (tierstore.Head, error)
}

// DeletedLogs are the logs that stay on the disk until the tier releases them. No replica runs on
// any of them. After a restart, the reconciler's sweep finds them again.
type DeletedLogs struct {
	store *persistence.Store

	mu   sync.Mutex
	logs map[string]DeletedLog
}

// keep sets aside those of the named logs whose tombstone asks for it, and returns the others.
func (k *DeletedLogs) keep(image *controller.Image, names []string) []string {
	logs := raftLogs(k.store)
	k.mu.Lock()
	defer k.mu.Unlock()
	for id := range storedPartitions(names) {
		if _, exists := image.TopicByID(id); exists {
			continue
		}
		d, _ := image.DeletedTopic(id)
		for index := range int32(len(d.Logs)) {
			if name := (place{id, index}).logName(); logs[name] != nil && slices.Contains(names, name) {
				head := sync.OnceValues(func() (tierstore.Head, error) { return partition.StoredHead(logs[name]) })
				k.logs[name] = DeletedLog{Log: logs[name], Topic: id, Index: index, Since: time.Now(), Head: head}
			}
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return k.logs[name].Log != nil })
}

// release deletes a log if it was set aside.
func (k *DeletedLogs) release(name string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if _, kept := k.logs[name]; !kept {
		return nil
	}
	err := k.store.DeleteLog(name)
	if err == nil {
		delete(k.logs, name)
	}
	return err
}

// List returns the logs that wait for Release. A node without a tier has none.
func (k *DeletedLogs) List() []DeletedLog {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Collect(maps.Values(k.logs))
}

// Release deletes one of List.
func (k *DeletedLogs) Release(l DeletedLog) error { return k.release(l.Log.Name()) }
