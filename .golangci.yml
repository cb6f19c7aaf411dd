# Run through .ci/lint, which limits the report to files added since the last release.
version: "2"
run:
  allow-serial-runners: true
linters:
  default: standard
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
