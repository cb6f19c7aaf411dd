package persistence_test

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/record"
)

// BenchmarkEncryption writes and reads the same batches in a plain and an encrypted store,
// by turns, and reports the encrypted store's CPU time as a multiple of the plain one's.
func BenchmarkEncryption(b *testing.B) {
	const batchesPerTurn, inFlight = 256, 8
	for _, size := range []int{1 << 10, 256 << 10} {
		b.Run(fmt.Sprintf("%dKiB", size>>10), func(b *testing.B) {
			var stores [2]*persistence.Store
			for i, keys := range []*encryption.Keyring{nil, keyring("k")} {
				stores[i] = open(b, b.TempDir(), withKeys(keys))
				defer closeStore(b, stores[i])
			}
			var write, read [2]time.Duration
			for b.Loop() {
				for i, s := range stores {
					l := openLog(b, s, "a", persistence.LogOptions{})
					from := l.Next()
					write[i] += cpuTime(b, func() { putMany(b, s, l, batchesPerTurn, size, inFlight) })
					read[i] += cpuTime(b, func() { fetchAll(b, l, from, size) })
				}
			}
			perGB := func(d time.Duration) float64 { return d.Seconds() * 1e9 / float64(b.N*batchesPerTurn*size) }
			b.ReportMetric(perGB(write[1]-write[0]), "write-extra-cpu-s/GB")
			b.ReportMetric(perGB(read[1]-read[0]), "read-extra-cpu-s/GB")
			b.ReportMetric(float64(write[1])/float64(write[0]), "write-cpu-ratio")
			b.ReportMetric(float64(read[1])/float64(read[0]), "read-cpu-ratio")
		})
	}
}

func putMany(b *testing.B, s *persistence.Store, l *persistence.Log, count, size, inFlight int) {
	free := make(chan *persistence.Write, inFlight)
	for range inFlight {
		w := appendOf(l, 0, size, 1)
		w.Done = func(err error) {
			if err != nil {
				b.Error(err)
			}
			free <- w
		}
		free <- w
	}
	for range count {
		s.Submit(<-free)
	}
	for range inFlight {
		<-free
	}
}

// fetchAll reads 1 MiB at a time, as a consumer does.
func fetchAll(b *testing.B, l *persistence.Log, from record.Offset, size int) {
	buf := make([]byte, 0, 1<<20)
	for from < l.Next() {
		got, err := l.ReadBatches(from, l.Next(), cap(buf), buf)
		must(b, err)
		from += record.Offset(len(got) / size)
	}
}

func cpuTime(b *testing.B, run func()) time.Duration {
	now := func() time.Duration {
		var u syscall.Rusage
		must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	before := now()
	run()
	return now() - before
}
