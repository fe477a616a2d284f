# Tests the journeys, and deploys those of the default branch.
#
# Set the repository variable BATON_ARCHIVE_URL to the location of your Baton release archive. In the environment
# `production`, set the variable BATON_ENDPOINT to your cluster's address, and the secret BATON_KEY to an API key with
# the role `author`. If the cluster has its own certificate authority, set the variable BATON_CA_PEM to the output of
# `baton cluster ca`.
name: Journeys
on: [push, pull_request]
env:
  # The documents of production. Add its values if you have any, as in `journeys values/production.yaml`.
  DOCUMENTS: journeys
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
      - run: baton validate --offline $DOCUMENTS
      - run: baton test $DOCUMENTS --junit junit.xml
  deploy:
    needs: test
    if: github.event_name == 'push' && github.ref == format('refs/heads/{0}', github.event.repository.default_branch)
    runs-on: ubuntu-latest
    environment: production
    concurrency: baton-production
    steps:
      # The newest commit of the branch, so that a slow or repeated run does not deploy older documents.
      - uses: actions/checkout@v5
        with:
          ref: ${{ github.event.repository.default_branch }}
      - name: Install Baton
        env:
          URL: ${{ vars.BATON_ARCHIVE_URL }}
        run: |
          curl --fail --silent --show-error --location "$URL" | tar -xz --strip-components 1 -C "$RUNNER_TEMP"
          echo "$RUNNER_TEMP/bin" >> "$GITHUB_PATH"
      - run: baton test $DOCUMENTS
      # This fails if it would overwrite an edit from the console. Then run `baton pull` on them, and commit.
      - name: Deploy
        env:
          BATON_ENDPOINT: ${{ vars.BATON_ENDPOINT }}
          BATON_KEY: ${{ secrets.BATON_KEY }}
          CA_PEM: ${{ vars.BATON_CA_PEM }}
        run: |
          : "${BATON_ENDPOINT:?set this variable in the environment production}"
          if [ -n "$CA_PEM" ]; then
            export BATON_CA="$RUNNER_TEMP/ca.pem"
            echo "$CA_PEM" > "$BATON_CA"
          fi
          baton apply $DOCUMENTS --prune --by "$GITHUB_ACTOR"
