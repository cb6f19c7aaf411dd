package taildir

import (
	"testing"

	"github.com/sluicehq/sluice/actors/source/internal/writers"
)

func TestAnIdleFileWaitsOnlyWhileAWriterMayAddToIt(t *testing.T) {
	for name, c := range map[string]struct {
		file idleFile
		want bool
	}{
		"open for days":           {idleFile{writers: writers.Open, halfLine: true, idles: 5000}, true},
		"open, with whole lines":  {idleFile{writers: writers.Open}, false},
		"rotated and still open":  {idleFile{writers: writers.Open, rotated: true}, true},
		"rotated and closed":      {idleFile{writers: writers.None, halfLine: true, rotated: true, wholeLines: true}, false},
		"written at once":         {idleFile{writers: writers.None, halfLine: true, idles: 1}, false},
		"reopened for each write": {idleFile{writers: writers.None, halfLine: true, wholeLines: true, idles: 9}, true},
		"not reopened":            {idleFile{writers: writers.None, halfLine: true, wholeLines: true, idles: 10}, false},
		"unknown":                 {idleFile{halfLine: true, idles: 29}, true},
		"unknown and old":         {idleFile{halfLine: true, idles: 30}, false},
		"unknown and rotated":     {idleFile{halfLine: true, rotated: true}, false},
	} {
		if got := c.file.awaitsWriter(); got != c.want {
			t.Errorf("%s: awaits a writer is %t", name, got)
		}
	}
}
