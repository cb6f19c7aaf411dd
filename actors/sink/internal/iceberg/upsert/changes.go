package upsert

import (
	"cmp"
	"math"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/spool"
)

// Target is a data file to be: rows of one layout and partition.
type Target struct {
	Layout    *rows.Layout
	Partition string
}

// change is a record of one commit.
type change struct {
	key       Key
	order     rows.Order
	source    string // see rows.Row
	row       spool.Extent
	target    *Target // nil for a deletion
	move      *move   // that it is half of, or whose old row has its unchanged values; may be nil
	redriven  bool
	unchanged bool // its row has placeholders
	dropped   bool // a later change has the same key
	newKey    bool // nothing earlier is known of its key
}

// Changes are the records of one commit to one table, in the order of their arrival.
type Changes struct {
	log         *spool.Log
	list        []change
	targets     map[Target]*Target
	truncations map[string]rows.Order // the latest of each source table
	lastMove    *rows.Order           // see Removed.LastMove
	layout      *rows.Layout          // the latest, which has the columns of all rows; not nil if a change has a move

	// The following are empty until View.Prepare.
	moves    map[move]*halves
	removals []move       // whose deletion has first come with this commit
	waiting  map[Key]move // the rows whose placeholders wait for the deletion of a move
	// late has the rows, as they came, that may have come after a later change of their key.
	late []change
}

// NewChanges keeps its rows in log.
func NewChanges(log *spool.Log) *Changes {
	return &Changes{log: log, targets: map[Target]*Target{}, truncations: map[string]rows.Order{}, moves: map[move]*halves{}, waiting: map[Key]move{}}
}

// Add copies a row.
func (c *Changes) Add(row *rows.Row, redriven bool) {
	if row.Op == rows.Truncate {
		noteLatest(c.truncations, row.Source, row.Order)
		return
	}
	next := change{key: KeyOf(row.Key), order: row.Order, source: row.Source, redriven: redriven, unchanged: row.Unchanged}
	next.move = moveOf(row, next.key)
	data := row.Data
	if row.Unchanged && row.Creates { // no former row of the key may fill it
		first := rows.Step{Order: row.Order}
		if next.move != nil {
			first, c.lastMove = next.move.step(), highest(c.lastMove, new(row.Order))
		}
		data = row.Layout.Fill(data, row.Layout, data, after(first)).Row
	}
	if row.Layout != nil {
		c.layout = row.Layout
	}
	if row.Op == rows.Put {
		next.row, next.target = c.log.Append(data), c.targetOf(row.Layout, row.Partition)
	}
	c.list = append(c.list, next)
}

func (c *Changes) targetOf(layout *rows.Layout, partition []byte) *Target {
	target := c.targets[Target{layout, string(partition)}]
	if target == nil {
		target = &Target{layout, string(partition)}
		c.targets[*target] = target
	}
	return target
}

// oldestMs is the lowest timestamp of the changes that counts selects, or math.MaxInt64 if none has one.
func (c *Changes) oldestMs(counts func(*change) bool) int64 {
	oldest := int64(math.MaxInt64)
	for i := range c.list {
		ch := &c.list[i]
		if ch.order.TimestampMs > 0 && counts(ch) {
			oldest = min(oldest, ch.order.TimestampMs)
		}
	}
	return oldest
}

func anyChange(*change) bool { return true }

// addsRow reports whether ch, after choose, writes a key that the table knows nothing of.
func addsRow(ch *change) bool { return ch.newKey && !ch.dropped && ch.target != nil }

// highest returns the higher time and the higher position of two places, each of which may be nil.
func highest(a, b *rows.Order) *rows.Order {
	a, b = cmp.Or(a, b), cmp.Or(b, a)
	if a == nil {
		return nil
	}
	return &rows.Order{SourceMs: max(a.SourceMs, b.SourceMs), SourcePosition: max(a.SourcePosition, b.SourcePosition)}
}

// latest is the last change of a key that counts.
type latest struct {
	order          rows.Order
	found, deletes bool
}

// choose drops all changes but the latest of each key, and that too if the table knows a later one.
// inTable is asked in the order of the keys, so that it reads each part of the index once.
func (c *Changes) choose(removed *Removed, inTable func(Key) (latest, error)) error {
	var previous *change // the last of this key that was not dropped
	for _, i := range orderOfKeys(len(c.list), func(i int32) Key { return c.list[i].key }) {
		next := &c.list[i]
		if previous != nil && previous.key != next.key {
			previous = nil
		}
		known, err := latestBefore(next, previous, inTable)
		if err != nil {
			return err
		}
		truncated := removed.truncates(next.source, next.order)
		switch {
		case !truncated && known.found:
			c.weigh(next, known.order)
		case truncated:
			next.dropped = true
			c.noteMove(next, previous, latest{})
			if !known.found || known.deletes || compare(known.order, next.order) > 0 {
				continue
			}
			// It deletes the row that it would replace, which may be of another source table.
			*next = change{key: next.key, order: next.order}
		}
		next.newKey = !known.found || previous != nil && previous.newKey
		c.noteMove(next, previous, known)
		if next.dropped {
			continue
		}
		err = c.inherit(next, previous, known)
		if err != nil {
			return err
		}
		if previous != nil {
			previous.dropped = true
		}
		previous = next
	}
	return nil
}

// latestBefore takes the change of this commit that counts so far, or nil.
func latestBefore(ch, previous *change, inTable func(Key) (latest, error)) (latest, error) {
	if previous == nil {
		return inTable(ch.key)
	}
	return latest{previous.order, true, previous.target == nil}, nil
}

// weigh drops ch if the latest that is known of its key is later.
//
// A change that stays can be late too: a connector that repeats its events takes a key back to
// before a move whose deletion has come.
func (c *Changes) weigh(ch *change, known rows.Order) {
	ch.dropped = !replaces(ch.order, known, ch.redriven)
	mayBeLate := ch.redriven || ch.order.Partition != known.Partition
	if mayBeLate && ch.target != nil && ch.order.SourceMs != 0 { // only Debezium has placeholders
		c.late = append(c.late, *ch)
	}
}

// inherit lets a change take what it lacks from the one that it replaces, which is nil if that is in the table.
func (c *Changes) inherit(ch, replaced *change, known latest) (err error) {
	switch {
	case known.deletes && ch.target == nil && ch.order.SourceMs == 0 && ch.order.Partition == known.order.Partition: // its tombstone
		ch.order.SourceMs, ch.order.SourcePosition = known.order.SourceMs, known.order.SourcePosition
	case !ch.unchanged || ch.move != nil:
	case known.deletes:
		_, _, err = c.fillFrom(ch, ch, after(rows.Step{Order: known.order}))
	case replaced != nil:
		ch.move = replaced.move
		_, _, err = c.fillFrom(ch, replaced, fromEarlierRow(replaced.order))
	}
	return err
}
