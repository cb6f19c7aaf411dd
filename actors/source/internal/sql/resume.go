package sql

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/internal/text/servertext"
)

// cursor is the progress in one stream of checkpoints.
//
// A stream is named IDENTITY/ORIGIN. IDENTITY is a hash of what is read. ORIGIN is the
// modification time of the status file that was taken over, or zero for start.from: a
// takeover begins a new stream, and one that a crash interrupts finds the same stream again.
type cursor struct {
	stream string
	read   uint64 // rows since Start: the checkpoint's Pos
	cursorData
	ahead batching.Bounds
}

// cursorData is a checkpoint's Data. It has Start because a channel that has got nothing
// yet is given position 0 with the Data of another channel.
type cursorData struct {
	Start position  `json:"start"`
	Last  *string   `json:"last,omitempty"` // the key of the last row
	Seen  rowHashes `json:"seen,omitempty"` // the rows emitted with that key
	Ties  int       `json:"ties,omitempty"` // their number, stored in place of more than storedHashesMax
	// Mixed says that their keys are spelled differently, so the server may not take them all for equal.
	Mixed bool `json:"mixed,omitempty"`
	// PrimaryKey is the column of the values if none is configured.
	PrimaryKey string `json:"primaryKey,omitempty"`
}

func (c *cursor) position() position {
	p := position{Rows: c.Start.Rows + c.read, Value: c.Start.Value}
	if c.Last != nil {
		p.Value = c.Last
	}
	return p
}

func (c *cursor) checkpoint() api.Checkpoint {
	stored := c.cursorData
	if n := len(c.Seen) / hashBytes; n > storedHashesMax {
		stored.Seen, stored.Ties = nil, n
	}
	data, _ := json.Marshal(stored) // numbers and strings
	return api.Checkpoint{Stream: c.stream, Pos: c.read, Data: data}
}

func cursorAt(at api.Checkpoint) (cursor, error) {
	c := cursor{stream: at.Stream, read: at.Pos}
	if err := json.Unmarshal(at.Data, &c.cursorData); err != nil {
		return c, fmt.Errorf("read the stored position: %w", err)
	}
	if c.Ties > 0 { // hashes that match no row: if the number has changed, all are emitted again
		c.Seen, c.Ties = make(rowHashes, c.Ties*hashBytes), 0
	}
	if c.read == 0 {
		c.Last, c.Seen = nil, nil
	}
	return c, nil
}

func (s *source) identity() string {
	switch q := &s.query; {
	case q.custom != nil:
		return s.identityOf(q.text, q.column, q.mode)
	case q.column != "":
		return s.identityOf(q.table, q.column, q.mode)
	}
	return s.tableIdentity()
}

// tableIdentity is that of a table without a column. It is the same whether rows are counted or
// the primary key is followed, so that each continues from the other.
func (s *source) tableIdentity() string { return s.identityOf(s.query.table, "", byOffset) }

func (s *source) identityOf(what, column string, m mode) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %d", s.database, what, column, m))
	return fmt.Sprintf("%x/", sum[:8])
}

// streams are the stored streams of this table or query, the newest last. Those of other
// settings are left alone, so that a mistaken change can be undone.
func (s *source) streams() []string { return s.streamsOf(s.identity()) }

func (s *source) streamsOf(identity string) (names []string) {
	for name := range s.env.Checkpoints {
		if strings.HasPrefix(name, identity) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// statusName is the source's name in its status file, which a rename must not invalidate.
func (s *source) statusName() string { return cmp.Or(s.env.StateName, s.env.Name) }

// resume finds where to continue: at the checkpoint, unless somebody else has written the
// status file. It changes nothing; setAside is why that file does not apply, if so.
func (s *source) resume() (c cursor, setAside string, err error) {
	streamFrom := func(origin int64) string { return fmt.Sprintf("%s%020d", s.identity(), origin) }
	c = cursor{stream: streamFrom(0), cursorData: cursorData{Start: s.start}}
	stored := s.streams()
	if len(stored) > 0 {
		c.stream = stored[len(stored)-1]
	} else if c.Start, err = s.firstPosition(); err != nil {
		return c, "", err
	}
	var st *status
	if s.statusPath != "" {
		st, err = readStatus(s.statusPath)
	}
	switch {
	case errors.Is(err, errDamaged) && len(stored) > 0:
		setAside = "it is damaged"
	case err != nil:
		return c, "", err
	case st == nil:
	case st.differsFrom(&s.config, s.statusName()) != "":
		setAside = fmt.Sprintf("it has another %s (and the position %q)", st.differsFrom(&s.config, s.statusName()), servertext.OneLine(st.LastIndex))
	default:
		if c.Start, err = s.query.parseIndex(st.LastIndex); err != nil {
			return c, "", fmt.Errorf("LastIndex in %s: %w", s.statusPath, err)
		}
		c.stream = streamFrom(st.modified.UnixNano())
		if mark := st.Sluice; mark != nil && mark.Index == st.LastIndex {
			if s.query.custom == nil && s.query.takesValueOf(mark.PrimaryKey) {
				c.Start.Value = mark.Value
			}
			if strings.HasPrefix(mark.Stream, s.identity()) && len(s.env.Checkpoints[mark.Stream]) > 0 {
				c.stream = mark.Stream
			}
		}
	}
	if at := s.env.Checkpoints[c.stream]; len(at) > 0 {
		c, err = cursorAt(at[0])
		_, c.ahead = batching.Resume(at)
	}
	if s.query.mode == byOffset { // a value would be stale when the primary key is followed again
		c.cursorData = cursorData{Start: position{Rows: c.Start.Rows}}
	}
	return c, setAside, err
}

// firstPosition is start.from. Without that, a table that is given a column goes on from where it was without one.
func (s *source) firstPosition() (position, error) {
	before := s.streamsOf(s.tableIdentity())
	if s.query.custom != nil || s.start.Value != nil || len(before) == 0 {
		return s.start, nil
	}
	c, err := cursorAt(s.env.Checkpoints[before[len(before)-1]][0])
	p := c.position()
	if !s.query.takesValueOf(c.PrimaryKey) {
		p.Value = nil
	}
	return p, err
}

// takesValueOf is false if a position is a value of primaryKey, and the source reads by another column.
func (q *query) takesValueOf(primaryKey string) bool {
	return primaryKey == "" || q.column == "" || sameColumn(primaryKey, q.column)
}

// backUpStatus renames the status file as the plugin does with one that it cannot use.
func (s *source) backUpStatus(why string) error {
	if err := s.statusPresence().Clear(); err != nil {
		return err
	}
	backup := fmt.Sprintf("%s.bak.%d", s.statusPath, time.Now().UnixMilli())
	if err := os.Rename(s.statusPath, backup); err != nil {
		return fmt.Errorf("the status file is not used because %s, and cannot be renamed: %w; delete it, or correct status.file.name", why, err)
	}
	s.env.Log.Warn("the status file is not used because "+why, "backup", backup)
	return nil
}
