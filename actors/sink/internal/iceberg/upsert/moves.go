package upsert

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/internal/encoding/compression"
)

// move is an update that changes a key. Debezium sends it as a deletion and a creation, which have
// one place in the database's log. They can be in different partitions, and so come in any order.
type move struct {
	From           Key   `json:"from"`
	To             Key   `json:"to"`
	SourceMs       int64 `json:"sourceMs"`
	SourcePosition int64 `json:"sourcePosition"`
}

// moveOf returns the move that a row with this key is half of, or nil.
func moveOf(row *rows.Row, key Key) *move {
	if row.OtherKey == nil {
		return nil
	}
	m := &move{KeyOf(row.OtherKey), key, row.Order.SourceMs, row.Order.SourcePosition}
	if row.Op == rows.Delete {
		m.From, m.To = m.To, m.From
	}
	return m
}

// compare orders m and a change of one of its keys by the database's log. An earlier position
// counts before the time, since the rows of a snapshot have the time at which they were read.
func (m *move) compare(o rows.Order) int {
	if m.SourcePosition > o.SourcePosition {
		return 1
	}
	return cmp.Or(cmp.Compare(m.SourceMs, o.SourceMs), cmp.Compare(m.SourcePosition, o.SourcePosition))
}

// halves is what has come of a move, in this commit or an earlier one.
type halves struct {
	Created  bool `json:"created,omitempty"`
	Complete bool `json:"complete,omitempty"` // the creation has no placeholders
	Deleted  bool `json:"deleted,omitempty"`
	// InOrder says that the deletion came before all later changes of its key, so none has replaced its row.
	InOrder bool `json:"inOrder,omitempty"`
	// old is the row that the deletion has removed; nil if there was none, or nothing needs it.
	// It has no target until it is read from the table.
	old *change
}

func (c *Changes) halvesOf(m move) *halves {
	if c.moves[m] == nil {
		c.moves[m] = new(halves)
	}
	return c.moves[m]
}

// noteMove takes a change that has inherited nothing yet, and the one before it in this commit, or nil.
// The first deletion counts, since a connector that restarts repeats its events.
func (c *Changes) noteMove(ch, before *change, known latest) {
	if ch.move == nil {
		return
	}
	h := c.halvesOf(*ch.move)
	switch {
	case ch.target != nil:
		h.Created, h.Complete = true, !ch.unchanged
	case !h.Deleted:
		isNext := !known.found || known.order.SourceMs != 0 && comparePlaces(known.order, ch.order) < 0
		h.Deleted, h.InOrder = true, isNext && !ch.dropped
		c.removals = append(c.removals, *ch.move)
		if before == nil {
			before = &change{key: ch.key, unchanged: true}
		} else if before.target == nil || ch.move.compare(before.order) < 0 {
			return
		}
		if !ch.dropped {
			h.old = before
		}
	}
}

// followMove gives ch the values that its row had under earlier keys. If placeholders are left,
// ch.move is then the move whose deletion has yet to bring their values, or nil if none will.
func (c *Changes) followMove(ch *change) error {
	if !ch.unchanged || ch.move == nil || !c.halvesOf(*ch.move).Deleted {
		return nil
	}
	m, h := ch.move, c.moves[*ch.move]
	ch.move = nil // first, since moves at one place in the log can form a ring
	old := h.old
	if old == nil && h.InOrder {
		_, _, err := c.fillFrom(ch, ch, withoutOldRow(m))
		return err
	}
	if old == nil {
		return nil
	}
	err := c.followMove(old)
	if err != nil {
		return err
	}
	if old.unchanged {
		ch.move = old.move
	}
	_, _, err = c.fillFrom(ch, old, fromOldKey(m, old.order))
	return err
}

// A table remembers its latest moves up to these limits. Each commit with a move writes them all again.
const (
	// maxOpenMoveBytes is for those of which one half has come.
	maxOpenMoveBytes = 256 << 20
	// maxClosedMoveBytes is for the others, which only a connector needs that repeats its events.
	maxClosedMoveBytes = 8 << 20
	// moveBytes is what a move counts besides its row.
	moveBytes = 512
)

const movesBufferBytes = 1 << 20

// movesFile is a file in the table's metadata directory with a storedMove in each line.
type movesFile struct {
	Name string `json:"name"`
	Size int64  `json:"size"`
	// Waiting is the number of rows whose placeholders wait for the deletion of a move.
	Waiting int `json:"waiting,omitempty"`
}

func (f movesFile) location(t *catalog.Table) string { return t.Location + "/metadata/" + f.Name }

// storedMove is described in persistence/FORMAT.md.
type storedMove struct {
	move
	halves
	Waiting []Key `json:"waiting,omitempty"`
	// Columns are those of this row and the following ones.
	Columns json.RawMessage `json:"columns,omitempty"`
	Row     []byte          `json:"row,omitempty"`
	Order   rows.Order      `json:"order,omitzero"`
	Awaits  *move           `json:"awaits,omitempty"`
}

// loadMoves gives c what the table remembers, and reports false if the commit does not concern that.
func (v *View) loadMoves(ctx context.Context, t *catalog.Table, file movesFile, c *Changes) (loaded bool, _ error) {
	concerns := func(ch change) bool {
		_, waits := v.waiting[ch.key]
		return waits || ch.move != nil
	}
	if (file.Waiting == 0 || file == v.waitingIn) && len(c.late) == 0 && !slices.ContainsFunc(c.list, concerns) {
		return false, nil
	}
	if file.Name == "" {
		return true, nil
	}
	err := c.readMoves(ctx, t, file)
	switch {
	case errors.Is(err, fs.ErrNotExist): // see View.followRemoved
		clear(c.moves)
		clear(c.waiting)
		if file.Waiting > 0 {
			v.report.Warn(untrackedPlaceholders)
		}
	case err != nil:
		return false, fmt.Errorf("read the changes of keys in %s: %w; if it is damaged, delete it, which can leave Debezium's placeholders in rows", file.location(t), err)
	}
	return true, nil
}

func (c *Changes) readMoves(ctx context.Context, t *catalog.Table, file movesFile) error {
	f, err := t.Files.Open(ctx, file.location(t), file.Size)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	text, err := compression.OpenGzip(bufio.NewReaderSize(io.NewSectionReader(f, 0, file.Size), movesBufferBytes))
	if err != nil {
		return err
	}
	defer func() { _ = text.Close() }()
	widened, err := rows.ParseWidened(t.Properties)
	if err != nil {
		return err
	}
	var follower *rows.Follower
	var target *Target
	for lines := json.NewDecoder(text); ; {
		var s storedMove
		err := lines.Decode(&s)
		if err == io.EOF { // gzip has verified its checksum
			return nil
		}
		if err == nil && s.Columns != nil {
			follower, err = widened.Follow(s.Columns, t.Schema())
		}
		if err != nil {
			return err
		}
		if s.Row != nil && follower != nil {
			row, layout := follower.Row(s.Row)
			if target == nil || target.Layout != layout {
				target = &Target{Layout: layout}
			}
			s.old = &change{order: s.Order, row: c.log.Append(row), target: target, move: s.Awaits, unchanged: s.Awaits != nil}
		}
		c.moves[s.move] = new(s.halves)
		for _, key := range s.Waiting {
			c.waiting[key] = s.move
		}
	}
}

// keptMoves returns those that are of use and within the limits, the latest first.
func keptMoves(moves map[move]*halves) []move {
	open, closed := int64(maxOpenMoveBytes), int64(maxClosedMoveBytes)
	var kept []move
	for _, m := range slices.SortedFunc(maps.Keys(moves), func(a, b move) int {
		return cmp.Or(cmp.Compare(b.SourceMs, a.SourceMs), cmp.Compare(b.SourcePosition, a.SourcePosition))
	}) {
		h, room, size := moves[m], &open, int64(moveBytes)
		if h.Created && h.Deleted {
			room = &closed
		}
		if h.old != nil {
			size += h.old.row.Length
		}
		if size <= *room && (!h.Complete || !h.Deleted) {
			*room -= size
			kept = append(kept, m)
		}
	}
	return kept
}

// saveMoves writes what the table remembers after the commit. It returns no name if that is nothing.
func (v *View) saveMoves(ctx context.Context, to datafile.Target, c *Changes) (file movesFile, err error) {
	kept := keptMoves(c.moves)
	if len(kept) > 0 {
		file, err = c.writeMoves(ctx, to, kept)
	}
	if err != nil {
		return file, fmt.Errorf("write the changes of keys: %w", err)
	}
	if file.Waiting < len(c.waiting) {
		v.report.Warn(untrackedPlaceholders)
	}
	v.waiting, v.waitingIn = c.waiting, file
	return file, nil
}

func (c *Changes) writeMoves(ctx context.Context, to datafile.Target, moves []move) (file movesFile, _ error) {
	scratch, err := to.Scratch()
	if err != nil {
		return file, err
	}
	defer func() { _ = scratch.Close() }()
	counted := &countingWriter{Writer: scratch}
	buffer := bufio.NewWriterSize(counted, movesBufferBytes)
	text := compression.Gzip.NewWriter(buffer)
	file.Waiting, err = c.encodeMoves(json.NewEncoder(text), moves)
	err = cmp.Or(err, text.Close(), buffer.Flush())
	if err != nil {
		return file, err
	}
	location := to.Namer.Metadata(".moves.gz")
	file.Name, file.Size = path.Base(location), counted.bytes
	return file, to.Files.Create(ctx, location, io.NewSectionReader(scratch, 0, file.Size))
}

// encodeMoves returns how many rows wait for the moves.
func (c *Changes) encodeMoves(lines *json.Encoder, moves []move) (waiting int, err error) {
	keys := map[move][]Key{}
	for key, m := range c.waiting {
		keys[m] = append(keys[m], key)
	}
	var layout *rows.Layout
	var columns []byte
	for _, m := range moves {
		s := storedMove{move: m, halves: *c.moves[m], Waiting: keys[m]}
		waiting += len(s.Waiting)
		if s.old != nil {
			s.Order = s.old.order
			s.Row, err = c.log.Read(s.old.row)
			if s.old.unchanged {
				s.Awaits = s.old.move
			}
			if layout != s.old.target.Layout {
				layout = s.old.target.Layout
				next := layout.Columns()
				if !slices.Equal(next, columns) {
					s.Columns, columns = next, next
				}
			}
		}
		if err == nil {
			err = lines.Encode(s)
		}
		if err != nil {
			return 0, err
		}
	}
	return waiting, nil
}

type countingWriter struct {
	io.Writer
	bytes int64
}

func (w *countingWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	w.bytes += int64(n)
	return n, err
}
