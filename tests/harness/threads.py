"""The threads and children of a process, from /proc. A member starts and ends threads at any time."""
import contextlib
from pathlib import Path


def thread_files(pid, name):
    """Maps each thread's id to the text of its file `name`. Threads that end meanwhile are left out."""
    texts = {}
    for task in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            texts[int(task.name)] = (task / name).read_text()
    return texts


def threads_named(pid, name):
    return [thread for thread, text in thread_files(pid, "comm").items() if text.strip() == name]


def children_of(pid):
    return [int(child) for text in thread_files(pid, "children").values() for child in text.split()]
