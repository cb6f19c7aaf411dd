package measure

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/sluicehq/sluice/internal/load/checker"
	"github.com/sluicehq/sluice/internal/load/gen"
)

// Format is how the lines of an input are written.
type Format string

// The formats. JSON puts each line into an object that ends with its time, and cuts one object
// in a hundred short.
const (
	Plain  Format = "log"
	Syslog Format = "syslog"
	JSON   Format = "json"
	Access Format = "access"
)

// WriteInput writes a file of generated lines, the same on every machine.
func WriteInput(path string, format Format, count int) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	out, lines := bufio.NewWriterSize(f, 1<<20), gen.New(gen.Seed)
	lines.Syslog = format == Syslog
	next := lines.Next
	if format == Access {
		next = lines.NextAccess
	}
	var line []byte
	for id := 0; id < count && err == nil; id++ {
		if line = next(line[:0]); format == JSON {
			line = fmt.Appendf(nil, `{"common":{"mid":"mid_%d","os":"Android"},"log":"%s","ts":%d}`, id%9973, bytes.TrimSpace(line), 1_700_000_000_000+int64(id))
			if id%100 == 50 {
				line = line[:len(line)-10]
			}
			line = append(line, '\n')
		}
		_, err = out.Write(line)
	}
	return errors.Join(out.Flush(), f.Close()) // Flush repeats a write's error
}

// withBytes maps a file for as long as use runs, since it may be larger than memory.
func withBytes(path string, use func(text []byte) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // only read
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if info.Size() == 0 {
		return use(nil)
	}
	text, err := syscall.Mmap(int(f.Fd()), 0, int(info.Size()), syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		return fmt.Errorf("map %s: %w", path, err)
	}
	return errors.Join(use(text), syscall.Munmap(text))
}

// Rule says what an output has to be, given its input.
type Rule struct {
	// Form is "equal" bytes, all "ids", or the ids of the "matching" lines or of those that are valid "json".
	Form string
	// Split is over how many connections the input went: order holds within each part of it. 0 is any order.
	Split int
	// WholeLines does not count what follows the last line end of a file.
	WholeLines bool
}

// Verdict is what a comparison found.
type Verdict struct {
	Want, Got                      int // ids
	Missing, Duplicate, OutOfOrder int
	Unknown                        int // ids that were never sent, or should have been dropped
	Different                      bool
}

// OK reports whether the output follows its rule.
func (v Verdict) OK() bool { return v == Verdict{Want: v.Want, Got: v.Got} }

func (v Verdict) String() string {
	text := fmt.Sprintf("want %d, got %d, missing %d, duplicate %d, out of order %d, unknown %d", v.Want, v.Got, v.Missing, v.Duplicate, v.OutOfOrder, v.Unknown)
	if v.Different {
		return "the output differs from the input; ids: " + text
	}
	return text
}

// Check compares the file input with output, a file or the files of a directory.
func (r Rule) Check(input, output string) (v Verdict, err error) {
	err = withBytes(input, func(text []byte) error {
		v, err = r.check(text, output)
		return err
	})
	return v, err
}

func (r Rule) check(input []byte, output string) (v Verdict, err error) {
	var want, got checker.Tally[bool]
	for line := range bytes.Lines(input) {
		if id, _, ok := gen.Number(line); ok && r.passes(line) {
			want.Add(id, true)
			v.Want++
		}
	}
	var firsts []int // of each connection
	for _, part := range split(input, r.Split) {
		if id, _, ok := gen.Number(part); ok {
			firsts = append(firsts, id)
		}
	}
	order, unseen, equal := checker.Order[int]{}, input, true
	count := func(text []byte) error {
		if equal {
			unseen, equal = bytes.CutPrefix(unseen, text)
		}
		if r.WholeLines {
			text = text[:bytes.LastIndexByte(text, '\n')+1]
		}
		// A tool may write many records into one line.
		for id, rest, ok := gen.Number(text); ok; id, rest, ok = gen.Number(rest) {
			if v.Got++; want.Copies(id) == 0 {
				v.Unknown++
			} else if got.Add(id, true) == 1 && r.Split > 0 {
				connection, _ := slices.BinarySearch(firsts, id+1)
				if _, late := order.Add(connection, id); late {
					v.OutOfOrder++
				}
			}
		}
		return nil
	}
	files, err := outputFiles(output)
	for _, file := range files {
		err = cmp.Or(err, withBytes(file, count))
	}
	v.Missing = len(got.Lost(len(want.First), func(id int) bool { return want.First[id] }))
	v.Duplicate, v.Different = got.Duplicates(), r.Form == "equal" && (!equal || len(unseen) > 0)
	return v, err
}

// passes is the filter of workloads e and f.
func (r Rule) passes(line []byte) bool {
	if r.Form == "matching" {
		return bytes.Contains(line, []byte("status=200 ")) || bytes.Contains(line, []byte("status=500 "))
	}
	return r.Form != "json" || json.Valid(line)
}

// outputFiles are the files of a directory, in the order in which a tool that numbers them
// wrote them, or the one file.
func outputFiles(output string) (names []string, err error) {
	if info, err := os.Stat(output); err != nil || !info.IsDir() {
		return []string{output}, err
	}
	entries, err := os.ReadDir(output) // sorted by name
	for _, e := range entries {
		if e.Type().IsRegular() {
			names = append(names, filepath.Join(output, e.Name()))
		}
	}
	slices.SortStableFunc(names, func(a, b string) int { return len(a) - len(b) }) // 1700000000000-9 before 1700000000000-10
	return names, err
}
