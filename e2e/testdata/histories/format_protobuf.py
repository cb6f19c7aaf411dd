"""Protobuf schemas, their changes, and their records. A field with presence has a nullable type."""
import dataclasses

from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from google.protobuf import descriptor_pool, json_format, message_factory, struct_pb2, text_format, timestamp_pb2, wrappers_pb2
from google.protobuf.descriptor_pb2 import FieldDescriptorProto, FileDescriptorProto

import values
from model import Field, Format, Identity, Type, integer, nullable

# The types of one family read each other's bytes.
FAMILIES = [["int32", "int64", "uint32", "uint64"], ["sint32", "sint64"], ["fixed32", "sfixed32"], ["fixed64", "sfixed64"], ["string", "bytes"]]
WRAPPERS = {"Int32Value": "int32", "UInt64Value": "uint64", "StringValue": "string", "BytesValue": "bytes", "FloatValue": "float", "BoolValue": "bool"}
STANDARD_FILES = [module.DESCRIPTOR for module in (struct_pb2, timestamp_pb2, wrappers_pb2)]
MAP_KEYS = {"string": values.KEYS, "sint32": ["0", "-1", "7"], "uint64": ["0", str(2**64 - 1)], "bool": ["true", "false"]}
EXTENSIONS = 100_000  # the first number
UNNAMED_SYMBOL = Field("-77", number=-77, identity=Identity({"-77"}))


def primitive(name):
    if name[-2:] in ("32", "64"):
        unsigned = name[0] in "uf"
        return integer(name, int(name[-2:]), {"32": "int64", "64": "decimal128(20, 0)"}[name[-2:]] if unsigned else "", not unsigned)
    return Type("real" if name in ("float", "double") else name, name, "binary" if name == "bytes" else name)


def element(f):
    return f.type.parts[-1] if f.type.parts else f.type


def is_message(t):
    return t.kind == "record" or "standard" in t.style


def field_type(name):
    return FieldDescriptorProto.Type.Value("TYPE_" + name.upper())


class Protobuf(Format):
    def begin(self):
        self.proto2, self.nested_root = self.chance(0.4), self.chance(0.3)
        self.messages = {}  # by name, of all versions: to remove one is incompatible
        super().begin()

    def scalar(self):
        return primitive(self.rng.choice([name for family in FAMILIES for name in family] + ["int32", "string", "bool", "float", "double"]))

    def standard(self):
        name = self.rng.choice([*WRAPPERS, "Timestamp", "Timestamp", "Timestamp", "Value"])
        if name == "Timestamp":
            t = Type("timestamp", name, "timestamp[us, tz=UTC]", unit=1, bounds=(values.YEAR_1, values.YEAR_10000 - 1))
        else:
            t = primitive(WRAPPERS[name]) if name in WRAPPERS else Type("json", name, "json")
        t.style["standard"] = name
        return t

    def enum_in(self, owner):
        t = self.enum()
        t.imported = owner.imported
        return t

    def draw_type(self, owner, depth):
        if self.chance(0.07):
            t = self.rng.choice([owner] + [t for t in self.types("record") if t.imported or not owner.imported])
        elif depth < 3 and self.chance(0.22):
            t = self.record(owner, depth)
        else:
            t = self.rng.choice([self.standard(), self.enum_in(owner)]) if self.chance(0.3) else self.scalar()
        if self.chance(0.12):
            key = self.rng.choice(list(MAP_KEYS))
            return Type("map", parts=[t], style={"key": key, "keys": MAP_KEYS[key]})
        return Type("list", parts=[t]) if self.chance(0.2) else self.single(t)

    def single(self, t):
        return nullable(t) if self.proto2 or is_message(t) or self.chance(0.4) else t

    def field(self, record, t):
        f = super().field(record, t)
        if self.proto2 and t.kind != "map" and f.name not in self.awkward_names and self.chance(0.2):
            f.number, f.extension = f.number + EXTENSIONS, True
        elif t.kind == "union" and self.chance(0.3):
            f.style["oneof"] = True
        f.protobuf, f.style["packed"] = True, self.chance(0.5)
        return f

    def plain_field(self):
        return dataclasses.replace(super().plain_field(), protobuf=True)

    def succeed(self, old, new):
        new.identity = old.identity.successor()
        if not old.extension and not new.extension:
            if self.chance(0.5):
                new.name = old.name
            else:
                new.number = old.number

    def changes(self):
        return [self.rename, self.rename, self.swap_names, self.rename_symbol, self.retype, self.retype, self.reinterpret, self.relabel, self.join_oneof]

    def rename(self, _, f):
        f.name = self.fresh("f")

    def swap_names(self, record, f):
        other = self.rng.choice(record.fields)
        if not f.extension and not other.extension:
            f.name, other.name = other.name, f.name

    def rename_symbol(self, *_):
        for t in self.some(self.types("enum")):
            self.rng.choice(t.fields).name = self.fresh("S")

    def retype(self, *_):
        for t in self.some([t for t in self.types("integer", "string", "bytes") if not is_message(t)]):
            t.become(primitive(self.rng.choice(next(family for family in FAMILIES if t.name in family))))

    def reinterpret(self, _, f):
        t = element(f)
        if not is_message(t) and (t.kind in ("bool", "enum") or t.name in FAMILIES[0]):
            t.become(self.rng.choice([primitive("bool"), primitive("int32")]))
            f.identity = f.identity.successor()

    def relabel(self, _, f):
        if f.type.kind != "map" and "oneof" not in f.style:
            f.type = Type("list", parts=[element(f)]) if self.chance(0.5) else self.single(element(f))

    def join_oneof(self, _, f):
        if f.type.kind == "union" and not f.extension:
            f.style["oneof"] = True

    def is_nested(self, t):
        return self.nested_root if t.name == "Root" else not t.imported and int(t.name[1:]) % 2

    def full_name(self, t):
        if "standard" in t.style:
            return ".google.protobuf." + t.style["standard"]
        return (".common." if t.imported else ".shop.Outer." if self.is_nested(t) else ".shop.") + t.name

    def set_type(self, out, t):
        out.label = out.LABEL_OPTIONAL
        if is_message(t) or t.kind == "enum":
            out.type, out.type_name = field_type("message" if is_message(t) else "enum"), self.full_name(t)
        else:
            out.type = field_type(t.name)

    def describe_field(self, out, f, message, message_name):
        out.name, out.number = f.name, f.number
        if f.type.kind == "map":
            entry = message.nested_type.add(name="".join(w[:1].upper() + w[1:] for w in f.name.split("_")) + "Entry", options={"map_entry": True})
            self.set_type(entry.field.add(name="key", number=1), primitive(f.type.style["key"]))
            self.set_type(entry.field.add(name="value", number=2), element(f))
            out.label, out.type, out.type_name = out.LABEL_REPEATED, out.TYPE_MESSAGE, f"{message_name}.{entry.name}"
            return
        self.set_type(out, element(f))
        if f.type.kind == "list":
            out.label = out.LABEL_REPEATED
            if out.type not in (out.TYPE_MESSAGE, out.TYPE_STRING, out.TYPE_BYTES):
                out.options.packed = f.style.get("packed", False)
        elif "oneof" in f.style:
            out.oneof_index = 0
        elif f.type.kind == "union" and not self.proto2 and out.type != out.TYPE_MESSAGE:
            out.proto3_optional, out.oneof_index = True, len(message.oneof_decl)
            message.oneof_decl.add(name=("X" if f.name[0] == "_" else "_") + f.name)

    def describe_message(self, message, t, file):
        if self.proto2:
            message.extension_range.add(start=EXTENSIONS, end=2 * EXTENSIONS)
        if any("oneof" in f.style for f in t.fields):
            message.oneof_decl.add(name="choice")
        for f in sorted(t.fields, key=lambda f: "oneof" in f.style):
            out = file.extension.add(extendee=self.full_name(t)) if f.extension else message.field.add()
            self.describe_field(out, f, message, self.full_name(t))

    def files(self):
        syntax, standard = "proto2" if self.proto2 else "proto3", [file.name for file in STANDARD_FILES]
        common = FileDescriptorProto(name=f"{self.topic}/common.proto", package="common", syntax=syntax, dependency=standard)
        main = FileDescriptorProto(name="shop.proto", package="shop", syntax=syntax, dependency=[*standard, common.name])
        # Serializers disagree on whether the entry of this map counts in the index of a nested message.
        outer = main.message_type.add(name="Outer")
        self.describe_field(outer.field.add(), Field("labels", Type("map", parts=[primitive("string")], style={"key": "string"}), 1), outer, ".shop.Outer")
        types = list((self.messages | {t.name: t for t in self.types("record", "enum")}).values())
        self.rng.shuffle(types)
        for t in types:
            file = common if t.imported else main
            if t.kind == "enum":
                (outer if self.is_nested(t) else file).enum_type.add(name=t.name, value=[{"name": s.name, "number": s.number} for s in t.fields])
            else:
                self.describe_message((outer.nested_type if self.is_nested(t) else file.message_type).add(name=t.name), t, file)
        if self.chance(0.5):  # the first message has an index of its own form
            main.message_type.reverse()
        return common, main

    def accept(self):
        super().accept()
        self.messages |= {t.name: t for t in self.types("record", "enum")}

    def serializer(self, conf):
        pool, files = descriptor_pool.DescriptorPool(), self.files()
        for serialized in [file.serialized_pb for file in STANDARD_FILES] + [file.SerializeToString() for file in files]:
            pool.AddSerializedFile(serialized)
        message = message_factory.GetMessageClass(pool.FindMessageTypeByName(self.full_name(self.root)[1:]))
        serialize = ProtobufSerializer(message, self.registry, conf)
        text = " ".join(text_format.MessageToString(file, as_one_line=True) for file in files)
        return text, lambda value, context: serialize(fill(message(), value), context)

    def draw(self, t, depth=0):
        if t.kind == "enum" and not self.proto2 and self.chance(0.1):
            return values.Value(t, UNNAMED_SYMBOL)
        value = values.draw(self.rng, t, depth, self.draw)
        if oneof := [f for f in t.fields if "oneof" in f.style]:
            value.data.update(dict.fromkeys(self.rng.sample(oneof, len(oneof) - 1)))
        return value


def plain(value):
    return value.data.number if value.type.kind == "enum" else value.data


def fill(message, value):
    message.SetInParent()
    match value.type.kind:
        case "record":
            for f, v in value.data.items():
                if v:
                    set_field(message, f, v.data if v.type.kind == "union" else v)
        case "timestamp":
            message.seconds, message.nanos = divmod(value.data, values.SECOND)
        case "json":
            json_format.ParseDict(value.data, message)
        case _:
            message.value = value.data
    return message


def set_field(message, f, value):
    extension = f.extension and message.DESCRIPTOR.file.pool.FindExtensionByNumber(message.DESCRIPTOR, f.number)
    target = message.Extensions[extension] if extension else getattr(message, f.name)
    if value.type.kind == "list":
        for item in value.data:
            if is_message(item.type):
                fill(target.add(), item)
            else:
                target.append(plain(item))
    elif value.type.kind == "map":
        parse = {"string": str, "bool": "true".__eq__}.get(value.type.style["key"], int)
        for key, item in value.data.items():
            if is_message(item.type):
                fill(target[parse(key)], item)
            else:
                target[parse(key)] = plain(item)
    elif is_message(value.type):
        fill(target, value)
    elif extension:
        message.Extensions[extension] = plain(value)
    else:
        setattr(message, f.name, plain(value))
