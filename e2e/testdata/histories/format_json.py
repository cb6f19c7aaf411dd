"""JSON Schemas, their changes, and their records."""
import functools
import json

from confluent_kafka.schema_registry import Schema
from confluent_kafka.schema_registry.json_schema import JSONSerializer

import values
from model import Field, Format, Identity, Type, integer, nullable
from values import DAY, YEAR_1, YEAR_10000

DRAFTS = {"definitions": "http://json-schema.org/draft-07/schema#", "$defs": "https://json-schema.org/draft/2020-12/schema"}
JSON_TYPES = {"record": "object", "map": "object", "list": "array", "enum": "string", "integer": "number"}


def primitive(name):
    if name == "integer":
        return integer(name, 65, "int64")
    kind, column = {"boolean": ("bool", "bool"), "number": ("real", "double")}.get(name, (name, name))
    return Type(kind, name, column)


def json_type(t):
    return JSON_TYPES.get(t.kind, t.name)


class JSON(Format):
    awkward_names = (*Format.awkward_names, "größe", "two words", "a.b", 'quo"te', "1st")

    def begin(self):
        self.definitions = self.rng.choice(list(DRAFTS))
        super().begin()

    def scalar(self):
        if self.chance(0.7):
            return primitive(self.rng.choice(["integer", "integer", "number", "string", "string", "boolean"]))
        if self.chance(0.5):
            return self.enum()
        kind, name, column, unit = self.rng.choice([("date", "date", "date32[day]", DAY), ("timestamp", "date-time", "timestamp[us, tz=UTC]", 1)])
        if not self.topic.startswith("tuned"):  # only that sink has jsonTimes
            return Type("string", "string", "string", style={"format": name})
        return Type(kind, "string", column, unit=unit, bounds=(YEAR_1 + DAY, YEAR_10000 - 2 * DAY), style={"format": name})

    def fill(self, record, depth, count):
        record.style = {"defined": self.chance(0.4), "others": self.rng.choice([None, None, None, "json", "number"]), "pattern": self.chance(0.2)}
        if self.chance(0.2):
            record.style |= {"allOf": True, "others": "json"}
        return super().fill(record, depth, count)

    def field(self, record, t):
        f = super().field(record, t)
        f.style["required"] = self.chance(0.2)
        return f

    def branch(self, owner, depth):
        if depth > 2 or self.chance(0.6):
            return self.scalar()
        if self.chance(0.5):
            return self.record(owner, depth)
        parts = [self.draw_type(owner, depth + 1)]
        return Type("list", parts=parts) if self.chance(0.7) else Type("map", column="json", parts=parts)

    def draw_type(self, owner, depth):
        if not owner.imported and self.chance(0.07):
            again = self.rng.choice([owner, *self.types("record")])
            again.style["defined"] = True
            return self.rng.choice([nullable(again), Type("list", parts=[again])])
        if self.chance(0.04):
            return primitive("json")
        t = self.branch(owner, depth)
        if self.chance(0.3):
            t = self.with_branch(t, Type("null", "null"))
        while self.chance(0.12):
            t = self.with_branch(t, self.branch(owner, depth + 1))
        return t

    def with_branch(self, t, branch):
        parts = t.parts if t.kind == "union" else [t]
        if t.kind == "json" or json_type(branch) in map(json_type, parts):
            return t
        return Type("union", parts=[*parts, branch], style={"keyword": self.rng.choice(["type", "type", "anyOf", "oneOf"])})

    def changes(self):
        return [self.widen, self.widen, self.narrow, self.retype, self.retype, self.allow_others, self.respell, self.require]

    def widen(self, record, f):
        branch = Type("null", "null") if self.chance(0.4) else self.branch(record, 1)
        if f.type.kind == "list" and self.chance(0.6):
            f.type.parts[0] = self.with_branch(f.type.parts[0], branch)
        elif self.chance(0.1):
            f.type = primitive("json")
        else:
            f.type = self.with_branch(f.type, branch)

    def retype(self, *_):
        for t in self.some(self.types("integer", "real", "enum")):
            t.become(primitive({"integer": "number", "real": "integer", "enum": "string"}[t.kind]))

    def allow_others(self, record, _):
        record.style["pattern"] = self.chance(0.5)
        if "allOf" not in record.style:
            record.style["others"] = self.rng.choice([None, "json", "number"])

    def respell(self, record, _):
        record.style["defined"] = True
        if record.style["others"] == "json" and not record.style.pop("allOf", False):
            record.style["allOf"] = True

    def require(self, _, f):
        f.style["required"] = not f.style.get("required")

    def schema(self, top):
        definitions, references = {}, {}

        def spell(t):
            if t is top:
                return {"$ref": "#"}
            if t.imported:
                references[t] = references.get(t) or self.reference(t.name + ".json", t)
                return {"$ref": t.name + ".json"}
            if t.style.get("defined"):
                if t.name not in definitions:
                    definitions[t.name] = None  # ends a recursion
                    definitions[t.name] = spell_in_place(t, spell)
                return {"$ref": f"#/{self.definitions}/{t.name}"}
            return spell_in_place(t, spell)

        schema = {"$schema": DRAFTS[self.definitions], "title": top.name, **spell_in_place(top, spell), self.definitions: definitions}
        return Schema(json.dumps(schema), "JSON", list(references.values()))

    def serializer(self, conf):
        schema = self.schema(self.root)
        # The default encoder refuses integers beyond 64 bits.
        encode = functools.partial(json.dumps, ensure_ascii=self.chance(0.5), separators=self.rng.choice([(",", ":"), (",\n", " : ")]))
        serialize = JSONSerializer(schema, self.registry, conf=conf, json_encode=encode)
        return schema.schema_str, lambda value, context: serialize(self.document(value), context)

    def draw(self, t, depth=0):
        value = values.draw(self.rng, t, depth, self.draw)
        if t.kind != "record":
            return value
        for f in t.fields:
            if not f.style.get("required") and self.chance(0.2):
                value.data[f] = None
        others = dict.fromkeys(["x-a", "x-b.c"], "string") if t.style["pattern"] else {}
        if t.style["others"]:
            others |= dict.fromkeys(["more", "More", *(f.name for f in t.dropped)], t.style["others"])
        for name, kind in others.items():
            if self.chance(0.3):
                f = Field(name, primitive(kind), declared=False, identity=Identity({name}))
                value.data[f] = self.draw(f.type)
        return value

    def document(self, value):
        if value is None:
            return None
        data = value.data
        match value.type.kind:
            case "record":
                members = [(f.name, self.document(v)) for f, v in data.items() if v or f.style.get("required") or self.writes_null(f.type)]
                return dict(self.rng.sample(members, len(members)))
            case "map":
                return {key: self.document(v) for key, v in data.items()}
            case "list":
                return [self.document(v) for v in data]
            case "union":
                return self.document(data)
            case "enum":
                return data.name
            case "date":
                return values.rfc3339(data)[:10]
            case "timestamp":
                return values.rfc3339(data, self.rng.choice([0, 0, 330, -480]))
            case "integer" if abs(data) < 1000 and self.chance(0.1):
                return float(data)  # 7.0 is an integer too
        return data

    def writes_null(self, t):
        return t.kind == "union" and t.branches() != t.parts and self.chance(0.5)


def spell_in_place(t, spell):
    match t.kind:
        case "record":
            return spell_object(t, spell)
        case "union":
            return spell_union(t.style.get("keyword", "anyOf"), [spell(part) for part in t.parts])
        case "list":
            return {"type": "array", "items": spell(t.parts[0])}
        case "map":
            return {"type": "object", "additionalProperties": spell(t.parts[0])}
        case "enum":
            return {"enum": [s.name for s in t.fields]}
        case "json":
            return {}
    return {"type": t.name, **t.style}


def spell_union(keyword, parts):
    if keyword != "type":
        return {keyword: parts}
    if "enum" in parts[0] and parts[1:] == [{"type": "null"}]:
        return {"enum": [*parts[0]["enum"], None]}
    if all("type" in part for part in parts):
        return {key: v for part in parts for key, v in part.items()} | {"type": [part["type"] for part in parts]}
    return {"anyOf": parts}


def spell_object(t, spell):
    def holding(fields):
        return {"properties": {f.name: spell(f.type) for f in fields}, "required": [f.name for f in fields if f.style.get("required")]}

    out = {"type": "object"}
    if "allOf" in t.style:
        own, *parts = (holding([f for f in t.fields if f.number % 3 == i]) for i in range(3))
        out |= own | {"allOf": parts}
    else:
        out |= holding(t.fields)
    if t.style["pattern"]:
        out["patternProperties"] = {"^x-": {"type": "string"}}
    if t.style["others"] != "json":
        out["additionalProperties"] = {"type": t.style["others"]} if t.style["others"] else False
    return out
