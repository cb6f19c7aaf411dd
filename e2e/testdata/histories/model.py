"""Schemas and their changes, in terms that the three formats share."""
import copy
from dataclasses import dataclass, field

from confluent_kafka.schema_registry import SchemaReference

# These collide with each other, with a folder of the path, with the sink's own columns or with SQL.
AWKWARD_NAMES = ("id", "ID", "id_2", "region", "value", "select", "_offset", "_unknown", "list", "element", "key")
# The manual lets a nested type be JSON in a table of more fields than about this.
MANY_FIELDS = 800


@dataclass(eq=False)
class Identity:
    """What the versions of one field, type or enum symbol have in common."""

    names: set = field(default_factory=set)
    columns: set = field(default_factory=set)  # the types of column that its versions ask for
    texts: set = field(default_factory=set)  # of an Avro field: which of the columns string and binary its branches have had
    reused: bool = False
    accepted: bool = False  # of a type: the registry has taken a version with it
    symbols: dict = field(default_factory=dict)  # of the root: the number of each symbol of all enums
    forms: dict = field(default_factory=dict)  # of the root: by each name of a field, all that Type.forms has said of it

    def __deepcopy__(self, _):
        return self

    def successor(self):
        """Returns the identity of another field with this name or number. The two may share a column."""
        self.reused = True
        return Identity(self.names, self.columns, reused=True)


@dataclass(eq=False, repr=False)
class Type:
    kind: str  # record, list, map, union, null, json, or a key of values.SCALARS
    name: str = ""  # in its format
    column: str = ""  # the column that the manual promises for it, as pyarrow prints that
    fields: list = field(default_factory=list)  # of a record, or the symbols of an enum
    dropped: list = field(default_factory=list)  # fields of earlier versions
    parts: list = field(default_factory=list)  # the branches of a union, or the one type of the items
    bounds: tuple = ()  # of an integer, or of a decimal's digits
    scale: int = 0  # of a decimal
    unit: int = 0  # of a time, in nanoseconds
    size: int = 0  # of Avro's fixed
    imported: bool = False  # it is in a subject of its own
    style: dict = field(default_factory=dict)  # only its format reads this
    identity: Identity = field(default_factory=Identity)

    def become(self, other):
        vars(self).update(vars(other), identity=self.identity)

    def branches(self):
        return [part for part in self.parts if part.kind != "null"]

    def descendants(self):
        found, waiting = {}, [self]
        while waiting:
            at = waiting.pop()
            for child in at.parts + [f.type for f in at.fields if f.type]:
                if child not in found:
                    found[child] = None
                    waiting.append(child)
        return list(found)

    def forms(self):
        """Returns for each of its values the lists and maps around it, and then "record" or the column of a scalar."""
        if self.kind in ("union", "list", "map"):
            around = () if self.kind == "union" else (self.kind,)
            return {(*around, *form) for part in self.branches() for form in part.forms()}
        return {("record" if self.kind == "record" else self.column,)}

    def columns(self):
        """Returns what its column may be, inside any lists and maps."""
        if self.kind == "record":
            return {"record", "json"} if not self.fields or self in self.descendants() else {"record"}
        if self.column:
            return {self.column}
        if len(self.branches()) != 1:
            return {"json"}
        return self.branches()[0].columns() | ({"json"} if self.kind == "union" and len(self.parts) == 1 else set())


@dataclass(eq=False, repr=False)
class Field:
    name: str
    type: Type = None
    number: int = 0
    declared: bool = True
    protobuf: bool = False
    extension: bool = False
    style: dict = field(default_factory=dict)
    identity: Identity = field(default_factory=Identity)


def integer(name, bits, column="", signed=True):
    return Type("integer", name, column or f"int{bits}", bounds=(-(2 ** (bits - 1)), 2 ** (bits - 1) - 1) if signed else (0, 2**bits - 1))


def nullable(t):
    return Type("union", parts=[Type("null", "null"), t])


class Format:
    """Draws the versions of one subject. `root` is the version that is being changed.

    A subclass has scalar, draw_type, changes, serializer and draw. A change need not be
    compatible, since the registry decides that, but it leaves a valid schema.
    """

    awkward_names = AWKWARD_NAMES

    def __init__(self, rng, topic, registry):
        self.rng, self.topic, self.registry, self.count = rng, topic, registry, 0
        self.root = Type("record", "Root")

    def chance(self, p):
        return self.rng.random() < p

    def fresh(self, prefix):
        self.count += 1
        return f"{prefix}{self.count}"

    def types(self, *kinds):
        return [t for t in dict.fromkeys([self.root, *self.root.descendants()]) if t.kind in kinds]

    def begin(self):
        self.fill(self.root, 0, self.rng.choice([1, 1, 2, 2, 3, 4, 6, 8]))  # in a small schema, changes meet
        if self.chance(0.04):
            self.add_many_fields(self.root)

    def fill(self, record, depth, count):
        for _ in range(count):
            self.add_field(record, depth)
        return record

    def record(self, owner, depth):
        t = Type("record", self.fresh("R"), imported=owner.imported or self.chance(0.2))
        return self.fill(t, depth + 1, self.rng.choice([0, 1, 1, 2, 2, 3, 3, 4]))

    def enum(self):
        return Type("enum", self.fresh("E"), "string", fields=[Field(self.fresh("S"), number=i) for i in range(self.rng.randint(1, 3))])

    def field(self, record, t):
        name, plain = self.rng.choice(self.awkward_names), self.fresh("f")
        if self.chance(0.85) or any(name == f.name or name in f.identity.names or name in f.style.get("aliases", []) for f in record.fields + record.dropped):
            name = plain
        return Field(name, t, self.count)

    def add_field(self, record, depth=1):
        f = self.field(record, self.draw_type(record, depth))
        record.fields.insert(self.rng.randint(0, len(record.fields)), f)
        return f

    def add_many_fields(self, record):
        if len(record.fields) < 500:
            record.fields += [self.plain_field() for _ in range(self.rng.choice([100, 300, 450, 900]))]

    def plain_field(self):
        return Field(self.fresh("f"), nullable(self.scalar()), self.count)

    def drop_field(self, record, f):
        if len(record.fields) > 1:
            record.fields.remove(f)
            record.dropped.append(f)

    def restore_field(self, record, _):
        """Brings a dropped field back, or gives its name to a new one."""
        if record.dropped:
            old = record.dropped.pop()
            if self.chance(0.4):
                record.fields.append(old)
            else:
                self.succeed(old, self.add_field(record))

    def succeed(self, old, new):
        new.name, new.identity = old.name, old.identity.successor()

    def reorder(self, record, _):
        self.rng.shuffle(record.fields)

    def add_symbol(self, *_):
        for t in self.some(self.types("enum")):
            t.fields.insert(self.rng.randint(1, len(t.fields)), Field(self.fresh("S"), number=self.count + 3))

    def narrow(self, *_):
        for t in self.some([t for t in self.types("union") if len(t.branches()) > 1]):
            branch = self.rng.choice(t.branches())
            # With only new branches left, the field would have an unrelated type. That is what succeed models.
            if [b for b in t.branches() if b.identity.accepted] != [branch]:
                t.parts.remove(branch)

    def reference(self, name, t):
        """Registers an imported type."""
        subject, schema = f"{self.topic}.{t.name}", self.schema(t)
        self.registry.register_schema(subject, schema)
        return SchemaReference(name, subject, self.registry.lookup_schema(subject, schema).version)

    def some(self, choices):
        """Returns one of the choices in a list, or none if there is none."""
        return self.rng.sample(choices, min(1, len(choices)))

    def change(self):
        """Replaces root by a changed copy."""
        self.root = copy.deepcopy(self.root)
        for _ in range(self.rng.choice([1, 1, 2, 3])):
            record = self.rng.choice([self.root, *self.types("record")])
            if self.chance(0.004):
                self.add_many_fields(self.root)
            elif not record.fields or self.chance(0.15):
                self.add_field(record)
            else:
                common = [self.drop_field, self.restore_field, self.reorder, self.add_symbol]
                self.rng.choice(common + self.changes())(record, self.rng.choice(record.fields))

    def accept(self):
        """Records the names and types of root, which the registry has taken."""
        for t in self.root.descendants():
            t.identity.accepted = True
        for t in self.types("string", "bytes", "integer", "real", "decimal"):
            t.identity.columns.add(t.column)
        wide = table_fields(self.root) > MANY_FIELDS
        for t in self.types("record", "enum"):
            for f in t.fields:
                f.identity.names.add(f.name)
                if t.kind == "enum":
                    self.root.identity.symbols[f.name] = f.number
                if f.type:
                    f.identity.columns |= f.type.columns()
                    for name in f.identity.names:
                        self.root.identity.forms.setdefault(name, set()).update(f.type.forms())
                    if wide and any(part.kind in ("record", "list", "map") for part in [f.type, *f.type.parts]):
                        f.identity.columns.add("json")


def table_fields(t, around=()):
    if t in around or t.kind == "enum":
        return 0
    return len(t.fields) + sum(table_fields(child, (*around, t)) for child in t.parts + [f.type for f in t.fields])
