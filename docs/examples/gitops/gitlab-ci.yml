# .gitlab-ci.yml for a repository containing nodes/ and provision.yaml.
# Annotates changed lines with validation findings, posts the plan as a merge request
# comment, and deploys the default branch. See docs/gitops.md.
#
# Project variables (Settings > CI/CD > Variables):
#   PLAN_COMMENT_TOKEN    masked: a project access token, role Reporter, scope api
#   PLAN_TOKEN_FILE       of type File, for the environment plan: the daemon's READ-ONLY token
#   BMC_PASSWORD          masked, for the environment plan, only without PLAN_TOKEN_FILE: matching passwordEnv in the inventory
#   PROVISION_SERVER      URL of the daemon, such as https://provision.example:9090
#   PROVISION_TOKEN_FILE  of type File, protected, for the environments k8s-*: the daemon's token
# Do not give the runner the age key: it opens the cluster's CA to everyone who can push a branch.
---
stages: [validate, plan, deploy]

workflow:
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH

default:
  # A shell executor with access to the BMC network, and with provision, curl, jq and bash.
  tags: [provision]
  interruptible: true

validate:
  stage: validate
  timeout: 15 minutes  # GitLab ignores a timeout under default
  script:
    # Write the report, then print the findings to the job log and fail on errors.
    # --no-exec: the files may come from a fork.
    - provision inventory validate --no-exec -o gitlab > gl-code-quality-report.json || true
    - provision inventory validate --no-exec
  artifacts:
    when: always
    expire_in: 1 week
    reports:
      codequality: gl-code-quality-report.json

plan:
  stage: plan
  timeout: 15 minutes
  rules:
    # Skip forks: a local plan logs in to whichever BMCs the merge request specifies.
    - if: $CI_PIPELINE_SOURCE == "merge_request_event" && $CI_MERGE_REQUEST_SOURCE_PROJECT_ID == $CI_PROJECT_ID
  environment:
    name: plan
    action: prepare
  parallel:
    matrix:
      - CLUSTER: [k8s-prod]
  # Open only one session per BMC at a time.
  resource_group: plan-$CLUSTER
  variables:
    GIT_DEPTH: "0"  # plan lists the commands that the default branch does not have yet
  interruptible: false
  # Exit statuses 1 and 3 still produce a plan, with failed or held nodes.
  allow_failure:
    exit_codes: [1, 3]
  script:
    - |
      if [ -n "${PLAN_TOKEN_FILE:-}" ]; then
        # The daemon fetches the branch, and plans it with its own keys (serve.git.planCommits).
        export PROVISION_TOKEN_FILE=$PLAN_TOKEN_FILE
        where=(--commit "${CI_MERGE_REQUEST_SOURCE_BRANCH_SHA:-$CI_COMMIT_SHA}")
      else
        # Plan this checkout. Without the cluster's secrets, running nodes are not compared.
        unset PROVISION_SERVER
        where=(--state .no-state)
      fi
      status=0
      provision plan --cluster "$CLUSTER" "${where[@]}" -o markdown > plan.md || status=$?
      [ -s plan.md ] || exit "$status"
    - |
      ask() {
        printf 'header = "PRIVATE-TOKEN: %s"\n' "$PLAN_COMMENT_TOKEN" |
          curl --config - --silent --show-error --fail --max-time 30 --retry 3 --header 'Content-Type: application/json' "$@"
      }
      notes="$CI_API_V4_URL/projects/$CI_PROJECT_ID/merge_requests/$CI_MERGE_REQUEST_IID/notes"
      mark="<!-- provision plan $CLUSTER -->"
      jq --null-input --arg mark "$mark" --rawfile plan plan.md '{body: ($mark + "\n" + $plan)}' > note.json
      me=$(ask "$CI_API_V4_URL/user" | jq .id)
      # Find the comment from an earlier push, to update it.
      note="" page=1
      while [ -z "$note" ] && [ "$page" -gt 0 ]; do
        ask "$notes?per_page=100&page=$page" > notes.json
        note=$(jq --raw-output --arg mark "$mark" --argjson me "$me" \
          'first(.[] | select(.author.id == $me and (.body | startswith($mark))) | .id) // empty' notes.json)
        if [ "$(jq length notes.json)" -lt 100 ]; then page=0; else page=$((page + 1)); fi
      done
      if [ -n "$note" ]; then
        ask --request PUT --data @note.json "$notes/$note" > /dev/null
      else
        ask --request POST --data @note.json "$notes" > /dev/null
      fi
    - exit "$status"
  artifacts:
    when: always
    expire_in: 1 week
    paths: [plan.md]

deploy:
  stage: deploy
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  parallel:
    matrix:
      - CLUSTER: [k8s-prod]
  # Configure deployers and approvers: Settings > CI/CD > Protected environments.
  environment:
    name: $CLUSTER
  resource_group: deploy-$CLUSTER
  interruptible: false
  timeout: 3 hours
  script:
    # The daemon syncs this branch automatically: wait until it has loaded this commit.
    - provision reload --commit "$CI_COMMIT_SHA" --timeout 5m
    - provision install --cluster "$CLUSTER" --yes
