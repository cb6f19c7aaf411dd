package badgerdb

import (
	"sync"
	"time"

	"github.com/dgraph-io/badger/v4"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/health"
)

// pinFor is ample for the flush of a memtable.
const pinFor = 250 * time.Millisecond

// memtablePin is a reader of the memtable that is being flushed. Whoever lets go of a memtable
// last deletes its log, which takes milliseconds. Badger's flusher would do that under the lock
// that every commit and read needs.
type memtablePin struct {
	release chan struct{}
	readers sync.WaitGroup
}

// hold pins the current memtables for pinFor, in place of those pinned before.
func (p *memtablePin) hold(v *versions) {
	p.drop()
	view, release := v.read(), make(chan struct{})
	it := view.txn.NewIterator(badger.IteratorOptions{Prefix: []byte{0xff}}) // no table has such keys, so none is pinned
	p.release = release
	p.readers.Go(task.Guard(health.StopNode, func() {
		defer view.Close()
		defer it.Close()
		select {
		case <-release:
		case <-time.After(pinFor):
		}
	}))
}

func (p *memtablePin) drop() {
	if p.release != nil {
		close(p.release)
		p.release = nil
	}
}

// close returns when nothing is pinned.
func (p *memtablePin) close() {
	p.drop()
	p.readers.Wait()
}
