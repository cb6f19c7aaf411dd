//go:build long

package tierstore

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/record"
)

const salvageEpoch = 7

// oneObject uploads batches of partly random values as one object, and returns its file and footer.
func oneObject(t *testing.T, count, size int, prepare ...func(*fixture)) (f *fixture, file []byte, index *footer) {
	f = newFixture(t, count, 0)
	random := rand.NewChaCha8([32]byte{})
	for i := range f.log {
		value := make([]byte, size)
		_, _ = random.Read(value[:size/2]) // it never fails
		b := record.Builder{At: int64(1000 + i)}
		b.Add(nil, value)
		f.log[i] = slices.Clone(b.Batch())
		record.SetBaseOffset(f.log[i], record.Offset(i))
		record.SetLeaderEpoch(f.log[i], salvageEpoch)
	}
	for _, p := range prepare {
		p(f)
	}
	f.must(f.writer().Upload(record.Offset(count), MaxObjectBytes, nil))
	f.must(f.reader(nil).footers(selection{to: record.Offset(count)}, func(_ Extent, found *footer) error {
		index = found
		return nil
	}))
	return f, f.files[f.names(".records")[0]], index
}

// unreadable reads each offset with an empty cache, and returns those that fail. No read may skip or change a batch.
func (f *fixture) unreadable() (failed []record.Offset) {
	f.t.Helper()
	f.restart()
	r := f.reader(nil).WithEpochs(func(record.Offset) int32 { return salvageEpoch })
	end := record.Offset(len(f.log))
	for o := range end {
		got, err := r.Read(o, end, 3*len(f.log[0]), nil)
		if err != nil {
			if failed = append(failed, o); len(got) > 0 || !errors.Is(err, ErrDamaged) {
				f.t.Fatalf("read at %d: %d bytes and %v, want none and %v", o, len(got), err, ErrDamaged)
			}
		} else if want := slices.Concat(f.log[o:min(o+3, end)]...); len(got) == 0 || !bytes.HasPrefix(want, got) {
			f.t.Fatalf("read at %d: %d bytes that were not written there", o, len(got))
		}
	}
	return failed
}

func (f *fixture) wantUnreadable(what string, from, to record.Offset) {
	f.t.Helper()
	if got := f.unreadable(); len(got) != int(to-from) || from < to && (got[0] != from || got[len(got)-1] != to-1) {
		f.t.Errorf("%s: offsets %v are unreadable, want those in [%d, %d)", what, got, from, to)
	}
}

func TestADamagedByteCostsAtMostItsBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, file, index := oneObject(t, 4, 20)
		size := len(f.log[0])
		for at := range file {
			for _, bits := range []byte{1, 0x82} {
				file[at] ^= bits
				hit := record.Offset(at / size)
				if inEpoch := at%size >= 12 && at%size < 16; inEpoch || at >= int(index.Blocks[0].Bytes) {
					f.wantUnreadable(fmt.Sprint("byte ", at), 0, 0)
				} else {
					f.wantUnreadable(fmt.Sprint("byte ", at), hit, hit+1)
				}
				file[at] ^= bits
			}
		}
	})
}

func TestACompressedBlockServesNothingWrong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		compress := func(f *fixture) { f.tier.o.Compress = true }
		f, file, index := oneObject(t, 4, 100, compress)
		for at := range index.Blocks[0].Size {
			file[at] ^= 4
			f.unreadable()
			file[at] ^= 4
		}
		f, file, index = oneObject(t, 50, 10_000, compress)
		clear(file[index.Blocks[0].Size-100:][:50])
		if got := f.unreadable(); len(got) == 0 || got[0] < 35 {
			t.Errorf("offsets %v are unreadable, want some of the last 128 KiB", got)
		}
	})
}

func TestDamageInALargeObjectCostsWhatItTouches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count, size = 60, 50_000
		f, file, index := oneObject(t, count, size)
		name, second, batch := f.names(".records")[0], index.Blocks[1], int64(len(f.log[0]))
		footerAt := len(file) - trailerBytes - 10
		for _, tc := range []struct {
			what     string
			harm     func(file []byte) []byte
			from, to record.Offset
		}{
			{"a sector with a header", func(b []byte) []byte { copy(b[second.At+3*batch-2000:], file[100:4196]); return b }, second.First + 2, second.First + 4},
			{"two values", func(b []byte) []byte { b[second.At+100]++; b[second.At+batch+100]++; return b }, second.First, second.First + 2},
			{"the footer", func(b []byte) []byte { b[footerAt]++; return b }, 0, 0},
			{"a truncation", func(b []byte) []byte { return b[:second.At+second.Size+5] }, second.End, count},
		} {
			f.files[name] = tc.harm(slices.Clone(file))
			f.wantUnreadable(tc.what, tc.from, tc.to)
			if _, err := f.reader(nil).Scrub(0, count); !errors.Is(err, ErrDamaged) {
				t.Errorf("%s: the scrub says %v", tc.what, err)
			}

			found, err := f.tier.Find(t.Context(), orders, []IncarnationID{1})
			f.must(err)
			replayed := 0
			lost, err := found.Replay(t.Context(), 0, count, func(list []record.Batch) error {
				replayed += len(list)
				return nil
			})
			if err != nil || replayed != count-int(tc.to-tc.from) || tc.from < tc.to && (len(lost) != 1 || lost[0].First != tc.from || lost[0].End != tc.to) {
				t.Errorf("%s: a restore has %d batches, and lacks %v: %v", tc.what, replayed, lost, err)
			}

			f.files[name] = file
			time.Sleep(rebuiltLifetime + time.Second)
			for range 3 { // the piece, its lookup and the footer are each replaced at their next use
				_, err = f.reader(nil).Read(tc.from, count, 1, nil)
				time.Sleep(failureLifetime)
			}
			if err != nil {
				t.Errorf("%s: after the file is put back: %v", tc.what, err)
			}
		}
	})
}

func TestAnEncryptedBlockIsServedOnlyIfItIsAuthentic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, file, index := oneObject(t, 60, 50_000, func(f *fixture) {
			f.restart(Incarnation{ID: 1, Owned: true, Cipher: encryption.CipherOf(make([]byte, 32))})
		})
		second := index.Blocks[1]
		file[second.At+100]++
		f.wantUnreadable("a block", second.First, second.End)
		file[second.At+100]--
		file[len(file)-trailerBytes-10]++
		f.wantUnreadable("the footer", 0, 0)
	})
}

func TestAnotherFileWithTheSameOffsetsIsNotSalvaged(t *testing.T) {
	for _, count := range []int{4, 60} {
		synctest.Test(t, func(t *testing.T) {
			f, file, _ := oneObject(t, count, 50_000) // its footer stays cached
			_, other, _ := oneObject(t, count, 50_000)
			copy(file, other)
			if got, err := f.reader(nil).Read(0, 1, 1, nil); !errors.Is(err, ErrDamaged) {
				t.Errorf("%d batches: read %d bytes, %v", count, len(got), err)
			}
		})
	}
}

func TestTransactionsWithoutTheirFooterHaveNoOutcome(t *testing.T) {
	for _, count := range []record.Offset{4, 60} {
		synctest.Test(t, func(t *testing.T) {
			f, file, _ := oneObject(t, int(count), 50_000, func(f *fixture) {
				last := f.log[count-1]
				last[22] |= 0x10                       // transactional
				record.SetLogAppendTime(last, 1000+99) // for the checksum
			})
			file[len(file)-trailerBytes-10]++
			f.wantUnreadable("the footer", 0, 0)
			if _, err := f.reader(nil).Aborted(count-1, count); !errors.Is(err, ErrDamaged) {
				t.Errorf("%d batches: the aborted transactions: %v, want %v", count, err, ErrDamaged)
			}
		})
	}
}

func TestSearchesStopAtADamagedBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, file, _ := oneObject(t, 4, 100)
		file[2*len(f.log[0])+100]++
		f.restart()
		var visited []record.Offset
		err := f.reader(nil).Since(1001, math.MaxInt64, func(b record.Batch) bool {
			visited = append(visited, b.BaseOffset())
			return true
		})
		if !slices.Equal(visited, []record.Offset{1}) || err == nil || !strings.Contains(err.Error(), "offsets 2 to 2 of orders-0") {
			t.Errorf("visited %v, %v; want offset 1, and an error that names 2", visited, err)
		}
	})
}

func FuzzIntactBatches(f *testing.F) {
	f.Add([]byte(slices.Concat(newFixture(f, 3, 6).log...)))
	f.Fuzz(func(t *testing.T, data []byte) {
		next := record.Offset(0)
		for _, b := range intactBatches(data, block{Span: Span{End: 3}, FirstTime: 1000}) {
			if b.Validate() != nil || b.BaseOffset() < next || b.LastOffset() >= 3 {
				t.Fatalf("after offset %d: %x", next, b)
			}
			next = b.LastOffset() + 1
		}
	})
}
