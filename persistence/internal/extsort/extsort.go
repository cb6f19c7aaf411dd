// Package extsort is an external merge sort of tuples of integers.
package extsort

import (
	"bufio"
	"container/heap"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
)

// Tuple is ordered by its first element, then its second, and so on.
type Tuple [12]int64

const (
	chunkTuples = 128 << 10 // 12 MiB
	readBytes   = 512       // held for each chunk while merging: 6 MB for a billion tuples
)

// Sorter takes tuples with Add, and then returns them in order with Take. All but the last chunk
// go to a file, which has no name and so never outlives the process.
type Sorter struct {
	dir     string
	limit   int
	memory  []Tuple
	file    *os.File
	size    int64
	chunks  chunks
	merging bool
}

// New returns a Sorter that puts its file, if it needs one, into dir; "" is the temporary directory.
func New(dir string) *Sorter { return &Sorter{dir: dir, limit: chunkTuples} }

// Close frees the file.
func (s *Sorter) Close() {
	if s.file != nil {
		_ = s.file.Close()
	}
}

// Add must not follow Take.
func (s *Sorter) Add(t Tuple) error {
	if s.memory = append(s.memory, t); len(s.memory) < s.limit {
		return nil
	}
	if err := s.spill(); err != nil {
		return fmt.Errorf("sort in a temporary file: %w", err)
	}
	return nil
}

func compare(a, b Tuple) int { return slices.Compare(a[:], b[:]) }

// spill writes each tuple as its difference from the one before.
func (s *Sorter) spill() (err error) {
	if s.file == nil {
		if s.file, err = os.CreateTemp(s.dir, "sluice-sort-"); err != nil {
			return err
		}
		if err := os.Remove(s.file.Name()); err != nil {
			return err
		}
	}
	slices.SortFunc(s.memory, compare)
	var b []byte
	for n, t := range s.memory[1:] {
		for i := range t {
			b = binary.AppendVarint(b, t[i]-s.memory[n][i])
		}
	}
	rest := bufio.NewReaderSize(io.NewSectionReader(s.file, s.size, int64(len(b))), readBytes)
	heap.Push(&s.chunks, &chunk{head: s.memory[0], rest: rest, left: len(s.memory) - 1})
	s.memory, s.size = s.memory[:0], s.size+int64(len(b))
	_, err = s.file.Write(b)
	return err
}

// Take removes the tuples whose first element is at most group, and gives them to fn in order.
func (s *Sorter) Take(group int64, fn func(Tuple) error) error {
	if !s.merging {
		s.merging = true
		slices.SortFunc(s.memory, compare)
	}
	for {
		var t Tuple
		switch spilled := len(s.chunks) > 0 && (len(s.memory) == 0 || compare(s.chunks[0].head, s.memory[0]) < 0); {
		case spilled && s.chunks[0].head[0] <= group:
			t = s.chunks[0].head
			if err := s.chunks.advance(); err != nil {
				return fmt.Errorf("read the temporary file of a sort: %w", err)
			}
		case len(s.memory) > 0 && s.memory[0][0] <= group:
			t, s.memory = s.memory[0], s.memory[1:]
		default:
			return nil
		}
		if err := fn(t); err != nil {
			return err
		}
	}
}

// chunk is a sorted part of the file.
type chunk struct {
	head Tuple
	rest *bufio.Reader
	left int
}

// chunks is a heap by head.
type chunks []*chunk

func (h *chunks) Len() int           { return len(*h) }
func (h *chunks) Less(i, j int) bool { return compare((*h)[i].head, (*h)[j].head) < 0 }
func (h *chunks) Swap(i, j int)      { (*h)[i], (*h)[j] = (*h)[j], (*h)[i] }
func (h *chunks) Push(c any)         { *h = append(*h, c.(*chunk)) }
func (h *chunks) Pop() any           { *h = (*h)[:len(*h)-1]; return nil }

// advance drops the lowest tuple.
func (h *chunks) advance() error {
	c := (*h)[0]
	if c.left == 0 {
		heap.Pop(h)
		return nil
	}
	for i := range c.head {
		difference, err := binary.ReadVarint(c.rest)
		if err != nil {
			return err
		}
		c.head[i] += difference
	}
	c.left--
	heap.Fix(h, 0)
	return nil
}
