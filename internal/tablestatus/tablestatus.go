// Package tablestatus tells how far a sink is with each of its Iceberg tables.
package tablestatus

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Status is that of one table.
type Status struct {
	Table string `json:"table"`
	// Oldest is the timestamp of the oldest record that the sink has read and the table lacks; zero if there is none.
	Oldest time.Time `json:"oldestUncommitted,omitzero"`
	// Cause says why commits fail, and Since when they began to. It is empty while they succeed.
	Cause string    `json:"cause,omitempty"`
	Since time.Time `json:"since,omitzero"`
	// Progress describes long work that commits wait for.
	Progress string `json:"progress,omitempty"`
	// Warning is about something that does not stop commits, such as failing maintenance or a rollback.
	Warning    string    `json:"warning,omitempty"`
	LastCommit time.Time `json:"lastCommit,omitzero"`
	Commits    int64     `json:"commits"`
}

// Board holds the statuses of one sink, and outlives its restarts. It is safe for concurrent use.
// The zero value is empty.
type Board struct {
	// Unfinished counts the records whose offsets are committed, and which their tables may yet lack.
	Unfinished atomic.Int64

	mu     sync.Mutex
	tables map[string]Status
	warned map[string]time.Time // by table
}

// warningLasts is how long a Warning is shown after the last Warn.
const warningLasts = time.Hour

// Warn sets a table's Warning for a while, and reports whether that is news.
func (b *Board) Warn(table, text string) (isNew bool) {
	b.Update(table, func(s *Status) {
		if b.warned == nil {
			b.warned = map[string]time.Time{}
		}
		isNew, s.Warning, b.warned[table] = s.Warning != text, text, time.Now()
	})
	return isNew
}

// Update changes the status of a table, which may be new.
func (b *Board) Update(table string, change func(*Status)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.tables == nil {
		b.tables = map[string]Status{}
	}
	status := b.tables[table]
	status.Table = table
	change(&status)
	b.tables[table] = status
}

// Remove forgets a table.
func (b *Board) Remove(table string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.tables, table)
	delete(b.warned, table)
}

// List returns the statuses in the order of the tables' names.
func (b *Board) List() []Status {
	b.mu.Lock()
	defer b.mu.Unlock()
	for table, at := range b.warned {
		if status := b.tables[table]; time.Since(at) >= warningLasts {
			status.Warning = ""
			b.tables[table] = status
			delete(b.warned, table)
		}
	}
	return slices.SortedFunc(maps.Values(b.tables), func(a, b Status) int { return strings.Compare(a.Table, b.Table) })
}
