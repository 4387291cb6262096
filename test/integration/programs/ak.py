#!/usr/bin/env python3
"""A stand-in for `ak shell -c CODE`, which executes CODE (authentik/core/management/commands/shell.py).

It offers the part of Django's model API that a password change needs. Users are a JSON list in the file $DATABASE.
"""
import json
import os
import sys
from pathlib import Path
from types import SimpleNamespace

database = Path(os.environ["DATABASE"])


def select(**fields):
    users = [User(pk=pk, **row) for pk, row in enumerate(json.loads(database.read_text()))]
    return [user for user in users if fields.items() <= vars(user).items()]


class User(SimpleNamespace):
    objects = SimpleNamespace(
        filter=lambda **fields: SimpleNamespace(first=lambda: next(iter(select(**fields)), None)),
        get=lambda **fields: select(**fields)[0],
    )

    def check_password(self, password):
        return self.password == password

    def set_password(self, password):
        self.password = password

    def save(self):
        if "LOSE_WRITES" in os.environ:
            return
        rows = json.loads(database.read_text())
        rows[self.pk].update(password=self.password, is_active=self.is_active, saves=self.saves + 1)
        database.write_text(json.dumps(rows))


assert sys.argv[1:3] == ["shell", "-c"]
sys.modules["authentik.core.models"] = SimpleNamespace(User=User)
# Authentik logs to standard error, so the script must pick the error from among other lines.
print('{"event": "Loaded config", "level": "debug"}', file=sys.stderr)
exec(sys.argv[3], {})
