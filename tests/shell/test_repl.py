#!/usr/bin/env python3
"""Tests the interactive shell on a pseudo-terminal with a real server.

    test_repl.py --etcdctl FILE --etcd FILE

REPL_ETCDCTL and REPL_ETCD in the environment also set the programs; the default is ./etcdctl and ./etcd. Exits with 77
(automake: skipped) if a program or python3-pexpect is missing.
"""
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import time
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), os.pardir))
from waiting import wait_for_rest, wait_until  # noqa: E402

from cluster import PATIENCE, Cluster, free_address, own_environment, run_tests  # noqa: E402

try:
    import pexpect
except ImportError:
    print('skipped: no python3-pexpect')
    sys.exit(77)


KEYS = int(os.environ.get('REPL_KEYS', '10000'))
# The prompt shows the endpoint in place of the leader whenever the server does not answer at once.
PROMPT = r'(root@)?(m[0-9]|(http://)?127\.0\.0\.1:[0-9]+\??)( \[[A-Za-z ]+\])*> '
# A command that takes a while draws a line of progress, and erases it at the end.
PROGRESS = re.compile(r'(\r[^\r\n]*  [0-9]+ s\x1b\[K)+\r\x1b\[K')


class ShellTest(unittest.TestCase):
    """Starts a cluster for each class and a shell for each test."""
    size = 1

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(cls.size)
        cls.home = tempfile.mkdtemp(prefix='repl-home-')

    @classmethod
    def tearDownClass(cls):
        cls.cluster.stop()
        shutil.rmtree(cls.home, ignore_errors=True)

    def setUp(self):
        self.lines('del "" --prefix')
        self.start_shell()

    def tearDown(self):
        self.shell.close(force=True)

    def start_shell(self, *arguments, dimensions=(40, 150), prompt=PROMPT, **variables):
        environment = own_environment(HOME=self.home, TERM='xterm', LC_ALL='C.UTF-8', INPUTRC='/dev/null', PAGER='cat', NO_COLOR='1')
        environment.update(variables)
        arguments = arguments or ('--endpoints=' + self.cluster.endpoints,)
        self.shell = pexpect.spawn(run_tests.options.etcdctl, list(arguments), env=environment, encoding='utf8', timeout=PATIENCE,
                                   dimensions=dimensions)
        self.shell.delaybeforesend = None
        self.prompt(prompt)

    def lines(self, *lines, status=0):
        """Runs the lines through standard input, as a script does."""
        ended = subprocess.run([run_tests.options.etcdctl, '--endpoints=' + self.cluster.endpoints], env=own_environment(),
                               input='\n'.join(lines) + '\n', capture_output=True, text=True, timeout=4 * PATIENCE)
        self.assertEqual(ended.returncode, status, ended.stderr)
        return ended.stdout

    def etcdctl(self, *words, status=0, **more):
        ended = subprocess.run([run_tests.options.etcdctl, '--endpoints=' + self.cluster.endpoints] + list(words),
                               env=own_environment(), capture_output=True, text=True,
                               **{'timeout': PATIENCE, **more})
        self.assertEqual(ended.returncode, status, ended.stderr)
        return ended.stdout

    def prompt(self, pattern=PROMPT):
        self.shell.expect(pattern)
        return re.sub(r'\x1b\[[?0-9;]*[A-Za-z]', '', PROGRESS.sub('', self.shell.before))

    def run_line(self, line):
        """Runs a line and returns its output without the echo."""
        self.shell.sendline(line)
        output = self.prompt().replace('\r', '')
        return output.split('\n', 1)[1] if '\n' in output else output

    def await_prompt(self, pattern):
        """The shell renews its prompt after a command, but only once in a second."""
        def is_shown():
            self.run_line('\\endpoints')
            return re.fullmatch(pattern, self.shell.after)
        self.assertTrue(wait_until(is_shown, PATIENCE, pause=.1), self.shell.after)

    def settle(self):
        """Waits until the shell and the servers have done what they can, such as creating a watch."""
        wait_for_rest([self.shell, *self.cluster.processes.values()])

    def interrupt(self):
        """Ctrl-C discards what is typed before the next prompt, so an earlier prompt must not count."""
        self.settle()
        self.shell.sendintr()
        self.shell.expect_exact('^C')
        self.prompt()


class Repl(ShellTest):
    # ---- Beginning and end ----

    def test_the_banner_says_where_one_is(self):
        self.shell.close(force=True)
        self.start_shell(prompt=r'etcd 3\.\S+ · cluster [0-9a-f]+ · 1 member, leader m2')
        self.prompt('m2> ')

    def test_control_d_leaves(self):
        self.shell.sendeof()
        self.shell.expect(pexpect.EOF)
        self.shell.close()
        self.assertEqual(self.shell.exitstatus, 0)

    def test_backslash_q_leaves_and_the_lines_are_remembered(self):
        self.run_line('get remembered-line')
        self.shell.sendline('\\q')
        self.shell.expect(pexpect.EOF)
        history = os.path.join(self.home, '.etcdctl_history')
        with open(history) as file:
            self.assertIn('get remembered-line\n', file.read())
        self.assertEqual(os.stat(history).st_mode & 0o777, 0o600)

    # ---- Commands ----

    def test_commands_run_one_after_the_other(self):
        self.assertEqual(self.run_line('put k "two words"'), 'OK\n')
        self.assertEqual(self.run_line('get k'), 'k\ntwo words\n')
        self.assertIn('Error: unknown command "nope"', self.run_line('nope'))
        self.assertIn('watch needs a key', self.run_line('watch'))
        self.assertEqual(self.run_line("get k --print-value-only"), 'two words\n')

    def test_the_format_holds_until_it_is_changed(self):
        self.run_line('put k v')
        self.assertIn('format json', self.run_line('\\format json'))
        # Text is shown as text; only binary data needs base64.
        self.assertIn('"kvs":[{"key":"k",', self.run_line('get k'))
        self.assertEqual(self.run_line('get k -w simple'), 'k\nv\n')
        self.assertIn('format simple', self.run_line('\\format simple'))
        self.assertIn('there are the formats', self.run_line('\\format yaml'))
        # Commands that do not support the format still work.
        self.run_line('\\format table')
        self.assertRegex(self.run_line('get k'), r'\| KEY \| VALUE \|.*\n.*\n\| +k \| +v \|')
        self.assertEqual(self.run_line('put k w'), 'OK\n')
        self.assertIn('| m2 |', re.sub(' +', ' ', self.run_line('member list')))

    def test_timing_is_shown_when_asked_for(self):
        self.assertIn('timing on', self.run_line('\\timing'))
        self.assertRegex(self.run_line('get k'), r'time: [0-9.]+(µs|ms|s)\n')

    def test_the_shells_own_commands_are_listed(self):
        listing = self.run_line('\\?')
        for name in ('\\timing', '\\format', '\\pager', '\\endpoints', '\\history', '\\q'):
            self.assertIn(name, listing)
        self.assertIn('there is no \\nope', self.run_line('\\nope'))

    def test_endpoints_are_shown_and_changed(self):
        self.assertEqual(self.run_line('\\endpoints').strip(), self.cluster.endpoints)
        self.assertEqual(self.run_line('\\endpoints http://' + self.cluster.endpoints).strip(),
                         'http://' + self.cluster.endpoints)
        self.assertEqual(self.run_line('put k v'), 'OK\n')

    def test_a_keys_history_goes_back_to_its_creation(self):
        for value in ('one', 'two', 'three'):
            self.run_line('put h ' + value)
        lines = self.run_line('\\history h').splitlines()
        self.assertEqual(len(lines), 3)
        self.assertRegex(lines[0], r'^rev [0-9,]+  version 3   two → three$')
        self.assertRegex(lines[2], r'^rev [0-9,]+  version 1   one$')

    # ---- Lines as people type them ----

    def test_output_goes_through_programs_and_into_files(self):
        self.run_line('put demo hello')
        self.assertEqual(self.run_line('get demo | tr a-z A-Z'), 'DEMO\nHELLO\n')
        path = os.path.join(self.home, 'out put')
        self.assertEqual(self.run_line("get demo > '%s'; get demo >> '%s'" % (path, path)), '')
        with open(path) as file:
            self.assertEqual(file.read(), 'demo\nhello\n' * 2)
        self.assertEqual(self.run_line("put copy < '%s' && get copy --print-value-only | wc -l" % path).split(), ['OK', '5'])
        # When the program in the pipe ends, the command ends, too.
        self.assertEqual(self.run_line('watch --rev=1 demo | head -n1'), 'PUT\n')

    def test_what_could_mean_two_things_is_refused(self):
        self.run_line('put a 1; put b 2')
        self.assertIn('; stands inside a word', self.run_line('del a;del b'))
        self.assertEqual(self.run_line('get a; get b'), 'a\n1\nb\n2\n')
        self.assertIn("quote a value with blanks, as in put demo 'hello world'", self.run_line('put demo hello world'))
        self.assertIn('(no key "demo")', self.run_line('get demo'))

    def test_an_open_quote_and_json_go_on_on_the_next_line(self):
        self.shell.sendline("put long 'one")
        self.shell.expect("'> ")
        self.assertEqual(self.run_line("two'"), 'OK\n')
        self.assertEqual(self.run_line('get long'), 'long\none\ntwo\n')
        self.shell.sendline('put j {"a": [1,')
        self.shell.expect('{> ')
        self.assertEqual(self.run_line('2]}'), 'OK\n')
        self.assertEqual(self.run_line('get j | cat'), 'j\n{"a": [1,\n2]}\n')
        self.assertEqual(self.run_line('get j'), 'j\n{\n  "a": [\n    1,\n    2\n  ]\n}\n')

    def test_pasted_lines_run_one_after_the_other(self):
        self.shell.send('\x1b[200~put p 1\nget p\nput q "\ttab"\x1b[201~\r')
        self.shell.expect('OK\r\n.*get p\r\np\r\n1\r\n.*OK\r\n')
        self.prompt()
        self.assertEqual(self.run_line('get q --print-value-only | od -An -c').split(), ['\\t', 't', 'a', 'b', '\\n'])

    # ---- What comes from the store ----

    def test_values_cannot_operate_the_terminal(self):
        evil = '\x1b]0;owned\x07\x1b[2J\x9b31m\r\u202e'
        self.etcdctl('put', 'evil', input=evil)
        self.shell.sendline('get evil')
        self.prompt()
        shown = self.shell.before
        self.assertIn('\\x1b]0;owned\\x07\\x1b[2J\\x9b31m\\r\\u202e', shown)
        self.assertNotIn('\x1b]0;', shown)
        self.assertNotIn('\x1b[2J', shown)
        # Pipes and one-shot commands get the bytes unchanged.
        self.assertEqual(self.run_line('get evil --print-value-only | wc -c').strip(), str(len(evil.encode()) + 1))
        self.assertEqual(self.etcdctl('get', 'evil', '--print-value-only'), evil.replace('\r', '\n') + '\n')

    def test_values_of_no_encoding_and_of_a_megabyte(self):
        path = os.path.join(self.home, 'large')
        with open(path, 'wb') as file:
            file.write(b'\xff\x00' * 512 * 1024)
        self.run_line('put large < ' + path)
        shown = self.run_line('get large')
        self.assertIn('ff 00 ff 00', shown)
        self.assertIn('further bytes', shown)
        self.assertLess(len(shown), 2000)
        self.assertEqual(self.run_line('get large --print-value-only | cmp -n 1048576 - ' + path), '')

    # ---- Mistakes ----

    def test_a_mistake_takes_one_line(self):
        for typed, answer in (('get --prefx k', 'unknown flag: --prefx; did you mean --prefix?'),
                              ('get -prefix k', 'did you mean --prefix?'),
                              ('get --nonsense', 'unknown flag: --nonsense; help get lists the options, -- ends them'),
                              ('get k --limit=x', '--limit takes a whole number'),
                              ('watch k | head &', 'what goes through a program cannot run in the background'),
                              ('delete k', 'unknown command "delete"; del does that'),
                              ('lease grnt 5', 'lease has no "grnt"; did you mean lease grant?'),
                              ('member', 'there are add, remove, update, list, promote'),
                              ('lease grant soon', 'soon is no time to live: give seconds, or a time like 90s, 10m, 1h')):
            shown = self.run_line(typed)
            self.assertIn(answer, shown)
            self.assertEqual(shown.count('\n'), 1, shown)
        self.assertIn('granted with TTL(3600s)', self.run_line('lease grant 1h'))

    def test_nothing_found_says_so_and_what_was_probably_meant(self):
        self.run_line('put /a/1 x; put /a/2 x')
        self.assertEqual(self.run_line('get nokey'), '(no key "nokey")\n')
        self.assertEqual(self.run_line('get /a'), '(no key "/a"; 2 keys begin with it: get --prefix shows them)\n')
        self.assertEqual(self.run_line('get /a/*'), '(no key "/a/*"; there are no patterns, but get --prefix /a/)\n')
        self.assertEqual(self.run_line('get --prefix /b'), '(no keys)\n')
        self.assertEqual(self.run_line('get --prefix /a --keys-only'), '/a/1\n/a/2\n')
        # Programs get an empty output, without an explanation.
        self.assertEqual(self.etcdctl('get', 'nokey'), '')

    # ---- Tables and long output ----

    def test_tables_that_are_too_wide_are_shown_record_by_record(self):
        self.run_line('\\format table')
        self.assertIn('+---', self.run_line('member list'))
        self.shell.setwinsize(40, 60)
        shown = self.run_line('member list')
        self.assertRegex(shown, r'-\[ RECORD 1 \]-+\nID +\| [0-9a-f]+\nSTATUS +\| started\nNAME +\| m2\n')
        self.assertIn('expanded off', self.run_line('\\x off'))
        self.assertIn('+---', self.run_line('member list'))
        self.run_line('\\x on')
        self.assertIn('RECORD 1', self.run_line('endpoint health'))

    def test_long_output_is_paged(self):
        self.shell.close(force=True)
        self.start_shell(PAGER='sed s/^/page:/')
        self.lines(*['put /page/%d v' % i for i in range(30)])
        self.assertEqual(self.run_line('get /page/1'), '/page/1\nv\n')
        self.assertIn('page:/page/7\npage:v\n', self.run_line('get --prefix /page'))
        self.run_line('\\pager off')
        self.assertNotIn('page:/', self.run_line('get --prefix /page'))

    # ---- Completion ----

    def test_tab_completes_commands_flags_and_live_keys(self):
        self.run_line('put /config/flags/limits 1')
        self.shell.send('g\t')
        self.shell.expect('get ')
        self.shell.send('/config/fla\t')
        self.shell.expect('/config/flags/')
        self.shell.send('\t')
        self.shell.expect('limits ')
        self.shell.send('--print\t')
        self.shell.expect('--print-value-only ')
        self.shell.sendline('')
        self.assertIn('1', self.prompt())

    def test_tab_lists_what_there_is(self):
        for name in ('beta', 'dark-mode', 'limits'):
            self.run_line('put /config/flags/%s 1' % name)
        self.shell.send('get /config/flags/\t')
        self.shell.expect('/config/flags/beta +/config/flags/dark-mode +/config/flags/limits')
        self.interrupt()

    def test_tab_completes_one_segment_at_a_time_from_all_that_is_there(self):
        # The first folder has more keys than a page.
        self.lines(*['put /registry/configmaps/%04d x' % i for i in range(600)],
                   'put /registry/events/e x', 'put /registry/pods/default/web x', 'put "/with blank/key" x')
        self.shell.send('get /reg\t')
        self.shell.expect('/registry/')
        self.shell.send('\t')
        self.shell.expect('/registry/configmaps/ +/registry/events/ +/registry/pods/')
        self.shell.send('p\t\t')
        self.shell.expect('pods/default/')
        self.interrupt()
        # All 600 keys begin with the folder and a 0. The first 100 begin with 00, but that must not be completed.
        self.shell.send('get /registry/configmaps/\t')
        self.shell.expect('and more')
        self.shell.expect('get /registry/configmaps/0')
        self.shell.sendline('599')
        self.assertIn('/registry/configmaps/0599\n', self.prompt().replace('\r', ''))
        # A key with a blank is quoted.
        self.shell.send('get /with\t\t')
        self.shell.expect('"/with blank/key" ')
        self.shell.sendline('')
        self.assertIn('x', self.prompt())

    def test_tab_is_quick_among_many_keys(self):
        path = os.path.join(self.home, 'many')
        with open(path, 'w') as file:
            for i in range(KEYS):
                file.write('{"key":"/many/%s/%07d"}\n' % ('abc'[i % 3], i))
        self.etcdctl('import', path, timeout=600)
        typed, took = '/many/b/%06d' % (KEYS // 20), []
        for _ in range(5):
            # Only the last digit is missing, so Tab lists the matching keys.
            self.shell.send('get ' + typed)
            self.shell.expect_exact(typed)
            begin = time.monotonic()
            self.shell.send('\t')
            self.shell.expect('[0-9] ')
            took.append(time.monotonic() - begin)
            self.interrupt()
        self.assertLess(min(took), .1)

    def test_tab_completes_names(self):
        lease = re.search('lease ([0-9a-f]+) ', self.run_line('lease grant 1h')).group(1)
        for typed, completed in (('move-leader m\t', 'move-leader m2 '), ('lease revoke %s\t' % lease[:-1], 'lease revoke ' + lease),
                                 ('put a b --lease %s\t' % lease[:-1], '--lease ' + lease), ('get -w t\t', 'get -w table '),
                                 ('\\form\tt\t', '\\format table '), ('get a; pu\t', 'get a; put ')):
            self.shell.send(typed)
            self.shell.expect_exact(completed)
            self.interrupt()

    # ---- About one key ----

    def test_history_knows_deletions_and_shows_what_changed(self):
        self.lines('put story 1', 'del story', 'put story {"a":1,"b":2,"c":"%s"}' % ('x' * 50),
                   'put story {"a":1,"b":3,"c":"%s"}' % ('x' * 50))
        shown = self.run_line('\\history story')
        self.assertRegex(shown, r'rev [0-9,]+  version 2   \n  \{\n    "a": 1,\n-   "b": 2,\n\+   "b": 3,\n')
        self.assertRegex(shown, r'rev [0-9,]+  deleted\nrev [0-9,]+  version 1   1\n$')

    def test_history_is_whole_although_it_comes_in_parts(self):
        noise = ['put /noise/%d x' % i for i in range(700)]
        self.lines('put tale 1', 'put tale 2', *noise, 'put tale 3', *noise, 'put tale 4')
        self.assertEqual(re.findall('version ([0-9])', self.run_line('\\history tale')), ['4', '3', '2', '1'])

    def test_remarks_stay_in_their_place_and_numbers_have_no_foreign_texts(self):
        self.run_line('put /one/a x; put /two/b x')
        self.assertEqual(self.run_line('diff /one/ /two/'),
                         '- /one/a\n+ /two/b\n(1 only in the first, 1 only in the second, 0 changed)\n')
        self.assertEqual(self.run_line('put k v --lease=soon'),
                         'Error: bad lease ID ("soon" is no such number), expecting ID in Hex\n')

    def test_a_value_is_edited_and_put_back_unless_it_has_changed(self):
        self.run_line('put doc old')
        self.shell.close(force=True)
        self.start_shell(EDITOR='sed -i s/old/new/')
        self.assertEqual(self.run_line('\\e doc'), 'OK\n')
        self.assertEqual(self.run_line('get doc --print-value-only | od -An -c').split(), ['n', 'e', 'w', '\\n'])
        self.assertEqual(self.run_line('\\e doc'), 'not changed\n')
        self.shell.close(force=True)
        put = "sh -c '%s --endpoints=%s put doc meanwhile >/dev/null; echo mine > $0'"
        self.start_shell(EDITOR=put % (os.path.abspath(run_tests.options.etcdctl), self.cluster.endpoints))
        shown = self.run_line('\\e doc')
        self.assertIn('somebody else has changed the key meanwhile', shown)
        kept = re.search(r'kept in (\S+)', shown).group(1)
        with open(kept) as file:
            self.assertEqual(file.read(), 'mine\n')
        os.unlink(kept)
        self.assertEqual(self.run_line('get doc'), 'doc\nmeanwhile\n')

    def test_a_command_runs_again_and_again_until_control_c(self):
        self.run_line('put k one')
        self.run_line('get k')
        self.shell.sendline('\\watch 0.1')
        self.shell.expect('one')
        self.etcdctl('put', 'k', 'two')
        self.shell.expect('two')
        self.interrupt()

    def test_a_file_runs_and_stops_at_the_first_mistake(self):
        path = os.path.join(self.home, 'lines')
        with open(path, 'w') as file:
            file.write('# a remark\nput f 1\ntxn\nvalue("f") = "1"\n\nput f 2\n\n\nget f --nope\nput f 3\n')
        shown = self.run_line('\\i ' + path)
        self.assertIn('SUCCESS', shown)
        self.assertIn('stopped at line 9 of ' + path, shown)
        self.assertEqual(self.run_line('get f'), 'f\n2\n')
        self.assertEqual(self.etcdctl('--file', path, '--keep-going', status=1).count('OK'), 3)
        self.assertEqual(self.etcdctl('get', 'f'), 'f\n3\n')

    def test_lost_output_is_a_failure(self):
        self.run_line('put k v')
        for command in ('export k', 'get k', 'watch k --rev=1'):
            self.assertIn('No space left', self.run_line(command + ' > /dev/full && del k'))
        self.lines('export k | exit 7 && del k', status=7)
        self.assertEqual(self.run_line('get k'), 'k\nv\n')
        self.etcdctl('put', 'long', input='line\n' * 50000)
        self.assertEqual(self.run_line('get long | head -n1 && del k'), 'long\n1\n')
        self.assertEqual(self.run_line('export long | head -c1 && del long'), '{')
        for words, status in ((['export'], 1), (['diff', 'l', 'x'], 2), ([], 1), (['get', 'long'], 0)):
            with open('/dev/full', 'w') as full:
                ended = subprocess.run([run_tests.options.etcdctl, '--endpoints=' + self.cluster.endpoints, *words],
                                       input=b'get long', stdout=full, stderr=subprocess.DEVNULL, env=own_environment())
            self.assertEqual(ended.returncode, status, words)

    def test_the_lines_of_a_transaction_stay_together(self):
        self.lines('txn', '', 'put big ' + 'x' * 70000, '', 'put else 1', '', 'txn --help', 'put after 1')
        self.assertEqual(self.run_line('get big --print-value-only | wc -c').strip(), '70001')
        starts = ('txn\nvalu("a") = "1"', 'txn --nope', 'nope && txn', 'txn > /dev/null/x', 'txn >', 'get x || TXN')
        text = ''.join(start + '\n\nput then 1\n\nput else 1\n\n' for start in starts)
        self.etcdctl('--keep-going', input=text + 'put last 1', status=3)
        self.assertEqual(self.run_line('ls'), 'after\nbig\nlast\n')

    def test_a_file_reports_every_failure(self):
        self.etcdctl('--keep-going', input='nope; put a 1', status=1)
        self.assertEqual(self.lines('nope && put a 1; put b 1', status=1), '')
        self.lines('nope || put a 1; put b 1')
        self.etcdctl(input='# remark\rput a 1\r', status=1)
        self.etcdctl('-f', self.home, status=1)
        path = os.path.join(self.home, 'encoded')
        for encoding in ('utf-8-sig', 'utf-16'):
            with open(path, 'w', encoding=encoding) as file:
                file.write('put a %s\r\nnope\r\n' % ('x' * 2000))
            self.shell.close(force=True)
            self.start_shell('--endpoints=' + self.cluster.endpoints, '-f', path, prompt='line 2 of ' + path)

    def test_nothing_follows_what_was_declined_or_interrupted(self):
        self.run_line('put k seen')
        for command in ('del --prefix k', 'compaction 1', 'defrag', 'lease revoke 1', 'user delete u', 'member remove m2'):
            self.shell.sendline(command + ' && put after 1')
            self.shell.expect_exact('[y/N] ')
            self.assertEqual(self.run_line('n'), 'not done\n')
        self.shell.send('\x1b[200~txn && put after 1\n\n\n\nn\x1b[201~\r')
        self.shell.expect('not sent')
        self.prompt()
        self.shell.send('\x1b[200~watch k --rev=1\nput after 1\x1b[201~\r')
        self.shell.expect('seen')
        self.interrupt()
        self.assertEqual(self.run_line('ls'), 'k\n')

    def test_passwords_stay_out_of_the_history(self):
        for line in ('user  add bob:hunter', 'get a; USER add al:hunter', 'us a cy hunter', 'usr add di:hunter',
                     'get a;user add ed:hunter', 'get a --auth-jwt-token=hunter', '\\log root:hunter', 'get kept:key'):
            self.run_line(line)
        self.shell.sendline('\\q')
        self.shell.expect(pexpect.EOF)
        with open(os.path.join(self.home, '.etcdctl_history')) as file:
            history = file.read()
        self.assertNotIn('hunter', history)
        self.assertIn('get kept:key', history)

    def test_watch_repeats_the_commands_before_it_and_never_itself(self):
        self.run_line('put k seen')
        path = os.path.join(self.home, 'again')
        with open(path, 'w') as file:
            file.write('\\watch 60\n')
        for line, shown in (('get k; \\watch 60', r'get k +\(Ctrl-C.*seen'), ('\\watch 60', r'get k +\(Ctrl-C.*seen'),
                            ('get k; \\i ' + path, 'cannot repeat itself')):
            self.shell.sendline(line)
            self.shell.expect(shown)
            self.interrupt()

    def test_a_redirection_is_obeyed_or_refused(self):
        path = os.path.join(self.home, 'input')
        with open(path, 'w') as file:
            file.write('\nput k v\n\n\n')
        self.assertIn('SUCCESS', self.run_line('txn < ' + path))
        self.assertIn('1 the same', self.run_line('export k > %s; import - < %s' % (path, path)))
        self.assertIn('cannot run in the background', self.run_line('watch k > %s &' % path))
        self.assertIn("uses the shell's connection", self.run_line('watch k --user=eve:apple &'))

    def test_ended_watches_and_a_silent_server_are_mentioned(self):
        self.run_line('watch k &')
        self.assertIn('[watch 1] ended', self.run_line('\\endpoints ' + self.cluster.endpoints))
        with socket.create_server(('127.0.0.1', 0)) as silent:
            self.etcdctl('--command-timeout=50ms', input='\\endpoints %s:%d\nls' % silent.getsockname(), status=1)

    # ---- Interrupts ----

    def test_control_c_stops_the_command_and_not_the_shell(self):
        self.shell.sendline('watch w')
        self.shell.expect('watch w')
        self.settle()
        self.etcdctl('put', 'w', 'seen')
        self.shell.expect('PUT\r\nw\r\nseen')
        self.shell.sendintr()
        self.shell.expect('\\^C\r+\n')  # the prompt is on a new line
        self.prompt()
        self.assertEqual(self.run_line('put after c'), 'OK\n')

    def test_control_c_empties_the_line(self):
        self.shell.send('put half a li')
        self.shell.expect('put half a li')
        self.shell.sendintr()
        self.shell.expect_exact('^C')
        self.assertEqual(self.shell.before, '')
        self.prompt()
        self.assertEqual(self.run_line('put k v'), 'OK\n')

    # ---- Watches in the background ----

    def test_a_background_watch_prints_above_the_prompt(self):
        self.assertIn('watch 1 on /config… started', self.run_line('watch --prefix /config &'))
        self.shell.send('get unfin')
        self.shell.expect('get unfin')
        self.settle()
        self.etcdctl('put', '/config/x', 'new')
        self.shell.expect(r'\[watch 1\] PUT /config/x new   rev [0-9,]+')
        # The unfinished line is shown again.
        self.shell.expect('get unfin')
        self.shell.sendline('ished')
        self.prompt()
        self.assertIn('watch --prefix /config &', self.run_line('\\watches'))
        self.run_line('\\unwatch 1')
        self.shell.expect(r'\[watch 1\] ended')

    def test_a_background_watch_runs_its_command(self):
        self.run_line('watch --prefix /run -- sh -c "echo event $ETCD_WATCH_KEY; exit 3" &')
        self.settle()
        self.run_line('put /run/a x; put /run/b x')
        for key in 'ab':
            self.shell.expect(r'\[watch 1\] event "/run/%s"' % key)
            self.shell.expect(r'\[watch 1\] command \["sh" [^\n]*\] error \(exit status 3\)')
        self.shell.sendline('\\unwatch 1')
        self.shell.expect(r'\[watch 1\] ended')

    # ---- Asking ----

    def test_deleting_a_range_asks_first(self):
        self.run_line('put d1 x; put d2 x')
        self.shell.sendline('del d --prefix')
        self.shell.expect(r'Delete 2 keys beginning with "d"\? \[y/N\] ')
        self.shell.sendline('n')
        self.assertIn('not done', self.prompt())
        self.assertEqual(self.run_line('get d1'), 'd1\nx\n')
        self.shell.sendline('del d --prefix')
        self.shell.expect(r'\[y/N\] ')
        self.shell.sendline('y')
        self.assertIn('2', self.prompt())
        self.assertEqual(self.run_line('get d1'), '(no key "d1")\n')
        # Deleting one key or none needs no confirmation.
        self.assertEqual(self.run_line('del d1'), '0\n')
        self.assertEqual(self.run_line('del d --prefix'), '0\n')

    # ---- Transactions ----

    def test_a_transaction_is_checked_shown_and_sent(self):
        self.run_line('put flag old')
        self.shell.sendline('txn -i')
        self.shell.expect('compares:')
        self.shell.sendline('value("flag") = "{"rps":500}"')
        self.shell.expect(r'✖ unexpected text after the value: use \\" inside quotes')
        self.shell.sendline('value("flag") = "old"')
        self.shell.sendline('')
        self.shell.expect('success requests')
        self.shell.sendline('putt flag new')
        self.shell.expect('✖ invalid txn request: putt flag new')
        self.shell.sendline('put flag new')
        self.shell.sendline('')
        self.shell.expect('failure requests')
        self.shell.sendline('get flag')
        self.shell.sendline('')
        self.shell.expect(r'1  if    value\("flag"\) = "old"\r\n  2  then  put flag \(3 bytes\)\r\n  3  else  get flag\r\n')
        self.shell.expect(r'send\? \[Y/n/e')
        self.shell.sendline('y')
        self.assertIn('SUCCESS', self.prompt())
        self.assertEqual(self.run_line('get flag'), 'flag\nnew\n')

    def test_a_transaction_is_checked_as_the_server_would_and_any_line_edited(self):
        self.run_line('put flag old')
        self.shell.sendline('txn')
        self.shell.sendline('')
        self.shell.expect('success requests')
        self.shell.sendline('put a 1')
        self.shell.sendline('put a 2')
        self.shell.expect('✖ another line above changes this key already')
        self.shell.sendline('put b two words')
        self.shell.expect('✖ put takes one key and one value')
        self.shell.sendline('put b --lease=1234 2')
        self.shell.sendline('')
        self.shell.expect('failure requests')
        self.shell.sendline('')
        self.shell.expect('send')
        self.shell.sendline('y')
        self.assertIn('requested lease not found', self.prompt())
        # The failed transaction can be edited and sent again.
        self.shell.sendline('txn')
        self.shell.expect('the transaction that failed')
        self.shell.expect('send')
        self.shell.sendline('2')
        self.shell.expect('put b --lease=1234 2')
        self.shell.sendline('\x01\x0bput b 2')
        self.shell.expect('send')
        self.shell.sendline('y')
        self.assertIn('SUCCESS', self.prompt())
        self.assertEqual(self.run_line('get b'), 'b\n2\n')

    def test_a_transaction_can_be_edited_or_dropped(self):
        self.shell.sendline('txn')
        self.shell.expect('compares:')
        self.shell.sendline('')
        self.shell.expect('success requests')
        self.shell.sendline('put t 1')
        self.shell.sendline('')
        self.shell.expect('failure requests')
        self.shell.sendline('')
        self.shell.expect(r'send\? ')
        self.shell.sendline('e')
        self.shell.expect('compares:')
        self.shell.sendline('')
        self.shell.expect('success requests')
        # The earlier line is offered again.
        self.shell.expect('put t 1')
        self.shell.sendline('2')
        self.shell.sendline('')
        self.shell.expect('failure requests')
        self.shell.sendline('')
        self.shell.expect(r'put t \(2 bytes\)')
        self.shell.expect(r'send\? ')
        self.shell.sendline('n')
        self.assertIn('not sent', self.prompt())
        self.assertEqual(self.run_line('get t'), '(no key "t")\n')


class Members(ShellTest):
    """Tests that need several members, users or alarms."""
    size = 3

    def leader(self):
        status = json.loads(self.etcdctl('endpoint', 'status', '-w', 'json'))
        ids = {entry['Status']['header']['member_id']: entry['Endpoint'] for entry in status}
        address = ids[status[0]['Status']['leader']]
        return next(name for name, client in self.cluster.clients.items() if client == address)

    def test_members_go_by_name_and_the_prompt_by_who_leads(self):
        old = self.leader()
        new = 'm1' if old != 'm1' else 'm3'
        self.await_prompt(old + '> ')
        self.assertIn('Leadership transferred from', self.run_line('move-leader ' + new))
        self.await_prompt(new + '> ')
        self.assertIn('there is no member m7; there are', self.run_line('member remove m7'))
        self.shell.sendline('member remove ' + new)
        self.shell.expect(r'Remove member %s \([0-9a-f]+\) from the cluster\? \[y/N\] ' % new)
        self.shell.sendline('n')
        self.prompt()
        # One-shot commands expect ids, unless --by-name is given.
        self.assertIn('Leadership transferred', self.etcdctl('move-leader', old, '--by-name'))
        self.etcdctl('move-leader', new, status=128)

    def test_a_snapshot_of_several_members_is_that_of_one(self):
        path = os.path.join(self.home, 'snapshot')
        shown = self.run_line('snapshot save ' + path)
        self.assertRegex(shown, 'saving the snapshot of 127.0.0.1:[0-9]+\nSnapshot saved at ' + path)
        self.etcdctl('snapshot', 'save', path, status=5)
        self.etcdctl('snapshot', 'save', path, '--any-endpoint')

    def test_an_alarm_shows_in_the_prompt(self):
        member = self.cluster.call('maintenance/status')['header']['member_id']
        self.cluster.call('maintenance/alarm', action='ACTIVATE', memberID=member, alarm='NOSPACE')
        self.await_prompt(r'm[0-9] \[NOSPACE\]> ')
        self.shell.sendline('alarm disarm')
        self.shell.expect(r'Clear 1 alarm\(s\)\? \[y/N\] ')
        self.shell.sendline('y')
        self.prompt()
        self.await_prompt('m[0-9]> ')

    def test_endpoints_change_although_the_variable_is_set(self):
        self.shell.close(force=True)
        first, second = list(self.cluster.clients.values())[:2]
        self.start_shell('--hex=false', ETCDCTL_ENDPOINTS=first)
        self.assertEqual(self.run_line('\\endpoints').strip(), first)
        self.assertEqual(self.run_line('\\endpoints ' + second).strip(), second)
        self.assertEqual(self.run_line('put k v'), 'OK\n')

    def test_a_password_is_asked_for_once(self):
        self.lines('user add root --new-user-password=secret', 'user grant-role root root',
                   'user add eve --new-user-password=apple', 'auth enable')
        try:
            self.shell.sendline('\\login root')
            self.shell.expect('Password: ')
            self.shell.sendline('secret')
            self.prompt()
            self.await_prompt('root@m[0-9]> ')
            # The password is only requested once for each user, also after a change of endpoints.
            self.run_line('\\endpoints ' + self.cluster.endpoints)
            self.await_prompt('root@m[0-9]> ')
            self.shell.sendline('get x --user eve')
            self.shell.expect('Password: ')
            self.shell.sendline('apple')
            self.assertIn('permission denied', self.prompt())
            self.assertIn('permission denied', self.run_line('get x --user eve'))
            self.run_line('user list')  # logs in, for which Tab would not wait on a busy machine
            self.shell.send('user get \t')
            self.shell.expect('eve +root')
            self.interrupt()
        finally:
            self.etcdctl('auth', 'disable', '--user=root:secret')
            self.lines('user delete eve', 'user delete root')

    def test_a_dead_endpoint_is_told_in_a_sentence(self):
        self.shell.close(force=True)
        dead = free_address()
        self.start_shell('--endpoints=' + dead, prompt=re.escape(dead + '?> '))
        self.assertIn('connection refused); commands will try again', self.shell.before)
        self.assertNotIn('"level"', self.shell.before)

    def test_a_member_goes_and_comes_back(self):
        name, address = next(iter(self.cluster.clients.items()))
        self.shell.close(force=True)
        self.start_shell('--endpoints=' + address)
        self.cluster.processes[name].kill()
        self.cluster.processes[name].wait()
        self.shell.sendline('get x --command-timeout=10s')
        self.shell.expect('timeout=10s')
        self.interrupt()
        self.await_prompt(re.escape(address) + r'\?> ')
        self.cluster.start(name)
        self.cluster.wait_until_ready()
        self.run_line('put x back')
        self.await_prompt('m[0-9]> ')
        self.assertEqual(self.run_line('get x'), 'x\nback\n')


if __name__ == '__main__':
    sys.exit(run_tests(__doc__))
