# Three nodes, Prometheus, and Grafana on a filled dashboard:
#
#   docker compose up --build
#
#   redis-cli -p 7001 set greeting hello     any node: 7001, 7002, 7003
#   http://127.0.0.1:3000                    the dashboard, no login needed
#   http://127.0.0.1:8001                    the console of node n1
#
# Clients of this machine reach the nodes by published ports on loopback, the
# nodes each other by their names: hence two addresses for each. Everything is
# published on 127.0.0.1 only, so protected mode may be off. For anything else
# set REDOUBT_REQUIREPASS and REDOUBT_CLUSTER_SECRET instead.

x-node: &node
  build: .
  image: redoubt:local
  user: "65532:65532"
  restart: on-failure
  stop_grace_period: 20s
  environment: &environment
    REDOUBT_CLUSTER: "n1=127.0.0.1:7001@n1:16379,n2=127.0.0.1:7002@n2:16379,n3=127.0.0.1:7003@n3:16379"
    REDOUBT_ADDR: ":6379"
    REDOUBT_HTTP_ADDR: ":7379"
    REDOUBT_PROTECTED_MODE: "no"

services:
  n1:
    <<: *node
    environment:
      <<: *environment
      REDOUBT_ID: n1
    ports: ["127.0.0.1:7001:6379", "127.0.0.1:8001:7379"]
    volumes: ["n1:/data"]
  n2:
    <<: *node
    environment:
      <<: *environment
      REDOUBT_ID: n2
    ports: ["127.0.0.1:7002:6379", "127.0.0.1:8002:7379"]
    volumes: ["n2:/data"]
  n3:
    <<: *node
    environment:
      <<: *environment
      REDOUBT_ID: n3
    ports: ["127.0.0.1:7003:6379", "127.0.0.1:8003:7379"]
    volumes: ["n3:/data"]

  prometheus:
    image: prom/prometheus:v3.7.3
    restart: on-failure
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./grafana/prometheus:/etc/prometheus:ro
      - ./deploy/compose/targets.yml:/etc/prometheus/targets.yml:ro
      - prometheus:/prometheus

  grafana:
    image: grafana/grafana:12.3.1
    restart: on-failure
    depends_on: [prometheus]
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/redoubt.json
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - ./grafana/provisioning:/etc/grafana/provisioning:ro
      - ./grafana/dashboards:/etc/grafana/dashboards:ro

volumes:
  n1:
  n2:
  n3:
  prometheus:
