package audit

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
)

// Report describes an intact chain.
type Report struct {
	Files int    `json:"files"`
	First uint64 `json:"firstSeq"` // above 1 if older lines have been rotated out
	Last  uint64 `json:"lastSeq"`
	Hash  string `json:"hash"` // of the last line
	Gaps  int    `json:"gaps"` // lines that say that events are missing
}

// Verify checks the chain in the file at path and its rotated files. Each of the anchors
// must be the hash of a line. The error names the first place that is wrong.
func Verify(path string, anchors ...string) (Report, error) {
	opened, err := openAll(path)
	if err != nil {
		return Report{}, err
	}
	defer closeAll(opened)
	v := verifier{Report: Report{Files: len(opened)}, missing: map[string]bool{}}
	for _, hash := range anchors {
		v.missing[hash] = true
	}
	for n := len(opened) - 1; n >= 0; n-- {
		if err := v.file(opened[n], n == 0); err != nil {
			return Report{}, err
		}
	}
	if v.Last == 0 {
		return Report{}, fmt.Errorf("%s has no lines", path)
	}
	for hash := range v.missing {
		return Report{}, fmt.Errorf("no line has the hash %q: the log was truncated or rewritten, or that line has been rotated out", hash)
	}
	return v.Report, nil
}

type verifier struct {
	Report
	missing map[string]bool // anchors not seen yet
}

// file continues the chain through a file. The newest may end in a line that is being written.
func (v *verifier) file(file *os.File, newest bool) error {
	lines := bufio.NewReaderSize(file, lineMax)
	for number := 1; ; number++ {
		line, err := lines.ReadSlice('\n')
		switch {
		case err == io.EOF && (len(line) == 0 || newest && !complete(line)):
			return nil
		case err == io.EOF:
			err = errors.New("the line has no end")
		case errors.Is(err, bufio.ErrBufferFull):
			err = errors.New("not a line of an audit log")
		case err == nil:
			err = v.line(line[:len(line)-1])
		}
		if err != nil {
			return fmt.Errorf("%s:%d: %w", file.Name(), number, err)
		}
	}
}

// complete reports whether a reader of JSON would take an unterminated line for an event.
func complete(line []byte) bool {
	return json.NewDecoder(bytes.NewReader(line)).Decode(new(any)) == nil
}

func (v *verifier) line(line []byte) error {
	e, h, err := parseLine(line)
	switch {
	case err != nil:
		return err
	case v.Last == 0:
		v.First = e.Seq
		delete(v.missing, e.Prev)
	case e.Seq != v.Last+1:
		return fmt.Errorf("seq %d follows %d: lines were removed, added or reordered", e.Seq, v.Last)
	case e.Prev != v.Hash:
		return errors.New("prev is not the hash of the line before: one of the two was replaced")
	}
	if e.Type == Gap {
		v.Gaps++
	}
	v.Last, v.Hash = h.seq, h.hash
	delete(v.missing, h.hash)
	return nil
}
