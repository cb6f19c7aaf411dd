package tiertest

import (
	"context"
	"errors"
	"strings"
)

// The shared zstd codecs make channels on first use. In a synctest bubble, those would be fatal to later tests.
func init() {
	ctx, t, text := context.Background(), new(Store).Tier(0), strings.Repeat("compressible", 100)
	defer t.Close()
	if err := errors.Join(t.PutDocument(ctx, "text", nil, text), t.GetDocument(ctx, "text", nil, &text)); err != nil {
		panic(err)
	}
}
