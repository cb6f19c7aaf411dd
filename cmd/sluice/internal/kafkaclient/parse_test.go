package kafkaclient

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
)

func TestPlacesInATopicAreRead(t *testing.T) {
	for s, want := range map[string]kafkaadmin.Target{
		"start": {Kind: kafkaadmin.ToStart}, "end": {Kind: kafkaadmin.ToEnd}, "12": {Kind: kafkaadmin.ToOffset, N: 12}, "-3": {Kind: kafkaadmin.BeforeEnd, N: 3}, "+4": {Kind: kafkaadmin.FromCommitted, N: 4}, "~5": {Kind: kafkaadmin.FromCommitted, N: -5},
		"@1000": {Kind: kafkaadmin.AtTime, N: 1000}, "@1970-01-01T00:00:02Z": {Kind: kafkaadmin.AtTime, N: 2000},
		"@2026-11-22": {Kind: kafkaadmin.AtTime, N: time.Date(2026, 11, 22, 0, 0, 0, 0, time.Local).UnixMilli()}, "@1960-01-01": {Kind: kafkaadmin.AtTime, N: 0},
	} {
		if got, err := parseTarget(s); err != nil || got != want {
			t.Errorf("%s: %+v %v, want %+v", s, got, err, want)
		}
	}
	for _, s := range []string{"", "x", "@", "@noon", "-", "+x"} {
		if got, err := parseTarget(s); err == nil {
			t.Errorf("%q is taken for %+v", s, got)
		}
	}
	for _, s := range []string{"start", "end", "3", "-3", "@1000", "@2026-11-22T10:00:00Z", "@-2h"} {
		if _, err := ParseOffset(s); err != nil {
			t.Error(err)
		}
	}
	for _, s := range []string{"", "x", "@x", "1.5"} {
		if _, err := ParseOffset(s); err == nil {
			t.Errorf("%q is taken", s)
		}
	}
}
