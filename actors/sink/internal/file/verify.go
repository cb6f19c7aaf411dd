package file

import (
	"context"
	"errors"
	"io/fs"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file/published"
)

// Verifier is a Backend that can try its store: see api.Verifier. It may also
// implement api.PartialVerifier. It was opened with Location.VerifyOnly.
type Verifier = api.Verifier

// Verify implements api.Verifier. A backend that is no Verifier is only checked.
func (h *hdfs) Verify(ctx context.Context) (err error) {
	if v, ok := h.files.backend.(Verifier); ok {
		err = v.Verify(ctx)
	} else {
		err = h.files.backend.Check()
	}
	h.cannotWiden = err == nil && h.widener.isDenied(ctx)
	return err
}

// isDenied reports whether the sink may not list or read the lake. It works on nil.
func (w *widener) isDenied(ctx context.Context) bool {
	if w == nil || w.store == nil {
		return false
	}
	err := w.store.List(ctx, "", func(string, bool) error { return fs.SkipAll })
	if err == nil || errors.Is(err, fs.SkipAll) {
		var f published.File
		if f, err = w.store.OpenPublished(ctx, ProbeName); err == nil {
			_ = f.Close() // read only
		}
	}
	return errors.Is(err, fs.ErrPermission)
}

// Verified implements api.PartialVerifier.
func (h *hdfs) Verified() (checked, unchecked string) {
	checked, unchecked = h.verifiedByBackend()
	if h.cannotWiden {
		checked += "; may not list or read the lake, so a table waits when a column must widen"
	}
	return checked, unchecked
}

func (h *hdfs) verifiedByBackend() (checked, unchecked string) {
	switch b := h.files.backend.(type) {
	case api.PartialVerifier:
		return b.Verified()
	case Verifier:
		return "reachable, authenticated, writable", ""
	}
	return "the directory is writable or can be created", "writing a file"
}
