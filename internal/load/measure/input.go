package measure

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"os"
	"syscall"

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
