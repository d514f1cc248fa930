#!/usr/bin/env python3
"""Writes kubernetes.def, the names and numbers of the fields of Kubernetes' built-in kinds, to standard output.

    kubernetes_table.py FOLDER... > kubernetes.def

The folders are copies of the Go modules k8s.io/api, apimachinery, apiextensions-api (or -apiserver) and kube-aggregator,
such as those that `go mod download -json k8s.io/api@v0.34.0` names, or Debian's in /usr/share/gocode/src/k8s.io. Give the newest
release first. Older ones add the kinds and fields that have been removed since, because a cluster may still store them.

Numbers and types come from each package's generated.proto. The Go structs beside it tell the names in JSON, and which
fields are inlined or left out when they are empty. Messages with the same fields get one row.
"""
import re
import sys
from dataclasses import dataclass, field, replace
from pathlib import Path

SCALARS = {"bool": "BOOL", "bytes": "BYTES", "double": "DOUBLE", "int32": "INTEGER", "int64": "INTEGER", "string": "STRING"}
# Types that write themselves as something else than an object. kubernetes.c knows these forms.
FORMS = {
    "meta.v1.Time": "TIME",
    "meta.v1.MicroTime": "MICRO_TIME",
    "meta.v1.Duration": "DURATION",
    "resource.Quantity": "QUANTITY",
    "resource.QuantityValue": "QUANTITY",
    "intstr.IntOrString": "INT_OR_STRING",
    "meta.v1.FieldsV1": "EMBEDDED",
    "runtime.RawExtension": "EMBEDDED",
    ".JSON": "EMBEDDED",
    ".JSONSchemaPropsOrArray": "UNION",
    ".JSONSchemaPropsOrBool": "UNION",
    ".JSONSchemaPropsOrStringArray": "UNION",
}
OBJECT_META = "k8s.io.apimachinery.pkg.apis.meta.v1.ObjectMeta"


@dataclass(frozen=True)
class Field:
    number: int
    name: str
    type: str  # a value of SCALARS, or the full name of a message
    flags: str


@dataclass
class Message:
    form: str
    fields: dict[int, Field] = field(default_factory=dict)


@dataclass
class Member:
    """Of a Go struct."""

    type: str
    json: list[str]
    proto_name: str = ""


def read_structs(folder: Path) -> dict[str, dict[str, Member]]:
    """The structs of a Go package, with their members by name in lower case. A slice type has the one member `items`."""
    structs: dict[str, dict[str, Member]] = {}
    for path in sorted(folder.glob("*.go")):
        text = re.sub(r"(?m)^\s*//.*\n", "", path.read_text(encoding="utf-8"))
        for name, body in re.findall(r"(?ms)^type (\w+) struct \{\n(.*?)^\}", text):
            members = structs.setdefault(name, {})
            for member, kind, tags in re.findall(r"(?m)^\t(?:(\w+) +)?([^\s`]+) *`([^`]*)`", body):
                json = re.search(r'json:"([^"]*)"', tags)
                proto = re.search(r"name=(\w+)", tags)
                go_name = member or re.split(r"[.*]", kind)[-1]
                members[go_name.lower()] = Member(kind, json[1].split(",") if json else [member], proto[1] if proto else "")
        for name in re.findall(r"(?m)^type (\w+) \[\]", text):
            structs[name] = {"items": Member("slice", ["items"])}
        for name, version, other in re.findall(r"(?m)^type (\w+) (v\d\w*)\.(\w+)$", text):  # defined as in another version
            structs[name] = read_structs(folder.parent / version).get(other, {})
    return structs


def flags_of(label: str, member: Member, is_message: bool) -> str:
    flags = {"repeated": ["LIST"], "map": ["MAP"]}.get(label, [])
    is_pointer, omits = member.type.startswith("*"), "omitempty" in member.json[1:]
    if member.json[0] == "":
        flags.append("INLINE")
    elif "omitzero" in member.json[1:] or (omits and not flags and not is_pointer and not is_message):
        flags.append("OMIT_EMPTY")
    elif not omits and (flags or is_pointer or member.type == "[]byte"):
        flags.append("OR_NULL")
    return "|".join(flags) or "0"


def read_message(package: str, name: str, body: str, members: dict[str, Member]) -> Message:
    form = next((form for end, form in FORMS.items() if f"{package}.{name}".endswith(end)), "OBJECT")
    if "items" in members and members["items"].type == "slice":
        form = "UNION"
    message = Message(form)
    pattern = r"(?:(optional|repeated) ([\w.]+)|(map)<string, ([\w.]+)>) (\w+) = (\d+)"
    for label, kind, map_label, map_kind, proto_name, number in re.findall(pattern, body):
        kind = (kind or map_kind).lstrip(".")
        kind = SCALARS.get(kind) or (kind if "." in kind else f"{package}.{kind}")
        member = Member("", [proto_name])
        if form == "OBJECT":
            member = find_member(members, proto_name) or sys.exit(f"{package}.{name}: no Go member for {proto_name}")
        json_name = proto_name if member.json[0] == "-" else member.json[0]
        message.fields[int(number)] = Field(int(number), json_name, kind, flags_of(label or map_label, member, "." in kind))
    return message


def find_member(members: dict[str, Member], proto_name: str) -> Member | None:
    by_tag = [member for member in members.values() if member.proto_name == proto_name]
    return by_tag[0] if by_tag else members.get(proto_name.lower())


def read_package(proto: Path, messages: dict[str, Message], kinds: dict[tuple[str, str], str]) -> None:
    """Adds what is not known yet."""
    text = re.sub(r"(?m)^\s*//.*\n", "", proto.read_text(encoding="utf-8"))
    package = re.findall(r"(?m)^package ([\w.]+);", text)[0]
    structs = read_structs(proto.parent)
    register = proto.parent / "register.go"
    groups = re.findall(r'GroupName = "(.*)"', register.read_text(encoding="utf-8")) if register.exists() else []
    for name, body in re.findall(r"(?ms)^message (\w+) \{(.*?)^\}", text):
        members = structs.get(name, {})
        if name.endswith("List") and "ListMeta" in body:  # never stored
            continue
        message = read_message(package, name, body, members)
        known = messages.setdefault(f"{package}.{name}", message)
        names = {each.name for each in known.fields.values() if each.name}
        for number, old in message.fields.items():
            if number not in known.fields and old.name not in names:
                known.fields[number] = replace(old, flags=re.sub(r"\|?OR_NULL", "", old.flags) or "0")
        if groups and "typemeta" in members and "apimachinery" not in package:
            kinds.setdefault((f"{groups[0]}/{proto.parent.name}".lstrip("/"), name), f"{package}.{name}")


def reachable(messages: dict[str, Message], roots: list[str]) -> list[str]:
    found: set[str] = set()
    while roots:
        name = roots.pop()
        if name in messages and name not in found:
            found.add(name)
            roots += [each.type for each in messages[name].fields.values()]
        elif "." in name and name not in messages:
            sys.exit(f"{name} is in none of the folders")
    return sorted(found, key=lambda name: (len(name), name))


def merge_equal(messages: dict[str, Message], names: list[str]) -> dict[str, str]:
    """For each message, the first one that decodes alike. Groups are split until their members' fields agree."""
    first = dict.fromkeys(names, names[0])
    while True:
        seen: dict[object, str] = {}
        refined = {}
        for name in names:
            fields = frozenset(replace(each, type=first.get(each.type, each.type)) for each in messages[name].fields.values())
            refined[name] = seen.setdefault((messages[name].form, fields), name)
        if refined == first:
            return first
        first = refined


def identifiers(names: list[str]) -> dict[str, str]:
    """The name of the type, and a number if an earlier message has it."""
    counts: dict[str, int] = {}
    result = {}
    for name in names:
        short = name.rsplit(".", 1)[1]
        counts[short] = counts.get(short, 0) + 1
        result[name] = short if counts[short] == 1 else f"{short}_{counts[short]}"
    return result


def main() -> None:
    folders = [Path(argument) for argument in sys.argv[1:]]
    if not folders or not all(folder.is_dir() for folder in folders):
        sys.exit(__doc__)
    messages: dict[str, Message] = {}
    kinds: dict[tuple[str, str], str] = {}
    for folder in folders:
        for proto in sorted(folder.glob("**/generated.proto")):
            if not {"vendor", "examples", "testapigroup"} & set(proto.relative_to(folder).parts):
                read_package(proto, messages, kinds)
    names = reachable(messages, [OBJECT_META, *kinds.values()])
    first = merge_equal(messages, names)
    shown = identifiers([name for name in names if first[name] == name])
    print("/* Written by kubernetes_table.py; kubernetes_schema.h explains the rows. The names and numbers are those of")
    print(" * Kubernetes' API definitions (Copyright The Kubernetes Authors, Apache License 2.0), in:")
    print("".join(f" *     {folder.name}\n" for folder in folders) + " */")
    for name in sorted(shown):
        fields = [f'F({each.number},"{each.name}",{shown[first[each.type]] if each.type in first else each.type},{each.flags})'
                  for _, each in sorted(messages[name].fields.items())]
        print(f"MESSAGE({shown[name]},{messages[name].form},{''.join(fields)})")
    for version in sorted({version for version, _ in kinds}):
        rows = [f"K({kind},{shown[first[name]]})" for (each, kind), name in sorted(kinds.items()) if each == version]
        print(f'API_VERSION("{version}",{"".join(rows)})')


main()
