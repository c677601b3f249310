name: Bug report
description: Report a problem with the library, the CLI or the documentation.
body:
  - type: markdown
    attributes:
      value: >-
        [Troubleshooting](https://github.com/redlatch/redlatch/blob/main/docs/troubleshooting.md)
        explains the common errors and log lines. If a lock had two owners and none of
        [the known causes](https://github.com/redlatch/redlatch/blob/main/docs/two-owners.md)
        applies, or if a password was exposed, please
        [report it privately](https://github.com/redlatch/redlatch/blob/main/SECURITY.md) instead.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: Include the full error message and any relevant log lines.
    validations:
      required: true
  - type: textarea
    id: reproduce
    attributes:
      label: How can we reproduce it?
      description: A small program or a failing test helps most.
  - type: textarea
    id: versions
    attributes:
      label: Versions and deployment
      description: "`go list -m github.com/redlatch/redlatch` prints your Redlatch version."
      value: |
        - Redlatch:
        - Go and operating system:
        - Redis or Valkey, and any managed service or proxy:
        - Topology (single server, replicas, Sentinel or cluster):
        - Redisson, if Java shares the lock:
    validations:
      required: true
  - type: textarea
    id: doctor
    attributes:
      label: Output of redlatch doctor
      description: >-
        Run `redlatch doctor` with your service's
        [addresses and user](https://github.com/redlatch/redlatch/blob/main/docs/tool.md).
        It briefly takes a few trial locks of its own; add `--no-trial` to make it read-only.
        For a stuck lock, also paste the output of `redlatch inspect NAME`. Remove any host or lock
        names that you do not want to publish. If the problem does not involve a server, say so.
      render: text
    validations:
      required: true
