"""Print docs/reference/permissions.md.

The APIs are those of the table that `PermissionTests` runs against a broker. It must cover every API that the broker serves.
"""
import re
from collections.abc import Iterator

import described
import layout
from code_text import file_text, texts_below

FILE = "permissions.toml"
TABLE = "Tests/BrokerTests/Security/PermissionTable.swift"
INTRODUCTION = """\
Each Kafka API requires these ACLs when `authorizer.class.name` is set. [Security](../cluster/security.md) shows how to
create them. Permissions that a semicolon separates are all required, and are checked in that order.

- Super users and the cluster's nodes pass every check.
- Allowing Read, Write, Delete or Alter also allows Describe. Allowing AlterConfigs also allows DescribeConfigs.
- Authorization precedes the existence check, so a denial does not reveal whether a name exists. An unknown topic id
  returns `UNKNOWN_TOPIC_ID`.
- If a request names several resources, the denied ones get the error and the others are served.
- A denial writes `audit.denied` to the log. An entry that is only omitted from a listing does not.
- A revoked ACL also applies to open connections, fetch sessions and waiting fetches.
- Groups and transactions need no ACL on internal topics such as `__consumer_offsets`."""
ERRORS = {29: "TOPIC", 30: "GROUP", 31: "CLUSTER", 53: "TRANSACTIONAL_ID", 65: "DELEGATION_TOKEN"}


def blocks() -> Iterator[str]:
    sections = described.read(FILE)
    apis = re.findall(r"(\w+)Response\.self", file_text(TABLE))
    described.check(FILE, sections, apis, "".join(texts_below("Sources/Broker/Broker", ".swift")))
    yield layout.heading("Permissions", f"the broker's APIs and from `.ci/reference/descriptions/{FILE}`")
    yield INTRODUCTION
    yield layout.table(["Code", "Error"], ([str(code), f"`{kind}_AUTHORIZATION_FAILED`"] for code, kind in ERRORS.items()))
    for section in sections:
        yield from section.blocks(["API", "Requires", "If denied"])


if __name__ == "__main__":
    print(layout.page(blocks()))
