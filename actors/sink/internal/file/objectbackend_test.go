package file_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"path"
	"slices"
	"strconv"
	"sync"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
)

// objectBackend shows that a Backend needs no truncate, append or rename.
//
// A file is a multipart upload to its final key. What is too small for a part when
// it must be durable goes into a tail object, named by the file's length at that
// point. So each synced length is the end of a part or of a tail, and Publish
// completes the upload from the parts and the tail that make up the committed length.
type objectBackend struct {
	file.Location
	client objectClient

	mu     sync.Mutex
	staged map[string]*objectWriter // by final key
}

const tailsSuffix = ".tails"

func finalKey(rec file.Record) string   { return path.Join(rec.Dir, rec.Final) }
func tailPrefix(rec file.Record) string { return path.Join(rec.Dir, rec.Path) + "/" }
func tailKey(rec file.Record, length int64) string {
	return tailPrefix(rec) + strconv.FormatInt(length, 10)
}

func (b *objectBackend) Check() error     { return nil }
func (b *objectBackend) SyncNames() error { return nil } // a request is durable when it returns
func (b *objectBackend) Close()           {}

// Stage only reads: nobody would clean up after a crash before the record is committed.
func (b *objectBackend) Stage(_ context.Context, rec *file.Record) (file.Writer, error) {
	rec.Path, rec.ID = rec.Final+tailsSuffix, rand.Text()
	_, exists, err := b.client.get(finalKey(*rec))
	if err != nil {
		return nil, err
	}
	lengths, err := b.lengths(*rec)
	if err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if exists || len(lengths) > 1 || b.staged[finalKey(*rec)] != nil {
		return nil, file.ErrNameTaken
	}
	w := &objectWriter{backend: b, rec: *rec}
	b.staged[finalKey(*rec)] = w
	return w, nil
}

// lengths are those at which an unpublished file can be published: 0 and more.
func (b *objectBackend) lengths(rec file.Record) ([]int64, error) {
	_, sizes, err := b.client.findUpload(finalKey(rec))
	if err != nil {
		return nil, err
	}
	lengths := []int64{0}
	for i, size := range sizes {
		lengths = append(lengths, lengths[i]+size)
	}
	tails, err := b.client.list(tailPrefix(rec))
	for _, key := range tails {
		length, _ := strconv.ParseInt(path.Base(key), 10, 64)
		lengths = append(lengths, length)
	}
	return lengths, err
}

func (b *objectBackend) Publish(rec file.Record) error {
	o, _, err := b.client.get(finalKey(rec))
	if err == nil && o.owner != rec.ID {
		err = b.complete(rec)
	}
	if err != nil {
		return err
	}
	return b.Discard(rec)
}

func (b *objectBackend) complete(rec file.Record) error {
	id, sizes, err := b.client.findUpload(finalKey(rec))
	if err == nil && id == "" {
		id, err = b.client.createUpload(finalKey(rec), rec.ID)
	}
	if err != nil {
		return err
	}
	count, end := 0, int64(0)
	for ; count < len(sizes) && end+sizes[count] <= rec.Length; count++ {
		end += sizes[count]
	}
	if end < rec.Length {
		tail, found, err := b.client.get(tailKey(rec, rec.Length))
		if !found {
			return cmp.Or(err, fmt.Errorf("%s was never synced at %d", rec.Final, rec.Length))
		}
		if err := b.client.uploadPart(id, count, tail.data); err != nil {
			return err
		}
		count++
	}
	return b.client.completeUpload(id, count)
}

// Discard removes everything but the published object.
func (b *objectBackend) Discard(rec file.Record) error {
	b.mu.Lock()
	delete(b.staged, finalKey(rec))
	b.mu.Unlock()
	id, _, err := b.client.findUpload(finalKey(rec))
	if err == nil && id != "" {
		err = b.client.abortUpload(id)
	}
	if err != nil {
		return err
	}
	tails, err := b.client.list(tailPrefix(rec))
	if err != nil {
		return err
	}
	return b.client.deleteObjects(tails)
}

func (b *objectBackend) Recover(rec file.Record) (file.Recovered, error) {
	o, _, err := b.client.get(finalKey(rec))
	if err != nil {
		return file.Recovered{}, err
	}
	if o.owner == rec.ID {
		return file.Recovered{Path: rec.Final, Size: int64(len(o.data))}, b.Discard(rec)
	}
	lengths, err := b.lengths(rec)
	if err != nil || !slices.Contains(lengths, rec.Length) {
		return file.Recovered{}, err
	}
	if !b.Replays {
		return file.Recovered{Path: rec.Path, Size: slices.Max(lengths)}, nil
	}
	return file.Recovered{Path: rec.Path, Size: rec.Length, Dropped: slices.Max(lengths) - rec.Length}, nil
}

// objectWriter holds what is not synced in memory, so a crash loses it.
type objectWriter struct {
	backend *objectBackend
	rec     file.Record

	mu       sync.Mutex
	data     []byte
	upload   string
	parts    int
	uploaded int64 // bytes in parts
}

func (w *objectWriter) Write(_ context.Context, p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.data = append(w.data, p...)
	if w.backend.Replays {
		return len(p), nil
	}
	return len(p), w.store(int64(len(w.data)))
}

func (w *objectWriter) Undo(length int64) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.data = w.data[:length]
	return nil
}

func (w *objectWriter) Sync(length int64) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.store(length); err != nil {
		return fmt.Errorf("%w: %w", api.ErrUnavailable, err)
	}
	return nil
}

func (w *objectWriter) store(length int64) (err error) {
	client := w.backend.client
	if length <= w.uploaded {
		return nil
	}
	rest := w.data[w.uploaded:length]
	if len(rest) < partMin {
		return client.put(tailKey(w.rec, length), rest)
	}
	if w.upload == "" {
		if w.upload, err = client.createUpload(finalKey(w.rec), w.rec.ID); err != nil {
			return err
		}
	}
	if err = client.uploadPart(w.upload, w.parts, rest); err == nil {
		w.parts, w.uploaded = w.parts+1, length
	}
	return err
}

func (w *objectWriter) Deleted() bool { return false }
func (w *objectWriter) Close() error  { return nil }
