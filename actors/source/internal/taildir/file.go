package taildir

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/internal/containerlog"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/persistence/record"
)

// printMax is how much of a file's beginning a checkpoint describes. See also prefixMax.
const printMax = 1024

// fingerprint is the hash of the first n bytes of a file. It grows with the
// file until n is printMax.
type fingerprint struct {
	n   int
	sum uint64
}

// printOf takes the fingerprint of the first n bytes of f.
func printOf(f io.ReaderAt, n int) (fingerprint, error) {
	buf := record.GetBuffer(printMax)[:n]
	defer record.PutBuffer(buf)
	if got, err := f.ReadAt(buf, 0); got < n {
		return fingerprint{}, err
	}
	return printOfBytes(buf), nil
}

func printOfBytes(head []byte) fingerprint {
	sum := sha256.Sum256(head)
	return fingerprint{n: len(head), sum: binary.BigEndian.Uint64(sum[:])}
}

// tailData is what a checkpoint remembers besides the position. From Born on, a zero field is unknown,
// and rules out no file.
type tailData struct {
	Path string `json:"path"`
	Len  int    `json:"len"` // of the fingerprint
	Sum  string `json:"sum"`
	Born int64  `json:"born,omitempty"` // see birth
	// Tail covers the bytes before the position.
	Tail fileio.Checksum `json:"tail,omitzero"`
	// Read covers all that was read, unless Tail does.
	Read fileio.Checksum `json:"read,omitzero"`
	// MTime is the file's time when it was read, and Packed the size of a compressed
	// file that was read to its end.
	MTime  int64 `json:"mtime,omitempty"`
	Packed int64 `json:"packed,omitempty"`
	// Matched says that a file group matched Path then.
	Matched bool `json:"matched,omitempty"`
	// CSV is csvState.header.
	CSV []byte `json:"csv,omitempty"`
}

// tailFile is one file that is followed. The searches also make short-lived ones, to compare a file's content.
//
// Offsets refer to the decompressed content. Unless the file was just truncated, sent.at.Pos <= pos <= size,
// and pos is the start of an event or of a piece of a line that is too long.
type tailFile struct {
	id     fileio.FileID
	path   string // where it was last seen
	group  *tailGroup
	f      *os.File     // nil while closed
	gzip   *gzipContent // nil unless it is decompressed
	opened *int         // counts the open files of the source

	// The present content. positions.attach and detach begin and end it.

	// stream is "" until the file has its first byte and a turn. Nothing is read without one.
	stream string
	// generation counts the contents of an inode: it rises when the file is truncated or the inode reused.
	generation int
	print      fingerprint
	born       int64 // see birth
	// data is the part of the checkpoints that seldom changes. remember must follow each change of its fields.
	data []byte
	// window has checksums of the bytes before pos. They reveal a rewrite that leaves the file no shorter.
	window   fileio.ReadWindow
	before   fileio.Checksum // of what precedes the last batch
	verify   verification
	sent     sentState
	reserved *storedStream // its stream before its first turn, if that is known
	suspect  suspicion

	firstPath  string // under which its content was written, before any rotation
	reset      bool   // the operator's position file says where it begins, even if it is a copy
	restarted  bool   // it was truncated or rewritten in this run
	fresh      bool   // its stream began at its start
	holeEnd    int64  // where it was attached, or the end of the NULs there
	copiedSize int64  // when it was recognized as a copy
	wholeLines bool   // see idleFile
	head       []byte // its first markMax bytes, once it has as many

	// Reading.

	pos int64 // everything before is sent or skipped
	// scanned is how far the search for the end of the next event has come, so that a long line is not
	// searched again whenever it grows. Invariant: pos <= scanned.
	scanned int64
	size    int64 // as last seen
	split   bool  // pos is inside a line that was too long
	// bounds are the positions of channels that are ahead. A batch must end there, for them to skip it whole.
	bounds  batching.Bounds
	average int   // bytes a line, which sizes the next read
	starts  []int // where the lines of the last batch begin, from its first

	container containerlog.Origin // with format = container
	csv       csvState

	// What fileSet and the schedule know of it.

	mtime     time.Time // as last seen; zero makes the next look compare the content
	looked    time.Time // when size and mtime were last seen
	grew      time.Time // when it was last seen to grow
	listed    bool      // it matches; if not, it is read to its end and left
	unlisted  time.Time // when it stopped matching
	recheck   time.Time // when to look for its writer again
	openToEnd bool      // it has left, and was open until then, so no copy has more
	dirty     bool      // something may have to be read
	failing   bool      // the last open or read failed, and that was reported

	rank                          int  // place in the order of reading; -1 comes first
	due, inCaughtUp, inUnfinished bool // which lists of tailSchedule have it
}

// streamName is the name of what is read: one generation of an inode.
func (f *tailFile) streamName() string {
	return fmt.Sprintf("%x:%d:%016x.%d", f.id.Dev, f.id.Inode, f.print.sum, f.generation)
}

// emptyName stands for the stream of a file that has no byte yet.
func (f *tailFile) emptyName() string { return fmt.Sprintf("%x:%d", f.id.Dev, f.id.Inode) }

// lastActive is when anything was last seen to happen to the file.
func (f *tailFile) lastActive() time.Time {
	if !f.listed && f.unlisted.After(f.grew) {
		return f.unlisted
	}
	return f.grew
}

// parseStream takes a stream's name apart.
func parseStream(name string) (id fileio.FileID, generation int, ok bool) {
	parts := strings.Split(name, ":")
	if len(parts) != 3 {
		return id, 0, false
	}
	_, number, ok := strings.Cut(parts[2], ".")
	var errs [3]error
	id.Dev, errs[0] = strconv.ParseUint(parts[0], 16, 64)
	id.Inode, errs[1] = strconv.ParseUint(parts[1], 10, 64)
	generation, errs[2] = strconv.Atoi(number)
	return id, generation, ok && errors.Join(errs[:]...) == nil
}

// remember renews the data of checkpoints after the path, the fingerprint or
// listed has changed.
func (f *tailFile) remember() {
	f.data, _ = json.Marshal(tailData{Path: f.path, Len: f.print.n, Sum: strconv.FormatUint(f.print.sum, 16), Born: f.born, Matched: f.listed, CSV: f.csv.header})
}

// checkpointData is data with the tail added. It is made for every batch, so it
// avoids reflection.
func (f *tailFile) checkpointData() []byte {
	b := append(make([]byte, 0, len(f.data)+160), f.data[:len(f.data)-1]...)
	b = appendChecksum(append(b, `,"tail":`...), f.window.Current)
	if f.window.All != f.window.Current {
		b = appendChecksum(append(b, `,"read":`...), f.window.All)
	}
	if !f.mtime.IsZero() {
		b = strconv.AppendInt(append(b, `,"mtime":`...), f.mtime.UnixNano(), 10)
	}
	if f.gzip != nil && f.pos == f.size {
		b = strconv.AppendInt(append(b, `,"packed":`...), f.gzip.packed, 10)
	}
	return append(b, '}')
}

func appendChecksum(b []byte, c fileio.Checksum) []byte {
	b = strconv.AppendInt(append(b, `{"from":`...), c.From, 10)
	b = strconv.AppendInt(append(b, `,"len":`...), c.Len, 10)
	b = strconv.AppendUint(append(b, `,"crc":`...), uint64(c.CRC), 10)
	return append(b, '}')
}

// parseTailData reads the data of a stored checkpoint.
func parseTailData(data []byte) (tailData, fingerprint, error) {
	var d tailData
	if err := json.Unmarshal(data, &d); err != nil {
		return d, fingerprint{}, err
	}
	sum, err := strconv.ParseUint(d.Sum, 16, 64)
	if err != nil || d.Len < 0 || d.Len > printMax {
		return d, fingerprint{}, fmt.Errorf("no fingerprint in %q", data)
	}
	return d, fingerprint{n: d.Len, sum: sum}, nil
}

// open opens the file if it is closed. What lies at the path must still be the
// file that was found there.
func (f *tailFile) open() error {
	if f.f != nil {
		return nil
	}
	// Non-blocking, lest a pipe that took the name since stops the source.
	file, err := os.OpenFile(f.path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err == nil {
		if id, ok := fileio.IDOf(info); !ok || id != f.id || !info.Mode().IsRegular() {
			err = errReplaced
		}
	}
	if err != nil {
		return errors.Join(err, file.Close())
	}
	f.f, f.grew = file, time.Now()
	*f.opened++
	if born := birth(file); born != f.born {
		if f.born != 0 { // the inode is another file's now
			f.distrust()
			f.csv.header = nil
		}
		f.born = born
	}
	return nil
}

// distrust makes the next look find that the file was rewritten.
func (f *tailFile) distrust() {
	f.print.sum++
	f.mtime = time.Time{}
}

// errReplaced says that another file has taken the path.
var errReplaced = errors.New("replaced by another file")

// vanishedBy reports whether an error of open says that the file has left its path.
func vanishedBy(err error) bool { return errors.Is(err, os.ErrNotExist) || errors.Is(err, errReplaced) }

func (f *tailFile) close() {
	if f.f != nil {
		f.gzip.release()
		f.f.Close()
		f.f = nil
		*f.opened--
	}
}

// look sees how long the open file is now, and whether it is still the same:
// rewritten answers true when it was truncated or overwritten.
func (f *tailFile) look(now time.Time) (rewritten bool, err error) {
	info, err := f.f.Stat()
	if err != nil {
		return false, err
	}
	f.looked = now
	size := info.Size()
	if f.gzip != nil {
		size = f.gzip.size
	}
	if size != f.size || !info.ModTime().Equal(f.mtime) {
		f.size, f.mtime, f.grew = size, info.ModTime(), now
	} else if f.print.n > 0 {
		return false, nil // untouched since the last look
	}
	// Three signs of a rewrite, cheapest first: the file is shorter, it begins otherwise, or it has other
	// bytes before the position.
	if f.size < f.pos || f.size < int64(f.print.n) {
		return true, nil
	}
	if f.print.n > 0 {
		have, err := printOf(f.content(), f.print.n)
		if err != nil {
			return errors.Is(err, io.EOF), ignoreEOF(err)
		}
		if have != f.print {
			return true, nil
		}
	}
	if same, err := f.window.Current.Matches(f.content()); !same {
		f.mtime = time.Time{} // after an error the next look compares again
		return err == nil, err
	}
	return false, f.growPrint()
}

// outgrown says that what was just read may be of another content: since the
// last look the file was truncated and has grown beyond the position again. Of a file
// that was only truncated, what was read is what it held before.
// id is the log that was meant, and from is where the read began.
func (f *tailFile) outgrown(id identity, from int64) bool {
	info, err := f.f.Stat()
	if err != nil || f.gzip != nil || info.Size() == f.size && info.ModTime().Equal(f.mtime) || info.Size() < f.pos {
		return false
	}
	if same, err := f.before.Matches(f.f); err == nil && !same {
		return true
	}
	if from < id.end() { // the other two checks may see only a header
		same, err := id.Prefix.Matches(f.f)
		if err == nil && !same {
			return true
		}
	}
	have, err := printOf(f.f, f.print.n)
	return err == nil && have != f.print || errors.Is(err, io.EOF)
}

// growPrint extends the fingerprint to what the file has now.
func (f *tailFile) growPrint() error {
	n := int(min(f.size, printMax))
	if n <= f.print.n {
		return nil
	}
	p, err := printOf(f.content(), n)
	if err != nil {
		return ignoreEOF(err)
	}
	f.print = p
	f.remember()
	return nil
}

func ignoreEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// next reads the next batch of at most batchSize lines, straight into a slab
// with its lines marked; nil when there is no whole line. With flush a last
// line without newline counts too. tooLong says that a line was longer than
// lineMax, at its first piece.
func (f *tailFile) next(batchSize int, flush bool) (batch *record.Slab, tooLong bool, err error) {
	need := int64(0) // bytes up to the end of the first line, where it is known
	for {
		end := int64(f.bounds.Limit(uint64(f.pos), uint64(f.size)))
		left := end - f.pos
		if left <= 0 {
			return nil, false, nil
		}
		// The last read found no newline. The search goes on in a small buffer, so that a slab of the line's
		// size is filled only once.
		if f.scanned > f.pos && need == 0 {
			if need, err = f.findNewline(end); err != nil {
				return nil, false, err
			}
			switch {
			case need > 0:
			case f.scanned-f.pos >= int64(batching.LineLimit(f.split)):
				need, tooLong = int64(batching.LineLimit(f.split)), true
			case end < f.size || flush: // up to a bound, or to the end
				need = left
			default:
				return nil, false, nil
			}
		}
		want := min(left, max(need, min(batching.BlockMax, int64(f.average)*int64(batchSize)+4096)))
		batch = record.NewSlab(int(want) + batching.Headroom)
		n, err := f.f.ReadAt(batch.Tail(int(want))[:want], f.pos)
		if err != nil && !(errors.Is(err, io.EOF)) {
			batch.Release()
			return nil, false, err
		}
		batch.Advance(n)
		// Bytes without a newline are an event only at a bound, at a flush, or at the size limit. Anywhere
		// else the writer may still finish the line.
		whole := int64(n) == left && (end < f.size || flush) || tooLong && int64(n) == need
		if used := f.markLines(batch, batchSize, whole); used > 0 {
			// Only what is used is claimed, so the rest of the buffer is free.
			batch.Advance(used - n)
			f.advance(batch.Buffer(), batch.Len())
			tooLong, f.split = tooLong && !f.split, tooLong
			return batch, tooLong, nil
		}
		batch.Release()
		f.scanned = f.pos + int64(n)
		need = 0
		if int64(n) < want { // truncated while it was read; the next look tells
			f.scanned = f.pos
			return nil, false, nil
		}
	}
}

// advance moves the position over the bytes of a batch.
func (f *tailFile) advance(read []byte, events int) {
	f.before = f.window.Current
	f.window.Advance(read)
	f.pos += int64(len(read))
	f.scanned = f.pos
	f.average = (f.average + len(read)/events) / 2
}

// markLines makes records of the lines in the slab's buffer and says how many
// bytes they take. With whole, the rest behind the last newline is a line too.
func (f *tailFile) markLines(batch *record.Slab, batchSize int, whole bool) (used int) {
	buf := batch.Buffer()
	f.starts = f.starts[:0]
	for batch.Len() < batchSize && used < len(buf) {
		n := bytes.IndexByte(buf[used:], '\n')
		if n < 0 {
			if whole {
				batch.Mark(used, len(buf))
				f.starts = append(f.starts, used)
				used = len(buf)
			}
			return used
		}
		end := used + n
		if n > 0 && buf[end-1] == '\r' {
			end--
		}
		batch.Mark(used, end)
		f.starts = append(f.starts, used)
		used += n + 1
	}
	return used
}

// findNewline looks for the first newline from scanned to end. It answers the
// length of the line with it, or 0 and moves scanned on.
func (f *tailFile) findNewline(end int64) (int64, error) {
	buf := record.GetBuffer(64 << 10)
	defer record.PutBuffer(buf)
	end = min(end, f.pos+int64(batching.LineLimit(f.split)))
	for f.scanned < end {
		n, err := f.f.ReadAt(buf[:min(int64(cap(buf)), end-f.scanned)], f.scanned)
		if n == 0 {
			return 0, ignoreEOF(err)
		}
		if i := bytes.IndexByte(buf[:n], '\n'); i >= 0 {
			return f.scanned + int64(i) + 1 - f.pos, nil
		}
		f.scanned += int64(n)
	}
	return 0, nil
}

func (f *tailFile) checkpoint() api.Checkpoint {
	return api.Checkpoint{Stream: f.stream, Pos: uint64(f.pos), Data: f.checkpointData()}
}

// ownStream is the stream that f has or has reserved, or nil.
func (f *tailFile) ownStream() *storedStream {
	if f.stream != "" {
		return f.asStored()
	}
	return f.reserved
}

// sentState is a file as of its last checkpoint. The file's own fields may already
// describe other content when a truncation is noticed.
type sentState struct {
	at    api.Checkpoint
	path  string
	print fingerprint
}

// markSent returns the checkpoint of f, which is about to be emitted.
func (f *tailFile) markSent() api.Checkpoint {
	f.sent = sentState{f.checkpoint(), f.path, f.print}
	return f.sent.at
}

// asStored is the stream of f as the next start would find it.
func (f *tailFile) asStored() *storedStream {
	at := []api.Checkpoint{f.sent.at}
	for _, pos := range f.bounds {
		if pos > f.sent.at.Pos {
			at = append(at, api.Checkpoint{Stream: f.stream, Pos: pos})
		}
	}
	s := newStoredStream(f.stream, at)
	s.left, s.lost = time.Now(), time.Now()
	if !f.listed {
		s.lost = f.unlisted
	}
	return s
}

// storedAtPos is the stream of f as if it were stored up to its position.
func (f *tailFile) storedAtPos() *storedStream {
	return newStoredStream(f.stream, []api.Checkpoint{f.checkpoint()})
}

// peek calls do with f open, if it can be opened. It does not count as a use of f.
func (f *tailFile) peek(do func()) {
	if f.f == nil {
		grew := f.grew
		if f.open() != nil {
			return
		}
		f.grew = grew
		defer f.close()
	}
	do()
}

// lookAhead is look before the turn of a file without a stream.
func (f *tailFile) lookAhead() error {
	if codecOf(f.f, f.path) != nil {
		return errUnfinished // its content is unknown until then
	}
	rewritten, err := f.look(time.Now())
	if rewritten {
		f.mtime = time.Time{} // so that its turn notices too
	}
	return err
}

// deleted says whether a file that does not match any more is gone for good, as far
// as can be told.
func (f *tailFile) deleted(inodes inodeIndex) bool {
	if f.f == nil {
		return inodes.deleted(filepath.Dir(f.path), f.id)
	}
	info, err := f.f.Stat()
	if err != nil {
		return false
	}
	st, ok := info.Sys().(*syscall.Stat_t)
	return ok && st.Nlink == 0
}

func (f *tailFile) dirDeleted(inodes inodeIndex) bool {
	return errors.Is(inodes.read(filepath.Dir(f.path)).err, fs.ErrNotExist)
}
