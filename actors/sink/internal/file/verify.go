package file

import (
	"context"

	"github.com/sluicehq/sluice/actors/sink/api"
)

// Verifier is a Backend that can try its store: see api.Verifier. It may also
// implement api.PartialVerifier. It was opened with Location.VerifyOnly.
type Verifier = api.Verifier

// Verify implements api.Verifier. A backend that is no Verifier is only checked.
func (h *hdfs) Verify(ctx context.Context) error {
	if v, ok := h.files.backend.(Verifier); ok {
		return v.Verify(ctx)
	}
	return h.files.backend.Check()
}

// Verified implements api.PartialVerifier.
func (h *hdfs) Verified() (checked, unchecked string) {
	switch b := h.files.backend.(type) {
	case api.PartialVerifier:
		return b.Verified()
	case Verifier:
		return "reachable, authenticated, writable", ""
	}
	return "the directory is writable or can be created", "writing a file"
}
