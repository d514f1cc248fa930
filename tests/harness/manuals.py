"""The commands of etcdctl and etcdutl, as their own tables list them."""
import re

from harness.programs import run


def usages_of(program):
    """Maps each command, such as "lease grant", to its usage, such as "<ttl>"."""
    page = run(program, "--help-man").stdout.replace("\\-", "-")
    return dict(re.findall(r"^\.SS ([a-z][a-z-]*(?: [a-z][a-z-]*)?) ?(.*)", page, re.MULTILINE))
