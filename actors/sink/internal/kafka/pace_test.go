package kafka

import (
	"errors"
	"slices"
	"testing"
	"time"
)

func TestDeliveriesFollowTheSpeedOfTheLink(t *testing.T) {
	const eventBytes = 1000
	p := newPace()
	sizes := func(deliveries, bytesPerSecond int) (all []int) {
		for range deliveries {
			n := p.events(soleBatch)
			all = append(all, n)
			p.delivered(n, n*eventBytes, time.Duration(n*eventBytes)*time.Second/time.Duration(bytesPerSecond), nil)
		}
		return all
	}
	expect := func(link string, got []int, want ...int) {
		t.Helper()
		if !slices.Equal(got, want) {
			t.Errorf("%s: deliveries of %v events, want %v", link, got, want)
		}
	}
	expect("fast", sizes(5, 100e6), 16, 64, 256, 1024, 2000)
	expect("128 kbit/s", sizes(3, 16_000), 2000, 48, 48)
	expect("8 kbit/s", sizes(5, 1000), 48, 8, 11, 11, 11)
	expect("fast again", sizes(5, 100e6), 11, 44, 176, 704, 2000)
	p.delivered(0, 0, time.Second, errors.New("not connected"))
	expect("after a failure", sizes(1, 100e6), 16)
	p.delivered(1, 8<<20, time.Hour, nil)
	expect("after a huge event", sizes(1, 100e6), 1)
}

func TestDeliveriesGrowForAClusterThatIsSlowAtAnySize(t *testing.T) {
	const eventBytes = 200
	p := newPace()
	for range 12 {
		n := p.events(soleBatch)
		p.delivered(n, n*eventBytes, 4*time.Second, nil)
	}
	if got := p.events(soleBatch); got != soleBatch {
		t.Errorf("after 12 deliveries of 4 s the next has %d events, want %d", got, soleBatch)
	}
}
