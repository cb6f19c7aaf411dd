package interceptor

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/eventtime"
	"github.com/sluicehq/sluice/internal/testing/fuzztest"
)

func FuzzEventTime(f *testing.F) {
	f.Add("dd/MMM/yyyy:HH:mm:ss Z", "14/Nov/2023:23:13:20 +0100")
	f.Add("yyyy-MM-dd'T'hh:mm", "2023-11-14T22:13:20.123 UTC")
	f.Add("yyyyMMdd", "20231114T221320123")
	f.Add("millis", "1700000000000")
	f.Fuzz(func(t *testing.T, pattern, text string) {
		fuzztest.LimitAllocation(t, len(pattern)+len(text))
		if format, err := eventtime.NewReader(pattern, time.UTC); err == nil {
			_, _ = format.Read(text, nil)
		}
		ms, ok := eventtime.Header([]byte(text), time.UTC)
		at := time.UnixMilli(ms).UTC()
		if !ok || at.Year() < 1970 || at.Year() > 9999 {
			return
		}
		if again, ok := eventtime.ISO(at.Format(time.RFC3339Nano), time.UTC); !ok || !again.Equal(at) {
			t.Errorf("%q is %v, which comes back as %v", text, at, again)
		}
	})
}
