//go:build long

package rows

import (
	"testing"

	"github.com/sluicehq/sluice/persistence/record"
)

// Producers put any unit into a record's timestamp, and the table's partitions depend on it.
func TestARecordsTimestampIsReadInTheUnitThatWasMeant(t *testing.T) {
	for text, want := range map[string]number{
		"1800000000123":        {1800000000123, true},
		"1800000000":           {1800000000000, true},
		"1800000000123456":     {1800000000123, true},
		"1800000000123456789":  {1800000000123, true},
		"2027-01-15T08:00:00Z": {1800000000000, true},
		"1000":                 {1000, true},
		"9223372036854775807":  {},
		"soon":                 {},
	} {
		slab := record.NewSlab(1 << 10)
		slab.Append([]byte("{}"))
		slab.SetHeader(0, "timestamp", []byte(text))
		e := event{slab: slab}
		e.readPosition()
		if e.timestamp != want {
			t.Errorf("the timestamp %s is read as %+v, want %+v", text, e.timestamp, want)
		}
	}
}
