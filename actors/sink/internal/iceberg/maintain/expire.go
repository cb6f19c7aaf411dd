// Package maintain keeps an Iceberg table fast and small without another engine. A Rewriter merges small and
// much-deleted files. A Cleaner expires snapshots, and later deletes the files that nothing needs.
// Both work in steps between the sink's commits, and lose only time if they are stopped.
// A Widener rewrites files for a wider column, while the commits wait.
package maintain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"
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

const (
	// expirySlack is the share by which a limit is exceeded before snapshots expire, so that one commit expires many.
	expirySlack = 0.2
	maxExpired  = 1000 // by one commit
)

// retention says which snapshots of a branch stay: the newest minCount, and those within both other limits.
type retention struct {
	minCount, maxCount, maxAgeMs int64
}

// retentionOf lets a table's own age limit replace both of the sink's.
func retentionOf(properties map[string]string, maxSnapshots int) (retention, error) {
	const ageProperty = "history.expire.max-snapshot-age-ms"
	r := retention{minCount: 1, maxCount: int64(maxSnapshots), maxAgeMs: period.SnapshotAge.Duration().Milliseconds()}
	if _, hasAge := properties[ageProperty]; hasAge || maxSnapshots <= 0 {
		r.maxCount = math.MaxInt64
	}
	for name, limit := range map[string]*int64{ageProperty: &r.maxAgeMs, "history.expire.min-snapshots-to-keep": &r.minCount} {
		if text, ok := properties[name]; ok {
			n, err := strconv.ParseInt(text, 10, 64)
			if err != nil || n < 0 {
				return r, fmt.Errorf("the table's property %s is %.40q; set it to a whole number", name, text)
			}
			*limit = n
		}
	}
	return r, nil
}

// of returns the retention of a branch or a tag.
func (r retention) of(ref catalog.Ref) retention {
	if ref.Type == "tag" {
		return retention{}
	}
	if ref.MinSnapshotsToKeep != nil {
		r.minCount = int64(*ref.MinSnapshotsToKeep)
	}
	if ref.MaxSnapshotAgeMs != nil {
		r.maxCount, r.maxAgeMs = math.MaxInt64, *ref.MaxSnapshotAgeMs
	}
	return r
}

// keeps decides on a snapshot that has depth newer ones on its branch.
func (r retention) keeps(s *catalog.Snapshot, depth int64, now time.Time, slack float64) bool {
	within := func(value, limit int64) bool { return float64(value) < float64(limit)*(1+slack) }
	return depth < max(r.minCount, 1) || within(depth, r.maxCount) && within(now.UnixMilli()-s.TimestampMs, r.maxAgeMs)
}

// expiring is a snapshot that nothing keeps.
type expiring struct {
	*catalog.Snapshot
	abandoned bool // no branch or tag descends from it
}

// due returns the snapshots to expire now, the oldest first.
func (r retention) due(m *catalog.Metadata, now time.Time) []expiring {
	if len(r.unkept(m, now, expirySlack)) == 0 {
		return nil
	}
	due := r.unkept(m, now, 0)
	slices.SortStableFunc(due, func(a, b expiring) int { return cmp.Compare(a.SequenceNumber, b.SequenceNumber) })
	return due[:min(len(due), maxExpired)]
}

func (r retention) unkept(m *catalog.Metadata, now time.Time, slack float64) (unkept []expiring) {
	byID := make(map[int64]*catalog.Snapshot, len(m.Snapshots))
	for i := range m.Snapshots {
		byID[m.Snapshots[i].ID] = &m.Snapshots[i]
	}
	kept := make(map[int64]bool, len(byID)) // has the ancestors of all references
	for _, ref := range m.Refs {
		s := byID[ref.SnapshotID]
		for depth := int64(0); s != nil && depth < int64(len(byID)); depth++ { // which ends a cycle
			kept[s.ID] = kept[s.ID] || r.of(ref).keeps(s, depth, now, slack)
			if s.ParentID == nil {
				break
			}
			s = byID[*s.ParentID]
		}
	}
	// A snapshot on no branch may be waiting to be published, so only its age counts.
	byAge := retention{maxCount: math.MaxInt64, maxAgeMs: r.maxAgeMs}
	for i := range m.Snapshots {
		s := &m.Snapshots[i]
		if keep, reached := kept[s.ID]; !keep && (reached || !byAge.keeps(s, 1, now, slack)) {
			unkept = append(unkept, expiring{s, !reached})
		}
	}
	return unkept
}
