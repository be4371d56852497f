module redoubt/grafana/generate

go 1.26.7

require github.com/grafana/grafana-foundation-sdk/go v0.0.22
