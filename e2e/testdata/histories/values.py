"""Draws values, half of them edge cases."""
import ctypes
import math
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta, timezone
from decimal import Decimal

from model import Type

SECOND, DAY = 10**9, 86400 * 10**9
UNITS = {"s": SECOND, "ms": 10**6, "us": 10**3, "ns": 1}
EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
YEAR_1, YEAR_10000 = -719162 * DAY, 2932897 * DAY
MAX_DEPTH = 6  # of a value; below it, whatever may be empty is empty
TEXTS = ["", "NO", "null", "7", "true", '{"a":1}', 'q"\\/\n\t', "\0", "Åse \u2028<&>", "😀", "NaN", "2026-01-31", "AAAA", "long" * 80]
KEYS = ["", "a", "A", "a.b", "0", "é\"", "string"]


@dataclass(eq=False)
class Value:
    """A written value; null is None instead.

    data is {Field: Value} for a record, a list, {key: Value} for a map, the branch's Value for a union,
    a Field for an enum, nanoseconds for dates and times, and otherwise Python's own value.
    """

    type: Type
    data: object

    def __repr__(self):
        if self.type.kind == "record":
            return repr({f.name: v for f, v in self.data.items()})
        return f"{self.type.name or self.type.kind}({self.data.name if self.type.kind == 'enum' else self.data!r})"


def float32(number):
    return ctypes.c_float(number).value


def count_of(value):
    """Returns a date or time in its unit. Infinity is the largest count, as in DuckDB."""
    if math.isinf(value.data):
        return (2**31 - 1 if value.type.kind == "date" else 2**63 - 1) * (1 if value.data > 0 else -1)
    return value.data // value.type.unit


def rfc3339(nanos, offset_minutes=0):
    text = (EPOCH + timedelta(seconds=nanos // SECOND)).astimezone(timezone(timedelta(minutes=offset_minutes))).isoformat()
    return text[:19] + f".{nanos % SECOND:09}".rstrip("0").rstrip(".") + text[19:].replace("+00:00", "Z")


def between(rng, low, high):
    edges = [n for n in (low, high, 0, 1, -1, 7, 128, 2**24 + 1, 2**31, -(2**31) - 1, 2**53 + 1, 2**63 - 1, 2**63) if low <= n <= high]
    return rng.choice(edges) if rng.random() < 0.5 else rng.randint(low, high) >> rng.choice([0, 8, 24, 56])


def real(rng, t):
    edges = [0.0, -0.0, 1.0, 7.0, 0.1, -2.5, 1e-7, 1e21, 2.0**63, 5e-324, 1.7976931348623157e308]
    edges += [2**53 + 1, 7] if t.name == "number" else [math.nan, math.inf, -math.inf]
    number = rng.choice(edges) if rng.random() < 0.5 else rng.uniform(-1, 1) * 10 ** rng.randint(-9, 18)
    return float32(number) if t.column == "float" else number


def text(rng, _=None):
    return rng.choice(TEXTS) if rng.random() < 0.5 else "".join(rng.choices("abcXYZ 019é語", k=rng.randint(1, 9)))


def binary(rng, t):
    return rng.randbytes(t.size or rng.randint(0, 9)) if t.size or rng.random() < 0.5 else text(rng).encode()


def instant(rng, t):
    step = max(t.unit, rng.choice([1, 1000, SECOND]))
    return between(rng, -(-t.bounds[0] // step), t.bounds[1] // step) * step


def any_json(rng, t=None, depth=0):
    kind = rng.randrange(6 if depth < 2 else 4)
    if kind == 4:
        return [any_json(rng, t, depth + 1) for _ in range(rng.randint(0, 2))]
    if kind == 5:
        return {key: any_json(rng, t, depth + 1) for key in rng.sample(KEYS, rng.randint(0, 2))}
    return [text(rng), rng.randint(-9, 9), 0.25, rng.choice([True, False, None] if depth else [True, False])][kind]


SCALARS = {
    "bool": lambda rng, _: rng.random() < 0.5,
    "integer": lambda rng, t: between(rng, *t.bounds),
    "decimal": lambda rng, t: Decimal(f"{between(rng, *t.bounds)}e-{t.scale}"),
    "enum": lambda rng, t: rng.choice(t.fields),
    "real": real, "string": text, "bytes": binary, "date": instant, "time": instant, "timestamp": instant, "json": any_json,
}


def draw(rng, t, depth, draw_part):
    """Draws a value of t. draw_part(type, depth) is the format's own way to draw what is inside it."""
    count = 0 if depth > MAX_DEPTH else rng.choice([0, 1, 1, 2, 3])
    match t.kind:
        case "null":
            return None
        case "union":
            may_be_null = len(t.branches()) < len(t.parts)
            return None if may_be_null and not count else Value(t, draw_part(rng.choice(t.branches()), depth + 1))
        case "record":
            depth += MAX_DEPTH - 2 if depth and len(t.fields) > 50 else 1
            return Value(t, {f: draw_part(f.type, depth) for f in t.fields})
        case "list":
            return Value(t, [draw_part(t.parts[0], depth + 1) for _ in range(count)])
        case "map":
            return Value(t, {key: draw_part(t.parts[0], depth + 1) for key in rng.choices(t.style.get("keys", KEYS), k=count)})
    return Value(t, SCALARS[t.kind](rng, t))
