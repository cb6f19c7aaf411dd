package upsert

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/persistence"
)

// Reporter tells the operator about one table.
type Reporter interface {
	// Progress describes long work; "" ends it.
	Progress(text string)
	Warn(text string)
	// WarnWhile shows a warning if no other is shown, or else withdraws it.
	WarnWhile(holds bool, text string)
}

// View finds the rows of one table by their keys.
//
// After follow, the entry of each live row with a key points to that row. Any other entry points to
// a file that is not live or to a deleted position, so no entry needs to be removed. A follow that
// fails can be repeated.
type View struct {
	index  *Index
	lister *snapshot.Lister
	report Reporter

	rows, deletions *space // nil before the first follow
	tableUUID       string
	head            *int64 // the latest snapshot of which anything is in rows

	byLocation map[string]*file
	byNumber   map[uint32]*file
	numbers    uint32
	deleted    datafile.Deletes
	applied    map[string]bool // the delete files that are in deleted
	remembered int64           // see Removed.total
	forgotten  int64           // about how many entries are of keys that are gone

	// waiting is Changes.waiting as of the file waitingIn, so that other commits need not read that.
	waiting   map[Key]move
	waitingIn movesFile
}

// file is a live data file.
type file struct {
	iceberg.DataFile
	number  uint32
	indexed bool
}

// NewView returns the View of one table.
func (x *Index) NewView(lister *snapshot.Lister, report Reporter) *View {
	return &View{index: x, lister: lister, report: report}
}

// follow brings the View to the head of t.
func (v *View) follow(ctx context.Context, t *catalog.Table, removed Removed) error {
	data, deletes, err := v.lister.Live(ctx, t)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(deletes, func(f iceberg.DataFile) bool { return f.ContentType() == iceberg.EntryContentEqDeletes }) {
		return errors.New("upserts cannot read its equality deletes; remove them with Spark's rewrite_data_files and its option delete-file-threshold 1")
	}
	if v.outdated(t, data, removed) {
		if err := v.reset(t); err != nil {
			return err
		}
	}
	if head := t.Head(); head != nil {
		v.head = &head.ID
	}
	v.followFiles(data)
	if err := v.followDeletes(ctx, t, deletes); err != nil {
		return err
	}
	if err := v.followRemoved(ctx, t, removed); err != nil {
		return err
	}
	return v.indexFiles(ctx, t, data)
}

// outdated reports whether the index must be built again: rows come back with a rollback, and
// keys that come and go would let it grow for ever.
func (v *View) outdated(t *catalog.Table, data []iceberg.DataFile, removed Removed) bool {
	return v.rows == nil || v.tableUUID != t.UUID || v.head != nil && !t.Descends(*v.head) ||
		removed.total() < v.remembered || v.forgotten > countRows(data)+3*max(rememberedDeletions, removed.listed())
}

func countRows(files []iceberg.DataFile) (count int64) {
	for _, f := range files {
		count += f.Count()
	}
	return count
}

func (v *View) reset(t *catalog.Table) error {
	old := []*space{v.rows, v.deletions}
	*v = View{index: v.index, lister: v.lister, report: v.report}
	for _, s := range old {
		if s != nil {
			if err := s.drop(); err != nil {
				return err
			}
		}
	}
	deletions, err := v.index.newSpace()
	if err != nil {
		return err
	}
	v.rows, err = v.index.newSpace()
	v.deletions, v.tableUUID, v.deleted = deletions, t.UUID, datafile.Deletes{}
	return err
}

func (v *View) followFiles(data []iceberg.DataFile) {
	byLocation, byNumber := make(map[string]*file, len(data)), make(map[uint32]*file, len(data))
	for _, live := range data {
		f := v.byLocation[live.FilePath()]
		if f == nil {
			v.numbers++
			f = &file{DataFile: live, number: v.numbers}
		}
		byLocation[f.FilePath()], byNumber[f.number] = f, f
	}
	v.byLocation, v.byNumber = byLocation, byNumber
}

func (v *View) followDeletes(ctx context.Context, t *catalog.Table, deletes []iceberg.DataFile) error {
	applied := make(map[string]bool, len(deletes))
	var unread []iceberg.DataFile
	for _, f := range deletes {
		applied[f.FilePath()] = true
		if !v.applied[f.FilePath()] {
			unread = append(unread, f)
		}
	}
	more, err := datafile.ReadDeletes(ctx, t.Files, unread)
	if err != nil {
		return err
	}
	for location, positions := range more {
		for position := range positions.All() {
			v.deleted.Add(location, position)
		}
	}
	maps.DeleteFunc(v.deleted, func(location string, _ *datafile.Positions) bool { return v.byLocation[location] == nil })
	v.applied = applied
	return nil
}

func (v *View) followRemoved(ctx context.Context, t *catalog.Table, removed Removed) error {
	for _, list := range removed.Lists {
		if list.End <= v.remembered {
			continue
		}
		err := v.deletions.fill(func(put func(Key, entry) error) error {
			return list.read(ctx, t, v.remembered, func(d deletion) error { return put(d.key, entry{order: d.order}) })
		})
		if errors.Is(err, fs.ErrNotExist) { // other engines take it for an orphan after some days
			v.report.Warn(fmt.Sprintf("%s is gone, so a record that is older than it can bring a deleted row back; such dead letters are redriven only by force", list.location(t)))
		} else if err != nil {
			return err
		}
		v.forgotten += min(list.Count, list.End-v.remembered)
		v.remembered = list.End
	}
	return nil
}

// progressRows is the number of rows from which indexing shows its progress.
const progressRows = 1_000_000

func (v *View) indexFiles(ctx context.Context, t *catalog.Table, data []iceberg.DataFile) error {
	data = slices.DeleteFunc(slices.Clone(data), func(f iceberg.DataFile) bool { return v.byLocation[f.FilePath()].indexed })
	total, done := countRows(data), int64(0)
	defer v.report.Progress("")
	for _, live := range data {
		if total >= progressRows {
			v.report.Progress(fmt.Sprintf("indexing keys: %d of %d rows", done, total))
		}
		if err := v.indexFile(ctx, t, v.byLocation[live.FilePath()]); err != nil {
			return err
		}
		done += live.Count()
	}
	return nil
}

func (v *View) indexFile(ctx context.Context, t *catalog.Table, f *file) error {
	location := f.FilePath()
	err := v.rows.fill(func(put func(Key, entry) error) error {
		isLive := func(position int64) bool { return !v.deleted.Has(location, position) }
		keyless, err := scanKeys(ctx, t, f, isLive, func(key Key, position int64, order rows.Order) error {
			return put(key, entry{f.number, position, order})
		})
		if keyless > 0 {
			v.report.Warn(fmt.Sprintf("%s has rows without %s, which no record can replace or delete", location, rows.KeyColumn))
		}
		return err
	})
	f.indexed = err == nil
	return err
}

// fileOf returns the file of an entry whose row is live, or nil.
func (v *View) fileOf(e entry) *file {
	if f := v.byNumber[e.file]; f != nil && !v.deleted.Has(f.FilePath(), e.position) {
		return f
	}
	return nil
}

// latest returns the live row of a key, or else its deletion, or else the row that it last had.
func (v *View) latest(reader persistence.TempMapReader, key Key) (_ entry, found bool, _ error) {
	row, found, err := v.rows.get(reader, key)
	if err != nil || found && v.fileOf(row) != nil || v.remembered == 0 {
		return row, found, err
	}
	if deletion, deleted, err := v.deletions.get(reader, key); deleted || err != nil {
		return deletion, deleted, err
	}
	return row, found, nil
}
