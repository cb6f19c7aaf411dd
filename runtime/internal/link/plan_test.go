//go:build long

package link

import (
	"testing"

	"github.com/sluicehq/sluice/internal/tiered"
)

func TestManyNotesOfOneKindHideNoOther(t *testing.T) {
	var found findings
	for n := range 3 * findingsMax {
		found.note("a%d: a config has no effect", n)
	}
	found.note("user %s is not copied", "bob")
	wantEqual(t, "the last lines", found.noteTexts()[findingsMax-1:], []string{"user bob is not copied", "and 201 more"})
}

func TestTieredBytesComeFromTheBestFigure(t *testing.T) {
	p := tieredPartition{start: 100, localStart: 1100, end: 1100}
	wantEqual(t, "with none", p.tieredBytes(0), -1)
	p.end, p.localBytes = 1200, 5000
	wantEqual(t, "like the local records", p.tieredBytes(0), 50_000)
	wantEqual(t, "like a sample", p.tieredBytes(20), 20_000)
	p.usage = tiered.Usage{TieredBytes: 30_000, UploadLagBytes: 1000}
	wantEqual(t, "as a sluice tells, without what is local too", p.tieredBytes(20), 26_000)
}
