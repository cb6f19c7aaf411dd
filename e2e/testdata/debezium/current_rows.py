"""Usage: current_rows.py MANUAL SEED COUNT

Runs the manual's query for the current rows on generated lakes, and compares it with the database that has made their changes.
The query may fail only where the changes do not tell their order: see History.undecidable.
"""
import base64
import json
import random
import re
import sys
from pathlib import Path

import duckdb
import pyarrow as pa

QUERY = re.search(r"current rows.*?```text(.*?)```", Path(sys.argv[1]).read_text("utf-8"), re.DOTALL)[1]
UNCHANGED = "__debezium_unavailable_value"
# For each long column: its type, a value that has a number in it, and its placeholder.
LONG = {
    "story": (pa.string(), lambda n: f"{UNCHANGED} and {n}", UNCHANGED),
    "photo": (pa.binary(), lambda n: b"\xff%d" % n, UNCHANGED.encode()),
    "encoded": (pa.string(), str, base64.b64encode(UNCHANGED.encode()).decode()),
    "tags": (pa.list_(pa.string()), lambda n: [str(n)], [UNCHANGED]),
    "tokens": (pa.list_(pa.string()), lambda n: [str(n)], ["b68a35a7-17ad-35b3-af2a-ae46edb4545a"]),
    "sizes": (pa.list_(pa.int32()), lambda n: [95, n], list(UNCHANGED.encode())),
    "labels": (pa.map_(pa.string(), pa.string()), lambda n: [("n", str(n))], [(UNCHANGED, UNCHANGED)]),
    "pairs": (pa.string(), lambda n: json.dumps({"n": n}), json.dumps({UNCHANGED: UNCHANGED})),
    "shape": (pa.struct({"wkb": pa.binary(), "srid": pa.int32(), "extensions": pa.string()}),
              lambda n: {"wkb": b"%d" % n, "srid": 1, "extensions": None}, {"wkb": UNCHANGED.encode()}),
}
SCHEMA = pa.schema({"id": pa.int32(), "version": pa.int32()} | {name: kind for name, (kind, _, _) in LONG.items()} | {
    "_op": pa.string(), "_source": pa.string(), "_partition": pa.int32(), "_offset": pa.int64(), "_timestamp": pa.timestamp("ms")})
TABLES, IDS = ("orders_1", "orders_2"), range(5)


class History:
    """A database with two tables, Debezium, and the topic that they share."""

    def __init__(self, name, rnd):
        self.name, self.rnd = name, rnd
        self.connector = rnd.choice(["postgresql", "postgresql", "mysql", "sqlserver"])
        self.waits = self.connector == "mysql" and rnd.random() < 0.5  # its time is that at which a statement began
        self.incremental = rnd.random() < 0.3  # such a snapshot of PostgreSQL has no position
        self.rows = {}  # by table and id
        self.version, self.ms, self.position = 0, 1_800_000_000_000, 95
        self.partitions, self.now, self.sent = 1, 0, []
        self.server, self.gtid = 1, rnd.choice([None, 95])  # MySQL's: who has made a change, and the number of its transaction
        self.log = []  # the changes since positions last began again
        # A letter whose time is after that of a later change looks like the first change in a binlog that was reset.
        self.undecidable = False
        self.unflushed = []  # what Debezium sends again after a crash
        for key in rnd.sample([(table, id_) for table in TABLES for id_ in IDS], 4):
            self.rows[key] = self.new_row()
        if rnd.random() < 0.5:
            self.snapshot()
        else:  # their long values never reach the topic, unless they change
            for key, row in self.rows.items():
                row.update(dict.fromkeys(LONG), hidden=set(LONG))
                self.advance()
                self.send("u", key, self.changed(row, ()))
        for _ in range(rnd.randrange(40)):
            self.step()

    def new_row(self):
        self.version += 1
        return {"version": self.version} | {name: self.value(name) for name in LONG}

    def value(self, name):
        return None if self.rnd.random() < 0.2 else LONG[name][1](self.version)

    def changed(self, row, names):
        """Returns the row in the event of an update that has set those long columns."""
        if self.connector != "postgresql":
            return row
        return row | {name: LONG[name][2] for name in LONG if name not in names and (row[name] is not None or name in row.get("hidden", ()))}

    def advance(self):
        self.ms += self.rnd.choice([0, 0, 0, 1000])
        self.position += self.rnd.randrange(1, 4)
        if self.gtid:
            self.gtid += 1

    def source(self, table, ms):
        place = {
            "postgresql": {"lsn": self.position},
            "mysql": {"file": f"bin.{999_989 + self.position // 10}", "pos": self.position % 10 * 4, "row": 0,
                      "server_id": self.server, "gtid": self.gtid and f"0-{self.server}-{self.gtid}"},
            "sqlserver": {"commit_lsn": f"00000027:{self.position // 8:08x}:00ff", "change_lsn": f"00000027:{self.position // 8:08x}:{self.position % 8:04x}"},
        }
        return json.dumps({"name": self.name, "db": "shop", "table": table, "ts_ms": ms} | place[self.connector])

    def send(self, op, key, row, ms=None):
        if not ms and self.waits:
            ms = self.ms - self.rnd.choice([0, 0, 1000])
        event = row | {"id": key[1], "_op": op, "_source": self.source(key[0], ms or self.ms)}
        if op == "r" and self.incremental:
            event["_source"] = json.dumps(json.loads(event["_source"]) | {"lsn": None})
        if op == "r" and self.connector == "mysql":
            event["_source"] = json.dumps(json.loads(event["_source"]) | {"server_id": 0, "gtid": None})
        self.produce(event)
        if op != "r":
            self.log.append(event)
            self.unflushed.append(event)

    def produce(self, event):
        self.now += self.rnd.choice([0, 1])
        partition = self.rnd.randrange(self.partitions) if event["id"] is None else event["id"] % self.partitions
        offset = sum(other["_partition"] == partition for other in self.sent)
        # Between partitions only the producer's clock tells what was sent first, so it steps back only while there is one.
        behind = self.rnd.choice([0, 0, 0, 5]) if self.partitions == 1 else 0
        self.sent.append(event | {"_partition": partition, "_offset": offset, "_timestamp": self.now - behind})

    def snapshot(self):
        """Its rows have the time at which they were read, which is after that of the next changes."""
        self.advance()
        for key, row in self.rows.items():
            row.pop("hidden", None)
            self.send("r", key, row, self.ms + 1500)
        self.unflushed = []

    def failover(self):
        """Positions begin again: another server takes over, Debezium reads another replica, or the log is reset."""
        self.ms, self.position, self.unflushed, self.log = self.ms + 5000, 5, [], []
        cause = self.rnd.choice(["server"] * 4 + ["replica"] * 4 + ["reset"])
        if cause == "reset":
            self.gtid = self.gtid and 1
            self.undecidable |= self.connector == "mysql"
        elif cause == "server" or not self.gtid:  # only a GTID finds the place in another replica's log
            self.server += 1

    def step(self):
        rnd, key = self.rnd, (self.rnd.choice(TABLES), self.rnd.choice(IDS))
        self.advance()
        action = rnd.choice(["update"] * 4 + ["move"] * 4 + ["delete", "truncate", "grow", "crash", "failover", "snapshot"])
        other = (key[0], rnd.choice(IDS))
        if action in ("grow", "crash", "failover", "snapshot"):  # these take more than a millisecond
            self.now += 1
        if action == "truncate" and self.connector != "sqlserver":
            self.rows = {k: row for k, row in self.rows.items() if k[0] != key[0]}
            self.send("t", (key[0], None), {})
        elif action == "grow":
            self.partitions += 1
        elif action == "crash" and self.unflushed:
            for event in self.unflushed[rnd.randrange(len(self.unflushed)):]:
                self.produce(event)
        elif action == "failover":
            self.failover()
        elif action == "snapshot":
            self.ms += 2000
            self.snapshot()
        elif key not in self.rows:
            self.rows[key] = self.new_row()
            self.send("c", key, self.rows[key])
        elif action == "delete":
            del self.rows[key]
            self.send("d", key, {"version": 0, "story": ""})
        elif action == "move" and other not in self.rows:
            self.rows[other] = self.rows.pop(key)
            self.send("d", key, {"version": 0, "story": ""})
            self.send("c", other, self.update(self.rows[other]))
        else:
            self.send("u", key, self.update(self.rows[key]))

    def update(self, row):
        self.version += 1
        names = [name for name in LONG if self.rnd.random() < 0.2]
        row.update({name: self.value(name) for name in names}, version=self.version, hidden=row.get("hidden", set()) - set(names))
        return self.changed(row, names)

    def redrive(self):
        """Returns the lake. An interrupted redrive repeats some changes, and one with --topic gives a change a new offset."""
        self.sent += self.rnd.sample(self.sent, min(2, len(self.sent)))
        # No letter is from before a failover. With an earlier time and a higher position, it would look like a new
        # change whose statement has waited, or whose server's clock was set back. known-faults.md has that.
        for n in self.rnd.sample(range(len(self.log)), min(self.rnd.choice([0, 1, 1, 3]), len(self.log))):
            letter, self.now = self.log[n], self.now + 1
            self.sent = [e | {"_op": None} if letter.items() <= e.items() else e for e in self.sent]
            self.produce(letter)
            self.undecidable |= any(overtakes(later, letter) for later in self.log[n:])
        return [event for event in self.sent if event["_op"]]


def overtakes(later, earlier):
    """Tells whether the later of two changes to one row has the earlier time."""
    a, b = json.loads(later["_source"]), json.loads(earlier["_source"])
    return a["ts_ms"] < b["ts_ms"] and a["table"] == b["table"] and (later["id"] == earlier["id"] or "t" in (later["_op"], earlier["_op"]))


def current_rows(db, lake, rnd):
    db.register("lake", pa.Table.from_pylist(rnd.sample(lake, len(lake)), SCHEMA))
    result = db.sql(QUERY).to_arrow_table()
    assert result.column_names == SCHEMA.names, f"the columns are {result.column_names}"
    return result.to_pylist()


def main(seed, count):
    rnd = random.Random(seed)
    histories = [History(f"server{n}", rnd) for n in range(count)]
    events = {history.name: history.redrive() for history in histories}
    db = duckdb.connect(config={"autoinstall_known_extensions": False})
    result = current_rows(db, [event for history in histories if not history.undecidable for event in events[history.name]], rnd)
    for history in [history for history in histories if history.undecidable]:
        try:
            result += current_rows(db, events[history.name], rnd)
        except (duckdb.Error, OSError) as error:  # pyarrow raises the latter for an error while it fetches
            if "the order of changes is unknown" not in str(error):
                raise
            histories.remove(history)
    got = {history.name: [] for history in histories}
    for row in result:
        source = json.loads(row["_source"])
        got[source["name"]].append(((source["table"], row["id"]), [row[name] for name in ("version", *LONG)]))
    wrong = []
    for history in histories:
        want = sorted((key, [row[name] for name in ("version", *LONG)]) for key, row in history.rows.items())
        if sorted(got[history.name], key=lambda row: row[0]) != want:
            lines = [" ".join(str(e.get(name)) for name in ("_partition", "_offset", "_op", "id", "version", "story", "_source")) for e in events[history.name]]
            differing = [f"only in {side}: {row}" for side, rows, others in (("the lake", got[history.name], want), ("the database", want, got[history.name]))
                         for row in rows if row not in others]
            wrong.append("\n".join(lines + differing))
    assert not wrong, f"{len(wrong)} of {count} histories differ; the shortest:\n{min(wrong, key=len)}"
    print(f"{len(result)} rows of {len(histories)} histories are equal, and {count - len(histories)} are refused, in DuckDB {duckdb.__version__}")


main(int(sys.argv[2]), int(sys.argv[3]))
