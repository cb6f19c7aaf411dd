// Package maintain keeps an Iceberg table fast and small without another engine. A Rewriter merges small and
// much-deleted files. A Cleaner expires snapshots, and later deletes the files that nothing needs.
// Both work in steps between the sink's commits, and lose only time if they are stopped.
// A Widener rewrites files for a wider column, while the commits wait.
package maintain

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/internal/period"
)

// Cleaner expires the snapshots of one table and deletes its garbage. It is not safe for concurrent use.
//
// An expiry or a sweep only names candidates. A file is deleted if it has been one for period.TableGrace, so that
// running queries finish, and a fresh load then shows that no snapshot needs it. Candidates are kept in memory:
// after a restart, a sweep finds the sink's own again.
type Cleaner struct {
	Catalog      catalog.Catalog
	Namer        datafile.Namer
	MaxSnapshots int          // on each branch, unless the table sets an age; 0 is no limit
	Log          *slog.Logger // may be nil

	garbage
}

// expiry is an attempt to expire snapshots.
type expiry struct {
	ids      []int64
	released candidates
}

// Step does what is due, and returns the newest version of the table that it knows, also with an error.
// It must not be called while the sink has staged files that are not committed.
func (c *Cleaner) Step(ctx context.Context, t *catalog.Table, now time.Time) (*catalog.Table, error) {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.uuid != t.UUID || !collectable(t) {
		c.garbage = garbage{uuid: t.UUID, waiting: candidates{}}
	}
	if !collectable(t) {
		return t, nil
	}
	if c.unknown != nil && !slices.ContainsFunc(c.unknown.ids, func(id int64) bool { return t.Snapshot(id) != nil }) {
		c.expired(c.unknown, now)
	}
	t, err := c.expire(ctx, t, now)
	if err != nil {
		return t, fmt.Errorf("expire snapshots: %w", err)
	}
	if c.unknown != nil {
		return t, nil
	}
	if err := c.sweep(ctx, t, now); err != nil {
		return t, fmt.Errorf("look for orphan files: %w", err)
	}
	t, err = c.condemn(ctx, t, now)
	if err == nil {
		err = c.delete(ctx, t)
	}
	if err != nil {
		return t, fmt.Errorf("delete files that no snapshot needs: %w", err)
	}
	return t, nil
}

// collectable is false for a table that may share its files with others.
func collectable(t *catalog.Table) bool {
	enabled, isSet := t.Properties["gc.enabled"]
	return !isSet || strings.EqualFold(enabled, "true")
}

func (c *Cleaner) expire(ctx context.Context, t *catalog.Table, now time.Time) (*catalog.Table, error) {
	limits, err := retentionOf(t.Properties, c.MaxSnapshots)
	if err != nil {
		return t, err
	}
	due := limits.due(&t.Metadata, now)
	if len(due) == 0 {
		return t, nil
	}
	attempt := &expiry{released: candidates{}}
	var unread error
	for _, s := range due {
		attempt.ids = append(attempt.ids, s.ID)
		if err := snapshot.Released(ctx, t, s.Snapshot, s.abandoned, func(location string) { attempt.released.add(location, now) }); err != nil {
			unread = err
		}
	}
	if err := ctx.Err(); err != nil {
		return t, err
	}
	if unread != nil { // a damaged snapshot must not stay forever
		c.Log.Warn("an expiring snapshot cannot be read, so other engines' files may be left behind", "table", t.Name, "err", unread)
	}
	after, err := c.Catalog.Commit(ctx, t, catalog.Change{Expire: attempt.ids})
	if errors.Is(err, catalog.ErrConflict) { // the next step decides again
		return c.reload(ctx, t)
	}
	if err != nil {
		c.unknown = attempt
		return t, err
	}
	c.expired(attempt, now)
	period.SnapshotAge.FiredIf(now.UnixMilli()-due[0].TimestampMs >= limits.maxAgeMs)
	c.Log.Debug("snapshots expired", "table", t.Name, "count", len(due))
	return after, nil
}

func (c *Cleaner) expired(e *expiry, now time.Time) {
	c.unknown = nil
	for _, file := range e.released {
		c.waiting.add(file.location, now)
	}
}

// reload returns t itself with an error.
func (c *Cleaner) reload(ctx context.Context, t *catalog.Table) (*catalog.Table, error) {
	fresh, err := c.Catalog.Load(ctx, t.Name)
	if err == nil && fresh.UUID != t.UUID {
		err = fmt.Errorf("%w: it was created again", catalog.ErrConflict)
	}
	if err != nil {
		return t, err
	}
	return fresh, nil
}
