"""Decides whether rows hold the values that were written, by the rules of docs/pipelines/tables.md.

It does not predict the table. For each field it looks for one column that holds the field's values
in all rows, and at the end no cell and no member of _unknown may be left over.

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
from fractions import Fraction
from typing import NamedTuple

from model import Field, Identity, Type
from readers import ITEMS, NUMBERS, TIMES, Column, Mismatch, column_of, same, unique, unit_of
from values import EPOCH, SECOND, UNITS, Value, count_of, float32

PARSED = Column("parsed", "JSON")  # a place inside a JSON text
ICEBERG = "iceberg"  # as strict, and with fewer promotions
TEXTS = ("string", "bytes", "enum")
NOT_FINITE = {"NaN": math.nan, "Infinity": math.inf, "-Infinity": -math.inf}


class Cell(NamedTuple):
    written: Value
    read: object
    column: Column
    offset: int
    unknown: dict  # of its row
    symbols: dict  # see Identity
    strict: bool | str  # its lake, or ICEBERG
    steps: tuple = ()
    reused: bool = False  # its column may have been made for another field

    @property
    def path(self):
        return ".".join(self.steps)

    def child(self, step, written, read, column):
        return Cell(written, read, column, self.offset, self.unknown, self.symbols, self.strict, (*self.steps, str(step)), self.reused)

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
    if (offsets := [row["_offset"] for row, _ in rows]) != list(range(len(written))):
        raise Mismatch(f"{len(written)} records were written, and the lake has the offsets {offsets}")
    cells = []
    for value, (row, column) in zip(written, rows, strict=True):
        body = dict(row)
        offset, unknown = body.pop("_offset"), parse(body.pop("_unknown", None) or "{}")
        cells.append(Cell(value, body, column, offset, unknown, value.type.identity.symbols, strict))
    used = check_records(cells)
    for c in cells:
        left = {path: v for path, v in c.unknown.items() if (c.offset, path) not in used and v is not None}
        c.require(not left, f"_unknown also has {left}")


def check(cells):
    used, groups, spellings = set(), defaultdict(list), {}
    unit = counted_unit(cells)
    for c in cells:
        siblings = c.written.type.branches() if c.written and c.written.type.kind == "union" else []
        in_union = len(siblings) > 1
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
        else:
            moved = c.path in c.unknown
            if t.kind == "record":
                c.require(spellings.setdefault(t.identity, moved) == moved, "only some records of this type are in the column")
            if moved:
                is_other_branch = in_union and (t.kind == "record" or has_other_numbers(t, c.column, c.strict))
                c.require(not fits(c.written, c.column) or is_other_branch, "it fits its column, yet is in _unknown")
                used |= check_unknown(c) | check_rounded(c)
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


def check_rounded(c):
    """Checks the cell of a value that is in _unknown."""
    if c.read is not None and c.written.type.kind == "list":  # Protobuf reads the last item into a single field
        c = c._replace(written=c.written.data[-1], unknown={path: v for path, v in c.unknown.items() if path != c.path})
        if not is_rounded(c):
            return check([c])
    c.require(c.read is None or is_rounded(c), "want null or the rounded value")
    return set()


def check_records(cells):
    uses, named, used, claimed = defaultdict(list), defaultdict(set), set(), set()
    for c in cells:
        for f in c.written.data:
            uses[f.identity, second_column(f, c.strict)].append((c, f))
    # To a table, a number in the union of a field whose name is used again is a promotion.
    for f in {f for c in cells for f in c.written.data if f.identity.reused and f.type}:
        f.identity.columns.update(t.column for t in f.type.descendants() if t.kind in NUMBERS)
    for name in {name for c in cells for name in c.read}:
        for stem in stems_of(name):
            named[stem].add(name)
    seen = set()
    for (identity, _), pairs in uses.items():
        first, f = pairs[0]
        # Only at the top is a field's first value also the first sight of its name, and only in its first column.
        stems = identity.names if first.steps or identity.reused or identity in seen or second_column(f, first.strict) else [f.name]
        seen.add(identity)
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


def alternatives(t):
    return t.branches() if t.kind == "union" else [t]


def innermost(t):
    """Returns the alternatives of a type, or of the items of its lists and maps."""
    branches = alternatives(t)
    while len(branches) == 1 and branches[0].kind in ("list", "map"):
        branches = alternatives(branches[0].parts[0])
    return branches


def has_other_numbers(t, column, strict):
    """Says whether t is a list or map of numbers to which the column's items may not be promoted."""
    families = {family_of(item.column) for item in innermost(t) if item.kind in NUMBERS} if t.kind in ("list", "map") else set()
    if strict == ICEBERG:
        return bool(families) and family_of(str(column.leaf())) not in families
    return strict and families == {"real"} and str(column.leaf()) == "int64"


def second_column(f, strict):
    """Returns what sets this version of a field apart from versions that cannot share its column, or False."""
    branches = innermost(f.type) if f.type else []
    kinds = {t.kind for t in branches}
    if strict == ICEBERG:  # within a family, Iceberg promotes
        families = {family_of(column) for column in f.identity.columns} - {None}
        return len(families) > 1 and frozenset(family_of(t.column) for t in branches if t.kind in NUMBERS)
    return strict and "int64" in f.identity.columns and "real" in kinds and "integer" not in kinds


def family_of(column):
    if decimal := re.fullmatch(r"decimal\d+\(\d+, (\d+)\)", column):
        return "scale " + decimal[1]
    return {"int32": "integer", "int64": "integer", "float": "real", "double": "real"}.get(column)


def column_name(name):
    return re.sub(r"^(?=\d|$)", "_", "_".join(re.findall(r"\w+", name)))


def stems_of(name):
    """Returns the names of which NAME_2 can have been made, and itself."""
    stem = re.sub(r"_\d+$", "", name)
    return [name] if stem == name else [name, *stems_of(stem)]


def readings(pairs, names):
    """Yields the ways to read a field: the name of a column, its name in paths, and a function that says what the column stands for."""
    c, f = pairs[-1]
    promised = f.identity.columns if f.declared else {"json", "string"}
    for name in names:
        column = c.column.children.get(name, PARSED)
        may_be_json = "json" in promised and column.leaf().kind == "string"
        times = [TIMES[p] for p in sorted(promised) if c.strict and p in TIMES and column.as_time(TIMES[p])]
        for step in stems_of(name) + sorted(n for n in f.identity.names if column_name(n) != n) if name else [None]:
            if may_be_json:
                yield name, step, Column.as_json
            for t in times:
                yield name, step, lambda column, t=t: column.as_time(t)
            if not may_be_json or "string" in promised:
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
        if f.declared and column is not PARSED and not is_promised(column.leaf(), f.identity.columns):
            cells[-1].require(False, f"want a column of {sorted(f.identity.columns)}")
    return check(cells)


def is_promised(column, promised):
    # Two numeric types may need a third that holds both.
    return str(column) in promised or (column.kind in NUMBERS and sum(p.startswith(("int", "dec", "float", "double")) for p in promised) > 1)


def as_bytes(text):
    return text.encode() if isinstance(text, str) else text


def is_utf8(data):
    return data.decode(errors="replace").encode() == data


def as_sent(value, column):
    """A number in JSON is its digits, which above 2^53 are not those of Python's float."""
    in_json = isinstance(value.data, float) and value.type.kind == "real" and value.type.name not in ("float", "double")
    return Decimal(repr(value.data)) if in_json and column.kind == "integer" else value.data


def fits(value, column):
    """Says whether the value converts exactly to the column's type."""
    kind, data, t = value.type.kind, value.data, column.type
    if kind in TEXTS and column.kind in TEXTS:
        data = as_bytes(data.name if kind == "enum" else data)
        if column.kind == "string":
            return is_utf8(data)
        return str(t) == "binary" or t.byte_width == len(data)
    if kind in NUMBERS and column.kind == "real":
        return same(data, float32(data) if str(t) == "float" else float(data))
    if kind in NUMBERS and column.kind in NUMBERS:
        if not math.isfinite(data) or repr(data) == "-0.0":
            return False
        scale, limit = (t.scale, 10**t.precision) if column.kind == "decimal" else (0, 2 ** (t.bit_width - 1))
        digits = Fraction(as_sent(value, column)) * 10**scale
        return digits.denominator == 1 and abs(digits) < limit
    if kind == column.kind and value.type.unit:
        return is_same_clock(value.type, column) and (math.isinf(data) or (data % unit_of(t) == 0 and abs(data // unit_of(t)) < 2**63))
    return kind == column.kind


def is_same_clock(t, column):
    return t.kind == column.kind and ("tz" in t.column) == ("tz" in str(column))


def is_rounded(c):
    t, data = c.written.type, c.written.data
    if t.kind in NUMBERS and c.column.kind == "real":
        return c.read in (float(data), float32(data))
    if t.kind in NUMBERS and c.column.kind in NUMBERS:
        return math.isfinite(data) and abs(Fraction(data) - Fraction(c.read)) * 10 ** getattr(c.column.type, "scale", 0) < 1
    return t.unit and is_same_clock(t, c.column) and abs(data - c.read) < unit_of(c.column.type)


def equals_cell(c):
    t, data, kind = c.written.type, as_sent(c.written, c.column), c.column.kind
    if t.kind in TEXTS and kind in TEXTS:
        return as_bytes(c.read) in map(as_bytes, data.identity.names if t.kind == "enum" else [data])
    if t.unit and t.kind == kind:
        return is_same_clock(t, c.column) and data == c.read
    if c.reused and c.read is not None and t.kind != kind:
        return equals_on_the_wire(c)
    return (t.kind == kind or (t.kind in NUMBERS and kind in NUMBERS)) and same(data, c.read)


def equals_on_the_wire(c):
    """Protobuf reads enums, booleans and integers as each other, and Avro a time and its count."""
    t, data, read = c.written.type, c.written.data, c.read
    number = data.number if t.kind == "enum" else count_of(c.written) if t.unit else data
    if c.column.kind == "string":
        return read == str(int(number) if t.kind == "bool" else number) or c.symbols.get(read) == number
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
    match = re.fullmatch(r"(\d{4}-\d\d-\d\d)(T[\d:]{8})?(?:\.(\d+))?(Z|[+-][\d:]{5})?", text)
    if not match:
        return None
    day, time, fraction, zone = match.groups("")
    since = datetime.fromisoformat(day + (time or "T00:00:00") + (zone or "Z")) - EPOCH
    return since // timedelta(seconds=1) * SECOND + int(fraction.ljust(9, "0"))


def nanos_of_column(text):
    """Reads a time that a strict lake has as text."""
    if text.endswith("infinity"):
        return float(text)
    if clock := re.fullmatch(r"(\d\d):(\d\d):(\d\d)\.(\d{6})", text):
        hours, minutes, seconds, micros = map(int, clock.groups())
        return ((hours * 60 + minutes) * 60 + seconds) * SECOND + micros * 1000
    return nanos_of(text)
