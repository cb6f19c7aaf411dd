package encoding_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
)

func FuzzValidAgreesWithEncodingJSON(f *testing.F) {
	nested := func(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }
	for _, text := range []string{`{"a":"\u00e9"}`, `"\u00g9"`, "\ufeff1", nested(jsonscan.DepthMax + 1), nested(jsonscan.DepthMax+1) + "]", nested(10_001)} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if got, want := jsonscan.Valid(text), json.Valid(text); got != want {
			t.Errorf("Valid(%.80q) = %v, want %v", text, got, want)
		}
	})
}
