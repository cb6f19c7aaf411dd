package upsert

import (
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
	row       spool.Extent
	target    *Target // nil for a deletion
	move      *move   // that it is half of, or whose old row has its unchanged values; may be nil
	redriven  bool
	unchanged bool // its row has placeholders
	dropped   bool // a later change has the same key
}

// Changes are the records of one commit to one table, in the order of their arrival.
type Changes struct {
	log        *spool.Log
	list       []change
	targets    map[Target]*Target
	truncation *rows.Order  // the latest
	filled     *rows.Order  // of the latest change that came with placeholders
	layout     *rows.Layout // the latest, which has the columns of all rows; not nil if a change has a move

	// The following are empty until View.Prepare.
	moves    map[move]*halves
	removals []move       // whose deletion has first come with this commit
	waiting  map[Key]move // the rows whose placeholders wait for the deletion of a move
	// overtaken says that a row has come after a later one, whose placeholders may have needed its values.
	overtaken bool
}

// NewChanges keeps its rows in log.
func NewChanges(log *spool.Log) *Changes {
	return &Changes{log: log, targets: map[Target]*Target{}, moves: map[move]*halves{}, waiting: map[Key]move{}}
}

// Add copies a row.
func (c *Changes) Add(row *rows.Row, redriven bool) {
	if row.Op == rows.Truncate {
		c.truncation = later(c.truncation, new(row.Order))
		return
	}
	next := change{key: KeyOf(row.Key), order: row.Order, redriven: redriven, unchanged: row.Unchanged}
	next.move = moveOf(row, next.key)
	if row.Unchanged {
		c.filled = later(c.filled, new(row.Order))
	}
	if row.Layout != nil {
		c.layout = row.Layout
	}
	if row.Op == rows.Put {
		next.row, next.target = c.log.Append(row.Data), c.targetOf(row.Layout, row.Partition)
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

func later(a, b *rows.Order) *rows.Order {
	if a == nil || b != nil && compare(*b, *a) >= 0 {
		return b
	}
	return a
}

// choose drops all changes but the latest of each key, and that too if the table knows a later one.
// known is asked in the order of the keys, so that it reads each part of the index once.
func (c *Changes) choose(truncation *rows.Order, known func(Key) (_ rows.Order, found bool, _ error)) error {
	var previous *change // the last that was not dropped
	for _, i := range orderOfKeys(len(c.list), func(i int32) Key { return c.list[i].key }) {
		next := &c.list[i]
		switch {
		case precedes(next.order, truncation):
			next.dropped = true
			c.noteMove(next, nil)
		case previous == nil || previous.key != next.key:
			order, found, err := known(next.key)
			if err != nil {
				return err
			}
			next.dropped = found && !replaces(next.order, order, next.redriven)
			c.noteMove(next, nil)
		default:
			next.dropped = !replaces(next.order, previous.order, next.redriven)
			previous.dropped = !next.dropped
			c.noteMove(next, previous)
			if err := c.inherit(previous, next); err != nil {
				return err
			}
		}
		if !next.dropped {
			previous = next
		} else if next.target != nil && !precedes(next.order, truncation) && precedes(next.order, c.filled) {
			c.overtaken = true
		}
	}
	return nil
}

// inherit lets the one of two changes that stays take its unchanged values from the other.
func (c *Changes) inherit(stays, dropped *change) error {
	if stays.dropped {
		stays, dropped = dropped, stays
	}
	if !stays.unchanged || dropped.target == nil || stays.move != nil {
		return nil
	}
	stays.move = dropped.move
	return c.fillFrom(stays, dropped)
}

func (c *Changes) fillFrom(ch, older *change) error {
	old, err := c.log.Read(older.row)
	if err != nil {
		return err
	}
	return c.fill(ch, older.target.Layout, append([]byte(nil), old...))
}

// fill replaces the placeholders in a change's row with the values of an older row.
func (c *Changes) fill(ch *change, oldLayout *rows.Layout, old []byte) error {
	row, err := c.log.Read(ch.row)
	if err != nil {
		return err
	}
	row, ch.unchanged = ch.target.Layout.Fill(nil, row, oldLayout, old)
	ch.row = c.log.Append(row)
	return nil
}
