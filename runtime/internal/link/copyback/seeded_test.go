package copyback

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

// simulation has two copiers that are killed and replaced, and whose writes get lost or come late.
type simulation struct {
	*fixture
	random  *rand.Rand
	copiers [2]*Copier
	delayed []func() Ack
}

func TestEveryRecordArrivesOnceUnderKillsAndCompaction(t *testing.T) {
	seeds := 12
	if os.Getenv("SLUICE_FULL") != "" {
		seeds = tier.Count(200, 10_000)
	}
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := simulation{fixture: promoted(t, numbered(12)...), random: rand.New(rand.NewPCG(seed, 0))}
				s.partition.Compacted = seed%3 > 0
				// A batch that arrives after compaction has replaced its plan counts as a late write.
				s.options.Force = seed%3 == 2
				s.local.latency = time.Duration(seed%2) * compareFor / 2 // comparisons take several rounds
				s.source.intercept = s.disturb
				s.copiers = [2]*Copier{s.start(), s.start()}
				for range 150 {
					s.step()
				}
				s.source.intercept = nil
				s.check()
			})
		})
	}
}

func (s *simulation) disturb(write func() Ack) Ack {
	if s.random.IntN(3) == 0 {
		s.deliver()
	}
	switch s.random.IntN(8) {
	case 0:
	case 1:
		write()
	case 2:
		s.delayed = append(s.delayed, write)
	default:
		return write()
	}
	return Ack{Err: errKilled}
}

func (s *simulation) deliver() {
	for _, write := range s.delayed {
		write()
	}
	s.delayed = nil
}

func (s *simulation) step() {
	time.Sleep(time.Duration(s.random.IntN(3000)) * time.Millisecond)
	if s.partition.Compacted && !s.options.Force {
		s.deliver()
	}
	which := s.random.IntN(2)
	switch n := s.random.IntN(15); {
	case n < 4:
		s.produce()
	case n == 4:
		s.options.Paced = s.random.IntN(2) == 0
		s.partition.BatchBytes = 200 + s.random.IntN(1000)
		s.copiers[which] = s.start()
	case n == 5 && s.partition.Compacted:
		s.local.compact()
	case n == 6 && s.options.Force:
	case n == 6 && s.partition.Compacted:
		s.source.compact()
	case n == 6:
		s.source.start = s.source.end()
	case n == 7:
		s.checkTranslation(s.copiers[which])
	case n == 8:
		s.deliver() // no request outlives a producer id
		clear(s.source.producers)
	case n == 9 && s.partition.Compacted:
		s.local.changeLeader()
		s.partition.LeaderEpoch++
		for _, c := range s.copiers {
			c.Assign([]Partition{s.partition})
		}
	default:
		s.copiers[which].Round(s.Context(), scanBytesMax)
	}
}

func (s *simulation) produce() {
	for range s.random.IntN(10) {
		switch key := s.random.IntN(16); s.random.IntN(8) {
		case 0:
			s.local.add("|")
		case 1:
			s.local.add(fmt.Sprintf("k%d=", key))
		default:
			s.local.add(fmt.Sprintf("k%d=%d", key, s.local.end()))
		}
	}
}

func values(records []string) []string {
	return slices.DeleteFunc(records, func(r string) bool { return strings.HasSuffix(r, "=") })
}

func (s *simulation) checkTranslation(c *Copier) {
	offset := s.random.Int64N(c.Progress(orders).Local + 1)
	source, ok := s.translate(c, offset)
	if !ok {
		return
	}
	unread, next := s.local.from(offset, false), s.source.from(source, false)
	s.local.changeLeader()
	onFollower := s.local.from(offset, false) // the group could also miss here what one replica has removed
	s.local.changeLeader()
	for _, r := range values(s.source.from(0, false)) {
		if slices.Contains(unread, r) && slices.Contains(onFollower, r) && !slices.Contains(next, r) {
			s.Fatalf("offset %d became %d, which skips %s", offset, source, r)
		}
	}
	if want := len(s.local.from(0, true)) - len(unread); !s.partition.Compacted && source != int64(want) {
		s.Fatalf("offset %d became %d, want %d", offset, source, want)
	}
}

func (s *simulation) check() {
	if !s.partition.Compacted {
		s.wantCopy(s.local.from(s.partition.PromotionEnd, true)...)
		return
	}
	s.deliver()
	_, p := s.drain()
	if p.Err != nil || !maps.Equal(s.local.table(), s.source.table()) {
		s.Fatalf("the source has %v with error %v, want %v", s.source.table(), p.Err, s.local.table())
	}
	if p.Late.Count > 0 {
		return
	}
	written := s.local.from(0, true)
	for _, r := range values(s.source.from(0, true)) {
		at := slices.Index(written, r)
		if at < 0 {
			s.Fatalf("the source has %s twice, or out of order", r)
		}
		written = written[at+1:]
	}
}
