version: "2"
run:
  # Two checkouts of one host may be linted at the same time.
  allow-parallel-runners: true
  # On a new machine, this includes compiling every package.
  timeout: 30m
linters:
  default: standard
  enable:
    - bodyclose
    - copyloopvar
    - cyclop
    - depguard
    - errorlint
    - exhaustive
    - fatcontext
    - funlen
    - gochecknoinits
    - gocritic
    - gosec
    - misspell
    - nilerr
    - noctx
    - nolintlint
    - prealloc
    - revive
    - unconvert
    - unparam
    - usestdlibvars
    - wastedassign
  settings:
    depguard:
      rules:
        program:
          files: ["!$test", "!**/e2e/**"]
          deny:
            - pkg: k8s.io/client-go/kubernetes
              desc: it links every type of Kubernetes, which is a third of the program; use provisioner/kubernetes
            - pkg: k8s.io/kubectl
              desc: it links kustomize and every type of Kubernetes
    cyclop:
      max-complexity: 20
    exhaustive:
      default-signifies-exhaustive: true
    funlen:
      lines: 80
      statements: 50
    gosec:
      excludes:
        - G101 # It takes the names of variables and files that hold secrets for the secrets themselves.
        - G304 # The program's job is to read the files that its user names.
        - G602 # It does not see that a loop or a caller has checked the length.
      config:
        # Boot files and inventories are readable for all. Tests check the modes of files with secrets.
        G301: "0755"
        G302: "0644"
        G306: "0644"
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: exported
        - name: package-comments
        - name: context-as-argument
        - name: error-return
        - name: error-strings
        - name: errorf
        - name: increment-decrement
        - name: indent-error-flow
        - name: unused-parameter
        - name: var-naming
          arguments:
            - []
            - []
            - - skip-package-name-checks: true
  exclusions:
    generated: strict
    rules:
      # Tables of cases make a test long without making it hard to read.
      - path: _test\.go
        linters: [funlen, cyclop]
      # The emulated node takes what older versions of Talos take.
      - path: ^e2e/talosnode/
        text: SA1019
      # Users' backups are encrypted to X25519 and SSH keys, which must keep working beside post-quantum ones.
      - text: 'SA1019: filippo\.io/age.* not post-quantum'
        linters: [staticcheck]
      # Tests, emulators and the generators of the manual are not shipped.
      - path: _test\.go$|^(e2e|docs)/
        linters: [gosec]
      # A path from a flag or the environment is the user's own choice. The servers keep this rule.
      - path: ^(cmd|internal/system|provisioner/(setup|safety/allowlist)|pxe/ipxe)/
        text: G703
      # A comment that explains a finding may stay where the rule is off.
      - linters: [nolintlint]
        text: unused for linter "gosec"
      # gosec checks only code that is newer than commit ad17045. These are its findings in that commit. Unlike
      # new-from-rev, a list works in a shallow clone and leaves all code to the other linters. Do not add to it.
      - text: G115
        path: ^(cmd/provision/board/board|(provisioner/(setup/doctor/storage|state/store/bolt_whole)|inventory/release/release)|pxe/(assets/list|dhcp/(boot|rival|route)))(_linux)?\.go$
      - text: G124
        path: ^provisioner/web/login\.go$
      - text: G204
        path: ^(cmd/provision/cli/(machinecmd/console|session/guard)|internal/system/program)(_linux)?\.go$
      - text: G402
        path: ^(bmc/tls|provisioner/talos/handshake)\.go$
      - text: G404
        path: ^(bmc/rest|inventory/source/git|provisioner/(api/client/pace|notify/webhook/deliver)|pxe/httpboot/handler)\.go$
      - text: G703|G704
        path: ^(provisioner/web/dashboard/(files|live)|pxe/httpboot/binary)\.go$
formatters:
  enable:
    - gofmt
    - goimports
  settings:
    goimports:
      local-prefixes:
        - github.com/talos-provision/provision
