package deadletter

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"

	"github.com/sluicehq/sluice/persistence/encryption"
)

// Snapshot is the letters that a queue held at one moment.
type Snapshot struct {
	// Generation is equal in two snapshots of a queue if offsets mean the same in both.
	Generation uint32
	Letters    int64
	size       int64
	file       *os.File // nil if there was none
	cipher     *encryption.Cipher
}

// Snapshot opens the queue for reading. It holds up nothing, and must be closed.
func (q *Queue) Snapshot() (*Snapshot, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if err := q.refresh(); err != nil {
		return nil, err
	}
	s := &Snapshot{Generation: q.generation, Letters: q.letters, size: q.size(), cipher: q.cipher}
	var err error
	if q.known != nil {
		s.file, err = os.Open(q.path)
	}
	return s, err
}

// Close releases the file.
func (s *Snapshot) Close() {
	if s.file != nil {
		_ = s.file.Close() // read only
	}
}

// Entry is a line of a Snapshot. It is valid until the function that it is passed to returns.
type Entry struct {
	Index  int   // among the lines scanned
	End    int64 // the offset of the next line
	stored []byte
	cipher *encryption.Cipher
}

// Letter decodes the line.
func (e Entry) Letter() Letter { return Decode(e.plaintext()) }

// ID is Letter().ID, and usually much cheaper.
func (e Entry) ID() string {
	line := e.plaintext()
	if id := trailingID(line); id != "" {
		return id
	}
	return Decode(line).ID
}

// plaintext is nothing that decodes if an encrypted queue holds a line that is not authentic.
func (e Entry) plaintext() []byte {
	line, err := e.cipher.OpenLine(e.stored)
	if err != nil {
		return append([]byte("not decrypted: "), e.stored...)
	}
	return line
}

// Scan passes the letters from an offset on to visit, oldest first, until that returns false.
func (s *Snapshot) Scan(from int64, visit func(Entry) bool) error {
	if s.file == nil || from >= s.size {
		return nil
	}
	index := -1
	return eachLine(io.NewSectionReader(s.file, from, s.size-from), func(line []byte) bool {
		from += int64(len(line))
		if len(bytes.TrimSpace(line)) == 0 {
			return true
		}
		index++
		return visit(Entry{Index: index, End: from, stored: line, cipher: s.cipher})
	})
}

// eachLine passes lines of any length to visit, each with its line feed if it has one.
func eachLine(r io.Reader, visit func(line []byte) bool) error {
	reader := bufio.NewReaderSize(r, 64<<10)
	var long []byte
	for {
		line, err := reader.ReadSlice('\n')
		if errors.Is(err, bufio.ErrBufferFull) {
			long = append(long, line...)
			continue
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if len(long) > 0 {
			line = append(long, line...)
			long = line[:0]
		}
		if len(line) > 0 && !visit(line) || err != nil {
			return nil
		}
	}
}

// countLines counts the lines that are not blank in the first size bytes of a file.
func countLines(path string, size int64) (lines int64, torn bool, err error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, false, err
	}
	err = eachLine(io.LimitReader(f, size), func(line []byte) bool {
		if len(bytes.TrimSpace(line)) > 0 {
			lines++
		}
		torn = line[len(line)-1] != '\n'
		return true
	})
	return lines, torn, errors.Join(err, f.Close())
}
