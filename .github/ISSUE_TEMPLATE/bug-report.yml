name: Bug report
description: Something doesn't work. Report a vulnerability privately instead, in the Security tab.
labels: [bug]
body:
  - type: textarea
    id: problem
    attributes:
      label: What happened?
      description: Also say what you expected, and how to reproduce it.
    validations:
      required: true
  - type: textarea
    id: environment
    attributes:
      label: Environment
      description: >-
        The versions of Herald and Kubernetes, your distribution and CNI, and whether you use
        layer 2 mode or BGP.
    validations:
      required: true
  - type: textarea
    id: bundle
    attributes:
      label: Diagnostics
      description: >-
        Run `kubectl herald bundle` while the problem lasts, and drag the archive here. It has no
        secrets, but it contains names and IP addresses of your cluster, and this report is public.
