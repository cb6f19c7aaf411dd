//go:build long

package plan

import (
	"reflect"
	"testing"

	"github.com/sluicehq/sluice/internal/tierstore"
)

func TestTieredBytesComeFromTheBestEstimate(t *testing.T) {
	p := tieredPartition{start: 100, localStart: 1100, end: 1100}
	wantEqual(t, "with none", p.tieredBytes(0), -1)
	p.end, p.localBytes = 1200, 5000
	wantEqual(t, "like the local records", p.tieredBytes(0), 50_000)
	wantEqual(t, "like a sample", p.tieredBytes(20), 20_000)
	p.usage = tierstore.Usage{TieredBytes: 30_000, UploadLagBytes: 1000}
	wantEqual(t, "as a sluice tells, without what is local too", p.tieredBytes(20), 26_000)
}

func wantEqual[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}
