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
	untracked  *rows.Order  // see Removed.Untracked
	layout     *rows.Layout // the latest, which has the columns of all rows; not nil if a change has a move

	// The following are empty until View.Prepare.
	moves    map[move]*halves
	removals []move       // whose deletion has first come with this commit
	waiting  map[Key]move // the rows whose placeholders wait for the deletion of a move
	// late has the rows, as they came, that may have come after a later change of their key.
	late []change
	// outdated says that a row may have an outdated value, which nothing will correct.
	outdated bool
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
	data := row.Data
	if row.Unchanged && !row.Layout.HasOrigins() {
		c.untracked = later(c.untracked, new(row.Order))
	} else if row.Unchanged && next.move != nil { // no former row of the key may fill it
		data = row.Layout.Fill(data, row.Layout, data, throughMove(row.Order, next.move.place())).Row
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
			c.noteMove(next, nil, false)
		case previous == nil || previous.key != next.key:
			order, found, err := known(next.key)
			if err != nil {
				return err
			}
			if found {
				c.weigh(next, order)
			}
			c.noteMove(next, nil, !found || compare(order, next.order) < 0)
		default:
			c.weigh(next, previous.order)
			previous.dropped = !next.dropped
			c.noteMove(next, previous, compare(previous.order, next.order) < 0)
			if err := c.inherit(next, previous); err != nil {
				return err
			}
		}
		if !next.dropped {
			previous = next
		}
	}
	return nil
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

// inherit lets a change take its unchanged values from the one that it replaces.
func (c *Changes) inherit(ch, replaced *change) error {
	if ch.dropped || !ch.unchanged || replaced.target == nil || ch.move != nil {
		return nil
	}
	ch.move = replaced.move
	_, _, err := c.fillFrom(ch, replaced, fromEarlierRow(replaced.order))
	return err
}
