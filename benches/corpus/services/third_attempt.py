"""Wrong: the count of failed logins is in memory, so a restart lets an account escape its lock."""
# Faults: kill
from service import *

failures = {}


def handle(_, login):
    retry(call, "PUT", f"http://audit/logins/{login['id']}", login)
    failures.setdefault(login["user"], set()).add(login["id"])
    if len(failures[login["user"]]) == 3:
        retry(call, "PUT", f"http://accounts/locks/{login['user']}", {"locked": True})


consume("guard", ["failed-logins"], handle)
