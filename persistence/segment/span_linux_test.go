package segment

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestSpansAndTrustExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := NewFiles(4)
		defer files.Close()
		if err := files.EnableZeroCopy(); err != nil {
			t.Fatal(err)
		}
		l, err := Open(files, t.TempDir(), 1, Options{Bytes: 1 << 20, State: func() ([]byte, uint64) { return nil, 0 }})
		if err != nil {
			t.Fatal(err)
		}
		frames := []Frame{{Kind: Batch, Count: 1, Payload: make([]byte, 32<<10)}}
		if err := l.Append(frames); err != nil {
			t.Fatal(err)
		}
		pin := func(wantVerified int64) *Span {
			t.Helper()
			s, err := l.Pin([]Place{frames[0].At}, true)
			if err != nil || files.Verified() != wantVerified {
				t.Fatalf("%d bytes are verified, want %d: %v", files.Verified(), wantVerified, err)
			}
			t.Cleanup(s.Release)
			return s
		}
		stale := func(s *Span) bool {
			_, err := s.Send(-1, s.from, 1)
			return errors.Is(err, ErrStale)
		}
		time.Sleep(trustFor)
		s := pin(0)
		if time.Sleep(spanTimeout); stale(s) {
			t.Error("the span is stale too soon")
		}
		if time.Sleep(2 * recheckAfter); !stale(s) {
			t.Error("the span outlives its limit")
		}
		s = pin(32 << 10)
		if err := os.Chtimes(l.Path(1), time.Time{}, time.Unix(1, 0)); err != nil {
			t.Fatal(err)
		}
		if time.Sleep(2 * recheckAfter); !stale(s) {
			t.Error("the span outlives a change of its file")
		}
	})
}
