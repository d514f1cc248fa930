#!/usr/bin/env python3
"""Tests export, import and diff with real servers: keys of every kind must be the same after they were saved to a file.

    test_transfer.py --etcdctl FILE --etcd FILE

TRANSFER_KEYS=100000 runs the long form. REPL_ETCDCTL and REPL_ETCD in the environment also set the programs.
"""
import base64
import hashlib
import json
import os
import pathlib
import random
import re
import shutil
import socket
import subprocess
import sys
import tarfile
import tempfile
import types
import unittest

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from cluster import Cluster, own_environment, run_tests  # noqa: E402

KEYS = int(os.environ.get('TRANSFER_KEYS', '800'))


def member(name, value):
    """Returns the field as export writes it, so that files can be compared."""
    try:
        return {name: value.decode()}
    except UnicodeDecodeError:
        return {name + '_base64': base64.b64encode(value).decode()}


def values():
    """Yields values of all kinds in turn."""
    chance = random.Random(1)
    kinds = [lambda i: b'', lambda i: b'text %d' % i, lambda i: bytes(chance.randrange(256) for _ in range(40)),
             lambda i: 'ключ ✓ \u2028 \x1b[31m\x00\x7f'.encode(),
             lambda i: b'line\n  indented\n\n', lambda i: json.dumps({'n': i, 'list': [1, None]}).encode()]
    for i in range(KEYS):
        yield kinds[i % len(kinds)](i) if i % (KEYS // 4) else os.urandom(1) * 1024 * 1024


class Transfer(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.first = Cluster(1)
        cls.second = Cluster(1, '--discovery-password=hunter', '-discovery-password', 'hunter')
        cls.folder = tempfile.mkdtemp(prefix='transfer-')

    @classmethod
    def tearDownClass(cls):
        cls.first.stop()
        cls.second.stop()
        shutil.rmtree(cls.folder, ignore_errors=True)

    def path(self, name):
        return os.path.join(self.folder, name)

    def etcdctl(self, cluster, *words, status=0, **more):
        ended = subprocess.run([run_tests.options.etcdctl, '--endpoints=' + cluster.endpoints] + list(words),
                               env=own_environment(), capture_output=True, timeout=600, **more)
        self.assertEqual(ended.returncode, status, ended.stderr.decode(errors='replace')[-2000:])
        return ended.stdout.decode(errors='replace')

    def hash_of(self, cluster):
        answer = json.loads(self.etcdctl(cluster, 'endpoint', 'hashkv', '-w', 'json'))[0]['HashKV']
        return answer['hash'], answer['header']['revision']

    def test_1_keys_of_every_kind_come_back_equal(self):
        with open(self.path('made'), 'w') as file:
            for i, value in enumerate(values()):
                key = b'/kind/%07d' % i if i % 7 else b'/kind/%07d/\xff\x00 "' % i
                record = {**member('key', key), **member('value', value)}
                if i % 100 == 3:
                    record.update(lease='%016x' % (i + 1), ttl=3600)
                file.write(json.dumps(record, ensure_ascii=False, separators=(',', ':')) + '\n')
        self.assertEqual(self.etcdctl(self.first, 'import', self.path('made')),
                         '%d created, 0 changed, 0 the same\n' % KEYS)
        self.etcdctl(self.first, 'export', '-o', self.path('exported'))
        self.etcdctl(self.second, 'import', self.path('exported'))
        # Equal keys in equal batches must give the same history, including revisions and leases.
        self.assertEqual(self.hash_of(self.first), self.hash_of(self.second))
        self.etcdctl(self.second, 'export', '-o', self.path('again'))
        with open(self.path('exported'), 'rb') as one, open(self.path('again'), 'rb') as other:
            self.assertEqual(one.read(), other.read())
        with open(self.path('exported')) as exported, open(self.path('made')) as made:
            self.assertEqual(*(sorted(sorted(json.loads(line).items()) for line in file) for file in (exported, made)))
        # YAML must contain the same keys. Importing keys that already exist must not put them again.
        before = self.hash_of(self.second)
        self.etcdctl(self.first, 'export', '--format=yaml', '-o', self.path('yaml'))
        self.assertEqual(self.etcdctl(self.second, 'import', self.path('yaml')),
                         '0 created, 0 changed, %d the same\n' % KEYS)
        self.assertEqual(self.hash_of(self.second), before)

    def test_2_differences_between_prefixes_revisions_clusters_and_files(self):
        run = self.etcdctl
        run(self.first, 'put', '/a/same', '1')
        run(self.first, 'put', '/a/old', '1')
        run(self.first, 'put', '/b/same', '1')
        run(self.first, 'put', '/b/new', '1')
        self.assertEqual(run(self.first, 'diff', '/a/', '/b/', status=1), '+ /b/new\n- /a/old\n')
        revision = re.search('"revision":([0-9]+)', run(self.first, 'put', '/a/old', '{"a":1,"b":2}', '-w', 'json')).group(1)
        run(self.first, 'put', '/a/old', '{"a":1,"b":3}')
        self.assertEqual(run(self.first, 'diff', '/a/', '--rev=' + revision, status=1),
                         '~ /a/old\n      {\n        "a": 1,\n    -   "b": 2\n    +   "b": 3\n      }\n')
        self.assertEqual(run(self.first, 'diff', '/a/', '--to-endpoints=' + self.second.endpoints, status=1),
                         '- /a/old\n- /a/same\n')
        run(self.first, 'snapshot', 'save', self.path('snapshot'))
        run(self.first, 'del', '/a/same')
        self.assertEqual(run(self.first, 'diff', '/a/', '--from-file=' + self.path('snapshot'), status=1), '- /a/same\n')
        self.assertEqual(run(self.first, 'diff', '/a/', '/nothing', '--to-file=/no/such', status=2), '')

    def test_3_a_dry_run_changes_nothing_and_a_mistake_in_the_file_neither(self):
        with open(self.path('dry'), 'w') as file:
            file.write('{"key":"/dry/a","value":"1"}\n{"key":"/dry/b","value":"2"}\n')
        self.etcdctl(self.first, 'put', '/dry/a', '0')
        before = self.hash_of(self.first)
        self.assertEqual(self.etcdctl(self.first, 'import', '--dry-run', self.path('dry')),
                         '~ /dry/a\n    - 0\n    + 1\n+ /dry/b\n1 would be created, 1 would be changed, 0 the same\n')
        with open(self.path('wrong'), 'w') as file:
            file.write('{"key":"/dry/a","value":"1"}\n{"key":"/dry/b","value":2.5}\n')
        self.etcdctl(self.first, 'import', self.path('wrong'), status=3)
        self.assertEqual(self.hash_of(self.first), before)
        self.assertEqual(self.etcdctl(self.first, 'import', '--keep-existing', self.path('dry')),
                         '1 created, 0 changed, 0 the same, 1 left as they are\n')

    def test_4_readable_json_has_text_as_text(self):
        self.etcdctl(self.first, 'put', '/json/text', '<"é">')
        self.etcdctl(self.first, 'put', '/json/binary', input=b'\xff')
        answer = json.loads(self.etcdctl(self.first, 'get', '--prefix', '/json', '-w', 'json', '--readable'))
        self.assertEqual([(kv['key'], kv.get('value', kv.get('value_base64'))) for kv in answer['kvs']],
                         [('/json/binary', '/w=='), ('/json/text', '<"é">')])

    def test_a_failed_export_keeps_the_earlier_file(self):
        backup, link = pathlib.Path(self.path('backup')), self.path('link')
        backup.write_text('earlier')
        backup.chmod(0o640)
        os.symlink(backup, link)
        self.etcdctl(self.first, 'export', '-o', link, '--rev=99999999', status=1)
        self.assertEqual(backup.read_text(), 'earlier')
        with socket.create_server(('127.0.0.1', 0)) as listener:
            silent = types.SimpleNamespace(endpoints='%s:%d' % listener.getsockname())
            self.etcdctl(silent, 'export', '-o', link, '--command-timeout=50ms', status=1)
            self.etcdctl(silent, 'diff', 'a', 'b', '--command-timeout=50ms', status=2)
        self.assertEqual(backup.read_text(), 'earlier')
        self.assertEqual(list(pathlib.Path(self.folder).glob('backup*.part')), [])
        self.etcdctl(self.first, 'put', '/backup', '1')
        self.etcdctl(self.first, 'export', '/backup', '-o', link)
        self.assertEqual(backup.read_text(), self.etcdctl(self.first, 'export', '/backup', '-o', '/dev/stdout'))
        self.assertEqual(backup.stat().st_mode & 0o777, 0o640)

    def output_to(self, file, *words):
        return subprocess.run([run_tests.options.etcdctl, '--endpoints=' + self.first.endpoints, *words], check=False,
                              env=own_environment(), stdout=file, stderr=subprocess.PIPE, timeout=600)

    def test_output_that_is_lost_is_told(self):
        self.etcdctl(self.first, 'put', '/lost', '1')
        for words in (['get', '/lost'], ['export', '/lost']):
            with open('/dev/full', 'wb') as full:
                ended = self.output_to(full, *words)
            self.assertIn(b'no space left', ended.stderr.lower())

    def test_a_snapshot_goes_to_the_standard_output_alone(self):
        data = self.output_to(subprocess.PIPE, 'snapshot', 'save', '/dev/fd/1').stdout
        self.assertEqual(hashlib.sha256(data[:-32]).digest(), data[-32:])

    def test_diff_reads_a_pipe_and_refuses_revisions_that_a_file_lacks(self):
        run, cluster = self.etcdctl, self.second
        for value in '12':
            revision = json.loads(run(cluster, 'put', '/rev', value, '-w', 'json'))['header']['revision']
        exported = run(cluster, 'export', '/rev').encode()
        run(cluster, 'diff', '/rev', '--from-file=/dev/stdin', input=exported)
        run(cluster, 'diff', '/rev', '--from-file=-', '--rev=1', input=exported, status=2)
        run(cluster, 'compaction', '--physical', str(revision))
        run(cluster, 'snapshot', 'save', self.path('compacted'))
        for wanted, status in ((revision - 1, 2), (revision, 0), (revision + 1, 2)):
            run(cluster, 'diff', '/rev', '--from-file', self.path('compacted'), '--rev=%d' % wanted, status=status)

    def test_import_reads_every_record_or_refuses_the_file(self):
        one, two = '- key: /form/1\n  value: é😀\n', '- key: /form/2\n'
        lines = '{"key":"/form/1","value":"é😀"}\r\n{"key":"/form/2"}'
        self.etcdctl(self.first, 'import', '-', input=lines.encode())
        for text in (f'{one}---\n{two}---\n'.encode(), ('\n' + one + two).replace('\n', '\n  ').encode(),
                     lines.encode('utf-8-sig'), lines.encode('utf-16'), (one + two).encode('utf-16-be')):
            self.assertEqual(self.etcdctl(self.first, 'import', '-', input=text), '0 created, 0 changed, 2 the same\n')
        for text in (b'- key: a\n  key: b', b'- - key: a\n- key: b', b'- key: a\n  value: null', b'{"key":""}',
                     b'{"key":"a","key_base64":"Yg=="}', lines.encode('utf-16') + b'x'):
            self.etcdctl(self.first, 'import', '-', input=text, status=3)

    def test_long_keys_and_unicode_line_breaks_come_back(self):
        text = '\n'.join(json.dumps({'key': '/long/%08000d' % i, 'value': 'a \u2028 b \u2029 c'}) for i in range(128))
        self.etcdctl(self.first, 'import', '-', input=text.encode())
        exported = self.etcdctl(self.first, 'export', '/long/', '--format=yaml')
        self.etcdctl(self.first, 'diff', '/long/', '--from-file=-', input=exported.encode())

    def test_a_bundle_has_no_passwords(self):
        self.etcdctl(self.second, 'bundle', self.path('bundle'))
        with tarfile.open(self.path('bundle')) as archive:
            pages = {os.path.basename(page.name): archive.extractfile(page).read() for page in archive}
        self.assertEqual([name for name, page in pages.items() if b'hunter' in page], [])
        self.assertEqual(json.loads(pages['vars.json'])['cmdline'][-3:],
                         ['--discovery-password=***', '-discovery-password', '***'])


if __name__ == '__main__':
    sys.exit(run_tests(__doc__))
