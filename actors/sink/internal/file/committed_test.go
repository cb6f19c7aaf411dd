package file

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestARemoteFileIsMarkedAtOnceAndThenOnceForManyCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tries, start := make(chan string, 100), time.Now()
		m := new(Markers).New(slog.New(slog.DiscardHandler), func(value []byte) error {
			tries <- fmt.Sprint(DecodeMark(value), " at ", time.Since(start))
			if DecodeMark(value) == 7 {
				return errors.New("no NameNode")
			}
			return nil
		})
		for length := range int64(6) {
			m.MarkCommitted(length + 1)
			time.Sleep(300 * time.Millisecond)
		}
		time.Sleep(10 * time.Second)
		m.MarkCommitted(7)
		time.Sleep(1500 * time.Millisecond)
		m.StopMarking()
		time.Sleep(time.Hour)
		var got []string
		for len(tries) > 0 {
			got = append(got, <-tries)
		}
		if want := []string{"1 at 0s", "4 at 1s", "6 at 2s", "7 at 11.8s", "7 at 12.8s"}; !slices.Equal(got, want) {
			t.Errorf("the marks are %q, want %q", got, want)
		}
	})
}

func TestManyGrowingFilesShareTheRateOfMarks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const files, seconds = 100, 200
		var markers Markers
		var marks atomic.Int64
		var all []*DelayedMarker
		for range files {
			all = append(all, markers.New(nil, func([]byte) error { marks.Add(1); return nil }))
		}
		for length := range int64(seconds) {
			for _, m := range all {
				m.MarkCommitted(length + 1)
			}
			time.Sleep(time.Second)
		}
		all[0].StopMarking()
		time.Sleep(time.Hour)
		if got, paced := marks.Load(), int64(seconds*marksPerSecond); got < paced || got > paced+2*files || markers.active.Load() != 0 {
			t.Errorf("%d marks and %d active markers, want about %d and none", got, markers.active.Load(), paced)
		}
	})
}

// oneAttribute is the Attributes of one file.
type oneAttribute struct {
	value   []byte
	refuses bool
}

func (a *oneAttribute) Attribute(context.Context, string, string) ([]byte, error) {
	return a.value, nil
}

func (a *oneAttribute) SetAttribute(_ context.Context, _, _ string, value []byte) error {
	if !a.refuses {
		a.value = value
	}
	return nil
}

func TestARemoteFileIsTruncatedOnlyIfItsStoreKeepsMarks(t *testing.T) {
	for store, want := range map[*oneAttribute]bool{{}: true, {value: EncodeMark(5)}: true, {value: EncodeMark(6)}: false, {refuses: true}: false} {
		if got, err := MayTruncate(t.Context(), store, "file", 5); got != want || err != nil {
			t.Errorf("with %+v: got %t, %v; want %t", store, got, err, want)
		}
	}
}
