// Package schematest is a schema registry in memory, for tests of what decodes records.
package schematest

import (
	"context"
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/formats"
)

// Decoder knows the definitions by the ids 1, 2 and so on, all under one subject.
func Decoder(subject string, definitions ...schema.Definition) *schema.Decoder {
	return schema.NewDecoder(&schema.Client{Send: func(_ context.Context, _, path string, _ []byte) ([]byte, error) {
		path, _, _ = strings.Cut(path, "?")
		path, wantsSubjects := strings.CutSuffix(path, "/subjects")
		switch id, _ := strconv.Atoi(strings.TrimPrefix(path, "/schemas/ids/")); {
		case id < 1 || id > len(definitions):
			return nil, &schema.Error{Code: 40403, Message: "Schema not found"}
		case wantsSubjects:
			return json.Marshal([]string{subject})
		default:
			return json.Marshal(definitions[id-1])
		}
	}}, formats.Parse)
}

// Record encodes JSON with the schema of an id.
func Record(t testing.TB, d *schema.Decoder, id int, value string) []byte {
	t.Helper()
	s, err := d.Schema(t.Context(), schema.ID{Number: id})
	if err != nil {
		t.Fatal(err)
	}
	data, err := s.Encode(schema.AppendID(nil, id), []byte(value), "")
	if err != nil {
		t.Fatalf("encode %s: %v", value, err)
	}
	return data
}
