"""The files of a host on which a member is set up, in a folder that HOST_ROOT names."""
import json
import os
import shutil
from pathlib import Path

from harness.programs import OURS, run

TLS_KEYS = "cert-file", "key-file", "trusted-ca-file", "client-cert-auth"


class Host:
    def __init__(self, folder):
        self.root = Path(folder)
        self.root.mkdir(parents=True, exist_ok=True)
        self.env = {"HOST_ROOT": str(self.root), "PATH": f"{self.root}/bin:{os.environ['PATH']}"}
        self.journal("")

    def path(self, path):
        made = self.root / path.lstrip("/")
        made.parent.mkdir(parents=True, exist_ok=True)
        return made

    def write(self, path, text):
        self.path(path).write_bytes(text.encode())

    def put_pair(self, pair, certificate, key=None):
        shutil.copy(pair.certificate, self.path(certificate))
        if key:
            shutil.copy(pair.key, self.path(key))

    def journal(self, text, unit="etcd.service"):
        """What journalctl prints for this unit."""
        self.write("/journal", text)
        self.write("/bin/journalctl", f'#!/bin/sh\ncase "$*" in *"--unit={unit} "*) cat "{self.root}/journal";; esac\n')
        self.path("/bin/journalctl").chmod(0o755)

    def process(self, pid, words, variables=(), user=0, mounts=None, group="/"):
        """mounts: folders of the host, by their place in the process's container."""
        self.write(f"/proc/{pid}/comm", f"{Path(words[0]).name}\n")
        self.write(f"/proc/{pid}/cmdline", "".join(f"{word}\0" for word in words))
        self.write(f"/proc/{pid}/environ", "".join(f"{item}\0" for item in variables))
        self.write(f"/proc/{pid}/status", f"Name:\tetcd\nUid:\t{user}\t{user}\nGid:\t{user}\t{user}\n")
        self.write(f"/proc/{pid}/cgroup", f"0::{group}\n")
        if mounts:
            self.write("/proc/1/mountinfo", "20 1 8:1 / / rw - ext4 /dev/sda1 rw\n")
            lines = [f"31 30 8:1 {escaped(outside)} {escaped(inside)} rw - ext4 /dev/sda1 rw\n" for inside, outside in mounts.items()]
            self.write(f"/proc/{pid}/mountinfo", "".join(["30 1 0:99 / / rw - overlay overlay rw\n", *lines]))

    def manifest(self, path, container, mounts):
        container = {"name": "etcd", "image": "registry.k8s.io/etcd:3.5.16-0", **container,
                     "volumeMounts": [{"name": f"v{i}", "mountPath": inside} for i, inside in enumerate(mounts)]}
        volumes = [{"name": f"v{i}", "hostPath": {"path": outside}} for i, outside in enumerate(mounts.values())]
        self.write(path, "apiVersion: v1\nkind: Pod\nmetadata:\n  name: etcd\n  namespace: kube-system\nspec:\n  hostNetwork: true\n"
                         f"  containers:\n  - {json.dumps(container)}\n  volumes: {json.dumps(volumes)}\n")

    def ctl(self, *words, **options):
        return run(OURS.etcdctl, *words, env=self.env, **options)


def escaped(path):
    return path.replace(" ", "\\040")


def as_flags(settings):
    return [f"--{name}={value}" for name, value in settings.items()]


def as_variables(settings):
    return [f"ETCD_{name.upper().replace('-', '_')}={value}" for name, value in settings.items()]


def as_yaml(settings):
    top = "".join(f"{name}: {value}\n" for name, value in settings.items() if name not in TLS_KEYS)
    return top + "client-transport-security:\n" + "".join(f"  {name}: {settings[name]}\n" for name in TLS_KEYS if name in settings)
