name: Bug
description: Report unexpected behaviour in provision
labels: [bug]
body:
- type: markdown
  attributes:
    value: |
      Serial numbers, MACs and addresses identify your machines. Anonymize them if needed,
      using consistent replacements. Never paste a password or a machine config.
- type: textarea
  id: what
  attributes:
    label: Actual and expected behaviour
    description: The command, its exit status, and the node's state in `provision status`.
  validations:
    required: true
- type: textarea
  id: version
  attributes:
    label: provision version
    render: text
  validations:
    required: true
- type: textarea
  id: doctor
  attributes:
    label: provision doctor -o json
    render: json
  validations:
    required: true
- type: textarea
  id: inventory
  attributes:
    label: Node inventory
    description: Output of `provision inventory show --node NAME`. It contains no password.
    render: text
- type: textarea
  id: events
  attributes:
    label: Run events
    description: Output of `provision events --cluster NAME -o json`, starting from the node's `Pending` state.
    render: json
- type: textarea
  id: trace
  attributes:
    label: BMC trace
    description: >-
      If a BMC is involved, paste the file that `provision bmc info --node NAME --trace trace.json` writes.
      Passwords and tokens are redacted, but please check the file.
    render: json
- type: textarea
  id: screen
  attributes:
    label: Server console output
    description: If the server stalled during boot. A photo is fine.
