package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/client/s3"
)

// portableBackend is the Backend where file.Location.Portable is set. A closed file is
// uploaded before its commit, as a multipart upload, and published by completing that.
// Its key is unique, so the uploads to it are its own.
type portableBackend struct{ *backend }

// Stage keeps the file without a name, so that no crash leaves it on the disk.
func (b portableBackend) Stage(ctx context.Context, rec *file.Record) (file.Writer, error) {
	staged, err := b.backend.Stage(ctx, rec)
	if err != nil {
		return nil, err
	}
	w := staged.(*writer)
	f, err := b.staging.create(w.path)
	if err != nil {
		return nil, stagingError(err)
	}
	if err := os.Remove(w.path); err != nil {
		return nil, stagingError(errors.Join(err, f.Close()))
	}
	w.file.Store(f)
	return sealer{w, f}, nil
}

// Recover opens no connection. A file that is not sealed is empty, and gets a Discard.
func (b portableBackend) Recover(rec file.Record) (file.Recovered, error) {
	return file.Recovered{Path: rec.Path, Size: rec.Length}, nil
}

func (b portableBackend) Discard(rec file.Record) error {
	return b.abortUploads(b.uploads.ctx, objectKey(rec))
}

// SyncNames has nothing to do: no file has a name on the disk.
func (b portableBackend) SyncNames() error { return nil }

func (b portableBackend) abortUploads(ctx context.Context, key string) error {
	err := b.client.AbortUploads(ctx, key)
	if errors.Is(err, fs.ErrPermission) {
		b.Log.Debug("cannot remove unfinished multipart uploads", "key", key, "err", err)
		return nil
	}
	return err
}

// complete is one attempt to publish a sealed file. Two nodes may make it at once.
func (b portableBackend) complete(ctx context.Context, u *upload) error {
	key, sealed := objectKey(u.rec), u.rec.Upload
	if sealed == nil {
		return fmt.Errorf("the sink's state has no upload for %s", key)
	}
	parts := make([]s3.Part, len(sealed.ETags))
	for i, etag := range sealed.ETags {
		parts[i] = s3.Part{Number: i + 1, ETag: etag}
	}
	err := b.client.Complete(ctx, s3.Upload{Key: key, ID: sealed.ID}, parts)
	if s3.MustStartOver(err) || errors.Is(err, fs.ErrExist) {
		err = b.settle(ctx, u.rec, err)
	}
	if err != nil {
		return err
	}
	return b.abortUploads(ctx, key) // of lost responses
}

// settle finds out whether an upload that cannot be completed was completed before. If it
// was not, or nothing shows it, the file is lost and its records are written again.
func (b portableBackend) settle(ctx context.Context, rec file.Record, cause error) error {
	key := objectKey(rec)
	// After the abort and a pause, no other node's request can make the object appear.
	if err := b.client.Abort(ctx, s3.Upload{Key: key, ID: rec.Upload.ID}); err != nil && !errors.Is(err, fs.ErrPermission) {
		return err
	}
	if err := retry.Wait(ctx, 0); err != nil {
		return err
	}
	switch found, err := (uploader{client: b.client}).find(ctx, key, rec.ID, rec.Length); {
	case err != nil:
		return err
	case found == ours, found == hidden && errors.Is(cause, fs.ErrExist):
		return nil
	case found == hidden: // HEAD is denied also while the keys are revoked
		if err := probe(ctx, b.client, key); err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: %v", file.ErrLost, cause)
}

// sealer is a file.Sealer.
type sealer struct {
	*writer
	io.ReaderAt
}

// sealTries bounds the attempts of one Seal. Each keeps the parts of the one before; after
// the last, the file's records are read again.
const sealTries = 3

func (w sealer) Seal(rec *file.Record) (err error) {
	b, ctx := w.backend, w.backend.uploads.ctx
	if err := verifySum(io.NewSectionReader(w, 0, rec.Length), rec.Sum); err != nil {
		return stagingError(err)
	}
	u := &upload{rec: *rec, sent: func(int64) {}}
	uploadExists := func(err error) bool { return !errors.Is(err, s3.ErrNoUpload) }
	err = backoff.Retry(ctx, retry.Times(sealTries-1).If(uploadExists), func() error {
		return uploader{client: b.client, log: b.Log}.uploadParts(ctx, u, objectKey(*rec), io.NewSectionReader(w, 0, rec.Length))
	})
	if err != nil {
		return err
	}
	rec.Upload = &file.Upload{ID: u.multipart.ID}
	for _, part := range u.parts {
		rec.Upload.ETags = append(rec.Upload.ETags, part.ETag)
	}
	return nil
}

func (sealer) Deleted() bool { return false }
