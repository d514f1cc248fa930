"""Takes out of a command's output what changes from run to run. transcripts/README.md lists the masks."""
import json
import re
from pathlib import Path

from harness.wire import read_fields

PATTERNS = json.loads((Path(__file__).parent / "transcripts/masks.json").read_text(encoding="utf-8"))


def sort_members(text):
    """Sorts members by name, because etcd sorts them by their random ids."""
    if text.startswith('{'):
        value = json.loads(re.sub(r':(\$[A-Z0-9_]+|<>)', r':"\1"', text))
        value['members'] = sorted(value.get('members', []), key=lambda m: (m.get('name', ''), str(m.get('peerURLs'))))
        return json.dumps(value, separators=(',', ':')) + '\n'

    def sort_items(match):
        return match.group(1) + ','.join(sorted(match.group(2).split(',')))
    text = re.sub(r'^(ETCD_INITIAL_CLUSTER=")([^"]*)', sort_items, text, flags=re.M)
    return '\n'.join(sorted(text.split('\n')))


def sort_keys(text):
    """Sorts the keys of a lease, because etcd lists them in random order."""
    text = re.sub(r'attached keys\(\[([^\]]*)\]\)',
                  lambda m: 'attached keys([%s])' % ' '.join(sorted(m.group(1).split())), text)
    text = re.sub(r'"keys":\[([^\]]*)\]', lambda m: '"keys":[%s]' % ','.join(sorted(m.group(1).split(','))), text)
    lines = text.split('\n')
    keys = iter(sorted(line for line in lines if line.startswith('"Key" : ')))
    return '\n'.join(next(keys) if line.startswith('"Key" : ') else line for line in lines)


def masked(text, masks):
    # The mask for blanks must be first, because it does not recognise the results of other masks.
    for name in sorted(masks, key=lambda name: name != "json_ws"):
        if name == "member_order":
            text = sort_members(text)
        elif name == "keys_order":
            text = sort_keys(text)
        elif name.startswith("/"):
            text = re.sub(name[1:-1], "<>", text, flags=re.M)
        elif not name.startswith("pb:"):
            for pattern, replacement in PATTERNS[name]:
                text = re.sub(pattern, replacement, text, flags=re.M)
    return text


def masked_fields(data, masks):
    """The fields of a protobuf message."""
    fields = []
    for number, value in read_fields(data):
        if isinstance(value, bytes) and any(name.startswith(f"pb:{number}.") for name in masks):
            value = [(inner, item) for inner, item in read_fields(value) if f"pb:{number}.{inner}" not in masks]
        if f"pb:{number}" not in masks:
            fields.append((number, value))
    return fields
