package partitionlog

import (
	"errors"
	"testing"
	"time"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// hourly has segments of four batches or ten hours.
var hourly = Aging{Retention: time.Hour, SegmentBytes: 400, SegmentAge: 10 * time.Hour, CheckEvery: 5 * time.Minute}

func atMinute(n int) int64 { return 1e12 + int64(n)*60_000 }

// arrival is a batch of 100 bytes, with its times in minutes.
type arrival struct{ stored, timestamp int }

func (a arrival) addTo(x *Index) {
	x.Add(persistence.Entry{Base: x.Next(), Last: x.Next(), Bytes: 100, MaxTime: atMinute(a.timestamp)}, atMinute(a.stored))
}

func restarted(t *testing.T, x *Index, segments []byte) *Index {
	t.Helper()
	x, err := DecodeIndex(x.Append(nil))
	if err != nil {
		t.Fatal(err)
	}
	x.SetAging(hourly, 0)
	if err := x.RestoreSegments(segments, x.Next()); err != nil {
		t.Fatal(err)
	}
	return x
}

func TestExpiredBatchesStayForRetentionOrAsLongAsInKafka(t *testing.T) {
	type byMinute = map[int]record.Offset
	for name, c := range map[string]struct {
		batches []arrival
		want    byMinute
	}{
		"current ones":          {[]arrival{{0, 0}, {30, 30}}, byMinute{60: 0, 61: 1, 91: 2}},
		"old, then current":     {[]arrival{{0, -120}, {2, 2}}, byMinute{60: 0, 61: 1, 63: 2}},
		"current, then old":     {[]arrival{{0, 0}, {30, -9000}}, byMinute{60: 0, 61: 2}},
		"old between current":   {[]arrival{{0, 0}, {30, -9000}, {50, 50}}, byMinute{90: 1, 91: 2}},
		"only old ones":         {[]arrival{{0, -120}, {3, -120}}, byMinute{4: 0, 6: 1, 8: 2}},
		"segment.ms rolls":      {[]arrival{{0, -600}, {1, 1}}, byMinute{4: 0, 5: 1, 60: 1}},
		"segment.bytes rolls":   {[]arrival{{0, -99}, {0, -99}, {0, -99}, {0, -99}, {1, -99}, {2, 2}}, byMinute{5: 4, 60: 4}},
		"the segment's largest": {[]arrival{{0, -120}, {1, -30}, {2, -120}}, byMinute{30: 0, 31: 3}},
	} {
		x := NewIndex()
		x.SetAging(hourly, 0)
		for _, b := range c.batches {
			b.addTo(x)
		}
		for how, x := range map[string]*Index{"running": x, "restarted": restarted(t, x, x.AppendSegments(nil)), "upgraded": restarted(t, x, nil)} {
			for minute, want := range c.want {
				if got := x.ExpirableTo(atMinute(minute)); got != want {
					t.Errorf("%s, %s: after %d minutes batches below %d may go, want %d", name, how, minute, got, want)
				}
			}
		}
	}
}

func TestASegmentOutlivesItsFirstBatch(t *testing.T) {
	x := NewIndex()
	x.SetAging(hourly, 0)
	for _, b := range []arrival{{0, 0}, {30, -9000}, {50, 50}} {
		b.addTo(x)
	}
	x.Trim(1)
	x.SetAging(hourly, 1)
	if got := restarted(t, x, x.AppendSegments(nil)).ExpirableTo(atMinute(70)); got > 1 {
		t.Errorf("batches below %d may go, want the old one kept with its segment", got)
	}
}

func TestTheSegmentListIsBoundedAndChecked(t *testing.T) {
	x := NewIndex()
	x.SetAging(hourly, 0)
	const old = 5 * kafkaSegmentsMax
	for range old {
		arrival{0, -120}.addTo(x)
	}
	for range old {
		arrival{0, 0}.addTo(x)
	}
	if n, to := len(x.segments.list), x.ExpirableTo(atMinute(6)); n > kafkaSegmentsMax || to > old || to < old-64 {
		t.Errorf("%d segments, and batches below %d may go; want at most %d, and nearly %d", n, to, kafkaSegmentsMax, old)
	}
	damaged := x.AppendSegments(nil)
	damaged[9]++
	if err := x.RestoreSegments(damaged, x.Next()); !errors.Is(err, ErrSnapshot) || x.ExpirableTo(atMinute(6)) != old {
		t.Errorf("a damaged list: %v, and batches below %d may go; want an error and an estimate", err, x.ExpirableTo(atMinute(6)))
	}
}
