package tuning

import (
	"runtime"
	"slices"
	"testing"
	"time"
)

const mb = 1 << 20

func TestHeadroomFollowsPointersAndNotBuffers(t *testing.T) {
	for _, c := range []struct {
		name                     string
		live, scanned, perSecond int64
		want                     int
	}{
		{"an idle node", 10 * mb, 5 * mb, 0, 200},
		{"some buffers", 48 * mb, 8 * mb, 0, 50},
		{"many buffers", 400 * mb, 8 * mb, 0, percentMin},
		{"much garbage", 100 * mb, 8 * mb, 1250 * mb, 100},
		{"many partitions", 400 * mb, 380 * mb, 0, 200},
	} {
		p := pacer{most: 200, percent: 200, at: time.Unix(1, 0)}
		if got, changed := p.next(usage{live: c.live, scanned: c.scanned, allocated: c.perSecond}, time.Unix(2, 0)); got != c.want || changed != (c.want != 200) {
			t.Errorf("%s: GOGC %d, changed %t; want %d", c.name, got, changed, c.want)
		}
	}
}

func TestMemoryIsReleasedTwiceAfterABurstAndNeverDuringOne(t *testing.T) {
	u := usage{resident: 30 * mb}
	var r releaser
	r.released(u)
	var at []int
	for look := range 100 {
		swept := int64(0)
		switch {
		case look >= 10 && look < 20:
			u.allocated, u.resident = u.allocated+100*mb, 300*mb
		case look == 70:
			swept = 64 * mb
		}
		if r.due(swept, u) {
			at, u.resident = append(at, look), 40*mb
			r.released(u)
		}
	}
	if want := []int{20, 20 + againAfter, 70, 70 + againAfter}; !slices.Equal(at, want) {
		t.Errorf("released at looks %v, want %v", at, want)
	}
}

func TestALargeHeapIsReleasedOnceAfterABurst(t *testing.T) {
	u := usage{resident: 300 * mb, scanned: 150 * mb}
	var r releaser
	r.released(u)
	if !r.due(0, usage{resident: 500 * mb, scanned: u.scanned}) {
		t.Fatal("no release after a burst")
	}
	r.released(u)
	for look := range 10 {
		if r.due(0, u) {
			t.Errorf("another release at look %d, want none", look)
		}
	}
}

func TestTheRuntimeHasTheMetrics(t *testing.T) {
	buffer := make([]byte, 8*mb)
	runtime.GC()
	if u := readUsage(); u.live < 8*mb || u.scanned <= 0 || u.scanned >= u.live || u.resident < u.live || u.allocated < u.live {
		t.Errorf("with a buffer of 8 MiB: %+v", u)
	}
	runtime.KeepAlive(buffer)
}
