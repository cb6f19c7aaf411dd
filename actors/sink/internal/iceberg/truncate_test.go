package iceberg

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
)

// shards sends Debezium's events of several source tables. Each has a later place than the one before.
type shards struct {
	*rig
	node *node
	lsn  int
}

func newShards(t *testing.T, topics ...string) *shards {
	r := newRig(t, topics...)
	return &shards{rig: r, node: r.start()}
}

// body returns an event of "NAME.DB.SCHEMA.TABLE". Without a source it gives a row as earlier releases wrote them.
func (s *shards) body(op, source, row string) string {
	s.lsn += 10
	names := ""
	if p := strings.Split(source, "."); source != "" {
		names = fmt.Sprintf(`"name":%q,"db":%q,"schema":%q,"table":%q,`, p[0], p[1], p[2], p[3])
	}
	return strings.Replace(changeEvent(op, s.lsn, row), `"ts_ms"`, names+`"ts_ms"`, 1)
}

func (s *shards) send(op, source, key, v string) {
	s.produce(key, s.body(op, source, fmt.Sprintf(`{"v":%q}`, v)))
}

func (s *shards) truncate(source string) { s.produce("", s.body("t", source, "null")) }

// has commits, and wants these values of v, and a warning with this text or none.
func (s *shards) has(warning string, values ...string) {
	s.t.Helper()
	s.node.commit()
	name, _ := s.set.tableNames(s.topics[0])
	s.expect(name, "v", values...)
	if got := s.statusOf(name).Warning; !strings.Contains(got, warning) || warning == "" && got != "" {
		s.t.Fatalf("the warning is %q, want %q", got, warning)
	}
}

const shardA, shardB = "shop.db.public.orders_a", "shop.db.public.orders_b"

func TestATruncationRemovesOnlyTheRowsOfItsSourceTable(t *testing.T) {
	for _, other := range []string{shardB, "shop.db.eu.orders_a", "shop.db2.public.orders_a", "shop2.db.public.orders_a"} {
		s := newShards(t, "t")
		s.send("c", shardA, keyOfID(1), "a1")
		s.send("c", other, keyOfID(2), "b2")
		s.has("", "a1", "b2")
		s.send("c", shardA, keyOfID(3), "a3")
		s.send("c", other, keyOfID(4), "b4")
		s.truncate(shardA)
		s.send("c", shardA, keyOfID(5), "a5")
		s.has("", "b2", "b4", "a5")
	}
}

func TestATruncationKeepsTheRowsOfATopicThatSharesItsTable(t *testing.T) {
	r := newRig(t, "a", "b")
	r.set.table = "all"
	s := &shards{rig: r, node: r.start()}
	s.send("c", shardA, keyOfID(1), "a")
	s.produceTo("b", 0, `{"code":2}`, s.body("c", shardB, `{"v":"b"}`))
	s.has("", "a", "b")
	s.truncate(shardA)
	s.has("", "b")
}

// A table of an earlier release may have a field of that name, so that the record column gets another.
func TestATruncationIgnoresAFieldWithTheNameOfItsColumn(t *testing.T) {
	s := newShards(t, "t")
	s.send("c", shardA, keyOfID(1), shardB)
	s.send("c", shardB, keyOfID(2), shardA)
	s.has("", shardA, shardB)
	s.node.Abandon()
	table := s.load("t")
	fields := table.Schema().Fields()
	for i, f := range fields {
		switch f.Name {
		case "v":
			fields[i].Name = rows.SourceTableColumn
		case rows.SourceTableColumn:
			fields[i].Name += "_2"
		}
	}
	renamed := iceberg.NewSchemaWithIdentifiers(0, table.Schema().IdentifierFieldIDs, fields...)
	_, err := s.catalog.Commit(t.Context(), table, catalog.Change{Schema: renamed})
	s.must(err)

	s.node = s.start()
	s.truncate(shardA)
	s.node.commit()
	s.expect("t", rows.SourceTableColumn+"_2", shardB)
}

func TestATruncationGoesByWhereARowHasMoved(t *testing.T) {
	s := newShards(t, "t")
	s.send("c", shardA, keyOfID(1), "leaves")
	s.send("c", shardB, keyOfID(2), "enters")
	s.has("", "leaves", "enters")
	s.send("d", shardA, keyOfID(1), "")
	s.send("c", shardB, keyOfID(1), "has left")
	s.send("u", shardA, keyOfID(2), "has entered")
	s.truncate(shardA)
	s.has("", "has left")
}

func TestATruncationStopsOnlyTheLateChangesOfItsSourceTable(t *testing.T) {
	s := newShards(t, "t")
	lateA, lateB := s.body("c", shardA, `{"v":"late a"}`), s.body("c", shardB, `{"v":"late b"}`)
	s.send("c", shardA, keyOfID(1), "a")
	s.truncate(shardA)
	s.has("")
	s.node.Abandon()
	s.node = s.start()
	s.produceTo("t", 1, keyOfID(2), lateA)
	s.produceTo("t", 1, keyOfID(3), lateB)
	s.has("", "late b")
}

func TestATruncationWarnsOfRowsThatMayHaveItsEarlierName(t *testing.T) {
	s := newShards(t, "t")
	s.send("c", shardA, keyOfID(1), "old name")
	s.send("c", shardA, keyOfID(2), "old name")
	s.has("", "old name", "old name")
	s.send("u", shardB, keyOfID(2), "new name")
	s.truncate(shardB)
	s.has("left the older rows of "+shardA, "old name")
}

func TestATruncationOfRowsThatNameNoSourceTable(t *testing.T) {
	identified := func(id int, table string) string {
		return fmt.Sprintf(`{"id":%d,"__dbz__physicalTableIdentifier":"shop.public.%s"}`, id, table)
	}
	for name, c := range map[string]struct {
		topic, keyA, keyB string
		later             string // the source table of a later record
		warning           string
		stay              []string
	}{
		"its own topic":       {"shop.public.orders_a", keyOfID(1), keyOfID(2), "", "", nil},
		"a renamed topic":     {"t", keyOfID(1), keyOfID(2), "", "has removed the rows without", nil},
		"its parent's topic":  {"orders", keyOfID(1), keyOfID(2), "", "has left the rows without", []string{"a", "b"}},
		"another table shows": {"t", keyOfID(1), keyOfID(2), shardB, "has left the rows without", []string{"a", "b"}},
		"the keys tell":       {"t", identified(1, "orders_a"), identified(1, "orders_b"), "", "", []string{"b"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShards(t, c.topic)
			s.send("c", "", c.keyA, "a")
			s.send("c", "", c.keyB, "b")
			if c.later != "" {
				s.send("d", c.later, keyOfID(3), "")
			}
			s.has("", "a", "b")
			s.truncate(shardA)
			s.has(c.warning, c.stay...)
		})
	}
}

func TestThePendingTruncationOfAnEarlierReleaseEmptiesTheTable(t *testing.T) {
	s := newShards(t, "t")
	s.send("c", "", keyOfID(1), "a")
	s.has("", "a")
	s.truncate("")
	s.must(s.node.deliver())
	_, err := s.node.prepare()
	s.must(err)
	s.node.Abandon()
	var p pending
	s.must(json.Unmarshal(s.journal.values["commit/t"], &p))
	p.Version, p.Upsert.Removed.Truncation = pendingVersion, new(p.Upsert.Removed.Truncations[""])
	p.Upsert.Removed.Truncations = nil
	s.journal.values["commit/t"] = p.encode()
	s.start()
	s.expect("t", "v")
}
