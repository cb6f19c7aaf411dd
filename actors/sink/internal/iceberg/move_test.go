package iceberg

import (
	"fmt"
	"strings"
	"testing"
)

const unavailable = "__debezium_unavailable_value"

// database sends Debezium's events for a table of an id and a long value. A key's partition is its id.
type database struct {
	*rig
	node *node
	lsn  int
}

func newDatabase(t *testing.T) *database {
	r := newRig(t, "t")
	return &database{rig: r, node: r.start()}
}

// keyChange is an event with one of Debezium's headers, or none.
type keyChange struct {
	event
	header, value string
}

func keyOfID(id int) string { return fmt.Sprintf(`{"id":%d}`, id) }

func (d *database) event(op string, id int, long string) keyChange {
	body := changeEvent(op, d.lsn, fmt.Sprintf(`{"id":%d,"long":%q}`, id, long))
	return keyChange{event: event{"t", keyOfID(id), body, id, int64(d.lsn), 1_700_000_000_000 + int64(d.lsn)}}
}

func (d *database) change(op string, id int, long string) []keyChange {
	d.lsn++
	return []keyChange{d.event(op, id, long)}
}

// move returns the deletion with its tombstone, and the creation.
func (d *database) move(from, to int) (deletion, creation []keyChange) {
	d.lsn++
	gone, made := d.event("d", from, ""), d.event("c", to, unavailable)
	tombstone := gone
	tombstone.body = ""
	gone.header, gone.value = "__debezium.newkey", keyOfID(to)
	made.header, made.value = "__debezium.oldkey", keyOfID(from)
	return []keyChange{gone, tombstone}, []keyChange{made}
}

func (d *database) commit(lists ...[]keyChange) {
	for _, list := range lists {
		for _, e := range list {
			b := batchOf([]event{e.event})
			if e.header != "" {
				b.Views[0].Slab.SetHeader(0, e.header, []byte(e.value))
			}
			d.must(d.node.Deliver(d.node.ctx, b))
		}
	}
	d.node.commit()
}

func (d *database) has(rows ...string) {
	d.t.Helper()
	d.expect("t", "_key long", rows...)
	warning := d.statusOf("t").Warning
	if strings.Contains(warning, "placeholder") != strings.Contains(fmt.Sprint(rows), unavailable) {
		d.t.Fatalf("the rows %q have the warning %q", rows, warning)
	}
}

func TestARowKeepsItsUnchangedValuesWhenItsKeyChanges(t *testing.T) {
	d := newDatabase(t)
	d.commit(d.change("c", 1, "one"), d.change("c", 2, "two"))
	gone, made := d.move(1, 3)
	d.commit(gone, made)
	d.has("2 two", "3 one")

	update := d.change("u", 3, "new")
	gone, made = d.move(3, 4)
	d.commit(made, d.change("u", 4, unavailable), update, gone) // the new key's partition is read first
	d.has("2 two", "4 new")
}

func TestRowsThatSwapTheirKeysKeepTheirOwnValues(t *testing.T) {
	d := newDatabase(t)
	d.commit(d.change("c", 1, "one"), d.change("c", 2, "two"))
	var swap [][]keyChange
	for _, keys := range [][2]int{{1, 9}, {2, 1}, {9, 2}} {
		gone, made := d.move(keys[0], keys[1])
		swap = append(swap, gone, made)
	}
	d.commit(swap...)
	d.has("1 two", "2 one")
	d.commit(swap...) // as after a restart of the connector
	d.has("1 two", "2 one")
}

func TestAKeyChangeThatIsRepeatedWithinACommitKeepsTheValues(t *testing.T) {
	d := newDatabase(t)
	d.commit(d.change("c", 1, "one"))
	update := d.change("u", 1, unavailable)
	gone, made := d.move(1, 2)
	d.commit(update, gone, made, update, gone, made)
	d.has("2 one")
}

// Neither the old key's outdated row nor the new key's former one may pass for the value.
func TestAKeyChangeThatIsSplitBetweenCommitsTakesNoOtherValue(t *testing.T) {
	d := newDatabase(t)
	d.commit(d.change("c", 1, "outdated"), d.change("c", 2, "of another row"))
	deletion, update := d.change("d", 2, ""), d.change("u", 1, "new")
	gone, made := d.move(1, 2)
	d.commit(deletion, made)
	d.commit(update, gone)
	d.has("2 " + unavailable)
}
