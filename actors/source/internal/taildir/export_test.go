package taildir

import (
	"os"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/writers"
)

// Birth shows tests when a file was made.
func Birth(f *os.File) int64 { return birth(f) }

// GiveBirths has all files be made at the time that born says. It returns what undoes
// that.
func GiveBirths(born func() int64) (undo func()) {
	before := birth
	birth = func(*os.File) int64 { return born() }
	return func() { birth = before }
}

// HideWriters has the kernel answer no probe, as for the logs of other users. It returns what undoes that.
func HideWriters() (undo func()) {
	probeWriters = func(*os.File) writers.State { return writers.Unknown }
	return func() { probeWriters = writers.Probe }
}

func TestMain(m *testing.M) {
	twinWait = 300 * time.Millisecond // a copy and a truncation follow each other at once in tests, or never
	m.Run()
}

// BirthAt is 0 on a file system without creation times.
var BirthAt = birthAt
