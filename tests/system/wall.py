"""The wall clock that a node sees, so that tests can set it."""
import os
import pathlib
import struct
import subprocess
import time


class Wall:
    """The wall clock that a node sees (wall_clock.c)."""

    def __init__(self, folder: pathlib.Path) -> None:
        source = os.path.join(os.path.dirname(os.path.abspath(__file__)), "wall_clock.c")
        self.library, self.path = str(folder / "wall_clock.so"), str(folder / "ahead")
        subprocess.run(["cc", "-shared", "-fPIC", "-O1", "-o", self.library, source], check=True)
        self.set(0)

    def set(self, seconds: int) -> None:
        """Sets the clock this many seconds ahead of the machine's clock."""
        with open(self.path, "r+b" if os.path.exists(self.path) else "wb") as f:
            f.write(struct.pack("<q", seconds))
        self.ahead = seconds
        time.sleep(0.1)

    def environment(self) -> dict[str, str]:
        """Returns the environment variables with which the node must be started."""
        return {"LD_PRELOAD": self.library, "WALL_CLOCK": self.path}

    def date(self) -> float:
        return time.time() + self.ahead
