package iceberg

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
)

// intake makes the rows of one table, and keeps the table's schema ahead of them.
type intake struct {
	name   string
	topic  string // that has the table to itself; "" if it is shared
	format format
	maker  *rows.Maker
	keys   *topicKeys // of the topic of the last record; nil without Debezium's upserts

	// The version that maker continues from; nil if it must start over.
	table  *catalog.Table
	schema *iceberg.Schema // as maker was given it
	// needs is the layout of the last row of this batch, or nil.
	needs *rows.Layout

	misfits table.Misfits
}

func (f format) newMaker(set *settings) *rows.Maker {
	return rows.NewMaker(set.rows, rows.Format{Input: f.Input, Debezium: f.Debezium, HasKey: f.Upsert}, f.Upsert)
}

// makerOf returns a Maker that uses t, gives field ids above lastID, and needs Close.
func makerOf(t *catalog.Table, set *settings, lastID int) (*rows.Maker, error) {
	f, _, err := storedFormat(t, set)
	if err != nil {
		return nil, err
	}
	maker := f.newMaker(set)
	if err := maker.Use(t.Schema(), lastID, t.Spec(t.DefaultSpecID), t.Properties[rows.MappingProperty]); err != nil {
		maker.Close()
		return nil, err
	}
	return maker, nil
}

// follow continues from t, if that has other columns or partitions than the version before.
func (in *intake) follow(t *catalog.Table) error {
	old := in.table
	in.table, in.needs = t, nil
	if old == t || old != nil && old.UUID == t.UUID && old.CurrentSchemaID == t.CurrentSchemaID && old.LastColumnID == t.LastColumnID &&
		old.DefaultSpecID == t.DefaultSpecID && old.Properties[rows.MappingProperty] == t.Properties[rows.MappingProperty] {
		return nil
	}
	in.schema = t.Schema()
	err := in.maker.Use(in.schema, t.LastColumnID, t.Spec(t.DefaultSpecID), t.Properties[rows.MappingProperty])
	if err != nil {
		in.table = nil
	}
	if errors.Is(err, rows.ErrDropped) {
		return fmt.Errorf("%w; %s", err, rereadAdvice)
	}
	return err
}

// evolve commits what the rows of this batch need, and reports whether that has changed the columns.
func (in *intake) evolve(ctx context.Context, to catalog.Catalog) (changed bool, _ error) {
	if in.needs == nil {
		return false, nil
	}
	change := catalog.Change{Properties: map[string]string{}}
	if in.needs.Schema != in.schema {
		change.Schema = in.needs.Schema
	}
	for property, value := range map[string]string{rows.MappingProperty: in.needs.Mapping, formatProperty: in.format.String(), ownerProperty: in.topic} {
		if value != "" && in.table.Properties[property] != value {
			change.Properties[property] = value
		}
	}
	if change.Schema == nil && len(change.Properties) == 0 {
		return false, nil
	}
	if _, err := to.Commit(ctx, in.table, change); err != nil {
		in.table = nil // the field ids that maker has chosen may be taken by now
		return false, inTable(in.name, fmt.Errorf("change the schema: %w", err))
	}
	return true, nil
}

// storedFormat returns the format that a table has, with the input that the settings ask for. t may be nil.
func storedFormat(t *catalog.Table, set *settings) (f format, found bool, _ error) {
	if t == nil || t.Properties[formatProperty] == "" {
		return f, false, nil
	}
	if json.Unmarshal([]byte(t.Properties[formatProperty]), &f) != nil {
		return f, false, fmt.Errorf("its property %s is damaged; remove it", formatProperty)
	}
	if set.mode != auto && f.Upsert != (set.mode == modeUpsert) {
		return f, false, fmt.Errorf("it was not written with mode %s; remove that setting, or choose a new table", set.mode)
	}
	if unwrap := set.rows.Unwrap; unwrap != auto && f.Debezium != (unwrap == "debezium") {
		return f, false, fmt.Errorf("it was not written with unwrap %s; remove that setting, or choose a new table", unwrap)
	}
	if set.rows.Input != auto {
		f.Input = set.rows.Input
	}
	return f, true, nil
}

// chooseFormat decides by the first record of a topic. compacted is only asked if it matters.
func chooseFormat(mode string, first rows.Format, compacted func() (bool, error)) (f format, err error) {
	f = format{Input: first.Input, Debezium: first.Debezium}
	switch {
	case mode != auto:
		f.Upsert = mode == modeUpsert
	case first.Debezium || !first.HasKey:
		f.Upsert = first.HasKey
	default:
		f.Upsert, err = compacted()
	}
	return f, err
}

// checkUpsertable refuses a table of somebody else whose rows no record could replace.
func checkUpsertable(t *catalog.Table) error {
	_, hasKeys := t.Schema().FindFieldByName(rows.KeyColumn)
	if head := t.Head(); head == nil || hasKeys || head.Summary["total-records"] == "0" {
		return nil
	}
	return errors.New("it has rows without the column " + rows.KeyColumn + ", which upserts could not replace; choose an empty table, or set mode to append")
}
