package table

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/text/plural"
)

// Misfit is the error for a record with a value that its column cannot hold, and cannot be widened for.
// The record is a dead letter.
type Misfit struct {
	Field  string // its path
	Reason string // with the remedy, and without the value
}

func (m *Misfit) Error() string { return "field " + m.Field + ": " + m.Reason }

// The shapes of values, as a Misfit names them.
const (
	scalarShape = "a single value"
	objectShape = "an object"
	mapShape    = "a map"
	listShape   = "a list"
)

func shapeOfJSON(value []byte) string {
	switch {
	case len(value) > 0 && value[0] == '{':
		return objectShape
	case len(value) > 0 && value[0] == '[':
		return listShape
	}
	return scalarShape
}

func shapeOfType(t *datum.Type) string {
	if t.IsScalar() {
		return scalarShape
	}
	return shapeOfKind(t.Kind)
}

func shapeOfKind(k datum.Kind) string {
	switch k {
	case datum.Record:
		return objectShape
	case datum.Map:
		return mapShape
	case datum.Array:
		return listShape
	}
	return scalarShape
}

// otherShape is the reason of a Misfit whose value has a shape that c lacks.
func (c *column) otherShape(shape, remedy string) string {
	own := shapeOfKind(c.Kind)
	if shape == own {
		return "its items have another shape than those of its column: " + remedy
	}
	return fmt.Sprintf("it is %s, and its column holds %s: %s", shape, own, remedy)
}

// notOurs is the reason of a Misfit in a Given column.
func (c *column) notOurs() string {
	return fmt.Sprintf("its column of type %s cannot hold the value, and sluice changes no column that it has not made: change the column's type, or correct the record", nameOfType(c.typ()))
}

const (
	// misfitReportTime is how long health names a field after its last Misfit.
	misfitReportTime = time.Hour
	// Of maxMisfitFields that are counted, health names those with the most dead letters.
	maxMisfitFields   = 100
	namedMisfitFields = 10
)

// Misfits remembers the fields that have had a Misfit lately. The zero value is ready, and is safe for concurrent use.
type Misfits struct {
	mu     sync.Mutex
	recent []recentMisfit // the latest last
}

type recentMisfit struct {
	Misfit
	count int
	last  time.Time
}

func byCount(a, b recentMisfit) int { return a.count - b.count }

// Note ignores an error that is no *Misfit.
func (all *Misfits) Note(err error, now time.Time) {
	m, ok := errors.AsType[*Misfit](err)
	if !ok {
		return
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	all.expire(now)
	noted := recentMisfit{*m, 1, now}
	if at := slices.IndexFunc(all.recent, func(r recentMisfit) bool { return r.Field == m.Field }); at >= 0 {
		noted.count += all.recent[at].count
		all.recent = slices.Delete(all.recent, at, at+1)
	}
	if len(all.recent) == maxMisfitFields {
		rarest := slices.Index(all.recent, slices.MinFunc(all.recent, byCount))
		all.recent = slices.Delete(all.recent, rarest, rarest+1)
	}
	all.recent = append(all.recent, noted)
}

// Warnings names the worst such fields with their remedies, in the order of the fields, and then counts the others.
func (all *Misfits) Warnings(now time.Time) (warnings []string) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.expire(now)
	ranked := slices.SortedStableFunc(slices.Values(all.recent), byCount)
	others := max(0, len(ranked)-namedMisfitFields)
	for _, r := range ranked[others:] {
		warnings = append(warnings, fmt.Sprintf("field %.300s has made %s: %s", r.Field, plural.Count(r.count, "dead letter"), r.Reason))
	}
	slices.Sort(warnings)
	if others > 0 {
		warnings = append(warnings, fmt.Sprintf("sluice dlq list has the letters of at least %s", plural.Count(others, "further field")))
	}
	return warnings
}

func (all *Misfits) expire(now time.Time) {
	all.recent = slices.DeleteFunc(all.recent, func(r recentMisfit) bool { return now.Sub(r.last) > misfitReportTime })
}
