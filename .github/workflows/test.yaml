name: test
on:
  pull_request:
  # publish.yaml runs it for each push to main, and for each tag.
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: sudo env "PATH=$PATH" CI=true make test
      - name: Let the upload read the logs of the labs
        if: failure() || cancelled()
        run: sudo install --directory --owner="$USER" --mode=700 /run/herald-lab
      - if: failure() || cancelled()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: logs-test
          # The rest of a lab's directory has keys and tokens.
          path: |
            test-results/
            /run/herald-lab/*/logs/*.log
          overwrite: true
