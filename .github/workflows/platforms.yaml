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
            tool: sigs.k8s.io/kind@v0.33.0
          - platform: cilium
            tool: sigs.k8s.io/kind@v0.33.0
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

  # The newest version of Kubernetes on kind, and the oldest one that docs/guides/install.md promises.
  kind:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        include:
          - image: kindest/node:v1.37.0@sha256:a1ed56cfb0e7b93589bdf97c8cd566405a265939e3620fc4f5de89adff580ae5
            proxy: nftables
          - image: kindest/node:v1.30.13@sha256:397209b3d947d154f6641f2d0ce8d473732bd91c87d9575ade99049aa33cd648
            proxy: iptables
    env:
      HERALD_KIND_IMAGE: ${{ matrix.image }}
      HERALD_KIND_PROXY: ${{ matrix.proxy }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: sudo env "PATH=$PATH" GOBIN=/usr/local/bin go install sigs.k8s.io/kind@v0.33.0
      - run: sudo env "PATH=$PATH" make setup build image
      - run: sudo --preserve-env=HERALD_KIND_IMAGE,HERALD_KIND_PROXY env "PATH=$PATH" npm run kind-test
      - if: failure() || cancelled()
        run: sudo scripts/restore-owner
      - if: failure() || cancelled()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: logs-kind-${{ strategy.job-index }}
          path: test-results/
          overwrite: true
