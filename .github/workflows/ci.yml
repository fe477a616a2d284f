name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      full:
        description: Run the full tier, which has every test
        type: boolean
        default: false

permissions:
  contents: read

concurrency:
  group: ci-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  verify:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.full && 240 || 90 }}
    # `.ci/run` installs servers only as root in a container. The tests of full disks mount file systems, and `--init`
    # reaps the processes that tests kill.
    container:
      image: rust:1-bookworm
      options: --init --privileged --shm-size 1g
    env:
      BATON_FULL: ${{ inputs.full && '1' || '' }}
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade test builds the last release from the history.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup toolchain install
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - uses: actions/cache@v4
        with:
          path: ~/.cache/baton-ci
          key: ci-${{ inputs.full && 'full' || 'default' }}-${{ hashFiles('Cargo.lock', 'Cargo.toml', 'rust-toolchain.toml', '.ci/*') }}
      - run: .ci/run
