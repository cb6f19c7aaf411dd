//go:build long

package formats

import (
	"encoding/json"
	"testing"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/testing/fuzztest"
)

func FuzzAFramedRecordIsValidatedAndRead(f *testing.F) {
	var schemas []schema.Schema
	for _, c := range samples {
		s := mustParse(f, c.Definition)
		framed, err := s.Encode(schema.AppendID(nil, 7), []byte(c.value), "")
		if err != nil {
			f.Fatal(err)
		}
		f.Add(uint8(len(schemas)), framed, []byte{})
		f.Add(uint8(len(schemas)), framed[5:], []byte("\x010123456789abcdef"))
		schemas = append(schemas, s)
	}
	f.Fuzz(func(t *testing.T, sample uint8, data, header []byte) {
		fuzztest.LimitAllocation(t, len(data)+len(header))
		_, payload, ok := schema.Split(data, header)
		if !ok {
			return
		}
		s := schemas[int(sample)%len(schemas)]
		_ = s.Validate(payload)
		s.RecordName(payload)
		if v, err := s.Read(nil, payload); err == nil {
			if text, err := v.AppendJSON(nil); err == nil && !json.Valid(text) {
				t.Errorf("not JSON: %s", text)
			}
		}
	})
}

func FuzzAnInferredSchemaIsValid(f *testing.F) {
	f.Add([]byte(`{"a":1,"at":"2024-01-02T03:04:05Z","l":[{"x y":true}]}`), []byte(`{"a":1.5,"l":null,"o":{}}`))
	f.Fuzz(func(t *testing.T, first, second []byte) {
		fuzztest.LimitAllocation(t, len(first)+len(second))
		var sample Sample
		if sample.Add(first) != nil || sample.Add(second) != nil {
			return
		}
		if d, err := sample.Schema("R"); err == nil {
			_, _ = mustParse(t, d).Encode(nil, first, "")
		}
	})
}
