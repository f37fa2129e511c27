"""What the checks of new code share: which files are new, and how clang-tidy runs on them.

A file is new if it was added since the first release; moving a file does not make it new. Without git the new files
cannot be determined, so there are none.
"""
import functools
import hashlib
import os
import re
import shutil
from concurrent.futures import ThreadPoolExecutor

from common import CLANG_TIDY, ROOT, compiler_flags, read, report, run

FIRST_RELEASE = os.environ.get("SLIPRING_LINT_SINCE") or "0d21145ecee1c1a5de289d96fcc2ebd4e782c117"
PASSED = os.path.join(ROOT, "build/lint")


def older_files() -> set[str]:
    """Follows each move by itself. A single diff loses track of a moved file once half of its lines have changed."""
    paths = set(run("git", "ls-tree", "-r", "--name-only", FIRST_RELEASE).stdout.splitlines())
    moves = run("git", "log", "--reverse", "-M", "-l9999", "--diff-filter=R", "--name-status", "--format=",
                f"{FIRST_RELEASE}..").stdout
    for _, source, target in (line.split("\t") for line in moves.splitlines()):
        if source in paths:
            paths = paths - {source} | {target}
    return paths


def new_files() -> list[str]:
    if not os.path.exists(os.path.join(ROOT, ".git")):
        return []
    added = run("git", "diff", "-M", "-l9999", "--diff-filter=A", "--name-only", FIRST_RELEASE, "--", ".")
    if added.returncode:
        report(".git", 0, f"the first release, commit {FIRST_RELEASE[:7]}, is not in this clone",
               "git fetch --unshallow")
        return []
    loose = run("git", "ls-files", "--others", "--exclude-standard").stdout
    paths = sorted({*added.stdout.splitlines(), *loose.splitlines()} - older_files())
    return [path for path in paths if os.path.isfile(os.path.join(ROOT, path))]


def have(tool: str) -> bool:
    if not shutil.which(tool):
        report(tool, 0, "is not installed", f"apt-get install {tool}")
    return bool(shutil.which(tool))


def report_findings(output: str, advice: str) -> None:
    """Reports each line of a tool's output that has the form FILE:LINE:COLUMN: text."""
    found = re.findall(r"^(?:%s/)?([^\s:]+):(\d+):(?:\d+:)? (.*)$" % re.escape(ROOT), output, re.M)
    for path, line, text in found or [("lint", 0, output.strip()[:400])]:
        report(path, line, text, advice)


@functools.cache
def direct_includes(path: str) -> list[str]:
    """The files of this tree that `path` includes."""
    places = (os.path.normpath(os.path.join(folder, name))
              for name in re.findall(r'^#\s*include "([^"]+)"', read(path), re.M)
              for folder in (os.path.dirname(path), "lib", "app", ""))
    return [place for place in places if os.path.isfile(os.path.join(ROOT, place))]


@functools.cache
def digest(path: str) -> str:
    """Cached, so that a file that is edited during the run is not marked as passed."""
    return hashlib.sha256(read(path).encode()).hexdigest()


def pass_marker(path: str, checks: str) -> str:
    """The marker's name covers the headers too: a changed declaration can break a file that has not changed."""
    inputs = [".clang-tidy", path]
    for known in inputs:  # grows while the loop runs
        inputs += [header for header in dict.fromkeys(direct_includes(known)) if header not in inputs]
    state = checks + "".join(name + digest(name) for name in inputs)
    return os.path.join(PASSED, hashlib.sha256(state.encode()).hexdigest())


def own_headers(sources: list[str], headers: list[str]) -> dict[str, str]:
    """Maps each source to the header of the same name, if that is among `headers` and the source includes it."""
    pairs = ((source, source[:-1] + "h") for source in sources)
    return {source: header for source, header in pairs if header in headers and header in direct_includes(source)}


def tidy_batch(paths: list[str], headers: list[str], checks: str, flags: list[str]) -> None:
    shown = [f"--header-filter=(^|/)({'|'.join(headers)})$"] if headers else []
    # A header's inline functions are called only by the files that include it.
    alone = ["-Wno-unused-function"] if paths[0].endswith(".h") else []
    done = run(CLANG_TIDY, "--quiet", f"--checks={checks}", *shown, *paths, "--", "-x", "c", *flags, *alone)
    if done.returncode:
        found = re.findall(r"^.*: (?:error|warning): .*$", done.stdout, re.M)
        report_findings("\n".join(found) or f"clang-tidy {' '.join(paths)}: {done.stderr[-200:]}",
                        "the name in brackets is the rule; .clang-tidy lists our rules")
        return
    os.makedirs(PASSED, exist_ok=True)
    for path in paths + headers:
        with open(pass_marker(path, checks), "w"):
            pass


def tidy(paths: list[str], checks: str, batch_size: int, pairs_headers: bool = False) -> None:
    """Applies `checks` to the rules of .clang-tidy.

    A file that passed is skipped until the file, one of its headers or the rules change.
    With `pairs_headers` a header is checked as a part of its source, which saves reading the system's headers again.
    """
    flags = [flag.replace("-I/", "-isystem/") for flag in compiler_flags()]
    flags += ["-D__SCE__"]  # clang's immintrin.h then leaves out what -march lacks, which is most of a file with DPDK
    flags += ["-D__builtin_c23_va_start=__builtin_va_start"]  # the analyzer knows only the latter
    # The examples include <slipring.h>, as applications do. The folder comes last, so that it hides no system header.
    flags.append("-idirafterlib/client")
    flags += [f"-Ibuild/{flavour}/gen" for flavour in ("dev", "release", "tuned")]
    due = [path for path in paths if not os.path.exists(pass_marker(path, checks))]
    sources, headers = ([path for path in due if path.endswith(suffix)] for suffix in (".c", ".h"))
    paired = own_headers(sources, headers) if pairs_headers else {}
    batches = [some[start:start + batch_size]
               for some in (sources, [path for path in headers if path not in paired.values()])
               for start in range(0, len(some), batch_size)]
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        list(pool.map(lambda batch: tidy_batch(batch, [paired[p] for p in batch if p in paired], checks, flags),
                      batches))
