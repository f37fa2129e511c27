"""The examples of a manual page, as commands with the output that the page shows.

In a console block, `$ ` begins a command and `> ` continues it. Lines behind redis-cli's prompt are that command's
input. `…` stands for anything within a line, and a line of only `…` for any number of lines. The output of a command
with the comment "the figures vary" may have other numbers. In a Python block, the comment behind a call of print() is
its output.
"""
import collections
import pathlib
import re
import shlex

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROMPT = re.compile(r"127\.0\.0\.1:\d+(?:\(TX\))?> ")

Step = collections.namedtuple("Step", "place command expected")


def blocks(page):
    """Returns (language, number of the first line, text) for each code block of the page."""
    text = (ROOT / page).read_text()
    return [(match[1], text.count("\n", 0, match.start(2)) + 1, match[2])
            for match in re.finditer(r"^```(\w*)\n(.*?)^```", text, re.M | re.S)]


def block(page, language):
    """Returns the page's first block in that language."""
    return next(text for found, _, text in blocks(page) if found == language)


def console_steps(page, first_line, text):
    for match in re.finditer(r"^\$ (.*\n(?:> .*\n)*)((?:(?!\$ ).*\n)*)", text, re.M):
        command, lines = match[1].replace("\n> ", "\n").rstrip("\n"), match[2].splitlines()
        if typed := [PROMPT.sub("", line) for line in lines if PROMPT.match(line)]:
            command += " <<<" + shlex.quote("\n".join(typed))
        number = first_line + text.count("\n", 0, match.start())
        yield Step(f"{page}:{number}", command, [line for line in lines if not PROMPT.match(line)])


def steps(page):
    found = []
    for language, number, text in blocks(page):
        if language == "console":
            found += console_steps(page, number, text)
        elif language == "python":
            found.append(Step(f"{page}:{number}", f"/usr/bin/python3 -B -c {shlex.quote(text)}",
                              re.findall(r"^ *print\(.*\) +# (.*)", text, re.M)))
    return found


def pattern(expected):
    """Returns a regular expression for the output."""
    text = ""
    for line in expected:
        if line.strip() == "…":
            text += r"(?:.*\n)*"
        else:
            text += r".*?".join(re.escape(part) for part in line.split("…")) + r"\n"
    return text


def without_figures(line):
    return " ".join(re.sub(r"\d[\d.]*(?:[kM]| (?:[KM]i)?B)?", "0", line).split())


def check(step, output):
    output += "" if output.endswith("\n") or not output else "\n"
    shown = "\n".join(step.expected)
    message = f"{step.place}: $ {step.command}\nshown:\n{shown}\nfound:\n{output}"
    mask = without_figures if step.command.endswith("# the figures vary") else str
    masked = "".join(mask(line) + "\n" for line in output.split("\n")[:-1])
    assert re.fullmatch(pattern(map(mask, step.expected)), masked), message
