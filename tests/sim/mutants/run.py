"""Builds the simulator once with all mutants, and finds a seed that fails with each.

A file NAME.mutant begins with a line for the table, and perhaps remarks. Each edit follows as

    @ src/the/file.rs
    - the original text, which must occur exactly once, and may be a part of a line
    + its replacement, in which MUTANT is true if the variable SIM_MUTANT is NAME

A remark "Seeds with: TEXT" shortens the search, as `scripts/simulate.sh --with TEXT` does.

Edits are applied in the order of the names. Several mutants can change the same place if each
replacement keeps the original text. A file without edits says why a known bug cannot occur.
"""

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
PAGE = ROOT / "tests/sim/mutants.md"
BEGIN, END = "<!-- mutants -->\n", "<!-- /mutants -->"
NOT_COPIED = {".git", "target", "corpus", "artifacts"}

# Takes no lock that the simulator would notice, so a seed is the same until the bug has an effect.
SWITCH = """
pub mod mutant {
    pub fn is_on(name: &str) -> bool {
        static CHOSEN: std::sync::OnceLock<String> = std::sync::OnceLock::new();
        CHOSEN.get_or_init(|| std::env::var("SIM_MUTANT").unwrap_or_default()) == name
    }
}
"""


class Mutant:
    def __init__(self, path):
        head, *edits = path.read_text().split("\n@ ")
        self.name, self.description, self.edits = path.stem, head.splitlines()[0], []
        self.texts = re.findall(r"^Seeds with: (.*)", head, re.MULTILINE)
        for edit in edits:
            file, *lines = edit.splitlines()
            old, new = ("\n".join(it[2:] for it in lines if it.startswith(sign)) for sign in "-+")
            new = new.replace("MUTANT", f'crate::mutant::is_on("{self.name}")')
            self.edits.append((file, old, new))


def read_sources():
    files = {}
    for folder, folders, names in os.walk(ROOT, followlinks=True):
        folders[:] = [name for name in folders if name not in NOT_COPIED]
        for path in (Path(folder, name) for name in names if name not in NOT_COPIED):
            files[str(path.relative_to(ROOT))] = path.read_bytes()
    return files


def write_copy(tree, mutants):
    """Leaves unchanged files alone, so that cargo builds as little as possible."""
    files, misfits = read_sources(), []
    files["src/base/lib.rs"] += SWITCH.encode()
    files["src/lib.rs"] += b"use zabkeeper_base::mutant;"
    for crate in ("store", "server", "quorum"):
        files[f"src/{crate}/lib.rs"] += b"use zabkeeper_base::mutant;"
    for mutant in mutants:
        for file, old, new in mutant.edits:
            count = files[file].count(old.encode())
            if count != 1:
                misfits.append(f"{mutant.name}: {file} has this {count} times:\n{old}")
            files[file] = files[file].replace(old.encode(), new.encode())
    if misfits:
        sys.exit("\n".join(misfits))
    # A file left from an earlier copy can clash with the folder that has taken its place.
    for path in (tree / "src").rglob("*.rs"):
        if str(path.relative_to(tree)) not in files:
            path.unlink()
    for name, content in files.items():
        path = tree / name
        if not path.exists() or path.read_bytes() != content:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)
            shutil.copymode(ROOT / name, path)


def build(tree):
    command = [os.environ.get("CARGO", "cargo"), "test", "--quiet", "--locked", "--no-run"]
    command += ["--profile", "sim", "--test", "sim", "--message-format", "json-render-diagnostics"]
    environment = {name: it for name, it in os.environ.items() if name != "CARGO_TARGET_DIR"}
    built = subprocess.run(command, cwd=tree, env=environment, stdout=subprocess.PIPE, text=True)
    if built.returncode != 0:
        sys.exit("the mutants do not compile")
    messages = [json.loads(line) for line in built.stdout.splitlines()]
    programs = [it["executable"] for it in messages if it.get("executable") and it["profile"]["test"]]
    return Path(programs[0])


def check(tree: Path) -> int:
    """Has its own target directory, or cargo would take the copy's crates for the real ones."""
    target = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve()
    command = [os.environ.get("CARGO", "cargo"), "check", "--quiet", "--locked", "--lib"]
    command += ["--features", "testing", "--target-dir", str(target / "sim-mutants-check")]
    return subprocess.run(command, cwd=tree).returncode


def simulate(program, name, options, **output):
    environment = {**os.environ, "SIM_MUTANT": name}
    return subprocess.run([program, "simulate", *map(str, options)], env=environment, **output)


def first_failure(program, name, seeds, jobs, texts=()):
    """The lowest of these seeds that fails, with the broken rule; None if all are clean."""
    options = ["--from", seeds.start, "--seeds", len(seeds), "--failures", 1]
    options += ["--jobs", jobs] if jobs else []
    options += [f"--with={text}" for text in texts]
    run = simulate(program, name, options, stdout=subprocess.PIPE, text=True, errors="replace")
    found = re.findall(r"^seed (\d+) breaks the rule ([^:]+):", run.stdout, re.MULTILINE)
    if run.returncode not in (0, 1):
        sys.exit(f"the simulator has ended with {run.returncode}")
    return min(((int(seed), rule) for seed, rule in found), default=None)


def search(program, mutant, seeds, jobs):
    """The same, but a seed that also fails without the mutant does not count."""
    while seeds and (found := first_failure(program, mutant.name, seeds, jobs, mutant.texts)):
        seed = found[0]
        if not first_failure(program, "", range(seed, seed + 1), 1):
            return found
        print(f"seed {seed} fails without a mutant", file=sys.stderr)
        seeds = range(seed + 1, seeds.stop)
    return None


def try_last_seed(program, mutant):
    """The seed in the table keeps its settings when the server changes, so it often still fails."""
    row = re.search(rf"^\| `{mutant.name}` .* (\d+) \|$", PAGE.read_text(), re.MULTILINE)
    return row and search(program, mutant, range(int(row[1]), int(row[1]) + 1), 1)


def write_table(table):
    page = PAGE.read_text()
    start, end = page.index(BEGIN) + len(BEGIN), page.index(END)
    PAGE.write_text(page[:start] + "".join(row + "\n" for row in table) + page[end:])


def parse_arguments(known):
    parser = argparse.ArgumentParser(prog="scripts/dev/simulate-mutants.sh", description=__doc__.split("\n")[0])
    add = parser.add_argument
    add("names", nargs="*", metavar="NAME", help="mutants of tests/sim/mutants [default: all]")
    add("--seeds", type=int, default=6000, help="give up after so many seeds [default: 6000]")
    add("--from", type=int, default=1, dest="first", metavar="SEED", help="the first seed [default: the table's, then 1]")
    add("--jobs", type=int, help="so many seeds at a time [default: one for each core]")
    add("--replay", type=int, metavar="SEED", help="print the trace of this seed with one mutant")
    add("--build", action="store_true", help="only build, and print the path of the program")
    add("--check", action="store_true", help="only check that the mutants compile")
    add("--write", action="store_true", help="put the table into tests/sim/mutants.md")
    add("--tree", type=Path, default=ROOT / "target/sim-mutants", metavar="DIR", help="the copy to build")
    args = parser.parse_args()
    if unknown := set(args.names) - known:
        parser.error(f"there is no mutant {', '.join(sorted(unknown))}")
    if args.replay is not None and len(args.names) != 1:
        parser.error("--replay needs one name")
    if args.write and args.names:
        parser.error("--write needs all mutants")
    args.tree = args.tree.resolve()
    if args.tree.is_relative_to(ROOT) and not args.tree.is_relative_to(ROOT / "target"):
        parser.error("--tree must be outside the sources, or below target")
    return args


def main():
    mutants = [Mutant(path) for path in sorted(Path(__file__).parent.glob("*.mutant"))]
    args = parse_arguments({mutant.name for mutant in mutants})
    write_copy(args.tree, mutants)
    if args.check:
        return check(args.tree)
    program = build(args.tree)
    if args.build:
        print(program)
        return 0
    if args.replay is not None:
        return simulate(program, args.names[0], ["--replay", args.replay]).returncode

    table, is_missing = ["| mutant | bug | broken rule | seed |", "| --- | --- | --- | --- |"], False
    chosen = [mutant for mutant in mutants if not args.names or mutant.name in args.names]
    for mutant in sorted(chosen, key=lambda mutant: not mutant.edits):
        rule, found = "-", None
        if mutant.edits:
            seeds = range(args.first, args.first + args.seeds)
            found = args.first == 1 and try_last_seed(program, mutant)
            found = found or search(program, mutant, seeds, args.jobs)
            is_missing |= not found
            rule = f"`{found[1]}`" if found else f"none in {args.seeds} seeds"
            print(f"{mutant.name}: {f'seed {found[0]} breaks ' if found else ''}{rule}", flush=True)
        table.append(f"| `{mutant.name}` | {mutant.description} | {rule} | {found[0] if found else '-'} |")
    if args.write:
        write_table(table)
    return int(is_missing)


if __name__ == "__main__":
    sys.exit(main())
