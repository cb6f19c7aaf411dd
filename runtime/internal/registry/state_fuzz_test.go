package registry

import (
	"testing"

	"github.com/sluicehq/sluice/internal/testing/fuzztest"
)

func FuzzARecordOfTheSchemasTopic(f *testing.F) {
	records := confluentsTopic(f)
	for i := 0; i < len(records); i += 1 + len(records)/20 {
		f.Add(records[i].Key, records[i].Value)
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		fuzztest.LimitAllocation(t, len(key)+len(value))
		s := load(t, records[:10]...)
		_ = s.state.Apply(Record{Key: key, Value: value})
		for _, uri := range []string{"/subjects", "/schemas?deleted=true", "/config"} {
			if status, answer := s.do("GET", uri, []byte(nil)); status >= 500 {
				t.Errorf("GET %s: %d %s", uri, status, answer)
			}
		}
	})
}
