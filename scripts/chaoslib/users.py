"""The users of a run that has some. Redis clients log in, the library seals frames, and the others are `default`."""
import os

NAME, PASSWORD, NATIVE_KEY = b"app", b"chaos", bytes(range(32))
FORBIDDEN_PREFIX = b"!"  # of the keys that the restricted user may not use
FILES = {
    "auth.users_file": b"user default on nopass ~* &* +@all\n"
                       b"user %s on >%s ~[^%s]* &* +@all -@dangerous +info\n" % (NAME, PASSWORD, FORBIDDEN_PREFIX),
    "native.user_keys_file": b"%s %s\n" % (NAME, NATIVE_KEY.hex().encode()),
}


def write_files(folder: str) -> list[str]:
    """Returns the settings that name the files."""
    for setting, content in FILES.items():
        with open(os.open(f"{folder}/{setting}", os.O_WRONLY | os.O_CREAT, 0o600), "wb") as file:
            file.write(content)
    return [f"{setting}={folder}/{setting}" for setting in FILES]
