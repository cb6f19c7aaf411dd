package upsert

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/internal/text/plural"
)

// A truncation removes the earlier rows of its source table, which rows.SourceTableColumn names.
// A row is unnamed if that is null: its source table is unknown, or the table lacks the column.

// unnamed is the source table of such rows.
const unnamed = ""

// rememberedTruncations is of how many source tables a table remembers the latest, besides those of its last commit.
const rememberedTruncations = 1000

// SourceCount says from how many source tables the rows of a table are.
type SourceCount uint8

// The counts.
const (
	SeveralSources SourceCount = iota
	ProbablyOneSource
	OneSource
)

// Sources decides whether a truncation of one source table removes the unnamed rows.
type Sources interface {
	Count(ctx context.Context, t *catalog.Table, source string) (SourceCount, error)
}

// DefaultTopics returns what Debezium calls the topic of a source table unless it is routed. PostgreSQL's lacks the database.
func DefaultTopics(source string) []string {
	if parts := strings.Split(source, "."); len(parts) == 4 {
		return []string{source, strings.Join(slices.Delete(parts, 1, 2), ".")}
	}
	return []string{source}
}

// truncates reports whether a truncation removes the row of a change.
func (r *Removed) truncates(source string, change rows.Order) bool {
	latest, ok := r.Truncations[source]
	return ok && precedes(change, &latest) || precedes(change, r.Truncation)
}

// addTruncations makes room for those of a commit, and adds them.
func (r *Removed) addTruncations(added map[string]rows.Order) {
	all := map[string]rows.Order{}
	latestFirst := slices.SortedFunc(maps.Keys(r.Truncations), func(a, b string) int { return compare(r.Truncations[b], r.Truncations[a]) })
	for i, source := range latestFirst {
		if _, again := added[source]; again || i < rememberedTruncations {
			all[source] = r.Truncations[source]
		} else {
			r.ForgottenMs = max(r.ForgottenMs, r.Truncations[source].TimestampMs)
		}
	}
	for source, order := range added {
		noteLatest(all, source, order)
	}
	r.Truncations = all
}

func noteLatest(bySource map[string]rows.Order, source string, order rows.Order) {
	if known, ok := bySource[source]; !ok || compare(order, known) >= 0 {
		bySource[source] = order
	}
}

// sourceTables is what the live rows of a table say about their source tables.
type sourceTables struct {
	// truncated are the rows that the table's truncations remove.
	truncated datafile.Deletes
	count     int64
	spans     map[string]*span
	// identified says that the key of an unnamed row has named a source table that is truncated.
	identified bool
}

// span is the first and the last change of a source table.
type span struct{ first, last rows.Order }

func (s *sourceTables) note(source string, change rows.Order) {
	switch known := s.spans[source]; {
	case known == nil:
		s.spans[source] = &span{change, change}
	case compare(change, known.first) < 0:
		known.first = change
	case compare(change, known.last) > 0:
		known.last = change
	}
}

// scanSourceTables reads the record columns of the whole table. Truncations are too rare for a place in the index.
func (v *View) scanSourceTables(ctx context.Context, t *catalog.Table, removed *Removed) (*sourceTables, error) {
	s := &sourceTables{truncated: datafile.Deletes{}, spans: map[string]*span{}}
	byIdentifier := map[string]string{}
	for source := range removed.Truncations {
		for _, topic := range DefaultTopics(source) {
			byIdentifier[`,"`+topic+`"]`] = source
		}
	}
	var source string
	return s, v.scanSources(ctx, t, func(f *file, position int64, key, name []byte, order rows.Order) {
		if string(name) != source {
			source = string(name)
		}
		if source == unnamed { // Debezium's router ends a key with the topic that the row would have had
			source = byIdentifier[string(key[max(bytes.LastIndex(key, []byte(`,"`)), 0):])]
			s.identified = s.identified || source != unnamed
		}
		s.note(source, order)
		if removed.truncates(source, order) {
			s.truncated.Add(f.FilePath(), position)
			s.count++
		}
	})
}

// truncate adds the truncations of a commit to removed, and returns the rows of t that go.
func (v *View) truncate(ctx context.Context, t *catalog.Table, removed *Removed, c *Changes, sources Sources) (datafile.Deletes, error) {
	if len(c.truncations) == 0 {
		return nil, nil
	}
	earlier := removed.Truncations
	removed.addTruncations(c.truncations)
	s, err := v.scanSourceTables(ctx, t, removed)
	if err != nil {
		return nil, err
	}
	hasUnnamed := s.spans[unnamed] != nil && !s.identified
	for _, ch := range c.list {
		if ch.source != unnamed {
			s.note(ch.source, ch.order)
		}
	}
	for _, source := range slices.Sorted(maps.Keys(c.truncations)) {
		order := c.truncations[source]
		s.note(source, order)
		if _, again := earlier[source]; !again {
			v.warnOfRename(source, s, c)
		}
	}
	if !hasUnnamed {
		return s.truncated, nil
	}
	removes, err := v.truncateUnnamed(ctx, t, removed, s, c, sources)
	if err == nil && removes {
		s, err = v.scanSourceTables(ctx, t, removed)
	}
	return s.truncated, err
}

// warnOfRename names the source tables whose changes all precede those of one that is truncated.
// No event tells whether that is such a table under a new name.
func (v *View) warnOfRename(source string, s *sourceTables, c *Changes) {
	var before []string
	for other, span := range s.spans {
		_, truncated := c.truncations[other]
		if other != unnamed && !truncated && compare(span.last, s.spans[source].first) < 0 {
			before = append(before, other)
		}
	}
	if len(before) > 0 {
		slices.Sort(before)
		v.report.Warn(fmt.Sprintf("the TRUNCATE of %q has left the older rows of %s; if that is its earlier name or its parent, delete the rows with that %s",
			source, plural.Some(before, 3), rows.SourceTableColumn))
	}
}

// truncateUnnamed lets a truncation remove the unnamed rows too, unless anything shows another source table.
func (v *View) truncateUnnamed(ctx context.Context, t *catalog.Table, removed *Removed, s *sourceTables, c *Changes, sources Sources) (removes bool, err error) {
	if _, done := c.truncations[unnamed]; done {
		return false, nil
	}
	source, count := slices.Min(slices.Collect(maps.Keys(c.truncations))), SeveralSources
	if !hasOther(s.spans, source) && !hasOther(removed.Truncations, source) {
		count, err = sources.Count(ctx, t, source)
	}
	switch {
	case err != nil:
		return false, err
	case count == SeveralSources:
		v.report.Warn(fmt.Sprintf("the TRUNCATE of %s has left the rows without %s, which may be of other source tables, so some may be stale; "+
			"snapshot the source tables again, and then delete the rows where that column is null", source, rows.SourceTableColumn))
		return false, nil
	case count == ProbablyOneSource:
		v.report.Warn(fmt.Sprintf("the TRUNCATE of %s has removed the rows without %s too; if other source tables are routed to this topic, snapshot those again",
			source, rows.SourceTableColumn))
	}
	noteLatest(removed.Truncations, unnamed, c.truncations[source])
	return true, nil
}

func hasOther[V any](bySource map[string]V, source string) bool {
	for other := range bySource {
		if other != source && other != unnamed {
			return true
		}
	}
	return false
}
