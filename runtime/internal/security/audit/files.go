package audit

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"
	"unicode"
	"unicode/utf16"

	"github.com/sluicehq/sluice/internal/durable"
)

// fileCount is the current file and the rotated ones.
const fileCount = 8

// rotated is the path of the nth newest file; 0 is the current one.
func rotated(path string, n int) string {
	if n == 0 {
		return path
	}
	return path + "." + strconv.Itoa(n)
}

// files is a chain in rotated files. It continues across restarts.
type files struct {
	path    string
	fileMax int64
	log     *slog.Logger

	file *os.File // nil while it cannot be opened
	head head
	// damage is what was wrong with the end of the log, for the next line to say.
	damage string
}

func openFiles(path string, maxBytes int64, log *slog.Logger) (*files, error) {
	f := &files{path: path, fileMax: maxBytes / fileCount, log: log}
	// A node must start on a full disk, so that it can be told to delete something.
	if err := f.open(); err != nil && !errors.Is(err, syscall.ENOSPC) {
		return nil, err
	}
	return f, nil
}

func (f *files) open() (err error) {
	if err := os.MkdirAll(filepath.Dir(f.path), 0o700); err != nil {
		return err
	}
	if info, err := os.Lstat(f.path); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file: name a file, or stderr", f.path)
	}
	file, err := os.OpenFile(f.path, os.O_RDWR|os.O_CREATE|os.O_APPEND|syscall.O_NOFOLLOW, 0o600)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = file.Close()
		}
	}()
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
		return fmt.Errorf("%s is being written by another node: give each its own file", f.path)
	}
	if err := f.resume(file); err != nil {
		return err
	}
	if err := errors.Join(file.Chmod(0o600), durable.SyncDir(filepath.Dir(f.path))); err != nil {
		return err
	}
	f.file = file
	return nil
}

// resume removes a line that a crash left incomplete, and finds the head of the chain.
func (f *files) resume(file *os.File) error {
	start := make([]byte, len(linePrefix))
	// After a power loss the last blocks of a file may be zeros.
	if n, _ := file.ReadAt(start, 0); n > 0 && start[0] != 0 && string(start[:n]) != linePrefix[:n] {
		return fmt.Errorf("%s exists and is not an audit log: name another file", f.path)
	}
	last, end, size, err := lastLine(file)
	if err != nil {
		return err
	}
	if end < size {
		if err := file.Truncate(end); err != nil {
			return err
		}
		f.damage = fmt.Sprintf("removed an incomplete last line of %d bytes", size-end)
	}
	if f.head.seq > 0 {
		return nil // reopened: what this process wrote counts, not what the file claims
	}
	if end == 0 {
		if previous, err := os.Open(rotated(f.path, 1)); err == nil {
			last, end, _, err = lastLine(previous)
			if err := errors.Join(err, previous.Close()); err != nil {
				return err
			}
		}
	}
	if end > 0 {
		if _, f.head, err = parseLine(last); err != nil {
			f.damage = "the last line is damaged; a new chain starts here"
			f.log.Warn("the audit log's last line is damaged; check it with sluice audit verify", "file", f.path)
		}
	}
	return nil
}

// lastLine returns a file's last complete line and the offset after it.
func lastLine(file *os.File) (line []byte, end, size int64, err error) {
	if size, err = file.Seek(0, io.SeekEnd); err != nil {
		return nil, 0, 0, err
	}
	buf := make([]byte, min(size, lineMax))
	for end = size; end > 0; {
		from := max(0, end-lineMax)
		if _, err := file.ReadAt(buf[:end-from], from); err != nil {
			return nil, 0, 0, err
		}
		at := bytes.LastIndexByte(buf[:end-from], '\n')
		if at >= 0 && from+int64(at)+1 == end {
			return buf[bytes.LastIndexByte(buf[:at], '\n')+1 : at], end, size, nil
		}
		end = from + int64(at) + 1
	}
	return nil, 0, size, nil
}

func (f *files) append(entries []entry, sync bool) error {
	for len(entries) > 0 {
		size, err := f.current()
		if err != nil {
			return err
		}
		next, n := f.head, 0
		var buf []byte
		if f.damage != "" {
			buf = next.extend(buf, entry{Time: time.Now().UTC(), Node: entries[0].Node, Event: Event{Type: Gap, Detail: f.damage}})
		}
		for ; n < len(entries); n++ {
			longer := next
			extended := longer.extend(buf, entries[n])
			if size+int64(len(extended)) > f.fileMax && (size > 0 || n > 0) {
				break
			}
			next, buf = longer, extended
		}
		if _, err = f.file.Write(buf); err == nil && (sync || n < len(entries)) {
			err = f.file.Sync()
		}
		if err != nil {
			return errors.Join(err, f.file.Truncate(size))
		}
		f.head, f.damage = next, ""
		if entries = entries[n:]; len(entries) > 0 {
			if err := f.rotate(); err != nil {
				return err
			}
		}
	}
	return nil
}

// current makes f.file the file at f.path, which may have been moved or deleted, and
// returns its size.
func (f *files) current() (int64, error) {
	if f.file != nil {
		mine, err := f.file.Stat()
		if there, missing := os.Stat(f.path); err == nil && missing == nil && os.SameFile(mine, there) {
			return mine.Size(), nil
		}
		_ = f.file.Close() // nothing is buffered
		f.file = nil
	}
	if err := f.open(); err != nil {
		return 0, err
	}
	return f.file.Seek(0, io.SeekEnd)
}

// rotate logs the head: a copy of it outside the files shows whether they were rewritten.
func (f *files) rotate() error {
	for n := fileCount - 1; n > 0; n-- {
		if err := os.Rename(rotated(f.path, n-1), rotated(f.path, n)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	f.log.Info("audit log rotated", "seq", f.head.seq, "hash", f.head.hash)
	return nil
}

func (f *files) close() error {
	if f.file == nil {
		return nil
	}
	f.log.Info("audit log closed", "seq", f.head.seq, "hash", f.head.hash)
	return errors.Join(f.file.Sync(), f.file.Close())
}

// entry is a line without its hash.
type entry struct {
	Seq  uint64    `json:"seq"`
	Time time.Time `json:"time"`
	Node string    `json:"node,omitempty"`
	Event
	// Count is set where the line stands for that many events without a line of their own.
	Count uint64 `json:"count,omitempty"`
	Prev  string `json:"prev"` // the hash of the line before; "" where Seq is 1
}

const (
	linePrefix = `{"seq":`
	hashField  = `,"hash":"`
	// lineMax is above the longest line, in which every byte of every text is escaped.
	lineMax = 256 << 10
)

// head is the last line of a chain.
type head struct {
	seq  uint64
	hash string
}

// extend appends e's line to buf and makes it the head. The hash covers the line's bytes
// before hashField, so verifying needs no canonical form of JSON.
func (h *head) extend(buf []byte, e entry) []byte {
	e.Seq, e.Prev = h.seq+1, h.hash
	object, _ := json.Marshal(e) // strings, numbers and the present time
	start := len(buf)
	for _, r := range string(object[:len(object)-1]) {
		if unicode.IsGraphic(r) {
			buf = append(buf, string(r)...)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) { // JSON leaves some that terminals interpret
			buf = fmt.Appendf(buf, `\u%04x`, unit)
		}
	}
	h.seq, h.hash = e.Seq, hashOf(buf[start:])
	return append(buf, hashField+h.hash+"\"}\n"...)
}

func hashOf(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

// parseLine checks a line, without its newline, against its own hash.
func parseLine(line []byte) (entry, head, error) {
	var e entry
	at := bytes.LastIndex(line, []byte(hashField))
	if at < 0 || json.Unmarshal(line, &e) != nil || e.Seq == 0 {
		return e, head{}, errors.New("not a line of an audit log")
	}
	hash := hashOf(line[:at])
	if string(line[at:]) != hashField+hash+`"}` {
		return e, head{}, errors.New("the line does not match its hash: it was modified")
	}
	return e, head{e.Seq, hash}, nil
}

// stream is a chain on a writer. It starts at 1.
type stream struct {
	w    io.Writer
	head head
}

// append writes line by line, since the node's log may share the writer.
func (s *stream) append(entries []entry, _ bool) error {
	for _, e := range entries {
		next := s.head
		if _, err := s.w.Write(next.extend(nil, e)); err != nil {
			return err
		}
		s.head = next
	}
	return nil
}

func (s *stream) close() error { return nil }
