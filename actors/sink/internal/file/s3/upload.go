package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/client/s3"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	partsAtOnce = 4 // of one file; they are streamed from disk, not held in memory
	// abortWait bounds the abort of an upload when the sink is stopping.
	abortWait = 2 * time.Second
)

// upload is the progress of one file, kept between attempts.
type upload struct {
	rec      file.Record
	repeated bool          // an earlier attempt or run may have reached the store
	sent     func(n int64) // reports the size of each uploaded part

	seen   bool // this run has read the staging file
	absent bool // the staging file is gone, and no object shows that it was uploaded

	multipart s3.Upload // zero until one is created
	parts     []s3.Part // one with Number 0 is not uploaded yet
}

// uploader moves staging files into the store.
type uploader struct {
	client      *s3.Client
	staging     *staging
	log         *slog.Logger
	lost        *api.Losses
	conditional *conditionalWrites
}

// publish is one attempt to turn a staging file into exactly one object. It can be
// repeated after a failure or crash at any point.
func (w uploader) publish(ctx context.Context, u *upload) error {
	defer func() { u.repeated = true }()
	body := io.NewSectionReader(nil, 0, 0)
	switch content, f, err := w.staging.open(u.rec.ID); {
	case err == nil:
		defer func() { _ = f.Close() }() // read only
		body = io.NewSectionReader(content, 0, min(content.Size(), u.rec.Length))
		u.seen = true
	case !errors.Is(err, fs.ErrNotExist):
		return err
	case u.rec.Length > 0 && (u.seen || !u.repeated): // no earlier run has removed it, so do not wait for the store's answer
		w.lost.Note(u.rec.ID, u.rec.Events)
	}
	keys, err := w.store(ctx, u, body)
	if err == nil {
		err = w.abortLeftovers(ctx, u, keys...)
	}
	if err == nil {
		if body.Size() == 0 && !u.absent { // a response was lost
			w.lost.Retract(u.rec.ID)
		}
		if original, _ := originalOf(u.rec.ID, 0); original != u.rec.ID {
			if err := w.staging.remove(original); err != nil {
				return err
			}
		}
		return w.staging.remove(u.rec.ID)
	}
	if ctx.Err() != nil && u.multipart.ID != "" {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortWait)
		defer cancel()
		_ = w.client.Abort(ctx, u.multipart) // otherwise the next run does
	}
	return err
}

// store makes sure that the object exists, and returns the keys that uploads of it may
// have been begun for.
func (w uploader) store(ctx context.Context, u *upload, body *io.SectionReader) ([]string, error) {
	first, unique := objectKey(u.rec), uniqueKey(u.rec)
	keys := []string{first, alternativeKey(u.rec), unique}
	if u.repeated { // whatever took the first key may be gone by now, and permissions change
		for _, key := range keys[1:] {
			if found, err := w.find(ctx, key, u.rec.ID, body.Size()); err != nil || found == ours {
				return keys, err
			}
		}
	}
	for i, key := range keys {
		found, err := w.find(ctx, key, u.rec.ID, body.Size())
		safe := key == unique
		if err == nil && found == free && !safe {
			safe, err = w.conditional.protect(ctx, body.Size())
		}
		switch {
		case err != nil, found == ours, found == taken:
		case !safe:
			continue // a write could replace another's object, or repeat ours
		default:
			found, err = w.create(ctx, u, key, body, found == hidden)
		}
		switch {
		case err != nil:
			return nil, err
		case found == taken:
			w.log.Info("object name is taken; using another", "key", key)
		case found == hidden && key != unique: // HEAD was allowed a moment ago
		case u.repeated:
			return keys, nil
		default:
			return keys[:i+1], nil
		}
	}
	return nil, fmt.Errorf("s3://%s/%s and its alternatives are taken; move %s away", w.client.Bucket, first, unique)
}

// occupancy is what a key holds.
type occupancy int

const (
	free occupancy = iota
	ours
	taken
	hidden // the keys may not ask
)

// find does not count a shorter object as ours: a node restored from a backup may have
// published an earlier state of the same file.
func (w uploader) find(ctx context.Context, key, id string, size int64) (occupancy, error) {
	object, err := w.client.Stat(ctx, key)
	owner, stored := originalOf(object.Owner, object.Size)
	id, size = originalOf(id, size)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return free, nil
	case errors.Is(err, fs.ErrPermission):
		return hidden, nil
	case err != nil:
		return free, err
	case owner == id && stored >= size:
		return ours, nil
	}
	return taken, nil
}

// create writes the object under a key that was free a moment ago, or, if blind, is unique.
func (w uploader) create(ctx context.Context, u *upload, key string, body *io.SectionReader, blind bool) (_ occupancy, err error) {
	if err := verifySum(body, u.rec.Sum); err != nil {
		return free, fmt.Errorf("read %s: %w; check the disk, and move the file away to go on without its events", w.staging.path(u.rec.ID), err)
	}
	u.absent = body.Size() == 0
	if body.Size() < u.rec.Length && (!u.absent || !blind || u.seen) {
		w.lost.Note(u.rec.ID, u.rec.Events)
	}
	switch size := body.Size(); {
	case size == 0 && blind: // it is removed after its upload, for which only HEAD would be proof
		w.log.Warn("staging file is gone, and the keys may not check that it was uploaded", "key", key)
		return ours, nil
	case size == 0: // the staging file is gone
	case size <= w.client.PartSize:
		err = w.client.Put(ctx, key, u.rec.ID, body)
	default:
		if err = w.uploadParts(ctx, u, key, body); err == nil {
			err = w.client.Complete(ctx, u.multipart, u.parts)
		}
		if s3.MustStartOver(err) || errors.Is(err, fs.ErrExist) {
			_ = w.client.Abort(ctx, u.multipart) // abortLeftovers tries again, if it may list
			u.multipart = s3.Upload{}
		}
	}
	if errors.Is(err, fs.ErrExist) || errors.Is(err, s3.ErrNoUpload) { // perhaps a response was lost
		if found, findErr := w.find(ctx, key, u.rec.ID, body.Size()); findErr == nil && found != free && (found != hidden || errors.Is(err, fs.ErrExist)) {
			return found, nil
		}
	}
	if err == nil && body.Size() < u.rec.Length {
		w.log.Error("staging file is missing or too short, and the bucket has no whole object of it; unless that was removed after its upload, committed events are lost",
			"key", key, "staging", w.staging.path(u.rec.ID), "size", body.Size(), "committed", u.rec.Length)
	}
	return ours, err
}

// uploadParts sends the parts that u lacks. It does not complete the upload.
func (w uploader) uploadParts(ctx context.Context, u *upload, key string, body *io.SectionReader) error {
	partSize := w.client.PartSizeFor(body.Size())
	if u.multipart.Key != key {
		if u.repeated { // old parts count against a quota
			if err := w.abortLeftovers(ctx, u, key); err != nil {
				return err
			}
		}
		multipart, err := w.client.CreateUpload(ctx, key, u.rec.ID)
		if err != nil {
			return err
		}
		u.multipart, u.parts = multipart, make([]s3.Part, (body.Size()+partSize-1)/partSize)
	}
	var crashed atomic.Pointer[error]
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(partsAtOnce)
	for i := range u.parts {
		if u.parts[i].Number != 0 {
			continue
		}
		offset := int64(i) * partSize
		group.Go(func() (err error) {
			defer task.Recover(func(failure error) { err = failure; crashed.Store(&failure) })
			if ctx.Err() != nil {
				return ctx.Err()
			}
			u.parts[i], err = w.client.UploadPart(ctx, u.multipart, i+1, io.NewSectionReader(body, offset, min(partSize, body.Size()-offset)))
			u.sent(u.parts[i].Size)
			return err
		})
	}
	err := group.Wait()
	if failure := crashed.Load(); failure != nil {
		panic(*failure) // restarts the sink
	}
	return err
}

// abortLeftovers removes unfinished uploads of a file. They are found by key, since a
// crash or a lost response leaves uploads whose IDs nobody knows.
func (w uploader) abortLeftovers(ctx context.Context, u *upload, keys ...string) error {
	if u.rec.Length <= s3.MinPartSize { // no part size makes it a multipart upload
		return nil
	}
	for _, key := range keys {
		if err := w.client.AbortUploads(ctx, key); errors.Is(err, fs.ErrPermission) {
			w.log.Debug("cannot check for unfinished multipart uploads", "err", err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// conditionalProbe is the name of an empty object that exists for a moment. All sinks use the same,
// so that crashes leave at most one. If they disturb each other, names get a random part.
const conditionalProbe = ".sluice-probe"

// conditionalWrites finds out whether a store refuses to replace an object. Some ignore
// If-None-Match, or do so for multipart uploads, and only a write to a key that is taken shows that.
type conditionalWrites struct {
	client *s3.Client
	key    string // of the probe
	log    *slog.Logger

	mu    sync.Mutex    // held during a probe
	known map[bool]bool // by whether the write is a multipart upload
}

// protect reports whether writing an object of that size cannot replace another.
func (c *conditionalWrites) protect(ctx context.Context, size int64) (bool, error) {
	if !c.client.ConditionalWrites() || c.client.ConditionalTrusted {
		return c.client.ConditionalWrites(), nil
	}
	multipart := size > c.client.PartSize
	c.mu.Lock()
	defer c.mu.Unlock()
	if works, known := c.known[multipart]; known {
		return works, nil
	}
	err := c.overwriteProbe(ctx, multipart)
	switch refusal, answered := errors.AsType[*s3.Error](err); {
	case errors.Is(err, fs.ErrExist):
		c.known[multipart] = true
	case err == nil:
		c.log.Info("the S3 store does not enforce If-None-Match, so object names get a random part")
		c.known[multipart] = false
	case answered && (refusal.Status/100 == 4 || refusal.Status == http.StatusNotImplemented):
		c.log.Debug("the S3 store refuses the probe, so an object's name gets a random part", "err", err)
	default:
		return false, err
	}
	return c.known[multipart], nil
}

// overwriteProbe fails with fs.ErrExist if the store keeps the first of two writes.
func (c *conditionalWrites) overwriteProbe(ctx context.Context, multipart bool) error {
	empty := io.NewSectionReader(strings.NewReader(""), 0, 0)
	if err := c.client.Put(ctx, c.key, "", empty); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	defer func() { _ = c.client.Delete(ctx, c.key) }() // it may be denied
	if !multipart {
		return c.client.Put(ctx, c.key, "", empty)
	}
	u, err := c.client.CreateUpload(ctx, c.key, "")
	if err != nil {
		return err
	}
	defer func() { _ = c.client.Abort(ctx, u) }() // likewise
	part, err := c.client.UploadPart(ctx, u, 1, io.NewSectionReader(strings.NewReader("\n"), 0, 1))
	if err != nil {
		return err
	}
	return c.client.Complete(ctx, u, []s3.Part{part})
}
