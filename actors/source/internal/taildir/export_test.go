package taildir

import "os"

// Birth shows tests when a file was made.
func Birth(f *os.File) int64 { return birth(f) }

// GiveBirths has all files be made at the time that born says. It returns what undoes
// that.
func GiveBirths(born func() int64) (undo func()) {
	before := birth
	birth = func(*os.File) int64 { return born() }
	return func() { birth = before }
}
