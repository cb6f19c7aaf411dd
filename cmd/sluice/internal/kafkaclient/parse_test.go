package kafkaclient

import (
	"testing"
	"time"
)

func TestPlacesInATopicAreRead(t *testing.T) {
	for s, want := range map[string]Target{
		"start": {Kind: ToStart}, "end": {Kind: ToEnd}, "12": {ToOffset, 12}, "-3": {beforeEnd, 3}, "+4": {FromCommitted, 4}, "~5": {FromCommitted, -5},
		"@1000": {AtTime, 1000}, "@1970-01-01T00:00:02Z": {AtTime, 2000},
		"@2026-11-22": {AtTime, time.Date(2026, 11, 22, 0, 0, 0, 0, time.Local).UnixMilli()}, "@1960-01-01": {AtTime, 0},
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
