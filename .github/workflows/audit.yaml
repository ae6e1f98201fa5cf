# It reports, but publishing doesn't wait for it.
name: audit
on:
  # Advisories appear without a commit.
  schedule:
    - cron: "17 4 * * 1"
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  npm:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Check the packages that Herald ships for known vulnerabilities
        run: npm audit --omit=dev --audit-level=moderate
      - name: Check the build tools for known vulnerabilities
        run: npm audit --audit-level=high
      - name: Verify the registry's signatures of the packages in package-lock.json
        run: scripts/setup npm && node_modules/.bin/npm audit signatures

  # Neither npm audit nor Dependabot sees the Node.js in the image and in the plugin.
  node:
    strategy:
      fail-fast: false
      matrix:
        # Names in scripts/toolchain.txt. Its other lines aren't part of a release.
        pin:
          - node24-linux-amd64
          - node24-linux-arm64
          - node26-linux-amd64
          - node26-linux-arm64
          - node26-darwin-arm64
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Check that the version in scripts/toolchain.txt has all security releases
        env:
          PIN: ${{ matrix.pin }}
        # The tool's command checks only the Node.js that runs it, so this calls its function.
        run: |
          version=$(grep -oP "^$PIN +\S+@\K\S+" scripts/toolchain.txt)
          cd "$RUNNER_TEMP"
          npm install --prefix . --ignore-scripts is-my-node-vulnerable@1.6.1
          node - "$version" <<'EOF'
          const version = process.argv[2];
          require("is-my-node-vulnerable").isNodeVulnerable(version).then((isVulnerable) => {
            if (!isVulnerable) return console.log(`Node.js ${version} has no known vulnerability.`);
            console.error(`Node.js ${version} lacks security fixes. Update scripts/toolchain.txt.`);
            process.exitCode = 1;
          });
          EOF
