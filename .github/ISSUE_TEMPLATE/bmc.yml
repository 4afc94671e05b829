name: BMC compatibility report
description: Report a BMC that works or misbehaves
labels: [bmc]
body:
- type: markdown
  attributes:
    value: |
      `provision` was developed against emulated BMCs only, so reports of working BMCs are welcome too.
- type: input
  id: model
  attributes:
    label: Vendor, model, BMC and firmware version
    placeholder: Supermicro SYS-821GE, AST2600, 01.03.18
  validations:
    required: true
- type: dropdown
  id: outcome
  attributes:
    label: Result
    options:
    - works, from plan to maintenance
    - shows wrong or missing serials
    - does not keep the boot override
    - power control does not work
    - rejects virtual media or UEFI HTTP boot
    - other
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
  id: info
  attributes:
    label: provision bmc info --node NAME
    description: Replace serial numbers and MACs with fake values in the same format.
    render: text
  validations:
    required: true
- type: textarea
  id: trace
  attributes:
    label: Trace
    description: >-
      Rerun the failed command with `--trace trace.json`, for example `provision bmc info`,
      `provision bmc boot pxe` or `provision bmc power cycle`, and paste the file. It contains no passwords,
      user names or tokens, but it identifies the machine. Attach the file if it is long.
    render: json
- type: textarea
  id: label
  attributes:
    label: Labels on the machine
    description: If serials are wrong, provide those printed on the board and chassis, anonymized the same way.
