# Tests the journeys. Set the repository variable BATON_ARCHIVE_URL to the location of your Baton release archive.
name: Journeys
on: [push, pull_request]
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v5
      - name: Install Baton
        env:
          URL: ${{ vars.BATON_ARCHIVE_URL }}
        run: |
          curl --fail --silent --show-error --location "$URL" | tar -xz --strip-components 1 -C "$RUNNER_TEMP"
          echo "$RUNNER_TEMP/bin" >> "$GITHUB_PATH"
      - run: baton validate --offline journeys
      - run: baton test --junit junit.xml
