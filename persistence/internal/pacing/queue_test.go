package pacing

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// harness releases items of 1,000 bytes on a fake clock.
type harness struct {
	Queue[string]
	now time.Time
}

func (h *harness) after(d time.Duration, rate int64) (sent []string) {
	h.now = h.now.Add(d)
	h.Refill(h.now, rate)
	h.Release(func(item string) int64 { sent = append(sent, item); return 1000 })
	return sent
}

func TestItemsLeaveInOrderAtTheRate(t *testing.T) {
	var h harness
	for i := range 1000 {
		h.Add("a", fmt.Sprintf("%04d", i))
	}
	var sent []string
	for range 500 {
		sent = append(sent, h.after(2*time.Millisecond, 300_000)...)
	}
	if len(sent) != 300 || !slices.IsSorted(sent) {
		t.Errorf("a second at 300 kB/s has released %v", sent)
	}
	if n := len(h.after(time.Hour, 300_000)); n != 6 {
		t.Errorf("a pause has released %d at once, want the burst of 6", n)
	}
	if h.Refill(h.now, Unlimited); h.Take(1) {
		t.Error("an item has overtaken the queue")
	}
	if h.after(0, Unlimited); h.Len() > 0 || len(h.flows) > 0 || !h.Take(1) {
		t.Errorf("without a limit %d items of %d flows are left", h.Len(), len(h.flows))
	}
}

func TestAQuietFlowGoesFirstAndStarvesNobody(t *testing.T) {
	var h harness
	for i := range 1000 {
		h.Add(fmt.Sprint(i%10), "busy")
	}
	h.after(10*time.Millisecond, 1e6)
	var turns []int
	for turn := range 30 {
		h.Add("quiet", "quiet")
		if h.after(time.Millisecond, 1e6)[0] == "quiet" {
			turns = append(turns, turn)
		}
	}
	if want := []int{0, 11, 22}; !slices.Equal(turns, want) {
		t.Errorf("beside ten busy flows it had the turns %v, want %v", turns, want)
	}
}
