"""Stands in for pip while a node pack's install.py runs without network access.

The pack's requirements are already installed. Anything else that the script asks for is recorded
in ~/pip-requests.txt, and the command succeeds so that the script can do the rest of its work.
"""

import importlib.metadata
import re
import sys
from collections.abc import Iterator
from pathlib import Path

OPTIONS_WITH_VALUE = {
    "-c", "--constraint", "-f", "--find-links", "-i", "--index-url", "--extra-index-url", "-t", "--target",
    "--no-binary", "--only-binary", "--prefix", "--timeout", "--trusted-host", "--upgrade-strategy",
}  # fmt: skip


def requirements(arguments: list[str]) -> Iterator[str]:
    for previous, argument in zip(["", *arguments], arguments, strict=False):
        if previous in ("-r", "--requirement"):
            lines = (re.sub(r"(^|\s)#.*", "", line).strip() for line in Path(argument).read_text().splitlines())
            yield from (line for line in lines if line and not line.startswith("-"))
        elif previous not in OPTIONS_WITH_VALUE and not argument.startswith("-"):
            yield argument.strip()


def normalize(requirement: str) -> str:
    return re.sub(r"[-_.]+", "-", re.split(r"[\s\[<>=!~;@]", requirement)[0]).lower()


def main(arguments: list[str]) -> int:
    installed = {normalize(d.name): d for d in reversed(list(importlib.metadata.distributions())) if d.name}
    command = next((argument for argument in arguments if not argument.startswith("-")), "")
    named = list(requirements(arguments[arguments.index(command) + 1 :])) if command else []
    missing = [requirement for requirement in named if normalize(requirement) not in installed]
    if command == "install":
        with open(Path.home() / "pip-requests.txt", "a") as requests:
            requests.writelines(requirement + "\n" for requirement in missing)
    elif command in ("list", "freeze"):
        separator = "==" if command == "freeze" or "--format=freeze" in arguments else " "
        for distribution in installed.values():
            print(distribution.name, distribution.version, sep=separator)
    elif command == "show":
        for distribution in filter(None, (installed.get(normalize(name)) for name in named)):
            print(f"Name: {distribution.name}\nVersion: {distribution.version}")
        return 1 if missing else 0
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
