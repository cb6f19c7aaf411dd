package sink

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"testing"
	"time"
)

func TestBatchesShrinkToWhatABufferedLinkCarriesInTime(t *testing.T) {
	const timeout = 20 * time.Second
	var s shrink
	sizes := func(deliveries int, perEvent time.Duration) (all []int) {
		for range deliveries {
			n := s.most(1000)
			all = append(all, n)
			if took := time.Duration(n) * perEvent; took > timeout {
				s.note(n, timeout, fmt.Errorf("send: %w", os.ErrDeadlineExceeded))
			} else {
				s.note(n, took, nil)
			}
		}
		return all
	}
	if got, want := sizes(6, 100*time.Millisecond), []int{1000, 500, 250, 125, 125, 125}; !slices.Equal(got, want) {
		t.Errorf("on a slow link the batches are %v, want %v", got, want)
	}
	if got, want := sizes(5, time.Millisecond), []int{125, 250, 500, 1000, 1000}; !slices.Equal(got, want) {
		t.Errorf("once it is fast they are %v, want %v", got, want)
	}
	s.note(1000, timeout, errors.New("refused"))
	s.note(1000, time.Millisecond, os.ErrDeadlineExceeded)
	s.note(1000, timeout, &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded})
	if got := s.most(1000); got != 1000 {
		t.Errorf("after a refusal, a remembered timeout and one of a dial the batch is %d, want 1000", got)
	}
}

func TestBatchesGrowBackForAServerThatIsAlwaysSlow(t *testing.T) {
	var s shrink
	for range 20 {
		s.note(s.most(1000), time.Second, os.ErrDeadlineExceeded)
	}
	deliveries := 0
	for ; s.most(1000) < 1000 && deliveries < 1000; deliveries++ {
		s.note(s.most(1000), time.Second/2, nil)
	}
	if deliveries != 400 {
		t.Errorf("batches are whole again after %d deliveries, want 400", deliveries)
	}
}
