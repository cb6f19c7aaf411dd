package bench

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
)

// Tally counts how often each line number (seq=%09d) stands in files.
type Tally struct {
	Seen    []uint8        // by number, as far as any was seen; stops at 255
	Foreign int            // lines that have no number, and halves of lines
	keep    *regexp.Regexp // lines that it does not match are passed over; nil: none
}

// tallyFile counts the lines of one file that hold what the expression keep
// describes.
func tallyFile(path, keep string) (*Tally, error) {
	t := &Tally{}
	if keep != "" {
		t.keep = regexp.MustCompile(keep)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return t, t.read(f)
}

// tallyDir counts in all files below dir.
func tallyDir(dir string) (*Tally, error) {
	t := &Tally{}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		if err := t.read(f); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		return nil
	})
	return t, err
}

func (t *Tally) read(r io.Reader) error {
	b := bufio.NewReaderSize(r, 256<<10)
	for {
		line, err := b.ReadSlice('\n')
		if errors.Is(err, bufio.ErrBufferFull) {
			return errors.New("found a line longer than any generated line")
		}
		if len(line) > 0 {
			t.Count(line)
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func (t *Tally) Count(line []byte) {
	if t.keep != nil && !t.keep.Match(line) {
		return
	}
	_, rest, ok := bytes.Cut(line, []byte("seq="))
	if !ok || len(rest) < 9 || line[len(line)-1] != '\n' {
		t.Foreign++
		return
	}
	id, err := strconv.ParseUint(string(rest[:9]), 10, 32)
	if err != nil {
		t.Foreign++
		return
	}
	if missing := int(id) + 1 - len(t.Seen); missing > 0 {
		t.Seen = append(t.Seen, make([]uint8, missing)...)
	}
	if t.Seen[id] < 255 {
		t.Seen[id]++
	}
}

// Lost is how many of the numbers below written were never seen.
func (t *Tally) Lost(written int) int {
	sum := max(written-len(t.Seen), 0)
	for _, n := range t.Seen[:min(written, len(t.Seen))] {
		if n == 0 {
			sum++
		}
	}
	return sum
}

// Duplicates is how many sightings there were beyond the first.
func (t *Tally) Duplicates() int {
	sum := 0
	for _, n := range t.Seen {
		sum += max(int(n)-1, 0)
	}
	return sum
}
