name: Gate

on:
  push:
    branches: ['**']
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # tests build the released versions
          persist-credentials: false
      - uses: actions/cache@v5
        with:
          path: ~/.cache/disqo-ci
          # A new cache each time would only grow, so it begins again when the modules or the checks change.
          key: gate-${{ hashFiles('go.sum', '.ci/run') }}
      - run: bash .ci/in-debian bash .ci/run
