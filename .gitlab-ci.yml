# The jobs of .github/workflows/check.yml and labs.yml, for GitLab. Those that extend .debian need a
# privileged Docker runner. The slow labs run once the project has a pipeline schedule.
workflow:
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
    - if: $CI_PIPELINE_SOURCE == "schedule"
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH

default:
  image: golang:1.27-bookworm

# Debian has no micromamba, so this job hands it to the others.
micromamba:
  stage: build
  image: mambaorg/micromamba:2.0.5
  script:
    - install -D /bin/micromamba bin/micromamba
  artifacts:
    paths: [bin/micromamba]
    expire_in: 1 week

.debian:
  needs: [micromamba]
  timeout: 5h
  before_script:
    - install bin/micromamba /usr/local/bin/
    - apt-get update -q
    - apt-get install -qy --no-install-recommends npm

.slow-lab:
  extends: .debian
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"

lint:
  script: make tidy lint

test:
  script: make test

race:
  timeout: 90m
  script: make race

docs:
  extends: .debian
  script: make docs

e2e:
  extends: .debian
  script: make e2e

cluster:
  extends: .slow-lab
  script: make e2e-cluster

vm:
  extends: .slow-lab
  script: make e2e-vm

chaos:
  extends: .slow-lab
  script: make chaos

race-full:
  extends: .slow-lab
  script: make race-full
