package partitionlog_test

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Replicas pack at different moments, and must know the same all the same.
func TestPackingChangesNoAnswerAndNoSnapshot(t *testing.T) {
	tier.Medium(t)
	for seed := range uint64(4) {
		rng := rand.New(rand.NewPCG(seed, 0))
		plain, packed := partitionlog.New(), partitionlog.New()
		for now := int64(0); now < 5000; now++ {
			f := from{id: rng.Int64N(600) << (seed * 15), seq: math.MaxInt32 - rng.Int32N(3), txn: rng.IntN(8) == 0}
			if p, known := plain.Producer(f.id); known {
				f.epoch, f.seq = p.Epoch, (p.LastSeq()+1-rng.Int32N(2))&math.MaxInt32
			}
			b, origin := numbered(f, 1+rng.IntN(2), now), partitionlog.Client
			if rng.IntN(6) == 0 {
				b, origin = partitionlog.AppendMarker(nil, f.id, f.epoch+1, partitionlog.Marker{Commit: f.txn, CoordinatorEpoch: 3}, now), partitionlog.Coordinator
			}
			dup, err := plain.Check(b, origin, 0)
			if got, want := fmt.Sprint(packed.Check(b, origin, 0)), fmt.Sprint(dup, err); got != want {
				t.Fatalf("seed %d at %d: a batch of %+v is answered %s, want %s", seed, now, f, got, want)
			}
			pack := rng.IntN(20) == 0
			for _, s := range []*partitionlog.State{plain, packed} {
				if dup == nil && err == nil {
					s.Propose(s.Next(), b, now)
					if s == packed && pack {
						s.PackAbove(0)
					}
					s.Commit(s.Next(), b, now)
				}
				if now%500 == 0 {
					s.Expire(now, time.Second)
				}
				if now == 3200 {
					s.Pardon(now)
				}
			}
			if now%100 == 0 && !bytes.Equal(plain.Append(nil), packed.Append(nil)) {
				t.Fatalf("seed %d at %d: the snapshots differ", seed, now)
			}
		}
		if packed.ProducerBytes() > plain.ProducerBytes()/2 {
			t.Errorf("seed %d: packed they take %d bytes, unpacked %d", seed, packed.ProducerBytes(), plain.ProducerBytes())
		}
	}
}

func TestShortLivedProducersTakeLittleMemoryAndAreRemembered(t *testing.T) {
	const producers = 30_000
	s := partitionlog.New()
	for id := range int64(producers) {
		s.Commit(record.Offset(id), numbered(from{id: id, txn: id == 1}, 1, id), id)
	}
	read, err := partitionlog.Decode(s.Append(nil))
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []*partitionlog.State{s, read} {
		if got := s.ProducerBytes(); got > 1<<20+10*producers {
			t.Errorf("%d producers take %d bytes", producers, got)
		}
		if dup, err := s.Check(numbered(from{id: 7}, 1, 7), partitionlog.Client, 0); err != nil || dup == nil || dup.Base != 7 {
			t.Errorf("a retry is answered %+v, %v; want offset 7", dup, err)
		}
		if list := s.NewestProducers(2); len(list) != 3 || list[0].ID != 1 || list[2].ID != producers-1 {
			t.Errorf("got %+v, want the open transaction and the two newest", list)
		}
	}
}
