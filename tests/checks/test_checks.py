"""Every check finds the bad sample made for it, and leaves a good one alone."""
import glob
import os
import pathlib
import shutil
import subprocess

import pytest

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
CHECKS = os.path.join(ROOT, "scripts/checks")
LAYERS = """base |      |          | pure
net  | base |          | pure
seal | base | sodium.h | pure  leaf:seal.c
io   | base | rte_     | impure
"""
GOOD = {
    "lib/LAYERS": LAYERS,
    "lib/base/size.h": "/*\n * size.h - sizes.\n */\n#include <stdint.h>\n\nint size_of(uint32_t n);\n",
    "lib/base/size.c": '#include "base/size.h"\n\nint\nsize_of(uint32_t n)\n{\n\treturn (int)n + 1;\n}\n',
    "lib/seal/seal.c": "#include <sodium.h>\n",
    "lib/io/port.c": "#include <rte_mbuf.h>\n#include <unistd.h>\n",
    "Makefile": "check: all ## look\n",
    "README.md": "See lib/base/size.h, [sizes](lib/base/size.c), lib/base/size.{c,h} and `make check`.\n",
}


@pytest.fixture
def tree(tmp_path):
    def make(**changed):
        for path, text in {**GOOD, **changed.get("files", {})}.items():
            where = tmp_path / path
            where.parent.mkdir(parents=True, exist_ok=True)
            where.write_text(text)
        return tmp_path
    return make


def check(name, root, **env):
    done = subprocess.run([os.path.join(CHECKS, name), str(root)], text=True, capture_output=True,
                          env={**os.environ, **env})
    return done.returncode, done.stdout + done.stderr


@pytest.mark.parametrize("name", ["layers", "length", "headers", "docs", "words"])
def test_good_tree_passes(tree, name):
    assert check(name, tree()) == (0, "")


@pytest.mark.parametrize("path,text,expected", [
    ("lib/base/up.c", '#include "net/net.h"\n', "base may not include net"),
    ("lib/net/dpdk.c", "#include <rte_mbuf.h>\n", "foreign to net"),
    ("lib/seal/other.c", "#include <sodium.h>\n", "foreign to seal"),
    ("lib/net/clock.c", "#include <time.h>\n", "in the pure folder net"),
    ("lib/net/app.c", '#include "slipringd/worker/worker.h"\n', "is not in lib/"),
    ("lib/extra/x.c", "\n", "no line in lib/LAYERS"),
])
def test_layers(tree, path, text, expected):
    status, said = check("layers", tree(files={path: text}))
    assert status == 1 and expected in said and path in said


PICTURE = """/*
 * all.h - x
 *
 * Who calls whom: downwards only.
 *
 *   top  other     some
 *   low            more
 */
"""


@pytest.mark.parametrize("low,expected", [
    ("void\nlow_one(void)\n{\n}\n", ""),
    ("void\nlow_one(void)\n{\n\ttop_one();\n}\n", "lib/net/low.c:4: calls top_one of top.c"),
    ("static void\ntop_one(void)\n{\n}\n\nvoid\nlow_one(void)\n{\n\ttop_one();\n}\n", ""),
])
def test_calls_go_down_where_a_picture_says_so(tree, low, expected):
    sources = {"lib/net/all.h": PICTURE, "lib/net/top.c": "int\ntop_one(void)\n{\n\tlow_one();\n}\n",
               "lib/net/other.c": "int\nother(void)\n{\n\ttop_one();\n}\n", "lib/net/low.c": low}
    status, said = check("layers", tree(files=sources))
    assert status == bool(expected) and expected in said


def test_a_picture_names_every_file(tree):
    said = check("layers", tree(files={"lib/net/all.h": PICTURE, "lib/net/new.c": "\n"}))[1]
    assert "new.c is missing in the picture" in said and "low.c does not exist" in said


@pytest.mark.parametrize("path,text,expected", [
    ("lib/base/long.c", "int\nlong_one(void)\n{\n" + "\tg();\n" * 69 + "}\n", "long_one has 71 lines"),
    ("lib/base/long.c", "/* */\n" * 901, "901 lines, at most 900"),
    ("tests/long.py", "def long_one():\n" + "    g()\n" * 70, "long_one has 71 lines"),
])
def test_length(tree, path, text, expected):
    status, said = check("length", tree(files={path: text}))
    assert status == 1 and expected in said


@pytest.mark.parametrize("text,expected", [
    ("/*\n * needs.h - x\n */\nuint32_t f(void);\n", "does not compile alone"),
    ("int f(void);\n", "does not open with its name"),
])
def test_headers(tree, text, expected):
    status, said = check("headers", tree(files={"lib/base/needs.h": text}))
    assert status == 1 and expected in said


@pytest.mark.parametrize("text,expected", [
    ("See lib/base/gone.h.\n", "names lib/base/gone.h"),
    ("See [it](doc/GONE.md).\n", "names doc/GONE.md"),
    ("See lib/base/size.{c,py}.\n", "does not exist"),
    ("Run `make tea`.\n", "`make tea`"),
    ("# Tea time\nSee [it](#tea-time) and [that](README.md#coffee).\n", "links to README.md#coffee"),
])
def test_docs(tree, text, expected):
    status, said = check("docs", tree(files={"README.md": text}))
    assert status == 1 and expected in said


@pytest.mark.parametrize("path,text,expected", [
    ("README.md", "Set `tcp.memory`, see `slipring_items_total`, lib/base/size.c and `tcp.h`.\n", None),
    ("README.md", "Set `tcp.memmory: 1G`.\n", "the setting tcp.memmory"),
    ("README.md", "See `slipring_gone_total`.\n", "the metric slipring_gone_total"),
    ("doc/use/A.md", "See [it](../internals/B.md).\n", "which packages do not have"),
    ("lib/base/size.c", "/* doc/B.md explains this. */\n", "names doc/B.md"),
    ("scripts/alerts.yml", "runbook: GONE.md\n", "names GONE.md"),
])
def test_docs_name_what_exists(tree, path, text, expected):
    status, said = check("docs", tree(files={
        "app/slipringd/config/config.def": 'KEY(tcp_memory, "tcp.memory")\n', "doc/internals/B.md": "",
        "doc/reference/METRICS.md": "| `slipring_items_total` |\n", path: text}))
    assert (status, said) == (0, "") if expected is None else status == 1 and expected in said


def test_requirements(tree):
    """The tree's own page and conversations pass; each change of one is found."""
    page, window = "tests/conversations/tcp/README.md", "tests/conversations/tcp/window.txt"
    paths = [page] + glob.glob("tests/conversations/tcp/*.txt", root_dir=ROOT)
    files = {path: pathlib.Path(ROOT, path).read_text() for path in paths}
    assert check("requirements", tree(files=files)) == (0, "")
    for path, old, new, expected in ((page, "| MUST-37 |", "| MUST-36 |", "MUST-36 has a row already"), (page, "MUST-37", "it", "MUST-37 has no row"),
                                     (window, "== MUST-1 ", "== ", "no conversation of window.txt is named MUST-1"),
                                     (window, "== nothing", "== MUST-2 nothing", "MUST-2 is shown by window.txt, too")):
        status, said = check("requirements", tree(files={**files, path: files[path].replace(old, new)}))
        assert status == 1 and expected in said


@pytest.mark.parametrize("text,expected", [
    ("/* TO" + "DO: more */\n", "says TO" + "DO"), ("int a; \n", "blank at the end"),
    ("void f(void *p) { __builtin_prefetch(p); }\n", "use lib/base/prefetch.h")])
def test_words(tree, text, expected):
    status, said = check("words", tree(files={"lib/base/w.c": text}))
    assert status == 1 and expected in said


@pytest.mark.parametrize("text,expected", [
    ("#include <time.h>\nlong f(void);\nlong\nf(void)\n{\n\treturn time(0);\n}\n", "refers to time"),
    ("int f(void);\nint\nf(void)\n{\n\tstatic int n;\n\treturn n++;\n}\n", "writable data in .bss"),
    ("int counter = 3;\n", "in .data: counter"),
    ("_Thread_local int mine;\n", "in .tbss: mine"),
    ("const int fixed = 3;\nint f(int);\nint\nf(int i)\n{\n\treturn i + fixed;\n}\n", None),
])
def test_purity(tree, text, expected):
    root = tree(files={"lib/base/size.c": text})
    os.makedirs(root / "pure/base")
    subprocess.run(["gcc", "-O1", "-c", root / "lib/base/size.c", "-o", root / "pure/base/size.o"], check=True)
    status, said = check("purity", root, SLIPRING_PURE="pure")
    assert (status, said) == (0, "") if expected is None else status == 1 and expected in said


@pytest.fixture
def released(tree):
    """A tree whose first release is committed, and what the lint check says of it now."""
    root = tree(files={"lib/base/old.sh": "#!/bin/sh\nrm $1\n", ".clang-tidy": "", "setup.cfg": "[flake8]\nmax-line-length = 140\n"})
    shutil.copy(os.path.join(ROOT, ".clang-tidy"), root)
    shutil.copy(os.path.join(ROOT, "setup.cfg"), root)

    def git(*command):
        return subprocess.run(["git", "-c", "user.name=a", "-c", "user.email=a@example.org", *command], cwd=root, text=True,
                              capture_output=True, check=True).stdout.strip()
    git("init", "-q")
    git("add", "-A")
    git("commit", "-qm", "First release")
    since = git("rev-parse", "HEAD")
    return root, lambda name="lint", **more: check(name, root, SLIPRING_LINT_SINCE=since, **more)


@pytest.mark.parametrize("path,text,expected", [
    ("scripts/new.sh", "#!/bin/sh\nrm $1\n", "SC2086"),
    ("scripts/tool", "#!/usr/bin/python3\nimport os\n", "F401"),
    ("scripts/tool.py", "def double(n):\n    return 2 * n\n", "missing a type annotation"),
    ("tests/test_tool.py", "def test_double():\n    assert 2 * 2 == 4\n", None),
    ("lib/base/new.c", "int f(int n);\nint\nf(int n)\n{\n\treturn n - n;\n}\n", "misc-redundant-expression"),
    ("lib/base/new.h", "#define TWICE(n) 2 * n\n", "bugprone-macro-parentheses"),
])
def test_lint_looks_at_new_files(released, path, text, expected):
    root, lint = released
    assert lint() == (0, "")
    (root / path).parent.mkdir(parents=True, exist_ok=True)
    (root / path).write_text(text)
    status, said = lint()
    assert (status, said) == (0, "") if expected is None else status == 1 and expected in said and path in said, said


def test_a_moved_file_stays_old_however_much_it_changes(released):
    root, lint = released
    git = ["git", "-c", "user.name=a", "-c", "user.email=a@example.org"]
    subprocess.run([*git, "mv", "lib/base/old.sh", "lib/base/moved.sh"], cwd=root, check=True)
    subprocess.run([*git, "commit", "-qm", "Move"], cwd=root, check=True)
    (root / "lib/base/moved.sh").write_text("#!/bin/sh\n" + "ls $2\n" * 20)
    assert lint() == (0, "")
    (root / "lib/base/added.sh").write_text("#!/bin/sh\nls $2\n")
    assert "added.sh" in lint()[1]


def test_lint_looks_at_a_header_that_is_new_together_with_its_source(released):
    root, lint = released
    (root / "lib/base/new.h").write_text("#define TWICE(n) 2 * n\nint f(void);\n")
    (root / "lib/base/new.c").write_text('#include "base/new.h"\n\nint\nf(void)\n{\n\treturn 1;\n}\n')
    status, said = lint()
    assert status == 1 and "lib/base/new.h:1" in said and "bugprone-macro-parentheses" in said, said


def test_lint_looks_at_a_file_again_when_a_header_changes(released):
    root, lint = released
    (root / "lib/base/inner.h").write_text("int first(void);\n")
    (root / "lib/base/outer.h").write_text('#include "inner.h"\n')
    (root / "lib/base/new.c").write_text('#include "base/outer.h"\n\nint\nmain(void)\n{\n\treturn first();\n}\n')
    assert lint() == (0, "")
    (root / "lib/base/inner.h").write_text("int second(void);\n")
    status, said = lint()
    assert status == 1 and "lib/base/new.c:6" in said and "'first'" in said, said


def test_the_analyzer_finds_what_lint_passes_in_exactly_one_part(released):
    root, lint = released
    (root / "lib/base/new.c").write_text("int f(void);\nint\nf(void)\n{\n\tint *p = 0;\n\n\treturn *p;\n}\n")
    assert lint() == (0, "")
    status, said = lint("analyzer")
    assert status == 1 and "lib/base/new.c:7: error: Dereference of null pointer" in said, said
    assert sorted(lint("analyzer", SLIPRING_ANALYZER_PART=part)[0] for part in "0123") == [0, 0, 0, 1]


@pytest.mark.parametrize("path,head,comment", [
    ("lib/base/new.c", "", "/*{}*/"), ("lib/base/new.h", "", "/*{}*/"), ("lib/base/new.def", "", "/*{}*/"),
    ("app/page.js", "", "//{}"), ("app/page.css", "", "/*{}*/"), ("scripts/new.mk", "", "#{}"),
    ("tests/test_new.py", "", "# a {}"), ("tests/tool", "#!/usr/bin/python3\n", "# a {}"),
    ("scripts/new.sh", "#!/bin/sh\n", "#{}"), ("scripts/tool", "#!/bin/sh\n", "#{}"),
])
def test_lint_limits_new_source_to_120_columns(released, path, head, comment):
    root, lint = released
    (root / path).parent.mkdir(parents=True, exist_ok=True)

    def lint_line(columns):
        (root / path).write_text(head + comment.format("x" * (columns - len(comment.format("")))) + "\n")
        return lint()
    assert lint_line(120) == (0, "")
    status, said = lint_line(121)
    assert status == 1 and f"{path}:{2 if head else 1}: 121 columns, at most 120" in said and "wrap the line" in said


def test_lint_expands_tabs_to_8_columns(released):
    root, lint = released
    (root / "lib/base/new.def").write_text("\t" + "x" * 112 + "\n" + "abc\t" + "x" * 113 + "\n")
    status, said = lint()
    assert status == 1 and "new.def:1:" not in said and "new.def:2: 121 columns" in said, said


def test_lint_allows_long_lines_in_old_files_and_documents(released):
    root, lint = released
    for path in "lib/base/size.c", "NOTES.md":
        with open(root / path, "a") as file:
            file.write("/* " + "x" * 200 + " */\n")
    assert lint() == (0, "")


def test_lint_leaves_a_moved_file_alone(released):
    root, lint = released
    os.rename(root / "lib/base/old.sh", root / "scripts-old.sh")
    subprocess.run(["git", "add", "-A"], cwd=root, check=True)
    assert lint() == (0, "")


def test_purity_wants_objects(tree):
    assert check("purity", tree(), SLIPRING_PURE="nowhere")[0] == 1


def test_checks_do_not_write_into_the_tree(tree):
    check("layers", tree())
    assert not os.path.exists(os.path.join(CHECKS, "__pycache__"))


def test_tally_adds_up_and_is_honest(tmp_path):
    """A target that fails without counting is a failure in the sum, and in the exit status."""
    (tmp_path / "Makefile").write_text(
        "good:\n\t@echo '3 0 1 good' >>$$SLIPRING_COUNTS\nbroken:\n\t@false\n")
    run_all = os.path.join(ROOT, "scripts/run-all")
    env = {k: v for k, v in os.environ.items() if k not in ("MAKEFLAGS", "MAKELEVEL", "MAKE")}

    def tally(*targets):
        done = subprocess.run([run_all, *targets], cwd=tmp_path, env=env, text=True, capture_output=True)
        return done.returncode, done.stdout.splitlines()[-1]
    assert tally("good") == (0, "3 passed, 0 failed, 1 skipped")
    assert tally("good", "broken") == (1, "3 passed, 1 failed, 1 skipped")
    assert tally("broken", "good")[0] == 1
    assert tally("good+broken") == (1, "3 passed, 1 failed, 1 skipped")
    assert tally("broken,good") == (1, "3 passed, 1 failed, 1 skipped")


def test_what_failed_is_said_again_at_the_end(tmp_path):
    """The log of a long run may be cut in the middle."""
    (tmp_path / "Makefile").write_text(
        "bad:\n\t@seq 1000; echo 'FAILED test_a.py::test_b - AssertionError'; seq 1000; echo '2 1 0 bad' >>$$SLIPRING_COUNTS; false\n"
        "good:\n\t@seq 1000; echo '3 0 0 good' >>$$SLIPRING_COUNTS\n")
    env = {k: v for k, v in os.environ.items() if k not in ("MAKEFLAGS", "MAKELEVEL", "MAKE")}
    done = subprocess.run([os.path.join(ROOT, "scripts/run-all"), "bad", "good"], cwd=tmp_path,
                          env={**env, "TEST_SEED": "7"}, text=True, capture_output=True)
    end = "\n".join(done.stdout.splitlines()[-10:])
    assert done.returncode == 1
    assert "== failed in bad (TEST_SEED=7)\nFAILED test_a.py::test_b - AssertionError\n" in end, end
    assert "failed in good" not in done.stdout


def test_what_was_skipped_is_named_at_the_end_with_its_reason(tmp_path):
    """For a cmocka program, for pytest, and for a target that needs root."""
    (tmp_path / "program").write_text("#!/bin/sh\nprintf '[ RUN      ] a\\nneeds a card\\n[  SKIPPED ] a\\n"
                                      "[  SKIPPED ] 1 test(s), listed below:\\n[  SKIPPED ] a\\n'\n")
    (tmp_path / "program").chmod(0o755)
    shutil.copy(os.path.join(ROOT, "tests/conftest.py"), tmp_path)
    (tmp_path / "test_b.py").write_text("import pytest\ndef test_c(): pytest.skip('needs a browser')\n"
                                        "def test_d(): pass\n")
    (tmp_path / "Makefile").write_text(f"c:\n\t@{ROOT}/scripts/run-tests ./program\nlab:\n\t@true\n"
                                       "python:\n\t@/usr/bin/python3 -B -m pytest -q test_b.py\n")
    env = {k: v for k, v in os.environ.items() if k not in ("MAKEFLAGS", "MAKELEVEL", "MAKE")}
    done = subprocess.run([os.path.join(ROOT, "scripts/run-all"), "c", "python", "lab"], cwd=tmp_path, text=True,
                          env={**env, "NEED_ROOT": "lab"}, capture_output=True)
    expected = ["  skip  program (a): needs a card", "  skip  test_b.py (test_c): needs a browser"]
    expected += ["  skip  make lab: needs root for network namespaces"] * (os.geteuid() != 0)
    end = done.stdout.partition("== skipped in c\n")[2].splitlines()
    assert [line for line in end if line.startswith("  skip")] == expected, done.stdout
    assert done.returncode == 0 and end[-1] == f"1 passed, 0 failed, {len(expected)} skipped"


def test_run_tests_counts_crashes(tmp_path):
    """A program that dies before cmocka speaks is one failure, not silence."""
    (tmp_path / "dies").write_text("#!/bin/sh\nkill -SEGV $$\n")
    (tmp_path / "dies").chmod(0o755)
    done = subprocess.run([os.path.join(ROOT, "scripts/run-tests"), tmp_path / "dies"], text=True, capture_output=True,
                          env={k: v for k, v in os.environ.items() if k != "SLIPRING_COUNTS"})
    assert done.returncode == 1 and done.stdout.splitlines()[-1] == "0 passed, 1 failed, 0 skipped"


@pytest.mark.parametrize("jobs", ["1", "3"])
def test_run_tests_side_by_side_counts_each(tmp_path, jobs):
    """Whichever ends first, every program is counted, and what failed is printed in one piece."""
    lines = {"good": "[       OK ] a\n[       OK ] b\n", "slow": "[       OK ] c\n", "bad": "[       OK ] d\n[  FAILED  ] e\n"}
    for name, said in lines.items():
        (tmp_path / f"{name}.txt").write_text(said)
        (tmp_path / name).write_text(f"#!/bin/sh\n[ {name} != slow ] || sleep 0.2\ncat $0.txt\n[ {name} != bad ]\n")
        (tmp_path / name).chmod(0o755)
    done = subprocess.run([os.path.join(ROOT, "scripts/run-tests"), *(tmp_path / name for name in ("slow", "good", "bad"))],
                          text=True, capture_output=True,
                          env={**{k: v for k, v in os.environ.items() if k != "SLIPRING_COUNTS"}, "TEST_JOBS": jobs})
    assert done.returncode == 1 and done.stdout.splitlines()[-1] == "4 passed, 1 failed, 0 skipped", done.stdout
    assert lines["bad"] + "  FAIL  bad\n" in done.stdout and "  ok    slow (1)\n" in done.stdout


@pytest.mark.parametrize("status,last", [("0", "2 passed, 0 failed, 0 skipped"), ("77", "1 passed, 1 failed, 0 skipped")])
def test_run_fuzz_counts_each(tmp_path, status, last):
    """A fuzzer that finds something fails the run, and is named with the way to replay it."""
    for name, ends in ("fuzz_sample_good", "0"), ("fuzz_sample_other", status):
        (tmp_path / name).write_text(f"#!/bin/sh\nexit {ends}\n")
        (tmp_path / name).chmod(0o755)
    done = subprocess.run([os.path.join(ROOT, "scripts/run-fuzz"), "0", *map(str, sorted(tmp_path.iterdir()))],
                          text=True, capture_output=True, env={k: v for k, v in os.environ.items() if k != "SLIPRING_COUNTS"})
    for name in "fuzz_sample_good", "fuzz_sample_other":
        shutil.rmtree(os.path.join(ROOT, "build/fuzz-corpus", name))
    assert done.returncode == (status != "0") and done.stdout.splitlines()[-1] == last
    assert status == "0" or f"replay with {tmp_path}/fuzz_sample_other FILE" in done.stdout


def test_deps_lists_what_build_links():
    """Every -l of the build has a package behind it that scripts/deps installs."""
    if not shutil.which("dpkg"):
        pytest.skip("needs dpkg")
    listed = set(subprocess.run([os.path.join(ROOT, "scripts/deps"), "--list", "test"], text=True,
                                capture_output=True, check=True).stdout.split())
    with open(os.path.join(ROOT, "scripts/build.mk")) as f:
        words = f.read().split()
    libc = {"m", "dl", "pthread", "atomic", "rt"}
    linked = {w[2:] for w in words if w.startswith("-l") and w[2:3].isalpha()} - libc
    owners = subprocess.run(["dpkg", "-S", *(f"/usr/lib/x86_64-linux-gnu/lib{library}.so" for library in linked)],
                            text=True, capture_output=True, check=True).stdout.splitlines()
    assert len(owners) == len(linked)
    for owner in owners:
        package = {"libpcap0.8-dev": "libpcap-dev"}.get(owner.split(":")[0], owner.split(":")[0])
        assert package in listed, f"{owner}: scripts/deps does not install it"


@pytest.mark.parametrize("body,expected", [
    ("role_worker_begin();\n\tio_wait(port, mailbox, 1);", None),
    ("role_main_begin();\n\tio_wait(port, mailbox, 1);", "requires holding role 'role_worker'"),
    ("io_stop();", "requires holding role 'role_main'"),
])
def test_roles(tmp_path, body, expected):
    """clang refuses a call from the wrong thread's function."""
    (tmp_path / "sample.c").write_text(
        f'#include "io/io.h"\nvoid f(struct port *port, struct mailbox *mailbox);\nvoid\n'
        f"f(struct port *port, struct mailbox *mailbox)\n{{\n\t(void)port, (void)mailbox;\n\t{body}\n}}\n")
    done = subprocess.run(["clang-22", "-fsyntax-only", "-std=gnu23", "-D_GNU_SOURCE", "-Wthread-safety", "-Werror",
                           "-I" + os.path.join(ROOT, "lib"), tmp_path / "sample.c"], text=True, capture_output=True)
    assert done.returncode == (1 if expected else 0) and (expected or "") in done.stderr, done.stderr
