"""Splits a long run into pieces with consecutive seeds, each in a process and a lab of its own."""
import signal
import subprocess
import tempfile
import time
from typing import IO


def run_pieces(command: list[str], seeds: range, jobs: int) -> int:
    """Runs the command once for each seed, `jobs` at a time, and returns how many runs failed."""
    waiting, failed = list(seeds), 0
    running: dict[subprocess.Popen[bytes], IO[str] | None] = {}
    try:
        while waiting or running:
            if waiting and len(running) < jobs:
                output = tempfile.TemporaryFile("w+") if jobs > 1 else None  # keeps the lines of a piece together
                piece = subprocess.Popen([*command, "--seed", str(waiting.pop(0))], stdout=output, stderr=output)
                running[piece] = output
            time.sleep(0.2)
            for piece in [piece for piece in running if piece.poll() is not None]:
                failed += piece.returncode != 0
                if text := running.pop(piece):
                    with text:
                        text.seek(0)
                        print(text.read(), end="", flush=True)
    finally:
        for piece in running:
            piece.send_signal(signal.SIGTERM)
        for piece in running:
            piece.wait()
    return failed
