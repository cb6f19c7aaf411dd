package backup_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// attempt is a consumer's work on one input record.
type attempt struct {
	consumer               int
	input                  int64
	transactional, aborted bool
}

// entry is an attempt's output or its marker.
type entry struct {
	*attempt
	marker bool
}

// The consumers, by how they mark their input.
const (
	byGroup = iota
	byTrim
	byPosition
	consumers
)

// history is a source with consumers, and its copy. Both go on between any two requests.
type history struct {
	rand       *rand.Rand
	logs       map[string][]entry
	copied     map[string]int
	consumed   [consumers]int64
	steps      [consumers][]func() // the rest of each consumer's attempt
	committing int
}

func (h *history) partitions() []string { return slices.Sorted(maps.Keys(h.logs)) }

func (h *history) advance() {
	for range h.rand.IntN(12) {
		c := h.rand.IntN(consumers)
		if len(h.steps[c]) == 0 {
			h.steps[c] = h.plan(c)
		}
		h.steps[c][0]()
		h.steps[c] = h.steps[c][1:]
	}
	for _, p := range h.partitions() {
		h.copied[p] = min(h.copied[p]+h.rand.IntN(3), len(h.logs[p]))
	}
}

// plan returns the steps of an attempt. As in Kafka, a commit is acknowledged before its markers are written.
func (h *history) plan(consumer int) []func() {
	a := &attempt{consumer: consumer, input: h.consumed[consumer], transactional: h.rand.IntN(3) > 0}
	p := fmt.Sprint("out-", h.rand.IntN(4)) // its first record creates it
	write := func() { h.logs[p] = append(h.logs[p], entry{a, false}) }
	writeMarker := func() { h.logs[p] = append(h.logs[p], entry{a, true}) }
	consume := func() { h.consumed[consumer]++ }
	switch {
	case !a.transactional:
		return []func(){write, consume}
	case h.rand.IntN(4) == 0:
		a.aborted = true
		return []func(){write, writeMarker}
	}
	return []func(){write, func() { h.committing++ }, consume, writeMarker, func() { h.committing-- }}
}

func (e entry) openIn(entries []entry) bool {
	return e.transactional && !slices.Contains(entries, entry{e.attempt, true})
}

func look(entries []entry) log {
	l := log{Stable: int64(len(entries)), End: int64(len(entries))}
	if at := slices.IndexFunc(entries, func(e entry) bool { return e.openIn(entries) }); at >= 0 {
		l.Stable = int64(at)
	}
	return l
}

// mistake is a way to read a cut that breaks its rules.
type mistake string

const (
	none        mistake = ""
	offsetsLast mistake = "group offsets are read after the ends"
	listedOnce  mistake = "partitions are not listed again"
	noMarkers   mistake = "markers are not waited for"
)

func (h *history) read(settles bool, m mistake) (c *cut, groupOffset int64) {
	c = &cut{Ends: offsets{}}
	listed := h.partitions()
	h.advance()
	groupOffset = h.consumed[byGroup]
	h.advance()
	c.Starts = offsets{"in": h.consumed[byTrim]}
	h.advance()
	c.Positions = offsets{"state": h.consumed[byPosition]}
	h.advance()
	c.Committing = m != noMarkers && (settles || (groupOffset > 0 || c.Any()) && h.committing > 0)
	if m != listedOnce {
		listed = h.partitions()
	}
	for _, p := range listed {
		h.advance()
		c.Ends[p] = look(h.logs[p]).End
	}
	if m == offsetsLast {
		groupOffset = h.consumed[byGroup]
	}
	return c, groupOffset
}

// await returns each partition's copy as it was when c stopped waiting for it.
func (h *history) await(c *cut, settles bool) (copies [][]entry, err error) {
	for _, p := range slices.Sorted(maps.Keys(c.Ends)) {
		for looks := 0; !h.reached(c, p, settles); looks++ {
			if looks == 1000 {
				return nil, fmt.Errorf("%s never reaches the cut", p)
			}
			h.advance()
		}
		copies = append(copies, h.logs[p][:h.copied[p]])
	}
	return copies, nil
}

func (h *history) reached(c *cut, p string, settles bool) bool {
	copied := look(h.logs[p][:h.copied[p]])
	if settles {
		return c.Settle(p, look(h.logs[p])) && c.Missing(p, log{End: copied.End}) == nil
	}
	return c.Missing(p, copied) == nil
}

func hasOutput(copies [][]entry, consumer int, input int64) bool {
	for _, entries := range copies {
		for _, e := range entries {
			if e.consumer == consumer && e.input == input && !e.aborted && !e.openIn(entries) {
				return true
			}
		}
	}
	return false
}

// run takes a few cuts: as the tier does for even seeds, and as a link does for odd ones.
func run(seed uint64, m mistake) error {
	h := &history{rand: rand.New(rand.NewPCG(seed, 0)), logs: map[string][]entry{}, copied: map[string]int{}}
	settles := seed%2 == 0
	for range 2 {
		c, groupOffset := h.read(settles, m)
		copies, err := h.await(c, settles)
		if err != nil {
			return err
		}
		for consumer, next := range []int64{byGroup: groupOffset, byTrim: c.Starts["in"], byPosition: c.Positions["state"]} {
			for input := range next {
				if !hasOutput(copies, consumer, input) {
					return fmt.Errorf("consumer %d goes on at %d, and the copy lacks its output for %d", consumer, next, input)
				}
			}
		}
	}
	return nil
}

const seeds = 2000

func TestNoCutMarksInputWhoseOutputTheCopyLacks(t *testing.T) {
	for seed := range uint64(seeds) {
		if err := run(seed, none); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

func TestEachRuleOfACutIsNeeded(t *testing.T) {
	for _, m := range []mistake{offsetsLast, listedOnce, noMarkers} {
		var err error
		for seed := uint64(0); seed < seeds && err == nil; seed++ {
			err = run(seed, m)
		}
		if err == nil {
			t.Errorf("no history loses output if %s", m)
		}
	}
}
