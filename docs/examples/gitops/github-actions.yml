# .github/workflows/provision.yml for a repository containing nodes/ and provision.yaml.
# Annotates changed lines with validation findings, posts the plan as a pull request
# comment, and deploys main. See docs/gitops.md.
#
# Secrets (Settings > Environments):
#   plan:     PLAN_TOKEN, the daemon's READ-ONLY token; or else BMC_PASSWORD, matching passwordEnv in the inventory
#   k8s-prod: PROVISION_TOKEN, the daemon's token
# Variables: PROVISION_SERVER, URL of the daemon, such as https://provision.example:9090
# Do not give the runner the age key: it opens the cluster's CA to everyone who can push a branch.
---
name: provision

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  validate:
    # A runner group with access to the BMC network, with provision, curl and jq.
    runs-on:
      group: provision
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683  # v4.2.2
        with:
          persist-credentials: false
      - name: Validate
        # --no-exec: the files may come from a fork.
        run: provision inventory validate --no-exec -o github

  plan:
    needs: validate
    # Skip forks: a local plan logs in to whichever BMCs the pull request specifies.
    if: github.event_name == 'pull_request' && github.event.pull_request.head.repo.full_name == github.repository
    runs-on:
      group: provision
    timeout-minutes: 15
    environment: plan
    permissions:
      contents: read
      pull-requests: write
    strategy:
      fail-fast: false
      matrix:
        cluster: [k8s-prod]
    # Open only one session per BMC at a time.
    concurrency:
      group: plan-${{ matrix.cluster }}
      queue: max  # otherwise a third pull request cancels the plan that waits
    env:
      CLUSTER: ${{ matrix.cluster }}
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683  # v4.2.2
        with:
          persist-credentials: false
          fetch-depth: 0  # plan lists the commands that main does not have yet
      - name: Plan
        env:
          BMC_PASSWORD: ${{ secrets.BMC_PASSWORD }}
          PLAN_TOKEN: ${{ secrets.PLAN_TOKEN }}
          PROVISION_SERVER: ${{ vars.PROVISION_SERVER }}
          HEAD_SHA: ${{ github.event.pull_request.head.sha }}
        # Exit statuses 1 and 3 still produce a plan, with failed or held nodes.
        run: |
          umask 077
          export PROVISION_TOKEN_FILE=$RUNNER_TEMP/plan-token
          trap 'rm -f "$RUNNER_TEMP/plan-token"' EXIT
          printf '%s' "$PLAN_TOKEN" > "$PROVISION_TOKEN_FILE"
          if [ -s "$PROVISION_TOKEN_FILE" ]; then
            # The daemon fetches the branch, and plans it with its own keys (serve.git.planCommits).
            where=(--commit "$HEAD_SHA")
          else
            # Plan this checkout. Without the cluster's secrets, running nodes are not compared.
            unset PROVISION_SERVER PROVISION_TOKEN_FILE
            where=(--state .no-state)
          fi
          status=0
          provision plan --cluster "$CLUSTER" "${where[@]}" -o markdown > plan.md || status=$?
          [ -s plan.md ] || exit "$status"
          if [ "$status" -ne 0 ]; then echo "::warning::The plan of $CLUSTER has nodes that cannot be done or are held"; fi
          cat plan.md >> "$GITHUB_STEP_SUMMARY"
      - name: Comment
        env:
          GITHUB_TOKEN: ${{ github.token }}
          PULL_REQUEST: ${{ github.event.pull_request.number }}
        run: |
          ask() {
            printf 'header = "Authorization: Bearer %s"\n' "$GITHUB_TOKEN" |
              curl --config - --silent --show-error --fail --max-time 30 --retry 3 \
                --header 'Accept: application/vnd.github+json' --header 'Content-Type: application/json' "$@"
          }
          issues="$GITHUB_API_URL/repos/$GITHUB_REPOSITORY/issues"
          mark="<!-- provision plan $CLUSTER -->"
          jq --null-input --arg mark "$mark" --rawfile plan plan.md '{body: ($mark + "\n" + $plan)}' > comment.json
          # Find the comment from an earlier push, to update it.
          comment="" page=1
          while [ -z "$comment" ] && [ "$page" -gt 0 ]; do
            ask "$issues/$PULL_REQUEST/comments?per_page=100&page=$page" > comments.json
            comment=$(jq --raw-output --arg mark "$mark" \
              'first(.[] | select(.user.login == "github-actions[bot]" and (.body | startswith($mark))) | .id) // empty' comments.json)
            if [ "$(jq length comments.json)" -lt 100 ]; then page=0; else page=$((page + 1)); fi
          done
          if [ -n "$comment" ]; then
            ask --request PATCH --data @comment.json "$issues/comments/$comment" > /dev/null
          else
            ask --request POST --data @comment.json "$issues/$PULL_REQUEST/comments" > /dev/null
          fi

  deploy:
    needs: validate
    if: github.event_name == 'push' && github.ref == 'refs/heads/main'
    runs-on:
      group: provision
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        cluster: [k8s-prod]
    # Configure approvers: Settings > Environments > Required reviewers.
    environment: ${{ matrix.cluster }}
    concurrency:
      group: deploy-${{ matrix.cluster }}
    env:
      CLUSTER: ${{ matrix.cluster }}
      PROVISION_SERVER: ${{ vars.PROVISION_SERVER }}
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683  # v4.2.2
        with:
          persist-credentials: false
      - name: Deploy
        env:
          PROVISION_TOKEN: ${{ secrets.PROVISION_TOKEN }}
        # The daemon syncs this branch automatically: wait until it has loaded this commit.
        run: |
          umask 077
          PROVISION_TOKEN_FILE=$RUNNER_TEMP/provision-token
          export PROVISION_TOKEN_FILE
          trap 'rm -f "$PROVISION_TOKEN_FILE"' EXIT
          printf '%s\n' "$PROVISION_TOKEN" > "$PROVISION_TOKEN_FILE"
          provision reload --commit "$GITHUB_SHA" --timeout 5m
          provision install --cluster "$CLUSTER" --yes
