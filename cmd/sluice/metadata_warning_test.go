package main

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/cmd/sluice/internal/datadir"
	"github.com/sluicehq/sluice/persistence"
)

func TestAReportSaysWhatLostMetadataMeans(t *testing.T) {
	const metadataLog = "topic/00000000000000000000000000000001/0"
	for log, want := range map[string]bool{metadataLog: true, "channel/a/c": false} {
		var out strings.Builder
		err := datadir.WriteReport(&out, "text", "data", persistence.Report{Doubts: []persistence.Doubt{{Log: log, Next: 4}}}, nil)
		if err != nil || strings.Contains(out.String(), "recovered-ID") != want {
			t.Errorf("damage to %s: %v\n%s", log, err, &out)
		}
	}
}
