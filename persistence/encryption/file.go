package encryption

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"sync"
)

const (
	chunkHeadBytes = 12 // u32 length of the plaintext, u64 its offset
	chunkBytes     = 32 << 10
	chunksPerWrite = 32
)

// File is an append-only file of sealed chunks, with the offsets and the size of its
// plaintext. With a nil Cipher it is the plain file. It is safe for concurrent use.
//
// No stored byte is rewritten. A truncation within a chunk appends an empty chunk with
// the new size as its offset: a chunk replaces everything from its offset on.
type File struct {
	f      *os.File
	cipher *Cipher
	name   string // authenticated with each chunk

	mu     sync.RWMutex
	chunks []chunk // contiguous in the plaintext
	size   int64   // of the plaintext
	end    int64   // of the last valid chunk in f
	torn   bool    // f may have bytes after end
}

type chunk struct {
	at     int64 // in the stored file
	offset int64 // in the plaintext
	length int   // as sealed; a later chunk may have replaced its end
}

func (k chunk) storedBytes() int { return chunkHeadBytes + k.length + Overhead }

// OpenFile is os.OpenFile for a File with mode 0600. flag must include O_APPEND for
// writing, and allow reading. An existing file is read once; it ends before the first
// chunk that is not authentic, as a crash may leave one.
func (c *Cipher) OpenFile(path string, flag int) (*File, error) {
	f, err := os.OpenFile(path, flag, 0o600)
	if err != nil {
		return nil, err
	}
	file := &File{f: f, cipher: c, name: filepath.Base(path)}
	if c == nil {
		return file, nil
	}
	if err := file.index(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return file, nil
}

func (f *File) index() error {
	info, err := f.f.Stat()
	if err != nil {
		return err
	}
	buf := chunkBuffers.Get().(*chunkBuffer)
	defer chunkBuffers.Put(buf)
	for f.end+chunkHeadBytes <= info.Size() {
		head := buf.stored[:chunkHeadBytes]
		if _, err := f.f.ReadAt(head, f.end); err != nil {
			return ignoreEOF(err)
		}
		length, offset := binary.BigEndian.Uint32(head), binary.BigEndian.Uint64(head[4:])
		if length > chunkBytes || offset > uint64(f.size) {
			break
		}
		k := chunk{at: f.end, offset: int64(offset), length: int(length)}
		if _, err := f.read(k, buf); errors.Is(err, ErrAuthentication) || errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err
		}
		f.add(k)
	}
	f.torn = f.end < info.Size()
	return nil
}

func ignoreEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func (f *File) add(k chunk) {
	f.chunks = append(f.chunks[:f.firstFrom(k.offset)], k)
	f.size, f.end = k.offset+int64(k.length), k.at+int64(k.storedBytes())
}

// firstFrom returns the index of the first chunk that begins at or after offset.
func (f *File) firstFrom(offset int64) int {
	return sort.Search(len(f.chunks), func(i int) bool { return f.chunks[i].offset >= offset })
}

type chunkBuffer struct {
	stored [chunkHeadBytes + chunkBytes + Overhead]byte
	plain  [chunkBytes]byte
}

var chunkBuffers = sync.Pool{New: func() any { return new(chunkBuffer) }}

func (k chunk) appendHead(b []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(b, uint32(k.length)), uint64(k.offset))
}

func (f *File) context(k chunk) []byte { return append(k.appendHead([]byte("file")), f.name...) }

func (f *File) read(k chunk, buf *chunkBuffer) ([]byte, error) {
	stored := buf.stored[:k.storedBytes()]
	if _, err := f.f.ReadAt(stored, k.at); err != nil {
		return nil, err
	}
	return f.cipher.Open(buf.plain[:0], stored[chunkHeadBytes:], f.context(k))
}

// ReadAt implements io.ReaderAt.
func (f *File) ReadAt(p []byte, offset int64) (n int, err error) {
	if f.cipher == nil {
		return f.f.ReadAt(p, offset)
	}
	f.mu.RLock()
	defer f.mu.RUnlock()
	buf := chunkBuffers.Get().(*chunkBuffer)
	defer chunkBuffers.Put(buf)
	for n < len(p) {
		if offset < 0 || offset >= f.size {
			return n, io.EOF
		}
		next, end := f.firstFrom(offset+1), f.size
		if next < len(f.chunks) {
			end = f.chunks[next].offset
		}
		k := f.chunks[next-1]
		plain, err := f.read(k, buf)
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return n, fmt.Errorf("read %s at %d: %w", f.f.Name(), k.at, err)
		}
		copied := copy(p[n:], plain[offset-k.offset:end-k.offset])
		n, offset = n+copied, offset+int64(copied)
	}
	return n, nil
}

// Write appends p.
func (f *File) Write(p []byte) (n int, err error) {
	if f.cipher == nil {
		return f.f.Write(p)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for part := range slices.Chunk(p, chunksPerWrite*chunkBytes) {
		if err := f.append(f.size, part); err != nil {
			return n, err
		}
		n += len(part)
	}
	return n, nil
}

// append writes p for the given offset with one system call; an empty p takes one chunk.
func (f *File) append(offset int64, p []byte) error {
	if f.torn {
		if err := f.f.Truncate(f.end); err != nil {
			return err
		}
	}
	var added []chunk
	stored := make([]byte, 0, len(p)+(len(p)/chunkBytes+1)*(chunkHeadBytes+Overhead))
	for len(p) > 0 || added == nil {
		k := chunk{at: f.end + int64(len(stored)), offset: offset, length: min(len(p), chunkBytes)}
		stored = f.cipher.Seal(k.appendHead(stored), p[:k.length], f.context(k))
		added, p, offset = append(added, k), p[k.length:], offset+int64(k.length)
	}
	_, err := f.f.Write(stored)
	if f.torn = err != nil; f.torn {
		return err
	}
	for _, k := range added {
		f.add(k)
	}
	return nil
}

// Truncate shortens the plaintext to size.
func (f *File) Truncate(size int64) error {
	if f.cipher == nil {
		return f.f.Truncate(size)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if size < 0 || size > f.size {
		return fmt.Errorf("truncate %s to %d bytes: it has %d", f.f.Name(), size, f.size)
	}
	kept, last := f.firstFrom(size), chunk{}
	end := int64(0)
	if kept > 0 {
		last = f.chunks[kept-1]
		end = last.at + int64(last.storedBytes())
	}
	if err := f.f.Truncate(end); err != nil {
		return err
	}
	f.chunks, f.size, f.end, f.torn = f.chunks[:kept], last.offset+int64(last.length), end, false
	if f.size == size {
		return nil
	}
	return f.append(size, nil)
}

// Size returns the size of the plaintext.
func (f *File) Size() (int64, error) {
	if f.cipher == nil {
		info, err := f.f.Stat()
		if err != nil {
			return 0, err
		}
		return info.Size(), nil
	}
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.size, nil
}

// Sync is os.File.Sync.
func (f *File) Sync() error { return f.f.Sync() }

// Close is os.File.Close.
func (f *File) Close() error { return f.f.Close() }

// A file of JSON lines is encrypted line by line, so that it can still be appended to,
// counted and cut with ordinary tools, and damage costs only the line that it is in.

const (
	linePrefix  = `{"encrypted":"`
	lineSuffix  = "\"}\n"
	lineContext = "line"
)

// SealLine returns the line that stands for line in an encrypted file. A nil Cipher
// returns line.
func (c *Cipher) SealLine(line []byte) []byte {
	if c == nil {
		return line
	}
	return append(base64.StdEncoding.AppendEncode([]byte(linePrefix), c.Seal(nil, line, []byte(lineContext))), lineSuffix...)
}

// OpenLine is the inverse of SealLine.
func (c *Cipher) OpenLine(line []byte) ([]byte, error) {
	if c == nil {
		return line, nil
	}
	encoded, ok := bytes.CutPrefix(line, []byte(linePrefix))
	sealed, err := base64.StdEncoding.AppendDecode(nil, bytes.TrimSuffix(encoded, []byte(lineSuffix)))
	if !ok || err != nil {
		return nil, ErrAuthentication
	}
	return c.Open(nil, sealed, []byte(lineContext))
}

// MapLines returns a reader of what convert makes of each line of r. A line includes its
// line feed; the last one may lack it.
func MapLines(r io.Reader, convert func(line []byte) []byte) io.Reader {
	return &lineMapper{from: bufio.NewReader(r), convert: convert}
}

type lineMapper struct {
	from    *bufio.Reader
	convert func([]byte) []byte
	pending []byte
}

func (m *lineMapper) Read(b []byte) (int, error) {
	for len(m.pending) == 0 {
		line, err := m.from.ReadBytes('\n')
		if err != nil && (len(line) == 0 || !errors.Is(err, io.EOF)) {
			return 0, err
		}
		m.pending = m.convert(line)
	}
	n := copy(b, m.pending)
	m.pending = m.pending[n:]
	return n, nil
}
