package upsert

import (
	"slices"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/persistence"
)

// What the operator is told of rows with placeholders.
const (
	lastingPlaceholders = "rows have Debezium's placeholder for an unchanged value, since the table had no earlier row that surely has it; " + placeholderAdvice
	// untrackedPlaceholders is for those whose repair the sink would not notice.
	untrackedPlaceholders = "rows have got Debezium's placeholder for an unchanged value, since the table had no earlier row that surely has it; " + placeholderAdvice
	waitingPlaceholders   = "rows whose key has changed have Debezium's placeholder for an unchanged value until the deletion of the old key is read; if this lasts while the sink has no lag, " + placeholderAdvice
	placeholderAdvice     = "snapshot the source table again, and give it REPLICA IDENTITY FULL"
)

// maxLacking bounds Removed.Lacking, which every metadata file repeats.
const maxLacking = 100

// lackingAfter returns Removed.Lacking as of the end of a commit, and warns if that adds such rows.
func (v *View) lackingAfter(reader persistence.TempMapReader, before []Key, truncated datafile.Deletes, c *Changes) ([]Key, error) {
	var keys []Key
	for _, key := range before {
		e, found, err := v.rows.get(reader, key)
		if err != nil {
			return nil, err
		}
		if f := v.fileOf(e); found && f != nil && !truncated.Has(f.FilePath(), e.position) {
			keys = append(keys, key)
		}
	}
	var added []Key
	for _, ch := range c.list {
		if ch.dropped {
			continue
		}
		if len(keys) > 0 {
			keys = slices.DeleteFunc(keys, func(key Key) bool { return key == ch.key })
		}
		if ch.target != nil && ch.unchanged && ch.move == nil {
			added = append(added, ch.key)
		}
	}
	room := max(maxLacking-len(keys), 0)
	switch {
	case len(added) > room:
		v.report.Warn(untrackedPlaceholders)
	case len(added) > 0:
		v.report.Warn(lastingPlaceholders)
	}
	return append(keys, added[:min(len(added), room)]...), nil
}

// WarnOfPlaceholders warns as long as a table has rows with placeholders. removed is the table's.
func (v *View) WarnOfPlaceholders(removed Removed) {
	waits := removed.Moves.Waiting > 0
	if !waits {
		v.report.WarnWhile(false, waitingPlaceholders)
	}
	v.report.WarnWhile(len(removed.Lacking) > 0, lastingPlaceholders)
	if waits {
		v.report.WarnWhile(true, waitingPlaceholders)
	}
}
