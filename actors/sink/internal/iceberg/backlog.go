package iceberg

import (
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/spool"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/upsert"
)

// A commit comes early when its backlog reaches one of these. The sink has at most three backlogs.
const (
	maxBacklogBytes   = 512 << 20 // of rows, on disk
	maxBacklogFiles   = 1000
	maxBacklogChanges = 250_000 // of upserts, at about 90 bytes of memory
)

const (
	// maxBufferedBytes is how many rows wait in memory, so that those of one file lie together in the log.
	maxBufferedBytes = 4 << 20
	// firstCommitWait lets the records that come with the first after a pause share its commit.
	firstCommitWait = 5 * time.Second
)

// backlog is what was delivered for one commit. Deliver fills it, and then hands it over.
type backlog struct {
	number int // from 1, within a run
	log    *spool.Log
	tables map[*intake]*tableBacklog
	began  time.Time // zero while nothing was delivered

	files, changes, buffered int
}

// tableBacklog is the share of one table in a backlog.
type tableBacklog struct {
	table, uuid string
	records     int64
	oldestMs    int64
	// properties are the table's as of the first row.
	properties map[string]string

	changes *upsert.Changes           // for upserts
	files   map[upsert.Target]*buffer // for appends
}

// buffer is the rows of one file: those in the log, and then the rest.
type buffer struct {
	extents []spool.Extent
	rest    []byte
}

func newBacklog(number int, dir spool.Dir) *backlog {
	return &backlog{number: number, log: dir.NewLog(), tables: map[*intake]*tableBacklog{}}
}

func (b *backlog) tableOf(in *intake, first *rows.Row) *tableBacklog {
	p := b.tables[in]
	if p == nil {
		p = &tableBacklog{table: in.name, uuid: in.table.UUID, properties: in.table.Properties, oldestMs: first.Order.TimestampMs, files: map[upsert.Target]*buffer{}}
		if in.format.Upsert {
			p.changes = upsert.NewChanges(b.log)
		}
		b.tables[in] = p
	}
	return p
}

func (b *backlog) has(table string) bool {
	for _, p := range b.tables {
		if p.table == table {
			return true
		}
	}
	return false
}

func (b *backlog) add(in *intake, row *rows.Row, redriven bool) {
	p := b.tableOf(in, row)
	p.records++
	p.oldestMs = min(p.oldestMs, row.Order.TimestampMs)
	if p.changes != nil {
		p.changes.Add(row, redriven)
		b.changes++
		return
	}
	f := p.files[upsert.Target{Layout: row.Layout, Partition: string(row.Partition)}]
	if f == nil {
		f = new(buffer)
		p.files[upsert.Target{Layout: row.Layout, Partition: string(row.Partition)}] = f
		b.files++
	}
	f.rest = append(f.rest, row.Data...)
	if b.buffered += len(row.Data); b.buffered >= maxBufferedBytes {
		b.flush()
	}
}

// flush moves all rows to the log.
func (b *backlog) flush() {
	for _, p := range b.tables {
		for _, f := range p.files {
			if len(f.rest) > 0 {
				f.extents = append(f.extents, b.log.Append(f.rest))
			}
			// A buffer above its share is dropped, so that all together stay within the limit.
			f.rest = f.rest[:0]
			if cap(f.rest) > 2*maxBufferedBytes/b.files {
				f.rest = nil
			}
		}
	}
	b.buffered = 0
}

func (b *backlog) full() bool {
	return b.log.Size() >= maxBacklogBytes || b.files >= maxBacklogFiles || b.changes >= maxBacklogChanges || b.log.Err() != nil
}

// dueAt is when a backlog that began at that time is committed: an interval after the commit before,
// so a topic that was quiet need not wait.
func dueAt(began, previous time.Time, interval time.Duration) time.Time {
	earliest, next := began.Add(min(interval, firstCommitWait)), previous.Add(interval)
	if next.After(earliest) {
		return next
	}
	return earliest
}
