name: soak
on:
  schedule:
    - cron: "43 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # The rare cases, and the random tests with a new seed. A failure says how to repeat the run.
  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: sudo env "PATH=$PATH" CI=true make soak
      # A run that passes can have seeds with a needless cut too.
      - name: Show the summary
        if: always()
        run: sed 's/^/    /' test-results/soak/summary >>"$GITHUB_STEP_SUMMARY"
      - name: Let the upload read the logs of the labs
        if: failure() || cancelled()
        run: sudo install --directory --owner="$USER" --mode=700 /run/herald-lab
      - if: failure() || cancelled()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: logs-soak
          # The rest of a lab's directory has keys and tokens.
          path: |
            test-results/
            /run/herald-lab/*/logs/*.log
          overwrite: true
