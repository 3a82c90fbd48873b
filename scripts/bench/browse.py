"""browse.py PORT SECONDS: asks as the admin page's script does for somebody who opens five nodes a second
in the largest directory below /browsed, and pages through it."""

import http.client
import json
import sys
import time
import urllib.parse
from typing import Any

port, seconds = int(sys.argv[1]), float(sys.argv[2])
connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
count, longest = 0, 0.0

def ask(path: str, /, **parameters: object) -> Any:
    global count, longest
    began = time.monotonic()
    connection.request("GET", f"/page/{path}?{urllib.parse.urlencode(parameters)}")
    response = connection.getresponse()
    content = response.read()
    if response.status != 200:
        sys.exit(f"{path} {parameters}: {response.status} {content[:200]!r}")
    count, longest = count + 1, max(longest, time.monotonic() - began)
    return json.loads(content)

def largest_below(path: str) -> str:
    children = ask("node", path=path)["children"]
    inner = [child for child in children if child.get("child_count")]
    if not inner:
        return path
    best = max(inner, key=lambda child: child["child_count"])
    return largest_below(path.rstrip("/") + "/" + best["name"])

directory = largest_below("/browsed")
after: dict[str, str] = {}
seen = 0
end = time.monotonic() + seconds
while time.monotonic() < end:
    ask("overview")
    seen = ask("history", since=seen)["last"]
    ask("clients")
    children = ask("node", path=directory, **after)["children"]
    after = {"after": children[-1]["name"]} if children else {}
    if children:
        ask("node", path=f"{directory}/{children[0]['name']}")
    time.sleep(0.2)
print(f"{count} requests of the page, the longest took {longest * 1000:.1f} ms")
