name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        debian: [12, 13]
    # quickstart installs Debian's packages. Some tests need namespaces and mounts, hence --privileged.
    container:
      image: debian:${{ matrix.debian }}
      options: --privileged --init
    steps:
      - name: Install git, so that the checkout is a clone
        run: apt-get update && apt-get install -y ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Run all checks
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          .ci/run
