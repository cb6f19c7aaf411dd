package iceberg

import (
	"os"
	"strings"
	"testing"
)

func (s *shards) put(op, key, row string) { s.produce(key, s.body(op, shardA, row)) }

func (s *shards) restart() {
	s.node.Abandon()
	s.node = s.start()
}

func (s *shards) stops() {
	s.t.Helper()
	err := s.node.deliver()
	if err == nil || !strings.Contains(s.statusOf("t").Cause, "primary key") || !strings.Contains(err.Error(), "drop the table") {
		s.t.Fatalf("Deliver returned %v, and the cause is %q", err, s.statusOf("t").Cause)
	}
}

func TestAKeyFindsItsRowInAnotherOrderOrSpelling(t *testing.T) {
	for name, c := range map[string]struct{ key, other, row string }{
		"another order":    {`{"b":2,"a":1}`, `{"b":1,"a":2}`, `{"a":1,"b":2,"v":"new"}`},
		"a renamed column": {`{"b":2,"c":1}`, `{"b":1,"c":2}`, `{"c":1,"b":2,"v":"new"}`},
		"a number as text": {`{"a":"1","b":2}`, `{"a":"2","b":1}`, `{"b":2,"v":"new"}`},
		"with its schema": {
			`{"schema":{"type":"struct","fields":[{"field":"a","type":"int32"},{"field":"b","type":"int64"}]},"payload":{"a":1,"b":2}}`,
			`{"a":2,"b":1}`, `{"a":1,"b":2,"v":"new"}`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShards(t, "t")
			s.put("c", `{"a":1,"b":2}`, `{"a":1,"b":2,"v":"old"}`)
			s.put("c", `{"a":2,"b":1}`, `{"a":2,"b":1,"v":"other"}`)
			s.has("", "old", "other")
			s.restart()
			s.put("u", c.key, c.row)
			s.has("", "new", "other")
			s.restart()
			s.produce(c.other, "")
			s.has("", "new")
		})
	}
}

func TestAChangedPrimaryKeyStopsItsTableUntilThatIsDropped(t *testing.T) {
	const oldKey, oldRow = `{"a":1,"b":2}`, `{"a":1,"b":2,"c":3,"v":"old"}`
	for name, key := range map[string]string{
		"a column joins":    `{"a":1,"b":2,"c":3}`,
		"a column leaves":   `{"a":1}`,
		"another column":    `{"a":1,"c":3}`,
		"a date is spelled": `{"a":1,"b":"1970-01-03"}`,
	} {
		t.Run(name, func(t *testing.T) {
			s := newShards(t, "t")
			s.put("c", oldKey, oldRow)
			s.has("", "old")
			s.put("u", oldKey, oldRow)
			lagging := s.body("u", shardA, oldRow)
			s.put("u", key, `{"a":1,"b":2,"c":3,"v":"new"}`)
			s.stops()
			s.restart()
			s.stops()
			s.expect("t", "v", "old")

			s.must(os.RemoveAll(s.dirOf("t")))
			s.produceTo("t", 1, oldKey, lagging)
			s.has("went to another table", "new")
		})
	}
}

func TestAPrimaryKeyThatChangesWithTheUpgradeIsFound(t *testing.T) {
	s := newShards(t, "t")
	s.put("c", `{"a":1}`, `{"a":1,"b":2,"v":"old"}`)
	s.has("", "old")
	delete(s.journal.values, keysOfPrefix+"t")
	s.restart()
	s.put("u", `{"a":1,"b":2}`, `{"a":1,"b":2,"v":"new"}`)
	s.stops()
}

func TestSourceTablesOfOneTopicHaveTheirOwnKeys(t *testing.T) {
	s := newShards(t, "t")
	s.send("c", shardA, `{"id":1}`, "a")
	s.send("c", shardB, `{"code":"x","year":1}`, "b")
	s.send("c", shardA, `{"id":2}`, "deleted")
	s.produce(`{"id":2}`, "")
	s.has("", "a", "b")
}

func TestALetterWithAnotherKeyStaysALetter(t *testing.T) {
	s := newShards(t, "t")
	s.put("c", `{"a":1}`, `{"a":1,"v":"old"}`)
	s.has("", "old")
	s.node.redrive(event{"t", `{"a":1,"b":2}`, s.body("u", shardA, `{"a":1,"v":"new"}`), 0, 5, 5})
	s.has("", "old")
	if len(s.letters) != 1 || !strings.Contains(s.letters[0], "primary key") {
		t.Errorf("the dead letters are %q", s.letters)
	}
}

func TestTheWarningOfAPlaceholderLastsUntilItsRowIsRepaired(t *testing.T) {
	d := newDatabase(t)
	creation := d.change("c", 1, "one")
	d.commit(d.change("u", 1, unavailable))
	d.has("1 " + unavailable)
	d.node.Abandon()
	d.counters.Tables.Remove("t")
	d.node = d.start()
	d.commit(d.change("c", 2, "two"))
	d.has("1 "+unavailable, "2 two")
	d.node.redrive(creation[0].event)
	d.commit()
	d.has("1 one", "2 two")
}
