# These jobs have NEVER RUN, so neither pull requests nor releases depend on them. After they have
# passed, remove this note, and update docs/contributing/test-coverage.md and the support matrix.
name: platforms
on:
  schedule:
    - cron: "17 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  platform:
    name: ${{ matrix.platform }}
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        include:
          - platform: k3s
            tool: github.com/k3d-io/k3d/v5@v5.8.3
          - platform: calico
            tool: sigs.k8s.io/kind@v0.30.0
          - platform: cilium
            tool: sigs.k8s.io/kind@v0.30.0
    env:
      PLATFORM: ${{ matrix.platform }}
      TOOL: ${{ matrix.tool }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: sudo env "PATH=$PATH" GOBIN=/usr/local/bin go install "$TOOL"
      - run: sudo env "PATH=$PATH" make build image
      # The runner has Docker, helm, and kubectl.
      - run: sudo env "PATH=$PATH" test/platforms/run "$PLATFORM"
