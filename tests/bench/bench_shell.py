#!/usr/bin/python3
"""Compares our etcdctl with a real one, in turns on the same server: the time of `get`, and the memory of a
connected client.

    bench_shell.py --ours ./etcdctl --peer /path/of/a/real/etcdctl --server ./etcd [--rounds 50]

Memory is measured twice: the peak of resident pages (VmHWM), which includes libraries shared with other
processes, and the process's own share (Pss).
"""
import argparse
import re
import statistics
import subprocess
import time

from servers import Sandbox, Server


def seconds_of(command):
    begin = time.perf_counter()
    subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
    return time.perf_counter() - begin


def memory_of(program, server):
    client = server.sandbox.spawn(program, '--endpoints=' + server.address, 'watch', 'x')
    time.sleep(.5)
    with open('/proc/%d/smaps_rollup' % client.pid) as text:
        numbers = client.memory('VmHWM') / 2**20, int(re.search(r'^Pss:\s+(\d+) kB', text.read(), re.M).group(1)) / 1024
    client.kill()
    return numbers


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--ours', default='./etcdctl')
    parser.add_argument('--peer', required=True)
    parser.add_argument('--server', default='./etcd')
    parser.add_argument('--rounds', type=int, default=50)
    options = parser.parse_args()
    with Sandbox() as sandbox:
        server = Server('m', options.server, sandbox)
        server.start()
        programs = (options.ours, options.peer)
        for what, words in (('get of one key', ['get', 'x']), ('get of 1 000 keys', ['get', '--prefix', '/k'])):
            if len(words) > 2:
                subprocess.run([options.ours, '--endpoints=' + server.address], stdout=subprocess.DEVNULL, text=True,
                               input=''.join('put /k%d %s\n' % (i, 'v' * 256) for i in range(1000)), check=True)
            times = [[], []]
            for _ in range(options.rounds):
                for program, list_of_times in zip(programs, times, strict=True):
                    list_of_times.append(seconds_of([program, '--endpoints=' + server.address] + words))
            ours, peer = (statistics.median(t) * 1000 for t in times)
            print('%-28s %7.1f ms  beside %7.1f ms   %.2f' % (what, ours, peer, ours / peer))
        memory = [memory_of(program, server) for program in programs]
        for what, ours, peer in zip(('resident at most', 'of the process itself'), *memory, strict=True):
            print('%-28s %7.1f MB  beside %7.1f MB   %.2f' % (what, ours, peer, ours / peer))


if __name__ == '__main__':
    main()
