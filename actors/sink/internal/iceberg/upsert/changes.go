package upsert

import (
	"cmp"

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
	move      *move   // that it is half of, or that has brought its row to this key; may be nil
	redriven  bool
	unchanged bool // its row has placeholders
	dropped   bool // a later change has the same key
}

// move is an update that changes a key. Debezium sends it as a deletion and a creation,
// which have one place in the database's log.
type move struct {
	from, to                 Key
	sourceMs, sourcePosition int64
}

// moveOf returns the move that a row with this key is half of, or nil.
func moveOf(row *rows.Row, key Key) *move {
	if row.OtherKey == nil {
		return nil
	}
	m := &move{KeyOf(row.OtherKey), key, row.Order.SourceMs, row.Order.SourcePosition}
	if row.Op == rows.Delete {
		m.from, m.to = m.to, m.from
	}
	return m
}

// compare orders m and a change by the database's log.
func (m *move) compare(o rows.Order) int {
	return cmp.Or(cmp.Compare(m.sourceMs, o.SourceMs), cmp.Compare(m.sourcePosition, o.SourcePosition))
}

// Changes are the records of one commit to one table, in the order of their arrival.
type Changes struct {
	log        *spool.Log
	list       []change
	targets    map[Target]*Target
	truncation *rows.Order // the latest
	// moved has, after choose, the last change of the old key for each move whose deletion is here.
	// It is nil if there is none: the old row is then in the table.
	moved map[move]*change
}

// NewChanges keeps its rows in log.
func NewChanges(log *spool.Log) *Changes {
	return &Changes{log: log, targets: map[Target]*Target{}, moved: map[move]*change{}}
}

// Add copies a row.
func (c *Changes) Add(row *rows.Row, redriven bool) {
	if row.Op == rows.Truncate {
		c.truncation = later(c.truncation, new(row.Order))
		return
	}
	next := change{key: KeyOf(row.Key), order: row.Order, redriven: redriven, unchanged: row.Unchanged}
	next.move = moveOf(row, next.key)
	if row.Op == rows.Put {
		next.row, next.target = c.log.Append(row.Data), c.targets[Target{row.Layout, string(row.Partition)}]
		if next.target == nil {
			next.target = &Target{row.Layout, string(row.Partition)}
			c.targets[*next.target] = next.target
		}
	}
	c.list = append(c.list, next)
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
		}
	}
	return nil
}

// noteMove remembers what the deletion of a move removes. The first counts, since a connector that
// restarts repeats its events.
func (c *Changes) noteMove(ch, before *change) {
	if ch.dropped || ch.target != nil || ch.move == nil || before != nil && before.target == nil {
		return
	}
	_, known := c.moved[*ch.move]
	if !known {
		c.moved[*ch.move] = before
	}
}

// followMoves gives ch the values that its row had under earlier keys in this commit. It returns
// the move whose old row in the table has the rest. That is nil if ch has not moved, or if a move's
// deletion is in another commit: the table's row may then not be the old key's last.
func (c *Changes) followMoves(ch *change) (*move, error) {
	m := ch.move
	for hops := len(c.moved); m != nil && hops > 0; hops-- { // moves at one place in the log can form a ring
		before, paired := c.moved[*m]
		if !paired {
			return nil, nil
		}
		if before == nil {
			return m, nil
		}
		err := c.fillFrom(ch, before)
		if err != nil || !ch.unchanged || before.move == nil {
			return m, err
		}
		m = before.move
	}
	return nil, nil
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
