package harness

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"
)

// Feed writes stamped lines to a log, as an application would: in bursts,
// sometimes half a line at a time, and with rotation.
type Feed struct {
	Dir     string
	Rnd     *rand.Rand
	Rotates bool
	Pause   time.Duration // added between bursts

	Next    int   // id of the next line
	Bytes   int64 // written
	F       *os.File
	rotated int
	text    []byte

	stop chan struct{}
	wait sync.WaitGroup
	err  error
}

const Payload = "abcdefghijklmnopqrstuvwxyz 0123456789 abcdefghijklmnopqrstuvwxyz 0123456789 "

// AppendLine appends the line with the given id: it can be checked alone.
func AppendLine(dst []byte, id, length int) []byte {
	from := len(dst)
	dst = fmt.Appendf(dst, "seq=%09d ", id)
	for at := id % 26; length > 0; at = 0 {
		n := min(length, len(Payload)-at)
		dst = append(dst, Payload[at:at+n]...)
		length -= n
	}
	return fmt.Appendf(dst, " crc=%08x\n", crc32.ChecksumIEEE(dst[from:]))
}

// Lines writes count lines at once, sometimes in two pieces.
func (f *Feed) Lines(count int) error {
	if f.F == nil {
		var err error
		if f.F, err = os.OpenFile(filepath.Join(f.Dir, "app.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600); err != nil {
			return err
		}
	}
	f.text = f.text[:0]
	for range count {
		length := 20 + f.Rnd.IntN(300)
		if f.Rnd.IntN(100) == 0 {
			length = 1900
		}
		f.text = AppendLine(f.text, f.Next, length)
		f.Next++
	}
	text := f.text
	if f.Rnd.IntN(3) == 0 {
		cut := f.Rnd.IntN(len(text))
		if _, err := f.F.Write(text[:cut]); err != nil {
			return err
		}
		time.Sleep(time.Millisecond)
		f.Bytes, text = f.Bytes+int64(cut), text[cut:]
	}
	f.Bytes += int64(len(text))
	_, err := f.F.Write(text)
	return err
}

// rotate renames the log; the application may write a little more into it
// before it begins a new one.
func (f *Feed) rotate() error {
	if f.F == nil {
		return nil
	}
	f.rotated++
	now := filepath.Join(f.Dir, "app.log")
	if err := os.Rename(now, fmt.Sprintf("%s.%d", now, f.rotated)); err != nil {
		return err
	}
	if f.Rnd.IntN(2) == 0 {
		if err := f.Lines(1 + f.Rnd.IntN(20)); err != nil {
			return err
		}
	}
	err := f.F.Close()
	f.F = nil
	return err
}

// Begin writes until end is called.
func (f *Feed) Begin() {
	f.stop = make(chan struct{})
	f.wait.Go(func() {
		for {
			select {
			case <-f.stop:
				return
			case <-time.After(f.Pause + time.Duration(f.Rnd.IntN(20))*time.Millisecond):
			}
			count := 1 + f.Rnd.IntN(40)
			if f.Rnd.IntN(50) == 0 {
				count = 2000
			}
			if f.err = f.Lines(count); f.err != nil {
				return
			}
			if f.Rotates && f.Rnd.IntN(60) == 0 {
				if f.err = f.rotate(); f.err != nil {
					return
				}
			}
		}
	})
}

// End stops writing.
func (f *Feed) End(t *testing.T) {
	t.Helper()
	close(f.stop)
	f.wait.Wait()
	if f.err != nil {
		t.Fatalf("write the log: %v", f.err)
	}
}
