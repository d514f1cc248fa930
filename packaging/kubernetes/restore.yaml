# Runs `etcdutl restore` on the volumes of one stopped member of statefulset.yaml. In the manual, see restore.md.
#
# Set `image`. The manual's commands fill in the member and the options.
apiVersion: v1
kind: Pod
metadata:
  name: etcd-restore
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: restore
      image: cetcd:0.9.0
      command: [etcdutl, restore, /var/backups/etcd, --name=MEMBER, --data-dir=/var/lib/etcd/data, OPTIONS]
      env:
        - {name: TMPDIR, value: /var/tmp}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: data, mountPath: /var/lib/etcd}
        - {name: backups, mountPath: /var/backups/etcd}
        - {name: scratch, mountPath: /var/tmp}
  volumes:
    - {name: data, persistentVolumeClaim: {claimName: data-MEMBER}}
    - {name: backups, persistentVolumeClaim: {claimName: backups-MEMBER}}
    - {name: scratch, emptyDir: {}}
