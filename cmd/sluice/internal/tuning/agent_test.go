package tuning

import (
	"slices"
	"testing"
	"time"
)

func TestOnlyUnmodifiedPagesOfTheExecutableAreUnmapped(t *testing.T) {
	const clean = "Rss: 8 kB\nAnonymous: 0 kB\nSwap: 0 kB\nVmFlags: rd ex\n"
	smaps := "1000-2000 r-xp 00000000 fe:00 7   /usr/bin/sluice\n" + clean +
		"2000-3000 r--p 00001000 fe:00 7   /usr/bin/sluice\nAnonymous: 4 kB\nSwap: 0 kB\n" +
		"3000-4000 r--p 00002000 fe:00 7   /usr/bin/sluice\nAnonymous: 0 kB\nSwap: 4 kB\n" +
		"4000-5000 rw-p 00003000 fe:00 7   /usr/bin/sluice\n" + clean +
		"5000-6000 r--s 00000000 fe:00 8   /var/usr/bin/sluice\n" + clean +
		"6000-7000 r--p 00000000 00:00 0\n" + clean
	if got, want := unmodifiedMappings(smaps, "/usr/bin/sluice"), []mapping{{0x1000, 0x2000}}; !slices.Equal(got, want) {
		t.Errorf("got %x, want %x", got, want)
	}
}

func TestAnAgentWithLittleLoadGetsLittleHeadroom(t *testing.T) {
	for perSecond, want := range map[int64]int{mb / 2: percentMin, 50 * mb: 50} {
		p := pacer{most: 50, percent: 50, frugal: true, at: time.Unix(1, 0)}
		if got, _ := p.next(usage{live: 20 * mb, scanned: 5 * mb, allocated: perSecond}, time.Unix(2, 0)); got != want {
			t.Errorf("at %d bytes a second: GOGC %d, want %d", perSecond, got, want)
		}
	}
}
