// Package watched is the store as one node uses it. It knows whether the store answers and allows
// each kind of request, and keeps a node that must not write from writing.
package watched

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/tierstore"
)

// A request is stalled after requestLimit, and a second more for each slowestUploadBytes that it sends.
const requestLimit, slowestUploadBytes = 15 * time.Second, 256 << 10

// partitionListingLimit replaces requestLimit for a partition's directory, which may have hundreds of pages.
const partitionListingLimit = 5 * time.Minute

// deleteBatchLimit replaces it for a batch of deletes.
const deleteBatchLimit = time.Minute

// Store makes each request work of the tier's actor. A store that hangs would otherwise
// show only when the client gives up, and a hung mount never.
type Store struct {
	tierstore.Store
	run atomic.Pointer[supervise.Run] // nil before the first
	// ReadOnly holds in the rehearsal of a restore, and on disks that may be a clone. Nothing should try a change then, and this makes sure of it.
	ReadOnly func() bool
	Silence  Silence
}

// ErrReadOnly refuses a change while Store.ReadOnly holds.
var ErrReadOnly = errors.New("the tier is read-only for a rehearsal, and until the node has found its cluster there")

// ReportTo makes the requests from here on work of run.
func (s *Store) ReportTo(run *supervise.Run) { s.run.Store(run) }

func (s *Store) begin(what string, bytes int) (done func(*error)) {
	sending := time.Duration(bytes/slowestUploadBytes) * time.Second
	return s.watch(what, sending, requestLimit+sending)
}

func (s *Store) watch(what string, sending, limit time.Duration) (done func(*error)) {
	answered := s.Silence.begin(sending)
	run := s.run.Load()
	if run == nil {
		return func(err *error) { answered(*err) }
	}
	request := run.Work(what)
	request.Limit = limit
	request.Begin()
	return func(err *error) {
		answered(*err)
		request.Done()
	}
}

func (s *Store) Put(ctx context.Context, name string, data []byte) (err error) {
	if s.ReadOnly() {
		return ErrReadOnly
	}
	defer s.begin("uploading "+name, len(data))(&err)
	if err = s.Store.Put(ctx, name, data); err == nil {
		s.Silence.noteWrite()
	}
	return err
}

func (s *Store) Open(ctx context.Context, name string, offset, length int64) (_ io.ReadCloser, err error) {
	defer s.begin("opening "+name, 0)(&err)
	return s.Store.Open(ctx, name, offset, length)
}

func (s *Store) List(ctx context.Context, dir string) (_ []tierstore.File, err error) {
	limit := requestLimit
	if strings.Count(dir, "/") >= 2 {
		limit = partitionListingLimit
	}
	defer s.watch("listing "+cmp.Or(dir, "the tier"), 0, limit)(&err)
	return s.Store.List(ctx, dir)
}

func (s *Store) Delete(ctx context.Context, name string) (err error) {
	if s.ReadOnly() {
		return ErrReadOnly
	}
	defer s.begin("deleting "+name, 0)(&err)
	return s.Store.Delete(ctx, name)
}

// DeleteBatch implements tierstore.BatchDeleter.
func (s *Store) DeleteBatch(ctx context.Context, names []string) (_ map[string]error, err error) {
	store, ok := s.Store.(tierstore.BatchDeleter)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	if s.ReadOnly() {
		return nil, ErrReadOnly
	}
	defer s.watch("deleting a batch of files", 0, deleteBatchLimit)(&err)
	return store.DeleteBatch(ctx, names)
}
