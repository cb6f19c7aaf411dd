package tierstore_test

import (
	"context"
	"errors"
	"strings"
	"testing"
)

// The shared zstd codecs make channels on first use. In a synctest bubble, those would be fatal to later tests.
func TestMain(m *testing.M) {
	ctx, t, text := context.Background(), new(Store).Tier(0), strings.Repeat("compressible", 100)
	if err := errors.Join(t.PutDocument(ctx, "text", nil, text), t.GetDocument(ctx, "text", nil, &text)); err != nil {
		panic(err)
	}
	t.Close()
	m.Run()
}
