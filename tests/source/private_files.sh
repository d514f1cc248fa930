#!/usr/bin/env bash
# The tools create files only through src/fs/output_file.h, which makes them private. The laboratory's hold nothing of a cluster.
set -euo pipefail
cd "$(dirname "$0")/../.."
if grep -rnE --include='*.c' --exclude-dir=lab 'O_CREAT|\bcreat\(|\bfopen\([^"]*"[wa]|\bgzopen\(|OUTPUT_FILE_PUBLIC|FS_UMASK_MODE' \
    shell tui src/{client,tools}; then
    echo "these may make a file that others can read: use output_file_open or output_file_open_growing"
    exit 1
fi
