"""Starts real servers for the tests of the shell, and runs these tests."""
import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), os.pardir))
from ports import free_port  # noqa: E402

PATIENCE = 15


def free_address():
    return '127.0.0.1:%d' % free_port()


def own_environment(**variables):
    """Returns the environment without the variables that configure etcd's programs."""
    environment = {k: v for k, v in os.environ.items() if not k.startswith('ETCD')}
    environment.update(variables)
    return environment


class Cluster:
    """Real members on free ports with the names m1, m2, ... A single member has the name m2."""

    def __init__(self, size, *options):
        self.options = options
        self.folder = tempfile.mkdtemp(prefix='repl-')
        names = ['m2'] if size == 1 else ['m%d' % (i + 1) for i in range(size)]
        self.peers = {name: free_address() for name in names}
        self.clients = {name: free_address() for name in names}
        self.processes = {}
        for name in names:
            self.start(name)
        self.wait_until_ready()

    def start(self, name):
        client, peer = 'http://' + self.clients[name], 'http://' + self.peers[name]
        self.processes[name] = subprocess.Popen(
            [run_tests.options.etcd, '--name', name, '--data-dir', os.path.join(self.folder, name),
             '--listen-client-urls', client, '--advertise-client-urls', client,
             '--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer,
             '--initial-cluster', ','.join('%s=http://%s' % pair for pair in self.peers.items()), *self.options],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, env=own_environment())

    def wait_until_ready(self):
        for address in self.clients.values():
            for _ in range(400):
                try:
                    with urllib.request.urlopen('http://%s/health' % address, timeout=1) as answer:
                        if b'"true"' in answer.read():
                            break
                except OSError:
                    time.sleep(.05)
            else:
                self.stop()
                raise RuntimeError('a member does not get ready')

    @property
    def endpoints(self):
        return ','.join(self.clients.values())

    def call(self, path, **fields):
        """Makes a call through the JSON gateway, for functions that etcdctl does not have."""
        request = urllib.request.Request('http://%s/v3/%s' % (next(iter(self.clients.values())), path),
                                         json.dumps(fields).encode())
        with urllib.request.urlopen(request, timeout=PATIENCE) as answer:
            return json.load(answer)

    def stop(self):
        for process in self.processes.values():
            process.terminate()
        for process in self.processes.values():
            process.wait(20)
        shutil.rmtree(self.folder, ignore_errors=True)


def run_tests(manual):
    """Runs the tests of the calling script. Returns 77 (automake: skipped) if a program is missing."""
    parser = argparse.ArgumentParser(description=manual, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--etcdctl', default=os.environ.get('REPL_ETCDCTL', './etcdctl'))
    parser.add_argument('--etcd', default=os.environ.get('REPL_ETCD', './etcd'))
    run_tests.options, rest = parser.parse_known_args()
    for program in (run_tests.options.etcdctl, run_tests.options.etcd):
        if not os.access(program, os.X_OK):
            print('skipped: there is no program %r' % program)
            return 77
    unittest.main(argv=sys.argv[:1] + rest, verbosity=1)
    return 0
