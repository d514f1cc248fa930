# Three members on one host, with mutual TLS and backups. In the manual, see deploy.md.
#
# Make the folder `certificates` beside this file, then run `docker compose up --wait`.
name: etcd

x-options: &options
  ETCD_DATA_DIR: /var/lib/etcd/data
  ETCD_LISTEN_CLIENT_URLS: https://0.0.0.0:2379
  ETCD_LISTEN_PEER_URLS: https://0.0.0.0:2380
  ETCD_LISTEN_METRICS_URLS: http://0.0.0.0:2381
  ETCD_INITIAL_CLUSTER: etcd-1=https://etcd-1:2380,etcd-2=https://etcd-2:2380,etcd-3=https://etcd-3:2380
  ETCD_INITIAL_CLUSTER_TOKEN: compose
  # Change this to "existing" once the cluster runs. A member that loses its volume then rejoins by itself.
  ETCD_INITIAL_CLUSTER_STATE: new

  ETCD_CERT_FILE: /etc/etcd/tls/tls.crt
  ETCD_KEY_FILE: /etc/etcd/tls/tls.key
  ETCD_TRUSTED_CA_FILE: /etc/etcd/tls/ca.crt
  ETCD_CLIENT_CERT_AUTH: "true"
  ETCD_PEER_CERT_FILE: /etc/etcd/tls/tls.crt
  ETCD_PEER_KEY_FILE: /etc/etcd/tls/tls.key
  ETCD_PEER_TRUSTED_CA_FILE: /etc/etcd/tls/ca.crt
  ETCD_PEER_CLIENT_CERT_AUTH: "true"
  # Clients have certificates from the same CA, and must not pass for members.
  ETCD_PEER_CERT_ALLOWED_CN: etcd-member

  ETCD_AUTO_COMPACTION_RETENTION: 1h
  ETCD_AUTO_DEFRAG_THRESHOLD: "40"
  ETCD_BACKUP_DIR: /var/backups/etcd
  ETCD_BACKUP_INTERVAL: 6h
  ETCD_BACKUP_KEEP: "8"

  # For the health check, and for `docker compose exec etcd-1 etcdctl`.
  ETCDCTL_ENDPOINTS: https://127.0.0.1:2379
  ETCDCTL_CACERT: /etc/etcd/tls/ca.crt
  ETCDCTL_CERT: /etc/etcd/tls/tls.crt
  ETCDCTL_KEY: /etc/etcd/tls/tls.key
  # Where the tools unpack a backup.
  TMPDIR: /var/tmp

x-member: &member
  image: ${CETCD_IMAGE:-cetcd:0.9.0}
  command: [etcd]
  restart: unless-stopped
  stop_grace_period: 30s
  read_only: true
  security_opt: ["no-new-privileges:true"]
  cap_drop: [ALL]
  # The private key belongs to the user who made it on the host.
  cap_add: [DAC_OVERRIDE]
  healthcheck:
    test: [CMD, etcdctl, endpoint, health]
    interval: 10s
    timeout: 10s
    start_period: 1m

# The backups are in a folder of the host, because `docker compose down -v` deletes volumes.
# Certificates are mounted as folders: a file that is mounted alone would not change when it is renewed.
services:
  etcd-1:
    <<: *member
    environment:
      <<: *options
      ETCD_NAME: etcd-1
      ETCD_ADVERTISE_CLIENT_URLS: https://etcd-1:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: https://etcd-1:2380
    ports: ["127.0.0.1:23791:2379"]
    volumes:
      - data-1:/var/lib/etcd
      - ./backups:/var/backups/etcd:z
      - scratch:/var/tmp
      - ./certificates/etcd-1:/etc/etcd/tls:ro,z

  etcd-2:
    <<: *member
    environment:
      <<: *options
      ETCD_NAME: etcd-2
      ETCD_ADVERTISE_CLIENT_URLS: https://etcd-2:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: https://etcd-2:2380
    ports: ["127.0.0.1:23792:2379"]
    volumes:
      - data-2:/var/lib/etcd
      - ./backups:/var/backups/etcd:z
      - scratch:/var/tmp
      - ./certificates/etcd-2:/etc/etcd/tls:ro,z

  etcd-3:
    <<: *member
    environment:
      <<: *options
      ETCD_NAME: etcd-3
      ETCD_ADVERTISE_CLIENT_URLS: https://etcd-3:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: https://etcd-3:2380
    ports: ["127.0.0.1:23793:2379"]
    volumes:
      - data-3:/var/lib/etcd
      - ./backups:/var/backups/etcd:z
      - scratch:/var/tmp
      - ./certificates/etcd-3:/etc/etcd/tls:ro,z

volumes:
  data-1:
  data-2:
  data-3:
  scratch:
