package table

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// Options are a sink's settings for its tables.
type Options struct {
	// Lake tells these tables from those that the sink had with other settings.
	Lake string
	// Inherited, if set, overrides what Begin was told.
	Inherited *bool
	// Strict, if set, overrides whether the tables suit Spark and Iceberg, as those of a new lake do.
	Strict *bool
	strict bool // once that is known
	// Plain is for JSON without a schema. It needs ByTopic and Strict.
	Plain bool
	// ByTopic and ByType say that there is a table for each topic, and for each record type.
	ByTopic, ByType bool
	// Path leads to a table's columns within a file, and Reserved are the names beside them.
	Path, Reserved []string

	// ConnectTypes applies the logical types of Kafka Connect and Debezium, and makes all columns nullable.
	ConnectTypes bool
	// Debezium knows fields by their names alone.
	Debezium bool
	// JSONTimes applies JSON Schema's formats date-time and date.
	JSONTimes bool
	// RejectUnknown refuses members and field numbers that have no column.
	RejectUnknown bool
	// IgnoreUnknown drops those, and digits that a column does not hold.
	IgnoreUnknown bool

	// Iceberg, if set, makes this the one table of an Iceberg sink. It needs Strict.
	Iceberg *Iceberg

	// Memory accounts for the plans. OnDrop, if set, is told when no earlier *Columns will come again.
	Memory *membudget.Pool
	OnDrop func()
}

// Record is a value on its way into a table.
type Record struct {
	// Topic is, with Options.Plain, whatever sets its table apart.
	Topic []byte
	// Value has no Data for a row of nulls, which needs ConnectTypes.
	Value datum.Value
	// Versions returns the types of all versions of its subject, oldest first. It may be nil.
	Versions func() ([]*datum.Type, error)
}

// tablePrefix begins the keys of tables in a sink's state.
const tablePrefix = "table/"

const (
	// fieldBytes is about what a field or column takes in a plan, an open table and the layout of its files.
	fieldBytes = 600
	// keptPlans, or keptFields in them, may overdraw Options.Memory, or records of alternating types
	// would each need a new plan.
	keptPlans, keptFields = 16, 7000
)

// Set is the tables of one sink. It is not safe for concurrent use.
//
// stored has every table as its rows so far need it, so open and plans can be dropped at any
// time. No row may be committed before the Save that follows it.
type Set struct {
	options Options
	stored  map[string][]byte
	changes map[string][]byte
	// storedBytes is the size of the tables in stored.
	storedBytes int

	refused map[refusalKey]error
	seconds []string // see SecondColumns; nil until it is asked for

	open   map[string]*table
	plans  map[planKey]*plan
	made   int // plans since DropCache
	fields int // in those
	lease  membudget.Lease

	state   rowState
	encoder datum.Encoder
	// The plan of the row being made, and what onUndeclared has found in it.
	current    *plan
	undeclared []undeclared
}

type planKey struct {
	topic       string
	typ, branch *datum.Type
	plain       bool
}

// NewSet continues the tables in a sink's state.
func NewSet(options Options, state map[string][]byte) (*Set, error) {
	s := &Set{options: options, stored: map[string][]byte{originKey: state[originKey]}, changes: map[string][]byte{}, refused: map[refusalKey]error{}}
	if s.encoder.Keep = datum.UnknownMember | datum.FinerTime | datum.RoundedNumber | datum.Mismatch; options.RejectUnknown {
		s.encoder.Refuse = datum.UnknownMember
	} else if options.IgnoreUnknown {
		s.encoder.Keep = datum.Mismatch
	}
	for key, text := range state {
		if !strings.HasPrefix(key, tablePrefix) {
			continue
		}
		if _, err := decodeTable(text); err != nil {
			return nil, fmt.Errorf("read the sink's state %q: %w", key, err)
		}
		s.stored[key] = text
		s.storedBytes += len(text)
	}
	s.encoder.Loose, s.options.strict = options.Plain, s.Strict()
	s.encoder.OnUnknown = s.onUndeclared
	s.lease = options.Memory.Lease()
	s.DropCache()
	return s, nil
}

// DropCache returns all memory to Options.Memory.
func (s *Set) DropCache() {
	s.open, s.plans, s.made, s.fields = map[string]*table{}, map[planKey]*plan{}, 0, 0
	if s.lease.Resize(0); s.options.OnDrop != nil {
		s.options.OnDrop()
	}
}

func (s *Set) store(key string, value []byte) {
	if !bytes.Equal(s.stored[key], value) {
		s.storedBytes += len(value) - len(s.stored[key])
		s.stored[key], s.changes[key] = value, value
	}
}

// Save hands what has changed to keep, which makes it durable. originKey comes last.
func (s *Set) Save(keep func(key string, value []byte) error) error {
	for _, key := range slices.Sorted(maps.Keys(s.changes)) {
		if err := keep(key, s.changes[key]); err != nil {
			return err
		}
		delete(s.changes, key)
	}
	return nil
}

// Row appends the row of a record to dst, after its table has evolved for it. An error is the
// record's fault, unless it is a *Widening or that of r.Versions.
func (s *Set) Row(dst []byte, r Record) (Row, error) {
	for {
		p, err := s.plan(r)
		if err != nil {
			return Row{}, err
		}
		row, err := s.typedRow(p, dst, r.Value)
		if err != nil {
			return row, err
		}
		changed, err := s.adapt(p)
		if err != nil || !changed {
			return row, err
		}
		if err := s.commit(p.columns.Table, p.table); err != nil {
			return row, err
		}
	}
}

// adapt changes p's table for the last row, if that needs a change and no rewrite.
func (s *Set) adapt(p *plan) (changed bool, _ error) {
	if len(s.state.misfits) == 0 && len(p.rewrites) == 0 {
		changed = s.rememberUndeclared(p.columns.Table)
		if !changed {
			p.rewrites, p.afterFirstRow, p.table.unused = p.afterFirstRow, nil, nil
		}
		return changed, nil
	}
	needs, err := s.needsOf(p, s.state.misfits)
	if err != nil {
		return false, err
	}
	return true, s.widenInPlace(p.columns.Table, needs)
}

// typedRow leaves what does not fit in s.state.misfits.
func (s *Set) typedRow(p *plan, dst []byte, v datum.Value) (row Row, err error) {
	v.Type = p.named
	s.current, s.state.misfits, s.undeclared = p, nil, nil
	err = schema.Reading(len(v.Data), func() (err error) {
		switch {
		case v.Data == nil:
			row = p.nullRow(dst)
		case v.IsJSON:
			row, err = p.jsonRow(&s.encoder, dst, v)
			for _, m := range s.encoder.Misfits {
				found := p.places[m.Type]
				found.json = m.Data
				s.state.misfits = append(s.state.misfits, found)
			}
		default:
			row, err = p.datumRow(&s.state, dst, v)
		}
		return err
	})
	row.Columns, row.Named = p.columns, v
	return row, err
}

// KeepUnmapped gives the table of the last row a column for unmapped values, and returns its new version.
func (s *Set) KeepUnmapped(c *Columns) (*Columns, error) {
	t := s.open[c.Table]
	t.Unmapped = true
	err := s.commit(c.Table, t)
	return t.columns, err
}

// commit stores the changes to an open table, or undoes them.
func (s *Set) commit(name string, t *table) error {
	encode := t.encode
	if s.options.Iceberg != nil {
		encode = t.encodeForIceberg
	}
	text, err := encode(name, s.options.strict)
	if err != nil {
		s.discard(name)
		return err
	}
	s.store(name, text)
	return nil
}

// discard closes a table, and so outdates its plans.
func (s *Set) discard(name string) {
	s.open[name].columns = nil
	delete(s.open, name)
}

func (s *Set) plan(r Record) (*plan, error) {
	if !s.options.ByTopic {
		r.Topic = nil
	}
	branch := r.Value.Branch().Type
	p := s.plans[planKey{string(r.Topic), r.Value.Type, branch, s.options.Plain}]
	if p == nil || p.err == nil && p.columns != p.table.columns {
		if s.made > keptPlans && s.fields > keptFields && s.options.Memory.Room(1) < 0 {
			s.DropCache()
		}
		var err error
		if p, err = s.newPlan(r); err != nil {
			return nil, err
		}
		s.plans[planKey{string(r.Topic), r.Value.Type, branch, s.options.Plain}] = p
	}
	return p, p.err
}

// newPlan fails only if r.Versions does.
func (s *Set) newPlan(r Record) (_ *plan, outage error) {
	if s.options.Plain {
		return s.newPlainPlan(r), nil
	}
	history := sync.OnceValue(func() (all namedTypes) {
		var versions []*datum.Type
		if r.Versions != nil {
			versions, outage = r.Versions()
		}
		for _, version := range versions {
			(&renamer{options: &s.options, known: &all, history: func() namedTypes { return nil }}).rename(version)
		}
		return all
	})
	name := s.tableName(r, history)
	t := s.table(name)
	known, names := slices.Clip(t.Types), renamer{options: &s.options, known: &t.Types, history: history, allTypes: s.readsAllTypes(t)}
	if r.Value.Type = names.rename(r.Value.Type); outage != nil {
		s.discard(name)
		return nil, outage
	}
	unfilled := t.Root.unfilled()
	p := t.planFor(r.Value, known, &evolver{matcher: matcher{options: &s.options}, inherited: s.Inherited() && t.Root == nil})
	s.scheduleRewrites(name, p, unfilled)
	before, leaves := t.columns, t.Root.leaves()
	p.err = s.commit(name, t)
	if p.columns = t.columns; p.columns == before && p.json == nil {
		leaves /= 32 // the plan has only a step for each
	}
	s.account(len(names.copies) + names.fields + leaves)
	return p, nil
}

// scheduleRewrites completes what the rows of a new plan ask for. unfilled is from before it was made.
func (s *Set) scheduleRewrites(table string, p *plan, unfilled []need) {
	if s.options.Iceberg == nil {
		unfilled = p.table.Root.unfilled()
	} else { // which can fill a column only once a row has brought it into the catalog
		p.afterFirstRow = p.table.Root.unfilled()
	}
	isBarred := func(n need) bool { return s.options.frozen() || s.refusal(table, n.column) != nil }
	p.rewrites = slices.DeleteFunc(append(p.rewrites, unfilled...), isBarred)
	p.afterFirstRow = slices.DeleteFunc(p.afterFirstRow, isBarred)
}

// table opens a table, which may be new.
func (s *Set) table(name string) *table {
	if s.open[name] == nil {
		s.open[name], _ = decodeTable(s.stored[name]) // NewSet or encode has checked it
	}
	return s.open[name]
}

// account charges a new plan to Options.Memory.
func (s *Set) account(fields int) {
	s.fields += fields
	s.made++
	s.lease.Resize(int64(s.fields) * fieldBytes)
}

// tableName is the key of r's table in the sink's state.
func (s *Set) tableName(r Record, history func() namedTypes) string {
	nameFor := func(recordType string) string {
		return tablePrefix + s.options.Lake + "/" + strings.ToValidUTF8(fmt.Sprintf("%.249s/%.200s", r.Topic, unqualified(recordType)), "?")
	}
	if !s.options.ByType {
		return nameFor("")
	}
	own := r.Value.Branch().Type
	if name := nameFor(own.Name); s.stored[name] != nil || own.Name == "" || isProtobuf(own) {
		return name
	}
	var renamed string
	for _, former := range slices.Concat(own.Aliases, history().namesOf(own.Name)) {
		if s.stored[nameFor(former)] != nil {
			renamed = cmp.Or(renamed, former)
		}
	}
	return nameFor(cmp.Or(renamed, own.Name))
}
