version: 2

updates:
  # A library that fsm uses must not change a result, because all nodes must compute the same. The golden tests of
  # fsm check that. If they fail, refuse the update, and never regenerate their files.
  - package-ecosystem: gomod
    directories: [/, /deploy, /grafana/generate, /lab/clients/testdata/rueidis]
    schedule:
      interval: weekly
    groups:
      modules:
        patterns: ["*"]
        exclude-patterns: [github.com/blevesearch/snowballstem, github.com/cespare/xxhash/*, github.com/zeebo/xxh3] # fsm uses them

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: weekly
    groups:
      actions:
        patterns: ["*"]

  - package-ecosystem: docker
    directory: /
    schedule:
      interval: weekly
