# It reports, but publishing doesn't wait for it.
name: test-e2e
on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  # On the Kubernetes version of the installed kind.
  test-e2e:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Allow the test of the playground without root
        run: |
          sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
          chmod o+x "$HOME"
      - run: sudo env "PATH=$PATH" CI=true make test-e2e
      # After a timeout, kind's logs can still belong to root, and be unreadable for the upload.
      - if: failure() || cancelled()
        run: sudo scripts/restore-owner
      - name: Let the upload read the logs of the labs
        if: failure() || cancelled()
        run: sudo install --directory --owner="$USER" --mode=700 /run/herald-lab
      - if: failure() || cancelled()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: logs-test-e2e
          # The rest of a lab's directory has keys and tokens.
          path: |
            test-results/
            /run/herald-lab/*/logs/*.log
          overwrite: true
