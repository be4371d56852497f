# "make lint" runs staticcheck by itself, because the copy in golangci-lint is older and has fewer checks.
version: "2"

run:
  tests: false
  allow-parallel-runners: true

linters:
  default: none
  enable:
    # A switch over an enum must name each value, or have a default. So a new keyspace.Kind shows the
    # switches that need a decision.
    - exhaustive
  settings:
    exhaustive:
      default-signifies-exhaustive: true
      # These are no real values.
      ignore-enum-members: 'keyspace\.(Missing|coldLeaf)$|pubsub\.kinds$'
      # Code picks a few of these messages, roles, tokens and classes on purpose.
      ignore-enum-types: '^(net/http|redoubt/(raft|replica/peer|server/netpoll|fsm/(acl|command|script/lua)))\.'

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
