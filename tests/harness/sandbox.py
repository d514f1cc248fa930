"""A temporary folder, and all that a test has started. The end of the test ends all of it."""
import contextlib
import shutil
import tempfile
from pathlib import Path

import pytest

from . import options, ports
from .cluster import Cluster
from .member import Member, Process, Proxy
from .network import Network
from .programs import run
from .relay import Relay
from .terminal import Terminal


class Sandbox:
    """At the end, our servers that still run must stop cleanly, so that the sanitizers see their leaks.

    in_memory: for tests whose verdict a busy disk would change. on_disk: for those that need one, since /tmp may be in memory.
    A test that loops over seeds makes a Sandbox for each."""

    open = []  # all that are in use

    def __init__(self, in_memory=False, on_disk=False):
        has_room = in_memory and Path("/dev/shm").is_dir() and shutil.disk_usage("/dev/shm").free > 1 << 30
        self.folder = Path(tempfile.mkdtemp(prefix="etcd-test-", dir="/dev/shm" if has_room else "/var/tmp" if on_disk else None))
        self.processes = []
        self.failed = False
        self._clients = contextlib.ExitStack()   # closed before the processes end
        self._premises = contextlib.ExitStack()  # and after
        if options.keep:
            print(f"kept: {self.folder}")
        else:
            self._premises.callback(shutil.rmtree, self.folder, ignore_errors=True)
        Sandbox.open.append(self)

    def path(self, name):
        return self.folder / name

    def port(self):
        """A free port, until the end."""
        port = ports.free_port()
        self._premises.callback(ports.give_back, port)
        return port

    def defer(self, function, *arguments):
        """Calls it at the end, before the processes are stopped."""
        self._clients.callback(function, *arguments)

    def _new_name(self, stem):
        names = {process.name for process in self.processes}
        return next(name for number in range(len(names) + 1) if (name := f"{stem}{number + 1}") not in names)

    def member(self, *flags, name=None, **settings):
        """A Member that is not started yet."""
        return Member(self, name or self._new_name("m"), *flags, **settings)

    def cluster(self, releases=3, *flags, **settings):
        """A Cluster that is not started yet."""
        return Cluster(self, releases, *flags, **settings)

    def proxy(self, endpoints, *flags, **settings):
        """A Proxy that is not started yet."""
        return Proxy(self, self._new_name("proxy"), endpoints, *flags, **settings)

    def spawn(self, program, *words, env=None, **popen):
        """Any other Process; it is killed at the end."""
        return Process(self, self._new_name(Path(program).name), env=env).launch(program, *words, **popen)

    def host_with(self, *members):
        """The environment in which the tools find these running members on the host, and no others."""
        root = self.path("host")
        (root / "proc").mkdir(parents=True)
        for path in *(Path(f"/proc/{member.pid}") for member in members), self.folder:
            link = root / path.relative_to("/")
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(path)
        return {"HOST_ROOT": str(root)}

    def terminal(self, program, *arguments, **settings):
        return Terminal(self, program, *arguments, **settings)

    def network(self, slow=False):
        return self._premises.enter_context(contextlib.closing(Network(slow)))

    def relay(self, port, **settings):
        return self._premises.enter_context(contextlib.closing(Relay(port, **settings)))

    def mount(self, folder, *words):
        """Runs `mount WORDS FOLDER`."""
        Path(folder).mkdir(parents=True, exist_ok=True)
        if (done := run("mount", *words, folder, status=None)).returncode != 0:
            pytest.skip(f"nothing can be mounted here: {done.stderr.strip()}")
        self._premises.callback(lambda: run("umount", "--lazy", folder, status=None))

    def small_disk(self, folder, mib):
        """Gives a folder a file system of its own, or changes its size."""
        self.mount(folder, "-t", "tmpfs", "-o", f"{'remount,' * Path(folder).is_mount()}size={mib}m,mode=0700", "tmpfs")

    @classmethod
    def pids(cls):
        return [process.pid for sandbox in cls.open for process in sandbox.processes if process.process is not None]

    def logs(self):
        return "".join(f"--- {process.log_path}\n{process.log()[-3000:]}\n" for process in self.processes[-8:])

    def _stop_servers(self):
        servers = [one for one in self.processes if isinstance(one, (Member, Proxy)) and one.process is not None]
        for server in servers:
            server.check_alive()
        ours = [server for server in servers if server.release.ours and server.running]
        for server in ours:
            server.process.terminate()
        for server in ours:
            server.stopped()

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        Sandbox.open.remove(self)
        with self._premises, contextlib.ExitStack() as rest:
            for process in self.processes:
                rest.callback(process.kill)
            try:
                self._clients.close()
                if kind is None and not self.failed:
                    self._stop_servers()
            except BaseException as failure:
                kind = type(failure)
                raise
            finally:
                if kind is not None:
                    print(self.logs())
