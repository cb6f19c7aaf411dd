"""Avro schemas, their changes, and their records."""
import json
import math
import uuid

from confluent_kafka.schema_registry import Schema
from confluent_kafka.schema_registry.avro import AvroSerializer

import values
from model import Format, Type, integer, nullable
from values import DAY, UNITS, YEAR_1, YEAR_10000

NUMBERS = ["int", "long", "float", "double"]
UNIT_NAMES = {"ms": "millis", "us": "micros", "ns": "nanos"}


def primitive(name):
    if name in ("int", "long"):
        return integer(name, 32 if name == "int" else 64)
    kind, column = {"boolean": ("bool", "bool"), "string": ("string", "string"), "bytes": ("bytes", "binary")}.get(name, ("real", name))
    return Type(kind, name, column)


def decimal(precision, scale, name="bytes", size=0):
    column = f"decimal128({precision}, {scale})" if precision <= 38 else "json"
    logical = {"logicalType": "decimal", "precision": precision, "scale": scale}
    return Type("decimal", name, column, bounds=(1 - 10**precision, 10**precision - 1), scale=scale, size=size, style=logical)


def date():
    return Type("date", "int", "date32[day]", unit=DAY, bounds=(YEAR_1 - 999 * DAY, YEAR_10000 + 999 * DAY), style={"logicalType": "date"})


def time(unit):
    name, column = ("int", "time32[ms]") if unit == "ms" else ("long", "time64[us]")
    return Type("time", name, column, unit=UNITS[unit], bounds=(0, DAY - 1), style={"logicalType": "time-" + UNIT_NAMES[unit]})


def timestamp(unit, local):
    bounds = (-9 * 10**18, 9 * 10**18) if unit == "ns" else (YEAR_1 - DAY, YEAR_10000 + DAY)
    logical = {"logicalType": "local-" * local + "timestamp-" + UNIT_NAMES[unit]}
    return Type("timestamp", "long", f"timestamp[{unit}{'' if local else ', tz=UTC'}]", unit=UNITS[unit], bounds=bounds, style=logical)


def is_named(t):
    return t.kind in ("record", "enum") or t.size > 0


def tag(t):
    return "shop." + t.name if is_named(t) else t.name


def texts_in(t):
    """Returns the strings and bytes of a type, outside its records."""
    return [t] if t.kind in ("string", "bytes") and not t.size else [text for part in t.parts for text in texts_in(part)]


class Avro(Format):
    def scalar(self):
        rng = self.rng
        if self.chance(0.6):
            return primitive(rng.choice([*NUMBERS, "int", "boolean", "string", "string", "bytes"]))
        precision = rng.choice([1, 9, 10, 18, 19, 30, 38, 45])
        scale = rng.randint(0, min(precision, 9))
        return rng.choice([
            self.enum(), self.enum(), decimal(precision, scale), decimal(precision, scale, self.fresh("D"), 24), date(), time(rng.choice(["ms", "us"])),
            timestamp(rng.choice(list(UNIT_NAMES)), False), timestamp(rng.choice(list(UNIT_NAMES)), True),
            Type("bytes", self.fresh("X"), "fixed_size_binary[3]", size=3), Type("string", "string", "string", style={"logicalType": "uuid"}),
        ])

    def branch(self, owner, depth):
        if depth > 2 or self.chance(0.6):
            return self.scalar()
        if self.chance(0.5):
            return self.record(owner, depth)
        return Type(*self.rng.choice([("list", "array"), ("map", "map")]), parts=[self.draw_type(owner, depth + 1)])

    def draw_type(self, owner, depth):
        if not owner.imported and self.chance(0.07):
            again = self.rng.choice([owner, *self.types("record")])
            return self.rng.choice([nullable(again), Type("list", "array", parts=[again])])
        t = self.branch(owner, depth)
        if self.chance(0.4):
            t = nullable(t)
            if self.chance(0.2):
                t.parts.reverse()
        while self.chance(0.15):
            t = self.with_branch(t, self.branch(owner, depth + 1))
        return t

    def with_branch(self, t, branch):
        parts = list(t.parts) if t.kind == "union" else [t]
        if tag(branch) not in map(tag, parts):
            parts.insert(self.rng.randint(0, len(parts)), branch)
        return Type("union", parts=parts)

    def changes(self):
        return [self.rename, self.rename, self.rename_type, self.widen, self.widen, self.narrow, self.retype, self.retype, self.retype, self.reinterpret]

    def rename(self, _, f):
        older = f.style.get("aliases", [])
        if f.name in f.identity.names and self.chance(0.5):  # the registry needs only the last name
            older = []
        f.style["aliases"], f.name = [*older, f.name], self.fresh("f")

    def rename_type(self, *_):
        for t in self.some(self.types("record", "enum")):
            t.style["aliases"], t.name = [*t.style.get("aliases", []), tag(t)], self.fresh("R")

    def widen(self, record, f):
        branch = Type("null", "null") if self.chance(0.3) else self.branch(record, 1)
        if f.type.kind in ("list", "map") and self.chance(0.6):
            f.type.parts[0] = self.with_branch(f.type.parts[0], branch)
        else:
            f.type = self.with_branch(f.type, branch)

    def retype(self, *_):
        for t in self.some(self.types("integer", "real", "string", "bytes", "decimal", "time", "timestamp")):
            new = self.relative(t)
            if not any(tag(other) == tag(new) for union in self.types("union") if t in union.parts for other in union.parts if other is not t):
                t.become(new)

    def relative(self, t):
        match t.kind:
            case "integer" | "real":
                return primitive(self.rng.choice(NUMBERS))
            case "decimal":
                precision = min(50, max(1, t.style["precision"] + self.rng.choice([-2, 0, 2, 8])))
                return decimal(precision, min(precision, max(0, t.scale + self.rng.choice([-1, 0, 0, 2]))), t.name, t.size)
            case "time":
                return time(self.rng.choice(["ms", "us"]))
            case "timestamp":
                return timestamp(self.rng.choice(list(UNIT_NAMES)), "tz" not in t.column)
        return t if t.size else primitive(self.rng.choice(["string", "bytes"]))

    def reinterpret(self, _, f):
        """Adds or removes a logical type, which the registry does not compare."""
        logical = {"int": date(), "long": timestamp("ms", False), "bytes": decimal(9, 2)}.get(f.type.name)
        if logical:
            f.type, f.identity = primitive(f.type.name) if f.type.style else logical, f.identity.successor()

    def accept(self):
        """A new branch of bytes in the place of a removed string, or the reverse, gives the same schemas as a promotion."""
        for f in (f for record in self.types("record") for f in record.fields):
            texts = texts_in(f.type)
            now = {t.column for t in texts}
            for t in texts:
                if not t.identity.accepted:
                    t.identity.columns |= f.identity.texts - now
            f.identity.texts |= now
        super().accept()

    def schema(self, top):
        defined, references = set(), {}

        def spell(t):
            t.identity.names.add(tag(t))
            if t.imported and t is not top and t not in references:
                references[t] = self.reference(tag(t), t)
            if t in defined or t in references:
                return tag(t)
            if t.kind == "union":
                return [spell(part) for part in t.parts]
            if t.parts:
                return {"type": t.name, "items" if t.kind == "list" else "values": spell(t.parts[0])}
            if not is_named(t):
                return {"type": t.name, **t.style} if t.style else t.name
            defined.add(t)
            named = {"type": t.kind, "name": t.name, "namespace": "shop", **t.style}
            if t.kind == "record":
                return named | {"fields": [{"name": f.name, "type": spell(f.type), **f.style, **default(f.type)} for f in t.fields]}
            return named | ({"type": "fixed", "size": t.size} if t.size else {"symbols": [s.name for s in t.fields]})

        return Schema(json.dumps(spell(top)), "AVRO", list(references.values()))

    def serializer(self, conf):
        schema = self.schema(self.root)
        serialize = AvroSerializer(self.registry, schema, conf=conf)
        return schema.schema_str, lambda value, context: serialize(datum(value), context)

    def draw(self, t, depth=0):
        if t.kind in ("date", "timestamp") and self.chance(0.05):
            return values.Value(t, self.rng.choice([math.inf, -math.inf]))
        if t.style.get("logicalType") == "uuid":
            return values.Value(t, str(uuid.UUID(bytes=self.rng.randbytes(16))))
        return values.draw(self.rng, t, depth, self.draw)


def default(t):
    """Returns the default of a field of type t, as a member of the field. Records have none: they may be recursive."""
    first = t.parts[0] if t.kind == "union" else t
    if first.kind == "record":
        return {}
    if is_named(first):
        return {"default": "\0" * first.size or first.fields[0].name}
    return {"default": {"null": None, "boolean": True, "string": "none", "bytes": "\1", "array": [], "map": {}}.get(first.name, 1)}


def datum(value):
    if value is None:
        return None
    t, data = value.type, value.data
    match t.kind:
        case "record":
            return {f.name: datum(v) for f, v in data.items()}
        case "map":
            return {key: datum(v) for key, v in data.items()}
        case "list":
            return [datum(v) for v in data]
        case "union":
            return tag(data.type), datum(data)
        case "enum":
            return data.name
    return values.count_of(value) if t.unit else data
