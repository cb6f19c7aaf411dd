// Package tablestatus tells how far a sink is with each of its Iceberg tables.
package tablestatus

import (
	"maps"
	"slices"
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
	tables map[string]*entry
}

type entry struct {
	Status
	warned time.Time // zero unless Warn has set Warning
	advice string
}

// warningLasts is how long a Warning is shown after the last Warn.
const warningLasts = time.Hour

func (b *Board) update(table string, change func(*entry)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.tables == nil {
		b.tables = map[string]*entry{}
	}
	if b.tables[table] == nil {
		b.tables[table] = &entry{Status: Status{Table: table}}
	}
	b.tables[table].expire()
	change(b.tables[table])
}

func (e *entry) expire() {
	if !e.warned.IsZero() && time.Since(e.warned) >= warningLasts {
		e.Warning, e.warned = "", time.Time{}
	}
}

// Update changes the status of a table, which may be new.
func (b *Board) Update(table string, change func(*Status)) {
	b.update(table, func(e *entry) { change(&e.Status) })
}

// Warn sets a table's Warning for a while, and reports whether that is news.
func (b *Board) Warn(table, text string) (isNew bool) {
	b.update(table, func(e *entry) { isNew, e.Warning, e.warned = e.Warning != text, text, time.Now() })
	return isNew
}

// Advise sets a text that List adds to a table's Warning, for as long as it is not "".
func (b *Board) Advise(table, text string) {
	b.update(table, func(e *entry) { e.advice = text })
}

// Remove forgets a table.
func (b *Board) Remove(table string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.tables, table)
}

// List returns the statuses in the order of the tables' names.
func (b *Board) List() (list []Status) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, table := range slices.Sorted(maps.Keys(b.tables)) {
		e := b.tables[table]
		e.expire()
		status := e.Status
		if status.Warning != "" && e.advice != "" {
			status.Warning += "; "
		}
		status.Warning += e.advice
		list = append(list, status)
	}
	return list
}
