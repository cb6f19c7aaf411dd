"""Decides whether rows hold the values that were written, by the rules of docs/pipelines/tables.md.

It does not predict the table. For each field it looks for one column that holds the field's values
in all rows, and at the end no cell and no member of _unknown may be left over. A record may lack its
row only if one of its fields has had another shape.

The check functions take all the cells of one column, or of one place inside a JSON column. They raise
Mismatch, or return the members of _unknown that they account for, as (offset, path).
"""
import base64
import json
import math
import re
from collections import defaultdict
from datetime import datetime, timedelta
from decimal import Decimal
from typing import NamedTuple

from model import Field, Identity, Type
from readers import ITEMS, NUMBERS, TIMES, Column, Mismatch, column_of, same, unique, unit_of
from values import DAY, EPOCH, SECOND, UNITS, Value, count_of, float32

PARSED = Column("parsed", "JSON")  # a place inside a JSON text
TEXTS = ("string", "bytes", "enum")
NOT_FINITE = {"NaN": math.nan, "Infinity": math.inf, "-Infinity": -math.inf}


class Cell(NamedTuple):
    written: Value
    read: object
    column: Column
    offset: int
    unknown: dict  # of its row
    root: Identity
    strict: bool  # its lake; an Iceberg table is strict too
    steps: tuple = ()
    reused: bool = False  # its column may have been made for another field

    @property
    def path(self):
        return ".".join(self.steps)

    def child(self, step, written, read, column):
        return Cell(written, read, column, self.offset, self.unknown, self.root, self.strict, (*self.steps, str(step)), self.reused)

    def require(self, holds, problem):
        if not holds:
            raise Mismatch(f"row {self.offset}, {self.path}: {problem}: wrote {self.written!r:.400}, read {self.read!r:.400} ({self.column}); "
                           f"_unknown is {self.unknown!r:.400}")


def parse(text):
    text = re.sub(r"\[(?:shop|common)\.(f\d+)\]", r"\1", text)  # how JSON names an extension
    try:
        return json.loads(text, parse_float=Decimal, parse_int=Decimal, parse_constant=int, object_pairs_hook=unique)  # int refuses NaN
    except ValueError:
        raise Mismatch(f"{text!r} is not JSON") from None


def check_rows(written, rows, strict):
    root = written[0].type.identity
    for f, value in (pair for record in written for pair in members(record)):
        if not f.declared or any("json" in form for form in f.type.forms()):
            for name in f.identity.names:
                root.forms.setdefault(name, set()).update(forms_of(value))
    offsets = [row["_offset"] for row, _ in rows]
    if offsets != sorted(set(offsets) & set(range(len(written)))):
        raise Mismatch(f"{len(written)} records were written, and the table has the offsets {offsets}")
    for offset in set(range(len(written))) - set(offsets):
        if not any(value and has_several_shapes(f, root) for f, value in members(written[offset])):
            raise Mismatch(f"row {offset} is missing, though none of its fields has had another shape: {written[offset]!r:.400}")
    cells = []
    for row, column in rows:
        body = dict(row)
        offset, unknown = body.pop("_offset"), parse(body.pop("_unknown", None) or "{}")
        cells.append(Cell(written[offset], body, column, offset, unknown, root, strict))
    used = check_records(cells)
    for c in cells:
        left = {path: v for path, v in c.unknown.items() if (c.offset, path) not in used and v is not None}
        c.require(not left, f"_unknown also has {left}")


def contents(value):
    """Returns a value without its union, and JSON without a schema as a Value."""
    value = branch_of(value)
    return typed(value.data) if value and value.type.kind == "json" else value


def members(value):
    """Yields the fields within a value at all levels, each with its value."""
    value = contents(value)
    if value and value.type.kind == "record":
        for f, member in value.data.items():
            yield f, member
            yield from members(member)
    elif value and value.type.kind in ("list", "map"):
        for item in value.data.values() if value.type.kind == "map" else value.data:
            yield from members(item)


def forms_of(value):
    """Is Type.forms for the one value."""
    value = contents(value)
    if value and value.type.kind == "list":
        return {("list", *form) for item in value.data for form in forms_of(item)} or {("list", "any")}
    return {("record" if value.type.kind in ("record", "map") else "any",)} if value else set()


def forms_of_field(f, root):
    return {form for name in f.identity.names for form in root.forms.get(name, ())}


def has_several_shapes(f, root):
    return len({(*form[:-1], form[-1] if form[-1] in ("record", "json") else "scalar") for form in forms_of_field(f, root)}) > 1


def check(cells):
    used, groups, spellings = set(), defaultdict(list), {}
    unit = counted_unit(cells)
    for c in cells:
        siblings = c.written.type.branches() if c.written and c.written.type.kind == "union" else []
        c = as_counted(reshape(c), unit)
        if c.written is None:
            c.require(c.read is None, "want null")
            continue
        t = c.written.type
        if c.column is PARSED:
            tag, c = untag(c)
            if t.kind != "bytes" or is_utf8(c.written.data):  # other bytes need a tag among strings
                first = spellings.setdefault(t.identity, tag)
                if len(t.identity.names) > 1 and t.kind in TEXTS + NUMBERS:  # it may have taken the type of a former branch
                    is_taken = any(other is not t and other.name == first for other in siblings)  # or left its own to another
                    first = tag if spellings.get(t.name, t.name if is_taken else first) == tag else first
                spellings.setdefault(t.name, tag)
                c.require(tag == first, f"the tag is {tag}, and was {first}")
        elif c.path in c.unknown:
            c.require(c.read is not None, "its column is null, and the value is in _unknown")
            used |= check_unknown(c)
            if t.kind == "record":
                c.require(sum(other.kind == "record" for other in siblings) > 1, "it is in _unknown, though its union has no other record")
            else:
                if t.kind == "list" and len(c.written.data) == 1:  # it stands for its item, but _unknown has it as written
                    c = c._replace(written=c.written.data[0])
                c.require(is_rounded(c) and not fits(c.written, c.column), "want the nearest value, and only if it is not the value itself")
                continue
        if t.kind in ("record", "list", "map"):
            c.require(c.column.kind in (t.kind, "parsed") and isinstance(c.read, list if t.kind == "list" else dict), f"want a {t.kind}")
            groups[t.kind].append(c)
        else:
            c.require(equals_json(c, spellings.setdefault(("within", tag), {})) if c.column is PARSED else equals_cell(c), "the value differs")
            if t.kind == "enum":
                c.require(spellings.setdefault(c.written.data.identity, c.read) == c.read, "the symbol had another name before")
    for kind, group in groups.items():
        used |= check_records(group) if kind == "record" else check([item for c in group for item in items(c)])
    return used


def is_counted(c):
    """Says whether a timestamp has gone into a column that its field had as a plain long."""
    return c.reused and c.written and c.written.type.kind == "timestamp" and c.column.kind == "integer"


def counted_unit(cells):
    """Returns the one unit in which such a column counts all its times: that of the first time's schema, or of a null before it."""
    for c in filter(is_counted, map(reshape, cells)):
        if c.read and math.isfinite(c.written.data):
            return min(("ms", "us", "ns"), key=lambda unit, c=c: abs(c.read * UNITS[unit] - c.written.data))
    return None


def as_counted(c, unit):
    if not is_counted(c) or not unit or math.isinf(c.written.data):
        return c
    column = column_of(TIMES[f"timestamp[{unit}{', tz=UTC' if 'tz' in c.written.type.column else ''}]"])
    return c._replace(column=column, read=c.read and c.read * UNITS[unit])


def branch_of(value):
    return value.data if value and value.type.kind == "union" else value


def reshape(c):
    """Parses JSON, and lets a single value and a list of one stand for each other."""
    value = branch_of(c.written)
    if schemaless := value and value.type.kind == "json":
        value = typed(value.data)
    c = c._replace(written=value)
    if c.column.kind == "json":
        return c._replace(read=None if c.read is None else parse(c.read), column=PARSED)
    if c.column.kind in ("time", "timestamp") and isinstance(c.read, str):
        c = c._replace(read=nanos_of_column(c.read))
    if not value or schemaless or c.column is PARSED:
        return c
    if c.column.kind == "list" and value.type.kind != "list" and c.read and len(c.read) == 1:
        return reshape(c._replace(read=c.read[0], column=c.column.children[ITEMS]))
    if c.column.kind != "list" and value.type.kind == "list" and len(value.data) < 2 and not isinstance(c.unknown.get(c.path), list | dict):
        return reshape(c._replace(written=value.data[0] if value.data else None))
    return c


def typed(data):
    """Returns JSON without a schema as a Value."""
    if isinstance(data, dict):
        return Value(Type("record"), {Field(key, declared=False, identity=Identity({key})): typed(v) for key, v in data.items()})
    if isinstance(data, list):
        return Value(Type("list"), [typed(v) for v in data])
    return None if data is None else Value(Type({bool: "bool", int: "integer", float: "real", str: "string"}[type(data)]), data)


def untag(c):
    if isinstance(c.read, dict) and len(c.read) == 1:
        [(tag, inner)] = c.read.items()
        t = c.written.type
        if tag == t.kind == "bytes" and not is_utf8(c.written.data):
            return tag, c
        if tag in t.identity.names or (c.reused and (t.kind not in ("record", "map") or tag.endswith("." + t.name))):
            return tag, c._replace(read=inner)
    return None, c


def items(c):
    written, read = (dict(enumerate(v)) if isinstance(v, list) else v for v in (c.written.data, c.read))
    c.require(written.keys() == read.keys(), "the items differ")
    return [c.child(key, value, read[key], c.column.children.get(ITEMS, PARSED)) for key, value in written.items()]


def check_unknown(c):
    check([c._replace(read=c.unknown.get(c.path), column=PARSED)])
    return {(c.offset, c.path)}


def check_records(cells):
    uses, named, used, claimed = defaultdict(list), defaultdict(set), set(), set()
    for c in cells:
        for f in c.written.data:
            uses[f.identity].append((c, f))
    for name in {name for c in cells for name in c.read}:
        for stem in stems_of(name):
            named[stem].add(name)
    for identity, pairs in uses.items():
        first, f = pairs[0]
        # Only at the top, and without dead letters, is a field's first value also the first sight of its name.
        stems = identity.names if first.steps or identity.reused or first.offset > cells.index(first) else [f.name]
        names = sorted({name for stem in stems for name in named[column_name(stem) if first.strict and first.column is not PARSED else stem]})
        if not f.declared or not names or first.column is PARSED:  # JSON may leave a field out
            names.append(None)
        problems = []
        for name, step, view in readings(pairs, names):
            taken = {(id(c), name) for c, _ in pairs if c.read.get(name) is not None}
            try:
                first.require(not taken & claimed, f"{name} belongs to another field than {f.name}")
                used |= check_field(pairs, name, step, view)
            except Mismatch as problem:
                problems.append(str(problem))
            else:
                claimed |= taken
                break
        else:
            raise Mismatch("\n  or ".join(problems))
    for c in cells:
        left = {name: v for name, v in c.read.items() if v is not None and (id(c), name) not in claimed}
        c.require(not left, f"nothing was written for {left}")
    return used


def column_name(name):
    return re.sub(r"^(?=\d|$)", "_", "_".join(re.findall(r"\w+", name)))


def stems_of(name):
    """Returns the names of which NAME_2 can have been made, and itself."""
    stem = re.sub(r"_\d+$", "", name)
    return [name] if stem == name else [name, *stems_of(stem)]


def readings(pairs, names):
    """Yields the ways to read a field: the name of a column, its name in paths, and a function that says what the column stands for."""
    c, f = pairs[-1]
    promised = f.identity.columns | {form[-1] for form in forms_of_field(f, c.root)} | (set() if f.declared else {"json"})
    for name in names:
        column = c.column.children.get(name, PARSED)
        may_be_json = "json" in promised and column.leaf().kind == "string"
        times = [TIMES[p] for p in sorted(promised) if c.strict and p in TIMES and column.as_time(TIMES[p])]
        for step in stems_of(name) + sorted(n for n in f.identity.names if column_name(n) != n) if name else [None]:
            if may_be_json:
                yield name, step, Column.as_json
            for t in times:
                yield name, step, lambda column, t=t: column.as_time(t)
            yield name, step, lambda column: column


def check_field(pairs, name, step, view):
    """Checks that the column of this name holds a field; None is no column."""
    cells = []
    for c, f in pairs:
        value = c.written.data[f]
        column = PARSED if c.column is PARSED else c.column.children.get(name)
        if not column:
            c.require(not f.declared, f"{f.name} has no column {name or ''}")
            return check_unknown(c.child(f.name, value, None, PARSED))
        column = view(column)
        read = c.read.get(name)
        if f.extension and column is PARSED and value and value.data == []:
            read = read or []
        if f.protobuf and column.kind == "list" and not value:  # to Protobuf, an absent field is an empty list
            read = read or None
        cells.append(c.child(step or f.name, value, read, column)._replace(reused=c.reused or f.identity.reused))
        if f.declared and column is not PARSED and not is_promised(column.leaf(), f, c.root):
            cells[-1].require(False, f"want a column of {sorted(f.identity.columns)}")
    return check(cells)


def is_promised(column, f, root):
    """Says whether a field's types ask for the column, or may have widened it to that."""
    scalars = {form[-1] for form in forms_of_field(f, root)} - {"record"}
    if str(column) in f.identity.columns | scalars or column.kind == "record":
        return True
    if column.kind == "json":
        return any(len(forms) > 1 for name in f.identity.names if (forms := root.forms.get(name)))
    may_overflow = any(t.name in ("integer", "number") for t in [f.type, *f.type.descendants()])  # as JSON's 64-bit numbers do
    return len(scalars) > 1 or (column.kind == "string" and may_overflow)


def as_bytes(text):
    return text.encode() if isinstance(text, str) else text


def is_utf8(data):
    return data.decode(errors="replace").encode() == data


def as_sent(value, column):
    """A number in JSON is its digits, which above 2^53 are not those of Python's float."""
    in_json = isinstance(value.data, float) and value.type.kind == "real" and value.type.name not in ("float", "double")
    return Decimal(repr(value.data)) if in_json and column.kind == "integer" else value.data


def fits(value, column):
    """Says whether a value that may be rounded converts exactly to the column's type."""
    data = value.data
    if value.type.kind == "bytes":
        return is_utf8(data)
    if value.type.unit and column.kind == value.type.kind:
        return math.isinf(data) or data % unit_of(column.type) == 0
    return column.kind != "string" and same(data, float(data))


def is_same_clock(t, column):
    return t.kind == column.kind and ("tz" in t.column) == ("tz" in str(column))


def is_rounded(c):
    t, data = c.written.type, c.written.data
    if t.kind == "bytes":
        return c.read == base64.b64encode(data).decode()
    if t.unit and c.column.kind == "string":  # it was rounded, and the column has become text since
        read = nanos_of_column(c.read)
        return abs(data - read) < UNITS["ms"] if read is not None else any(int(c.read) == data // unit for unit in UNITS.values())
    return t.unit and is_same_clock(t, c.column) and abs(data - c.read) < unit_of(c.column.type)


def equals_cell(c):
    t, data, kind = c.written.type, as_sent(c.written, c.column), c.column.kind
    if c.read is None:
        return False
    if kind == "string" and equals_text(c):
        return True
    if t.kind in TEXTS and kind in TEXTS:
        return as_bytes(c.read) in texts_of(c.written)
    if t.unit and kind in (t.kind, "timestamp"):
        return (t.kind == "date" or is_same_clock(t, c.column)) and data == c.read
    if c.reused and t.kind != kind and equals_on_the_wire(c):
        return True
    if t.kind in NUMBERS and kind in NUMBERS and t.kind != kind:
        return equals_number(c.written, Decimal(repr(c.read)) if kind == "real" else c.read) or same(data, c.read)
    return t.kind == kind and same(data, c.read)


def texts_of(value):
    return [as_bytes(text) for text in (value.data.identity.names if value.type.kind == "enum" else [value.data])]


def equals_number(value, digits):
    """Compares a number with the digits that stand for it."""
    if not isinstance(value.data, float):
        return value.data == digits
    if not math.isfinite(value.data):
        return same(value.data, float(digits))
    return value.data == float(digits) or (value.type.column == "float" and value.data == float32(float(digits)))


def equals_text(c):
    """Compares a value with a column that has widened to text, perhaps by way of another type."""
    t, data, read = c.written.type, c.written.data, c.read
    if t.kind in TEXTS:  # a column of bytes has become base64
        return read in [base64.b64encode(text).decode() for text in texts_of(c.written)] or (t.kind == "enum" and read == str(data.number))
    if t.kind == "bool":
        return read == str(data).lower() or (c.reused and read == str(int(data)))
    nanos = nanos_of_column(read)
    if t.unit and nanos is not None:
        return nanos == data
    if re.fullmatch(r"-?(\d+(\.\d+)?(e[+-]?\d+)?|Infinity)|NaN", read):
        if t.unit:  # a column of plain numbers has counted it
            return c.reused and (math.isinf(data) or any(Decimal(read) * unit == data for unit in (t.unit, *UNITS.values())))
        return equals_number(c.written, Decimal(read))
    if nanos is not None:  # a column of times has taken it for their count
        return c.reused and (math.isinf(nanos) or any(data * unit == nanos for unit in (DAY, *UNITS.values())))
    return c.reused and read in ("true", "false") and data == (read == "true")


def equals_on_the_wire(c):
    """Protobuf reads enums, booleans and integers as each other, and Avro a time and its count."""
    t, data, read = c.written.type, c.written.data, c.read
    number = data.number if t.kind == "enum" else count_of(c.written) if t.unit else data
    if c.column.kind == "string":
        return read == str(int(number) if t.kind == "bool" else number) or c.root.symbols.get(read) == number
    if c.column.kind in ("date", "time", "timestamp"):
        read = count_of(Value(Type(c.column.kind, unit=unit_of(c.column.type)), read))
    return number == read


def equals_json_text(c, spellings):
    """If a type was both string and bytes, all its values are text or all are base64."""
    t, data = c.written.type, as_bytes(c.written.data)
    encoded, both = base64.b64encode(data).decode(), c.reused or len(t.identity.columns) > 1
    if not is_utf8(data):
        return c.read == {"bytes": encoded} or (c.read == encoded and not spellings.setdefault((t.identity, "text"), False))
    as_text = spellings.setdefault((t.identity, "text"), c.read != encoded) if both and data else t.kind == "string"
    return c.read == (data.decode() if as_text else encoded)


def equals_json(c, spellings):
    value, read = c.written, c.read
    t, data = value.type, value.data
    if t.kind == "enum":
        return isinstance(read, str) and read in data.identity.names
    if t.kind in TEXTS:
        return equals_json_text(c, spellings)
    if t.unit:
        return nanos_of(read) == data if isinstance(read, str) else same(read, count_of(value))
    if isinstance(data, float):
        if isinstance(read, str):
            return same(data, NOT_FINITE.get(read))
        return isinstance(read, Decimal) and same(data, float32(read) if t.column == "float" else float(read))
    return same(data, read)


def nanos_of(text):
    match = re.fullmatch(r"([+-]?\d{4,})(-\d\d-\d\d)(T[\d:]{8})?(?:\.(\d+))?(Z|[+-][\d:]{5})?", text)
    if not match:
        return None
    year, day, time, fraction, zone = match.groups("")
    cycles, year = divmod(int(year) - 2000, 400)  # Python has only the years 1 to 9999
    since = datetime.fromisoformat(str(2000 + year) + day + (time or "T00:00:00") + (zone or "Z")) - EPOCH
    return since // timedelta(seconds=1) * SECOND + int(fraction.ljust(9, "0")) + cycles * 146097 * DAY


def nanos_of_column(text):
    """Reads a time that a strict lake has as text."""
    if text in ("infinity", "-infinity"):
        return float(text)
    if clock := re.fullmatch(r"(\d\d):(\d\d):(\d\d)\.(\d{6})", text):
        hours, minutes, seconds, micros = map(int, clock.groups())
        return ((hours * 60 + minutes) * 60 + seconds) * SECOND + micros * 1000
    return nanos_of(text)
