package journald

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/internal/pipeline/rewind"
)

// id is a 128-bit identifier of systemd.
type id [16]byte

func parseID(text []byte) (parsed id, ok bool) {
	if len(text) != hex.EncodedLen(len(parsed)) {
		return parsed, false
	}
	_, err := hex.Decode(parsed[:], text)
	return parsed, err == nil
}

// currentBoot is zero where the kernel does not tell it.
func currentBoot() id {
	text, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	boot, _ := parseID(bytes.ReplaceAll(bytes.TrimSpace(text), []byte("-"), nil))
	return boot
}

// cursor names an entry. The zero cursor is before all entries.
//
// No one of its parts orders all entries. Sequence numbers compare only within one seqnumID, of
// which a journal has several, and are used again after a power cut. Monotonic time compares only
// within one boot, and lines that journald read together share it. The wall clock can go back.
type cursor struct {
	seqnumID  id
	seqnum    uint64
	boot      id
	monotonic uint64 // µs
	realtime  uint64 // µs
	hash      uint64 // of the entry's fields
}

func parseCursor(text []byte) (cursor, error) {
	var c cursor
	const parts = 6
	found := 0
	for part := range bytes.SplitSeq(text, []byte(";")) {
		key, value, _ := bytes.Cut(part, []byte("="))
		ok := false
		switch string(key) {
		case "s":
			c.seqnumID, ok = parseID(value)
		case "i":
			c.seqnum, ok = parseHex(value)
		case "b":
			c.boot, ok = parseID(value)
		case "m":
			c.monotonic, ok = parseHex(value)
		case "t":
			c.realtime, ok = parseHex(value)
		case "x":
			c.hash, ok = parseHex(value)
		}
		if ok {
			found++
		}
	}
	if found != parts {
		return cursor{}, fmt.Errorf("%.200q is not a journal cursor", string(text))
	}
	return c, nil
}

func parseHex(text []byte) (uint64, bool) {
	n, err := strconv.ParseUint(string(text), 16, 64)
	return n, err == nil
}

func (c cursor) String() string {
	return fmt.Sprintf("s=%x;i=%x;b=%x;m=%x;t=%x;x=%x", c.seqnumID, c.seqnum, c.boot, c.monotonic, c.realtime, c.hash)
}

// MarshalText implements encoding.TextMarshaler.
func (c cursor) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (c *cursor) UnmarshalText(text []byte) (err error) {
	*c, err = parseCursor(text)
	return err
}

// IsZero reports whether c names no entry.
func (c cursor) IsZero() bool { return c == cursor{} }

// same reports whether both name one entry. An entry gets a new seqnumID and
// sequence number when journald moves it from /run to /var.
func (c cursor) same(other cursor) bool {
	if c.seqnumID != other.seqnumID {
		other.seqnumID, other.seqnum = c.seqnumID, c.seqnum
	}
	return c == other
}

// after reports whether c was written after other. Where the parts disagree it
// says yes, since a repeated entry is better than a lost one.
func (c cursor) after(other cursor, currentBoot id) bool {
	numbered := c.seqnumID == other.seqnumID
	switch {
	case other.IsZero():
		return true
	case c.boot == other.boot && numbered:
		return c.seqnum > other.seqnum
	case c.boot == other.boot:
		return c.monotonic > other.monotonic
	case c.boot == currentBoot:
		return true
	default:
		return c.realtime > other.realtime || numbered && c.seqnum > other.seqnum
	}
}

// distance is by how much c's sequence number exceeds that of previous: 1 if no entry lies between
// them, and 0 if the numbers say nothing. The files of one boot share a counter, whatever their seqnumID.
func (c cursor) distance(previous cursor) uint64 {
	if c.seqnum <= previous.seqnum || c.seqnumID != previous.seqnumID && c.boot != previous.boot {
		return 0
	}
	return c.seqnum - previous.seqnum
}

// jumpInterval is how long jumps are accepted after one that a restart did not repair: some journals have many.
const jumpInterval = time.Second

// step is how an entry follows the one that was read before it.
type step int

const (
	stepNext step = iota
	// stepJump skips sequence numbers. journalctl does that silently when it misses an entry of one
	// file while it looks at another, which a restart at the last cursor repairs.
	stepJump
	// stepGap is a jump that a restart does not repair: the journal lacks those numbers.
	stepGap
	// stepMoved is into the copy that journald makes when it flushes /run to /var. journalctl loses
	// its place among the entries of one instant, and a restart finds it again.
	stepMoved
)

// sequence checks that journalctl neither skips nor repeats entries.
type sequence struct {
	restartedAt cursor    // the entry before the last jump
	restartTime time.Time // entries from before it were complete when journalctl started
	acceptUntil time.Time // see jumpInterval
}

func (s *sequence) classify(last, next cursor) step {
	switch {
	case last.IsZero():
		return stepNext
	case next.boot == last.boot && next.monotonic == last.monotonic && next.seqnumID != last.seqnumID:
		return stepMoved
	case next.distance(last) <= 1:
		return stepNext
	case last == s.restartedAt:
		s.acceptUntil = time.Now().Add(jumpInterval)
		return stepGap
	case time.Now().Before(s.acceptUntil) && int64(next.realtime) < s.restartTime.UnixMicro():
		return stepGap
	}
	s.restartedAt, s.restartTime = last, time.Now()
	return stepJump
}

// tailSeqnum returns the last sequence number that a journal file has used, or 0 if it is unreadable.
func tailSeqnum(path string) uint64 {
	const offset = 160 // of tail_entry_seqnum; see https://systemd.io/JOURNAL_FILE_FORMAT
	f, err := os.Open(path)
	if err != nil {
		return 0
	}
	defer func() { _ = f.Close() }()
	var field [8]byte
	if _, err := f.ReadAt(field[:], offset); err != nil {
		return 0
	}
	return binary.LittleEndian.Uint64(field[:])
}

// stream is the only stream of the source's checkpoints.
const stream = "journal"

// saved is the data of a checkpoint; see persistence/FORMAT.md.
type saved struct {
	// Cursor is the last entry read, whether or not the filter accepted it.
	Cursor cursor `json:"cursor,omitzero"`
	// Start is the entry up to which skipToEnd skipped.
	Start cursor `json:"start,omitzero"`
	// Directory is where Cursor was read; empty for this machine's journal.
	Directory string `json:"directory,omitempty"`
}

// position is how far the source has read.
//
// A channel skips each batch whose count it had reached in an earlier run. The count of an entry
// would change if earlier ones were vacuumed meanwhile, so cursors decide when a count is reached.
// Invariant: count < ahead[0].count, and the counts in ahead rise.
type position struct {
	saved
	// count rises with each entry read. It is 0 until the source has chosen where to start.
	count uint64
	// ahead are the checkpoints of channels that are further than the others.
	ahead []mark
}

type mark struct {
	cursor cursor
	count  uint64
}

// restorePosition continues at the lowest of the checkpoints. Without any, it starts on dir.
func restorePosition(checkpoints []api.Checkpoint, dir string) (position, error) {
	p := position{saved: saved{Directory: dir}}
	for i, c := range checkpoints {
		var data saved
		if err := json.Unmarshal(c.Data, &data); err != nil {
			return p, err
		}
		switch {
		case i > 0:
			p.ahead = append(p.ahead, mark{data.Cursor, c.Pos})
		case c.Pos == 0: // a channel has got nothing yet, and the data is that of another
			p.saved = data
			p.Cursor = data.Start
		default:
			p.saved = data
			p.count = c.Pos
		}
	}
	return p, nil
}

// started reports whether this or an earlier run has chosen where to start.
func (p *position) started() bool { return p.count > 0 || len(p.ahead) > 0 }

// advance moves to the entry c, which is not after the next mark.
func (p *position) advance(c cursor) {
	p.Cursor = c
	if len(p.ahead) == 0 || p.count+1 < p.ahead[0].count {
		p.count++
	}
}

// reachMark moves to the next mark.
func (p *position) reachMark() {
	p.Cursor, p.count = p.ahead[0].cursor, p.ahead[0].count
	p.ahead = p.ahead[1:]
}

func (p *position) checkpoint() api.Checkpoint {
	data, _ := json.Marshal(p.saved) // it has nothing that can fail
	return api.Checkpoint{Stream: stream, Pos: p.count, Data: data}
}

// PlanRewind reads the journal up to the saved cursor: a seek by time can miss entries where the
// clock has gone back.
func (s *source) PlanRewind(ctx context.Context, r rewind.Request) (plan rewind.Plan, err error) {
	if r.Value != "" {
		return plan, errors.New("the journal has no offsets; use --to start or --to @TIME")
	}
	at, err := restorePosition(s.env.Checkpoints[stream], s.journal.dir)
	if err != nil || !at.started() {
		return plan, err
	}
	if _, err := s.journal.readableFiles(); err != nil {
		return plan, err
	}
	furthest := at.Cursor
	if len(at.ahead) > 0 {
		furthest = at.ahead[len(at.ahead)-1].cursor
	}
	move := rewind.Move{Name: cmp.Or(s.journal.dir, stream), From: describe(furthest), To: describe(furthest), Unit: "events"}
	var to cursor // the last entry that is not read again
	reached := false
	noTicks := func(context.Context) (time.Time, error) { return time.Time{}, nil }
	err = s.journal.scan(ctx, query{}, s.fields, noTicks, func(e *entry) (bool, error) {
		if e.cursor.after(furthest, s.journal.boot) {
			return true, nil
		}
		reached = reached || int64(e.cursor.realtime) >= r.Time.UnixMicro()
		if !reached && !e.cursor.after(at.Cursor, s.journal.boot) {
			to = e.cursor
		} else if s.filter.accepts(e) {
			move.Amount++
		}
		return !e.cursor.same(furthest), nil
	})
	if err != nil {
		return plan, fmt.Errorf("read the journal: %w", err)
	}
	if reached {
		move.To = describe(to)
		next := position{saved: saved{Cursor: to, Start: to, Directory: s.journal.dir}, count: 1} // at 0, skipToEnd would apply
		plan.Checkpoints = []rewind.Checkpoint{{Stream: stream, Pos: next.count, Data: next.checkpoint().Data}}
	} else {
		move.Amount = 0
	}
	plan.Moves = []rewind.Move{move}
	return plan, nil
}

func describe(c cursor) string {
	if c.IsZero() {
		return "start"
	}
	return time.UnixMicro(int64(c.realtime)).UTC().Format(time.RFC3339Nano)
}
